/**
 * Bounds the unacknowledged bytes of all backlogs to one node, because that node writes them to one log. The backlogs
 * take turns, because the files of one that waits keep growing.
 */
import { BATCH_BYTES_MAX } from '../../partition/limits.ts';

export const UNACKNOWLEDGED_BYTES_MAX = 4 * BATCH_BYTES_MAX;

interface Sender {
  readonly unacknowledgedBytes: number;
}

interface Demand {
  readonly bytes: number;
  /** An urgent file does not wait, but its bytes count. */
  readonly isUrgent: boolean;
}

export class BacklogWindow {
  readonly #senders = new Set<Sender>();
  /** The sizes of the files that wait, in order of arrival. */
  readonly #waiting = new Map<Sender, number>();

  /** True if the file may be sent now. Otherwise it keeps its place until the sender has none (null), or leaves. */
  grants(sender: Sender, demand: Demand | null): boolean {
    this.#senders.add(sender);
    if (demand !== null && !demand.isUrgent && !this.#hasRoom(sender, demand.bytes)) {
      this.#waiting.set(sender, demand.bytes);
      return false;
    }
    this.#waiting.delete(sender);
    return demand !== null;
  }

  /** The first file may exceed the bound. Another one may pass only if it leaves room for those before it. */
  #hasRoom(sender: Sender, bytes: number): boolean {
    let room = UNACKNOWLEDGED_BYTES_MAX;
    for (const { unacknowledgedBytes } of this.#senders) room -= unacknowledgedBytes;
    let bytesBefore = 0;
    for (const [other, otherBytes] of this.#waiting) {
      if (other === sender) break;
      bytesBefore += otherBytes;
    }
    return bytesBefore === 0 ? room > 0 : room >= bytesBefore + bytes;
  }

  leave(sender: Sender): void {
    this.#waiting.delete(sender);
    this.#senders.delete(sender);
  }
}
