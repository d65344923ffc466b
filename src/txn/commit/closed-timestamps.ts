/**
 * Closed timestamps: the leader of a partition promises that everything it evaluates later gets a greater version. (The
 * idea is CockroachDB's: Taft et al., 2020, §3.3; here the promises serve reads of the present, not of the past.)
 *
 * With them, a read of several partitions shows one consistent snapshot without a second round. Say that a coordinator
 * begins to read at time s, and that each leader answers with keys whose versions are no greater than the timestamp
 * that the same leader, in the same term, had closed before s. Then none of the keys changed between s and its reading:
 * all values are those of time s. The reasons:
 *
 * - A change takes effect when the leader evaluates it, if it commits at all: every later evaluation there sees it and
 *   waits for its commit. A change evaluated after the promise has a greater version. So the value read was evaluated
 *   before the promise, and therefore before s.
 * - A transaction across partitions takes effect when the anchor evaluates its decision. The other partitions show its
 *   changes later. Their timestamp may be less than versions evaluated there meanwhile, but it is greater than the
 *   timestamp of the preparation there. So a leader closes nothing between the preparation of a participant and its
 *   resolution (`EvaluationView.closedTimestamp`), and keys of a prepared participant are not read.
 * - An absent key has a version no less than that of its deletion (`EvaluationView.version`).
 * - A leader that already had a successor at s does not answer, because reads are confirmed (raft/read-index.ts).
 *   Promises of another term do not count.
 *
 * Clocks play no role: a version is compared with a promise of the same partition, and s is an instant at the
 * coordinator, after it received the promise.
 */
import type { GroupId, Term, Timestamp } from '../../base/ids.ts';
import type { Fetched } from '../../partition/records/transaction-messages.ts';

export interface Promised {
  readonly term: Term;
  readonly timestamp: Timestamp;
}

/** The latest promise of each partition. */
export class ClosedTimestamps {
  readonly #byGroup = new Map<GroupId, Promised>();

  heard(group: GroupId, { term, closed }: Fetched): void {
    const known = this.#byGroup.get(group);
    const isNewer = known === undefined || term > known.term || (term === known.term && closed > known.timestamp);
    if (isNewer) this.#byGroup.set(group, { term, timestamp: closed });
  }

  /** The partitions with a known promise. */
  get groups(): IterableIterator<GroupId> {
    return this.#byGroup.keys();
  }

  of(group: GroupId): Promised | undefined {
    return this.#byGroup.get(group);
  }
}
