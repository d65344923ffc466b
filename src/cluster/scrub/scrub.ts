/**
 * This folder compares the replicas of a partition. cluster/node/ starts `Scrub`. The leader lets all replicas hash the
 * same range of records at the same applied index, range after range, slowly and continuously.
 *
 * Problem. A seal proves that a record was once written under its key. It does not prove that the record is the newest,
 * nor that no record is missing: LevelDB can lose synced writes, and a flipped bit in one of its tables can bring old
 * values back. Only another replica can tell.
 *
 * Idea. The newest records and the partition's state at a given index follow from the log. So the leader names a range
 * and an index, the last of its log at that time. The message follows the entries on the same link, so a replica
 * receives it before it can have applied any later entry. Each replica takes a snapshot exactly there
 * (partition/replica/scrub-point.ts), hashes the range (scrub-participant.ts), and sends the hash to the leader.
 *
 * - A *comparison* is one short range at one index. Replicas with the same records end it at the same key. If the
 *   leader meets too many older versions, it begins again at once with a range that ends there. Otherwise the versions
 *   of one busy key or queue could outlast every comparison.
 * - A *round* is every range of a partition once (scrub-rounds.ts). After a pause the next one begins.
 * - The results decide whether the round advances, repeats the range, or has a replica rebuilt (scrub-judge.ts).
 *
 * Invariants: one comparison never causes half of the voters or more to be rebuilt; only a difference that was found
 * twice causes a rebuild; a leading node runs one comparison at a time, and a replica takes part in one; a comparison
 * without answers times out.
 *
 * The rate limits what a node reads *as a leader*, so each replica of a group reads as much again for it. A record
 * costs more than its bytes (RECORD_COST_BYTES), so that the CPU time for small records is limited as well.
 *
 * Rejected: comparing whole partitions (one long snapshot each, and no hint where they differ); Merkle trees that are
 * updated with each write (they make every write slower, to find faster what hardly ever happens); comparing as of a
 * past timestamp (each node collects versions at its own pace, and usually keeps none).
 */
import type { Pacer } from '../../base/pacer.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Clock, Random, TimerHandle, Timers } from '../../base/platform.ts';
import type { ScrubReport } from '../status.ts';
import type { Messenger } from '../messenger.ts';
import { type CallOutcome, PeerCalls } from '../peer-calls.ts';
import { SCRUB_FINDING, SCRUB_REQUEST, SCRUB_VERDICT, type ScrubFinding, type ScrubRequest } from './scrub-codec.ts';
import { type Findings, ScrubJudge } from './scrub-judge.ts';
import { FAST_COMPARISON_BYTES, HASHING_MAX_MS, type OwnDetails, ScrubParticipant } from './scrub-participant.ts';
import { isCurrent, rangeLeft, type ScrubRound, ScrubRounds, type ScrubRoundsHost } from './scrub-rounds.ts';

/**
 * Newest records of one comparison: what the rate allows in `seconds`, within two bounds. All replicas read them
 * at the same moment, so a long comparison delays requests.
 */
const COMPARED = { seconds: 1 / 4, bytesMin: 64 * 1024, bytesMax: FAST_COMPARISON_BYTES };
/** When replicas differ, the second comparison goes as far as the longest hash of the first, up to this size. */
const COMPARED_AGAIN_BYTES = 4 * COMPARED.bytesMax;
/** Older versions of one comparison. It exceeds the copies of the newest records in a first comparison. */
const OLDER_BYTES_MAX = 4 * COMPARED.bytesMax;
/** Cost of a record besides its bytes, in bytes (measured: compat/bench/scrub.ts). */
const RECORD_COST_BYTES = 512;
/** Cost of a comparison besides its records, which limits the time for many small partitions. */
const COMPARISON_COST_BYTES = 16 * 1024;
/** Longest time that the leader waits for answers, in ms: longer than any replica hashes. */
const ANSWER_MAX_MS = HASHING_MAX_MS + 2_000;
/** Minimum time between two comparisons, at any rate, in ms. */
const PAUSE_MS = 1;
/** Longest time until the next check for work, in ms: settings may have changed. */
const IDLE_MS = 1_000;

export interface ScrubHost extends ScrubRoundsHost {
  readonly node: NodeId;
  readonly platform: { readonly clock: Clock; readonly timers: Timers; readonly random: Random };
  readonly messenger: Messenger;
  readonly pace: Pacer;
}

interface Comparison extends Findings {
  readonly startedMs: number;
  readonly endStep: () => number;
  /** Replicas whose result is still awaited, including the leader's. */
  awaitedCount: number;
  /** In bytes, which count towards the rate. */
  cost: number;
}

export class Scrub {
  readonly #host: ScrubHost;
  readonly #participant: ScrubParticipant;
  readonly #rounds: ScrubRounds;
  readonly #judge: ScrubJudge;
  readonly #calls: PeerCalls<ScrubFinding>;
  #comparison: Comparison | null = null;
  /** Cost and start of the last comparison. With the rate they determine when the next one may begin. */
  #lastCost = 0;
  #lastStartedMs = 0;
  #timer: TimerHandle | null = null;
  #isClosed = false;

