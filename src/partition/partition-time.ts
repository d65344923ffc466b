/**
 * Partition time: the clock by which a partition's keys and locks expire.
 *
 * Problem: expiry must not be decided by wall clocks. They step, they differ between nodes, and a key that one leader
 * has shown as expired must not come back under the next.
 *
 * Idea: only the leader decides, by a reading that is anchored once, when it becomes leader, and from then on advances
 * with its monotonic clock. The anchor is the greatest of (a) the time in the last log entry, so that time never falls
 * behind a logged decision, and (b) the last time that the previous leader sent, plus the monotonic time since. The
 * latter is a lower bound of what that leader could have shown, so nothing expires earlier than it would have there.
 * That leader may itself be behind earlier ones if it had not heard from them for a while; its promises refer to its
 * own time, so older readings, including this node's, are dropped. Only a node that has neither led nor heard from a
 * leader since its start anchors at its wall clock, minus the lag that a single node has stored
 * (cluster/members/time-lag.ts). A group that a split or a merge begins continues the time of the partitions before it.
 *
 * After that the wall clock determines only the rate, not the time: setting it, or suspending the
 * machine, has no effect. Where the two clocks differ, the reading may run slower by a thousandth until they agree. It
 * hardly ever runs faster, because that would shorten leases. As long as both clocks agree how long ago the anchor is,
 * the reading changes when the wall clock shows the next ms. So a client on this machine that counts by the wall clock
 * never finds a time to live shorter than the remaining time.
 *
 * Bound: between two leaders that heard of each other, expiry may come later by the time without contact, but never
 * earlier, except by drift of the monotonic clocks.
 */
import type { Term } from '../base/ids.ts';
import type { Clock } from '../base/platform.ts';

/** The rates of two correct clocks differ by less than this. */
const RATE_MAX = 0.001;
/**
 * The reading runs slower by this share while it is ahead of the wall clock, and faster while it is behind: less than
 * clocks drift.
 */
const LOSS = 0.001;
const GAIN = 0.000_01;
/** Least time over which rates are compared, in ms: the wall clock shows whole ms. */
const COMPARED_MS = 10_000;
/** The clocks agree if they differ by less since the anchor: one shows whole ms, the other fractions. */
const AGREED_MS = 2;

export class PartitionTime {
  /** See replica/input-delay.ts. */
  readonly inputDelay: { readonly ms: number };
  readonly #clock: Clock;
  readonly #lagAtStartMs: number;
  /** Reading at the monotonic instant `#anchorMonotonicMs`; moves only forward. */
  #anchorMs = 0;
  #anchorMonotonicMs = 0;
  /** Wall clock at the same instant. */
  #anchorWallMs = 0;
  /** Last returned reading. The next one is never smaller, unless another node has led in between. */
  #lastMs = 0;
  /** Highest time found in an applied or appended entry. */
  #loggedMs = 0;
  /** Term and time of the last reading that a leader sent, and when it arrived; 0 = none since the start. */
  #heardTerm: Term = 0;
  #heardMs = 0;
  #heardMonotonicMs = 0;

  /** `lagMs`: the lag before this start, if it is known. */
  constructor(clock: Clock, lagMs = 0, inputDelay = { ms: 0 }) {
    this.inputDelay = inputDelay;
    this.#clock = clock;
    this.#lagAtStartMs = lagMs;
  }

