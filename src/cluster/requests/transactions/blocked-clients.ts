/** The requests that wait for keys of several partitions, so that their clients can end the wait. */
import type { Unblocking } from '../../../partition/evaluate/job.ts';
import type { EndOfWait, Request } from '../../../txn/host.ts';
import type { Work } from '../../work.ts';

export class BlockedClients {
  /** By work: the function that ends its wait for keys, or a marker that the client is gone. */
  readonly #waits = new WeakMap<object, ((how: EndOfWait) => void) | 'gone'>();

  waits(request: Request, end: (how: EndOfWait) => void): void {
    if (this.#waits.get(request) === 'gone') end('gone');
    else this.#waits.set(request, end);
  }

  waitsNoMore(request: Request): void {
    if (this.#waits.get(request) !== 'gone') this.#waits.delete(request);
  }

  /** The client is gone. A running transaction goes on, but no longer waits for keys. */
  cancel(work: Work): void {
    const end = this.#waits.get(work);
    this.#waits.set(work, 'gone');
    if (typeof end === 'function') end('gone');
  }

  /** Ends the wait of work for keys; false if it does not wait here. */
  unblock(work: Work, how: Unblocking): boolean {
    const end = this.#waits.get(work);
    if (typeof end !== 'function') return false;
    end(how);
    return true;
  }
}
