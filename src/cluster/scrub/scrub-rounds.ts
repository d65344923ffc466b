/**
 * The progress of the scrub (scrub.ts) in each partition that this node leads: which range is compared next, and when.
 *
 * A round compares every range of a partition once. It begins in a random slot and wraps around, because a new leader
 * does not know how far the previous one came. If every round began at the front, a cluster with frequent changes of
 * leader would never reach the end of a large partition.
 */
import { compareBytes, equalBytes } from '../../base/bytes.ts';
import type { GroupId, NodeId, Term } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock, Random } from '../../base/platform.ts';
import type { CurrentSettings } from '../../config/live.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { slotRange } from '../../storage/data/keys.ts';
import type { RecordRange } from '../../storage/data/types.ts';
import type { ScrubReport } from '../status.ts';
import type { ScrubHash } from './scrub-codec.ts';

/**
 * Time before the first round of a new leader, which has more urgent work, in ms; less if the pause between rounds is
 * shorter.
 */
const FIRST_ROUND_AFTER_MS = 60_000;
/**
 * Beyond this number of partitions that a node leads, each first round begins ROUND_GAP_MS after the one before.
 * Hundreds of small rounds in a row would double the work of an idle node for a minute, each day
 * (compat/bench/idle.ts).
 */
const ROUNDS_TOGETHER_MAX = 32;
const ROUND_GAP_MS = 3_000;
/** Pause after a round in which replicas differed, in ms; less if the pause between rounds is shorter. */
const ROUND_AFTER_DIFFERENCE_MS = 600_000;
/** Pause before a range is compared again, in ms. */
const TRY_AGAIN_MS = 500;
/** Maximum number of comparisons of a range if a replica does not answer, or if there is no majority. */
const TRIES_MAX = 3;

export interface ScrubRoundsHost {
  readonly platform: { readonly clock: Clock; readonly random: Random };
  readonly log: Logger;
  readonly settings: CurrentSettings<'scrub-rate' | 'scrub-interval'>;
  readonly replicas: () => ReadonlyMap<GroupId, Replica>;
}

/** A range in which replicas differ. */
export interface Suspicion {
  /** Replicas that the next comparison may declare damaged. */
  readonly nodes: readonly NodeId[];
  readonly end: Uint8Array;
}

/** The round of a partition. Only this file changes it, besides `suspicion`. */
export interface ScrubRound {
  readonly term: Term;
  readonly replica: Replica;
  /** Key at which it began, and will end. */
  readonly from: Uint8Array;
  cursor: Uint8Array;
  /**
   * The end of the collection at the cursor, which was empty when the cursor entered it. It is left to the next round,
   * because a queue can grow faster than it is compared. A stream's pending entries grow in its middle, and are not
   * covered by this.
   */
  tail: RecordRange | null;
  /** True once it has passed the end of the partition and continues from its beginning. */
  hasWrapped: boolean;
  /** When it was planned, monotonic ms. */
  readonly plannedMs: number;
  /** Earliest time of the next comparison, monotonic ms. */
  dueMs: number;
  /** Null if it has not begun. */
  startedMs: number | null;
  ranges: number;
  records: number;
  /** Ranges for which some replica had no result. */
  incomplete: number;
  /** Ranges in which replicas differed. */
  mismatches: number;
  /** Unsuccessful comparisons of the current range. */
  tries: number;
  /** Set while the replicas differ in the current range. */
  suspicion: Suspicion | null;
}

export class ScrubRounds {
  readonly report: { -readonly [Name in keyof ScrubReport]: ScrubReport[Name] } = {
    rounds: 0,
    ranges: 0,
    records: 0,
    incompleteRanges: 0,
    mismatches: 0,
    undecided: 0,
    condemned: 0,
    lastRoundAtMs: 0,
  };
  readonly #host: ScrubRoundsHost;
  readonly #random: Random;
  readonly #rounds = new Map<GroupId, ScrubRound>();
  /** The partition that was compared last: the others come first. */
  #lastGroup: GroupId = 0;

  constructor(host: ScrubRoundsHost) {
    this.#host = host;
    this.#random = host.platform.random.fork('scrub');
  }

