/**
 * Bounds the unacknowledged bytes of all backlogs to one node, because that node writes them to one log. The backlogs
 * take turns, because a backlog that waits keeps growing.
 */
export const UNACKNOWLEDGED_BYTES_MAX = 16 * 1024 * 1024;

interface Sender {
  readonly unacknowledgedBytes: number;
}

interface Demand {
  readonly bytes: number;
  /** An urgent file passes the others, up to twice the bound. */
  readonly isUrgent: boolean;
}

export class BacklogWindow {
  readonly #senders = new Set<Sender>();
  /** The sizes of the files that wait, in order of arrival. */
  readonly #waiting = new Map<Sender, number>();

  /** True if the file may be sent now. Otherwise it keeps its place until the sender passes null or leaves. */
  tryTake(sender: Sender, demand: Demand | null): boolean {
    this.#senders.add(sender);
    if (demand !== null && !this.#hasRoom(sender, demand)) {
      this.#waiting.set(sender, demand.bytes);
      return false;
    }
    this.#waiting.delete(sender);
    return demand !== null;
  }

  /** The first file may exceed the bound. Another one may pass only if it leaves room for those before it. */
  #hasRoom(sender: Sender, { bytes, isUrgent }: Demand): boolean {
    let room = UNACKNOWLEDGED_BYTES_MAX;
    for (const { unacknowledgedBytes } of this.#senders) room -= unacknowledgedBytes;
    if (isUrgent) return room > -UNACKNOWLEDGED_BYTES_MAX;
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