  /** A message of the leader of this term carried its reading. `arrivedMs` is monotonic; absent = now. */
  heard(leaderTimeMs: number, term: Term, arrivedMs?: number): void {
    if (leaderTimeMs <= 0 || term < this.#heardTerm) return;
    if (term > this.#heardTerm) {
      this.#heardTerm = term;
      this.#heardMs = 0;
      this.#lastMs = 0;
    }
    // The latest message counts, not the one with the lowest latency: the leader's machine may have been suspended in
    // between, and then its time is behind. A lower reading belongs to an older message that others have overtaken.
    if (leaderTimeMs < this.#heardMs) return;
    this.#heardMs = leaderTimeMs;
    this.#heardMonotonicMs = arrivedMs ?? this.#clock.monotonicMs();
  }

  /** An entry with this time is in the log. */
  logged(timeMs: number): void {
    if (timeMs > this.#loggedMs) this.#loggedMs = timeMs;
  }

  /**
   * The same for an entry of this term that has just arrived. It may be all that this node learns of that term's
   * leader, whose time may be behind that of earlier ones.
   */
  appended(timeMs: number, term: Term): void {
    this.logged(timeMs);
    if (this.#heardMs !== 0 && term > this.#heardTerm) this.heard(timeMs, term);
  }

  /**
   * Takes over what this node knows of the time of the partitions that this group comes from. The time that is furthest
   * behind is used, so that no lease ends early. A reading from any leader of this group replaces it.
   */
  continueFrom(others: readonly PartitionTime[]): void {
    const [behind] = others.toSorted((a, b) => a.estimateMs - b.estimateMs);
    if (behind === undefined) return;
    this.#heardMs = behind.#heardMs;
    this.#heardMonotonicMs = behind.#heardMonotonicMs;
  }

  /** Called when this node becomes leader in this term. */
  anchor(term: Term = this.#heardTerm): void {
    this.#heardTerm = term;
    const now = this.#clock.monotonicMs();
    const wall = this.#clock.wallMs();
    this.#anchorAt(this.#continued(now, wall), now, wall);
  }

  /** The reading with which this node would begin to lead now. */
  get estimateMs(): number {
    return this.#continued(this.#clock.monotonicMs(), this.#clock.wallMs());
  }

  #continued(monotonicMs: number, wallMs: number): number {
    const continued = this.#heardMs === 0 ? Math.floor(wallMs - this.#lagAtStartMs) : this.#toldAt(monotonicMs);
    return Math.max(this.#loggedMs, this.#lastMs, continued);
  }

  /**
   * A node that leads again without another leader in between continues from its last reading, not from its wall clock.
   */
  #anchorAt(readingMs: number, monotonicMs: number, wallMs: number): void {
    this.#anchorMs = readingMs;
    this.#anchorMonotonicMs = monotonicMs;
    this.#anchorWallMs = wallMs;
    this.#heardMs = readingMs;
    this.#heardMonotonicMs = monotonicMs;
  }

  /** The time that the latest leader would send at this monotonic time, as far as this node knows. */
  #toldAt(monotonicMs: number): number {
    return this.#heardMs + (monotonicMs - this.#heardMonotonicMs);
  }

  /**
   * By how much the wall clock of this machine is ahead of the partition's time, whichever node leads, in ms; 0 while
   * that is unknown.
   */
  get wallAheadMs(): number {
    return this.#heardMs === 0 ? 0 : this.#clock.wallMs() - this.#toldAt(this.#clock.monotonicMs());
  }

  /**
   * The partition's time is behind the wall clock by this, in ms. Stored for the next start, at which there may be no
   * leader to hear from.
   */
  get lagMs(): number {
    return this.#heardMs === 0 ? this.#lagAtStartMs : Math.max(0, this.wallAheadMs);
  }

  /** The reading at the leader, in ms since 1970; an integer that never decreases. */
  now(): number {
    const monotonic = this.#clock.monotonicMs();
    const wall = this.#clock.wallMs();
    const elapsed = monotonic - this.#anchorMonotonicMs;
    if (elapsed >= COMPARED_MS) this.#anchorAt(this.#corrected(elapsed, wall), monotonic, wall);
    const reading = Math.floor(this.#anchorMs + this.#sinceAnchor(monotonic, wall));
    if (reading > this.#lastMs) this.#lastMs = reading;
    return this.#lastMs;
  }

  #sinceAnchor(monotonic: number, wall: number): number {
    const elapsed = monotonic - this.#anchorMonotonicMs;
    const wallElapsed = wall - this.#anchorWallMs;
    return Math.abs(wallElapsed - elapsed) < AGREED_MS ? wallElapsed : elapsed;
  }

  #corrected(elapsed: number, wall: number): number {
    const wallElapsed = wall - this.#anchorWallMs;
    const isSameRate = Math.abs(wallElapsed - elapsed) <= elapsed * RATE_MAX;
    const reading = this.#anchorMs + (isSameRate ? wallElapsed : elapsed);
    return reading + Math.max(-elapsed * LOSS, Math.min(elapsed * GAIN, wall - reading));
  }
}