  /** The round whose next range must be compared now (partitions go round-robin), or the time until there is one. */
  next(): { readonly round: ScrubRound } | { readonly inMs: number } {
    this.#follow();
    const now = this.#nowMs();
    const rounds = [...this.#rounds.values()].sort((a, b) => a.replica.group - b.replica.group);
    // An operator who lowers the interval does not want to wait for the end of the old one.
    const intervalMs = this.#host.settings.values['scrub-interval'];
    for (const round of rounds)
      if (round.startedMs === null) round.dueMs = Math.min(round.dueMs, round.plannedMs + intervalMs);
    const due = rounds.filter(({ dueMs }) => dueMs <= now);
    const round = due.find(({ replica }) => replica.group > this.#lastGroup) ?? due[0];
    if (round === undefined) return { inMs: Math.min(...rounds.map(({ dueMs }) => dueMs - now)) };
    this.#lastGroup = round.replica.group;
    round.startedMs ??= now;
    return { round };
  }

  /** Keeps exactly one round for each partition that this node leads. */
  #follow(): void {
    for (const [group, round] of this.#rounds) if (!isCurrent(round)) this.#rounds.delete(group);
    for (const replica of this.#host.replicas().values()) {
      if (replica.isServing && !replica.isQuarantined && !this.#rounds.has(replica.group)) {
        const gaps = Math.max(0, this.#rounds.size + 1 - ROUNDS_TOGETHER_MAX);
        this.#begin(replica, FIRST_ROUND_AFTER_MS + gaps * ROUND_GAP_MS);
      }
    }
  }

  #begin(replica: Replica, afterMs: number): void {
    const { first, last } = replica.slots;
    const from = slotRange(first + (this.#random.u32() % (last - first + 1)), last).start;
    this.#rounds.set(replica.group, {
      term: replica.term,
      replica,
      from,
      cursor: from,
      tail: null,
      hasWrapped: false,
      plannedMs: this.#nowMs(),
      dueMs: this.#nowMs() + Math.min(afterMs, this.#host.settings.values['scrub-interval']),
      startedMs: null,
      ranges: 0,
      records: 0,
      incomplete: 0,
      mismatches: 0,
      tries: 0,
      suspicion: null,
    });
  }

  /** The current range is finished. `tail` is that of the collection in which it ends. */
  advance(round: ScrubRound, { count, end }: ScrubHash, tail: RecordRange | null = null): void {
    const { replica } = round;
    round.suspicion = null;
    round.tries = 0;
    round.ranges++;
    round.records += count;
    this.report.ranges++;
    this.report.records += count;
    const isPartOver = equalBytes(end, rangeLeft(round).end);
    const hasBeenAround = round.hasWrapped || equalBytes(round.from, replica.range.start);
    round.cursor = isPartOver ? replica.range.start : end;
    if (round.tail !== null && compareBytes(end, round.tail.start) >= 0) {
      if (!isPartOver && compareBytes(end, round.tail.end) < 0) round.cursor = round.tail.end;
      round.tail = null;
    }
    round.tail ??= tail;
    round.hasWrapped ||= isPartOver;
    if (isPartOver && hasBeenAround) this.#end(round);
  }

  /** False if the current range was compared often enough without success. */
  mayTryAgain(round: ScrubRound): boolean {
    if (round.tries + 1 >= TRIES_MAX) return false;
    round.tries++;
    this.pause(round);
    return true;
  }

  /** Compares the current range again after a pause. */
  pause(round: ScrubRound): void {
    round.dueMs = this.#nowMs() + TRY_AGAIN_MS;
  }

  /** Some replica had no result for the current range. */
  lacks(round: ScrubRound): void {
    round.incomplete++;
    this.report.incompleteRanges++;
  }

  /** Replicas differ in the current range. */
  differs(round: ScrubRound, suspicion: Suspicion): void {
    this.report.mismatches++;
    round.mismatches++;
    round.tries = 0;
    round.suspicion = suspicion;
    this.pause(round);
  }

  /** The round cannot continue, because the leader's own data is damaged. */
  abandon({ replica }: ScrubRound): void {
    this.#begin(replica, ROUND_AFTER_DIFFERENCE_MS);
  }

  #end({ replica, ranges, records, incomplete, mismatches, startedMs }: ScrubRound): void {
    const { platform, log } = this.#host;
    this.report.rounds++;
    this.report.lastRoundAtMs = platform.clock.wallMs();
    const ms = Math.round(this.#nowMs() - (startedMs ?? this.#nowMs()));
    const { group } = replica;
    log.info('compared the replicas of a partition', { group, ranges, records, incomplete, mismatches, ms });
    // A replica that was declared damaged may not have received the verdict, and a replica that was away may decide an
    // open case, so the next round begins soon.
    this.#begin(replica, mismatches > 0 ? ROUND_AFTER_DIFFERENCE_MS : Number.POSITIVE_INFINITY);
  }

  #nowMs(): number {
    return this.#host.platform.clock.monotonicMs();
  }
}

/** The rest of the round, up to the end of the partition or to the key at which the round began. */
export function rangeLeft({ cursor, hasWrapped, from, replica }: ScrubRound): RecordRange {
  return { start: cursor, end: hasWrapped ? from : replica.range.end };
}

/** True if the replica still leads in the same term. */
export function isCurrent({ replica, term }: ScrubRound): boolean {
  return replica.isServing && replica.term === term && !replica.isQuarantined;
}
