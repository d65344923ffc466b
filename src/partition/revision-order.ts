/** The order of revisions across partitions, as leaders and coordinators use it (cluster/order/cluster-order.ts). */
import type { Timestamp } from '../base/ids.ts';

/** The reason why a write is refused whose round has not ended in time. */
export const NO_ORDER =
  'the write got no revision in time: a majority of the nodes is unreachable, or waits for a partition without a leader';

export interface RevisionOrder {
  /** False while revisions need no order across partitions. Nothing must wait for a round then. */
  readonly isActive: boolean;
  /** The highest timestamp that this node knows. */
  readonly highest: Timestamp;
  /** The difference between consecutive timestamps of one node. */
  readonly stride: number;
  /** A majority has received the highest timestamp that this node knew when this round began. */
  readonly publishedRound: number;
  /** `highest` is at least every timestamp that had been committed anywhere when this round began. */
  readonly learnedRound: number;
  observe(timestamp: Timestamp): void;
  /** A new timestamp for a leader. It is above `last` and `highest`, and no other node assigns it. */
  assign(last: Timestamp, nowMs: number): Timestamp;
  /** A timestamp in a future millisecond for a coordinator. No leader assigns it. */
  choose(ms: number): Timestamp;
  /** The number of a round that begins after this call, when the engine next sends its messages. */
  nextRound(): number;
  /** Calls back once, when a round has made progress or the order has become inactive. */
  onProgress(listener: () => void): void;
  /** Resolves with a timestamp at or above all that were committed before the call, or with null after the deadline. */
  learn(deadlineMs: number): Promise<Timestamp | null>;
}