  constructor(host: ScrubHost) {
    this.#host = host;
    this.#rounds = new ScrubRounds(host);
    this.#participant = new ScrubParticipant({
      timers: host.platform.timers,
      random: host.platform.random.fork('point reads'),
      pace: host.pace,
      isEnabled: () => host.settings.values['scrub-rate'] > 0,
      log: host.log,
      replicaOf: (group) => host.replicas().get(group),
    });
    this.#judge = new ScrubJudge(host, this.#rounds);
    const { messenger } = host;
    this.#calls = new PeerCalls(messenger, SCRUB_FINDING);
    messenger.on(SCRUB_REQUEST, (from, wanted) => {
      this.#participant.hash(wanted, (found) => messenger.send(from, SCRUB_FINDING, { ...wanted, found }));
    });
    messenger.on(SCRUB_VERDICT, (from, verdict) => this.#participant.condemned(from, verdict));
  }

  get report(): ScrubReport {
    return this.#rounds.report;
  }

  start(): void {
    this.#tickAfter(IDLE_MS);
  }

  /** Resolves when no read is left: the store may be closed then. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#comparison = null;
    this.#calls.abort();
    await this.#participant.close();
  }

  #tickAfter(delayMs: number): void {
    this.#timer?.cancel();
    if (this.#isClosed) return;
    this.#timer = this.#host.platform.timers.after(delayMs, () => {
      this.#tick();
    });
  }

  #tick(): void {
    if (this.#comparison !== null && !isCurrent(this.#comparison.round)) this.#comparison = null;
    // The replica here gives no result if the request of another node has replaced its own.
    if (this.#comparison !== null && this.#nowMs() - this.#comparison.startedMs > ANSWER_MAX_MS + IDLE_MS)
      this.#end(this.#comparison);
    const rate = this.#host.settings.values['scrub-rate'];
    if (this.#comparison !== null || rate === 0) {
      this.#tickAfter(IDLE_MS);
      return;
    }
    const restMs = this.#lastStartedMs + (this.#lastCost * 1_000) / rate - this.#nowMs();
    if (restMs > 0) {
      this.#tickAfter(Math.min(IDLE_MS, restMs));
      return;
    }
    const next = this.#rounds.next();
    this.#tickAfter('inMs' in next ? Math.min(IDLE_MS, next.inMs) : IDLE_MS);
    if ('round' in next) this.#begin(next.round);
  }

  /** `cut`: the end and the cost of an attempt that has met too many older versions. */
  #begin(round: ScrubRound, cut?: { readonly end: Uint8Array; readonly cost: number }): void {
    const { node: self, messenger } = this.#host;
    const { replica, term, suspicion } = round;
    const { start, end } = rangeLeft(round);
    const wanted: ScrubRequest = {
      group: replica.group,
      id: this.#calls.nextId(),
      term,
      // Later proposals have a greater index, and leave this node after the message.
      index: replica.lastIndex,
      start,
      end: cut?.end ?? suspicion?.end ?? end,
      bytesMax: suspicion === null ? comparedBytes(this.#host.settings.values['scrub-rate']) : COMPARED_AGAIN_BYTES,
    };
    const comparison: Comparison = {
      round,
      wanted,
      startedMs: this.#nowMs(),
      endStep: this.#host.pace.beginStep(),
      awaitedCount: 1,
      missed: new Set(),
      found: new Map(),
      cost: cut?.cost ?? 0,
      tail: null,
    };
    this.#comparison = comparison;
    const done = (finding: CallOutcome<ScrubFinding>, node: NodeId): void => {
      // A finding for an earlier process of this node may have the same id.
      const isValid = typeof finding !== 'string' && finding.group === wanted.group && finding.term === term;
      this.#hear(comparison, node, isValid ? finding.found : 'missed');
    };
    for (const { id } of replica.core.followers()) {
      if (this.#calls.start(id, SCRUB_REQUEST, wanted, { timeoutMs: ANSWER_MAX_MS, done })) comparison.awaitedCount++;
      else if (messenger.isUp(id)) comparison.missed.add(id);
    }
    const hashed = (found: ScrubFinding['found'], { readBytes, readCount, isCut, tail }: OwnDetails): void => {
      comparison.cost += readBytes + readCount * RECORD_COST_BYTES;
      comparison.tail = tail;
      if (!isCut || typeof found === 'string') this.#hear(comparison, self, found);
      // The new request cancels this one at the followers.
      else if (this.#comparison === comparison && isCurrent(round))
        this.#begin(round, { end: found.end, cost: comparison.cost });
    };
    const olderBytesMax = cut === undefined ? OLDER_BYTES_MAX : Number.POSITIVE_INFINITY;
    this.#participant.hash(wanted, hashed, { olderBytesMax, wantsTail: round.tail === null });
  }

  #hear(comparison: Comparison, from: NodeId, found: ScrubFinding['found']): void {
    if (this.#comparison !== comparison) return;
    comparison.found.set(from, found);
    if (found === 'missed') comparison.missed.add(from);
    if (--comparison.awaitedCount === 0) this.#end(comparison);
  }

  #end(comparison: Comparison): void {
    this.#comparison = null;
    if (!isCurrent(comparison.round)) return;
    this.#lastCost = COMPARISON_COST_BYTES + comparison.cost;
    this.#lastStartedMs = comparison.startedMs;
    this.#judge.judge(comparison);
    this.#tickAfter(Math.max(PAUSE_MS, comparison.endStep()));
  }

  #nowMs(): number {
    return this.#host.platform.clock.monotonicMs();
  }
}

function comparedBytes(rate: number): number {
  return Math.min(COMPARED.bytesMax, Math.max(COMPARED.bytesMin, Math.floor(rate * COMPARED.seconds)));
}
