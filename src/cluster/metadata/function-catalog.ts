/**
 * The libraries of functions, which all nodes share (shared-text.ts).
 *
 * A call carries the revision of the libraries that its client's node knows (commands/scripts/functions.ts). A leader
 * that lags behind asks for the current ones before it evaluates the call.
 */
import { whenSettled } from '../../base/when-settled.ts';
import { decodeSender } from '../../commands/scripts/sender.ts';
import { type FoundFunction, Libraries } from '../../commands/framework/libraries.ts';
import { callsOf, type Job } from '../../partition/evaluate/job.ts';
import { ErrorReply } from '../../resp/reply.ts';
import type { FunctionCatalog } from '../api.ts';
import { changeText, type SharedText } from './shared-text.ts';

const FUNCTIONS_BUSY = new ErrorReply('ERR other clients are changing functions; try again');

export class ReplicatedFunctions implements FunctionCatalog {
  readonly #text: Pick<SharedText, 'revision' | 'text' | 'isCurrent' | 'refresh' | 'replace'>;
  #libraries = Libraries.none;
  /** Of `#libraries`. */
  #readRevision = 0;
  /** Resolves when the last change that a client of this node has requested is done. */
  #changes: Promise<void> = Promise.resolve();

  constructor(text: Pick<SharedText, 'revision' | 'text' | 'isCurrent' | 'refresh' | 'replace'>) {
    this.#text = text;
  }

  get revision(): number {
    return this.#text.revision;
  }

  get isCurrent(): boolean {
    return this.#text.isCurrent;
  }

  get libraries(): Libraries {
    if (this.#readRevision !== this.#text.revision) {
      this.#libraries = Libraries.fromText(this.#text.text);
      this.#readRevision = this.#text.revision;
    }
    return this.#libraries;
  }

  find(name: string): FoundFunction | undefined {
    return this.libraries.find(name);
  }

  refresh(): Promise<void> {
    return this.#text.refresh();
  }

  change(change: (present: Libraries) => Libraries): Promise<void> {
    const next = (): string => change(this.libraries).toText();
    const changed = this.#changes.then(() => changeText(this.#text, FUNCTIONS_BUSY, next));
    this.#changes = whenSettled(changed);
    return changed;
  }

  /**
   * Returns false if this node knows the libraries that the calls of the job were sent with; otherwise calls `then`
   * after an attempt to learn them.
   */
  mustFetch(request: Pick<Job, 'call' | 'transaction'>, then: () => void): boolean {
    const isBehind = callsOf(request).some(
      ({ command, argv: [sender] }) =>
        command.script === 'function' &&
        command.origin !== 'client' &&
        sender !== undefined &&
        decodeSender(sender).revision > this.revision,
    );
    if (!isBehind) return false;
    this.refresh().then(then, then);
    return true;
  }
}
