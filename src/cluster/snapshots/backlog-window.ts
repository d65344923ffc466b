/**
 * Bounds the unacknowledged bytes of all backlogs to one node, because that node writes them to one log. The backlogs
 * take turns, so that none outgrows its bound while another one is sent.
 */
import { BATCH_BYTES_MAX } from '../../partition/limits.ts';

export const UNACKNOWLEDGED_BYTES_MAX = 4 * BATCH_BYTES_MAX;

interface Sender {
  readonly unacknowledgedBytes: number;
}

export class BacklogWindow {
  readonly #senders = new Set<Sender>();
  /** In order of arrival. */
  readonly #waiting = new Set<Sender>();

  /** True if one file may be sent now. Otherwise the sender must ask again, or call `stopWaiting` or `leave`. */
  tryTake(sender: Sender): boolean {
    this.#senders.add(sender);
    const [first] = this.#waiting.add(sender);
    if (first !== sender) return false;
    let bytes = 0;
    for (const { unacknowledgedBytes } of this.#senders) bytes += unacknowledgedBytes;
    return bytes < UNACKNOWLEDGED_BYTES_MAX && this.#waiting.delete(sender);
  }

  stopWaiting(sender: Sender): void {
    this.#waiting.delete(sender);
  }

  leave(sender: Sender): void {
    this.#waiting.delete(sender);
    this.#senders.delete(sender);
  }
}
