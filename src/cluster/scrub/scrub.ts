/**
 * This folder compares the replicas of a partition. cluster/node/ starts `Scrub`, and members/peer-messages.ts hands it
 * the messages of other nodes. The leader lets all replicas hash the same range of records at the same applied index,
 * range after range, slowly and continuously.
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
 * - A *comparison* is one range at one index: about COMPARED_BYTES of records. Replicas with the same records end it at
 *   the same key.
 * - A *round* is every range of a partition once (scrub-rounds.ts). After a pause the next one begins.
 * - Replicas that differ are compared again, at a later index if there is one: a single comparison never causes a
 *   rebuild. A replica that differs from a strict majority of the voters both times (scrub-verdict.ts) gets a verdict,
 *   and is rebuilt from its leader (quarantine.ts); the leader itself hands over first. Without a majority nothing
 *   shows which replica is right: the log says where they differ and what to do. The next round begins soon, because a
 *   replica that was down may break the tie.
 * - A replica without a result (it lags, has just started, or is being rebuilt) is asked once or twice more, and then
 *   left out of this range until the next round.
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
import { compareBytes } from '../../base/bytes.ts';
import type { NodeId } from '../../base/ids.ts';
import type { LogFields } from '../../base/log.ts';
import type { Clock, Random, TimerHandle, Timers } from '../../base/platform.ts';
import type { Transport } from '../../transport/transport.ts';
import type { ScrubReport } from '../api.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';
import {
  readFinding,
  readScrubRequest,
  readVerdict,
  type ScrubFinding,
  type ScrubHash,
  type ScrubRequest,
  writeFinding,
  writeScrubRequest,
  writeVerdict,
} from './scrub-codec.ts';
import { HASHING_MAX_MS, type HashingCost, reasonOf, ScrubParticipant, shownRange } from './scrub-participant.ts';
import {
  isCurrent,
  rangeLeft,
  type ScrubRound,
  ScrubRounds,
  type ScrubRoundsHost,
  type Suspicion,
} from './scrub-rounds.ts';
import { compareReplicas } from './scrub-verdict.ts';

/** Newest records of one comparison, in bytes. */
const COMPARED_BYTES = 1024 * 1024;
/** When replicas differ, the second comparison goes as far as the longest hash of the first, up to this size. */
const COMPARED_AGAIN_BYTES = 4 * COMPARED_BYTES;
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
  readonly transport: Pick<Transport, 'begin' | 'end' | 'isUp'>;
  /** Messages were written in this tick. */
  readonly wake: () => void;
}

interface Comparison {
  readonly round: ScrubRound;
  readonly wanted: ScrubRequest;
  readonly startedMs: number;
  readonly awaited: Set<NodeId>;
  /** Connected replicas that had no result, or did not answer. */
  readonly missed: Set<NodeId>;
  readonly found: Map<NodeId, ScrubFinding['found']>;
  readonly timer: TimerHandle;
  cost: HashingCost;
}

/** The content of each replica as a string that is equal for equal content. */
type Said = ReadonlyMap<NodeId, string>;

export class Scrub {
  readonly #host: ScrubHost;
  readonly #participant: ScrubParticipant;
  readonly #rounds: ScrubRounds;
  #comparison: Comparison | null = null;
  #comparisonCount = 0;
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
      log: host.log,
      replicaOf: (group) => host.replicas().get(group),
    });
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
    this.#comparison?.timer.cancel();
    this.#comparison = null;
    await this.#participant.close();
  }

  // -------------------------------------------------------------------------------------------------------------
  // One check

  #tickAfter(delayMs: number): void {
    this.#timer?.cancel();
    if (this.#isClosed) return;
    this.#timer = this.#host.platform.timers.after(delayMs, () => {
      this.#tick();
    });
  }

  #tick(): void {
    if (this.#comparison !== null && !isCurrent(this.#comparison.round)) this.#giveUp(this.#comparison);
    const rate = this.#host.settings.bytesPerSecond();
    if (this.#comparison !== null || rate === 0) {
      this.#tickAfter(IDLE_MS);
      return;
    }
    const restMs = this.#lastStartedMs + (this.#lastCost * 1_000) / rate - this.#nowMs;
    if (restMs > 0) {
      this.#tickAfter(Math.min(IDLE_MS, restMs));
      return;
    }
    const next = this.#rounds.next();
    this.#tickAfter('inMs' in next ? Math.min(IDLE_MS, next.inMs) : IDLE_MS);
    if ('round' in next) this.#begin(next.round);
  }

  #begin(round: ScrubRound): void {
    const { node: self, platform, transport, wake } = this.#host;
    const { replica, term, suspicion } = round;
    const { start, end } = rangeLeft(round);
    const wanted: ScrubRequest = {
      group: replica.group,
      comparison: ++this.#comparisonCount,
      term,
      // Later proposals have a greater index, and leave this node after the message.
      index: replica.lastIndex,
      start,
      end: suspicion?.end ?? end,
      bytesMax: suspicion === null ? COMPARED_BYTES : COMPARED_AGAIN_BYTES,
    };
    const comparison: Comparison = {
      round,
      wanted,
      startedMs: this.#nowMs,
      awaited: new Set([self]),
      missed: new Set(),
      found: new Map(),
      timer: platform.timers.after(ANSWER_MAX_MS, () => {
        this.#late(comparison);
      }),
      cost: { readBytes: 0, readCount: 0 },
    };
    this.#comparison = comparison;
    for (const { id } of replica.core.followers()) {
      if (this.#sendRequest(id, wanted)) comparison.awaited.add(id);
      else if (transport.isUp(id)) comparison.missed.add(id);
    }
    wake();
    this.#participant.hash(wanted, (found, cost) => {
      comparison.cost = cost;
      this.#hear(self, { ...wanted, found });
    });
  }

  #hear(from: NodeId, { group, comparison: number, term, found }: ScrubFinding): void {
    const comparison = this.#comparison;
    if (comparison === null || comparison.wanted.group !== group) return;
    if (comparison.wanted.comparison !== number || comparison.wanted.term !== term || !comparison.awaited.delete(from))
      return;
    comparison.found.set(from, found);
    if (found === 'missed') comparison.missed.add(from);
    if (comparison.awaited.size === 0) this.#end(comparison);
  }

  #late(comparison: Comparison): void {
    if (this.#comparison !== comparison) return;
    for (const node of comparison.awaited) comparison.missed.add(node);
    this.#end(comparison);
  }

  #giveUp(comparison: Comparison): void {
    comparison.timer.cancel();
    this.#comparison = null;
  }

  #end(comparison: Comparison): void {
    this.#giveUp(comparison);
    if (this.#isClosed || !isCurrent(comparison.round)) return;
    const { readBytes, readCount } = comparison.cost;
    this.#lastCost = COMPARISON_COST_BYTES + readBytes + readCount * RECORD_COST_BYTES;
    this.#lastStartedMs = comparison.startedMs;
    this.#judge(comparison);
    this.#tickAfter(PAUSE_MS);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Judgement

  #judge(comparison: Comparison): void {
    const { round } = comparison;
    const own = comparison.found.get(this.#host.node);
    if (own === 'damaged') {
      this.#rounds.abandon(round);
      return;
    }
    if (own === undefined || own === 'missed') {
      // The index is not committed, or not applied here, so there is nothing to compare with.
      this.#rounds.pause(round);
      return;
    }
    const { said, end } = opinions(comparison, own);
    const agreement = compareReplicas(said, round.replica.core.confState);
    if (agreement.kind === 'equal') this.#agreed(comparison, own, said);
    // Without a majority any replica may be wrong.
    else if (agreement.kind === 'undecided')
      this.#differ(comparison, own, { said, end, nodes: [...said.keys()], guilty: [] });
    else this.#differ(comparison, own, { said, end, nodes: agreement.nodes, guilty: agreement.nodes });
  }

  #agreed(comparison: Comparison, own: ScrubHash, said: Said): void {
    const { round, missed, found } = comparison;
    const members = round.replica.core.followers().length + 1;
    const isSomebodyMissing = members > [...found.values()].filter((one) => one !== 'missed').length;
    // A missing replica may be the one that differs.
    const isWorthwhile = missed.size > 0 || (round.suspicion !== null && isSomebodyMissing);
    if (isWorthwhile && this.#rounds.mayTryAgain(round)) return;
    if (isSomebodyMissing) {
      this.#rounds.lacks(round);
      if (round.suspicion !== null) this.#undecided(comparison, said);
    } else if (round.suspicion !== null) {
      this.#host.log.warn('replicas held different data, and hold the same now', told(comparison, said));
    }
    this.#rounds.advance(round, own);
  }

  /**
   * `guilty`: replicas that differ from a majority. They are told to rebuild themselves if they were under suspicion
   * before.
   */
  #differ(
    comparison: Comparison,
    own: ScrubHash,
    by: Suspicion & { readonly said: Said; readonly guilty: readonly NodeId[] },
  ): void {
    const { round } = comparison;
    const { suspicion } = round;
    const { nodes, end, said } = by;
    if (suspicion === null) {
      this.#host.log.warn('replicas hold different data; they are compared once more', told(comparison, said));
      this.#rounds.differs(round, { nodes, end });
      return;
    }
    const guilty = by.guilty.filter((node) => suspicion.nodes.includes(node));
    if (guilty.length > 0) {
      this.#rounds.advance(round, own);
      this.#condemn(guilty, comparison);
    } else if (this.#rounds.mayTryAgain(round)) {
      round.suspicion = { nodes, end: suspicion.end };
    } else {
      this.#undecided(comparison, said);
      this.#rounds.advance(round, own);
    }
  }

  #undecided(comparison: Comparison, said: Said): void {
    this.#rounds.report.undecided++;
    this.#host.log.error('replicas hold different data, and no majority of them says which is right', {
      ...told(comparison, said),
      advice: 'wait for replicas that are away; if one is known to have failed, rebuild it from an empty directory',
    });
  }

  /** Tells replicas that differ from the majority of the voters to rebuild themselves. */
  #condemn(nodes: readonly NodeId[], { round, wanted }: Comparison): void {
    const { log, node: self, transport } = this.#host;
    const { group, index } = wanted;
    for (const node of nodes) {
      this.#rounds.report.condemned++;
      const range = shownRange(wanted);
      log.error('a replica differs from most others: it is rebuilt from them', { group, node, index, range });
      if (node === self) continue;
      const writer = transport.begin(node, MESSAGE_KINDS.scrubVerdict, false);
      if (writer === null) continue;
      writeVerdict(writer, wanted);
      transport.end(node);
    }
    this.#host.wake();
    if (nodes.includes(self)) round.replica.replacement.quarantine(reasonOf(wanted));
  }

  // -------------------------------------------------------------------------------------------------------------
  // Messages

  /** Receives a scrub message of another node. Throws KahunaError 'BYTES_MALFORMED' or 'SCRUB_MALFORMED'. */
  received(from: NodeId, kind: number, payload: Uint8Array): void {
    if (kind === MESSAGE_KINDS.scrubRequest) this.#asked(from, readScrubRequest(payload));
    else if (kind === MESSAGE_KINDS.scrubFinding) this.#hear(from, readFinding(payload));
    else if (kind === MESSAGE_KINDS.scrubVerdict) this.#participant.condemned(from, readVerdict(payload));
  }

  #asked(from: NodeId, wanted: ScrubRequest): void {
    const { transport, wake } = this.#host;
    this.#participant.hash(wanted, (found) => {
      const writer = transport.begin(from, MESSAGE_KINDS.scrubFinding, false);
      if (writer === null) return;
      const { group, comparison, term } = wanted;
      writeFinding(writer, { group, comparison, term, found });
      transport.end(from);
      wake();
    });
  }

  #sendRequest(to: NodeId, request: ScrubRequest): boolean {
    const writer = this.#host.transport.begin(to, MESSAGE_KINDS.scrubRequest, true);
    if (writer === null) return false;
    writeScrubRequest(writer, request);
    this.#host.transport.end(to);
    return true;
  }

  get #nowMs(): number {
    return this.#host.platform.clock.monotonicMs();
  }
}

/** The contents as strings, and the end of the longest hash. */
function opinions({ found, missed }: Comparison, own: ScrubHash): { readonly said: Said; readonly end: Uint8Array } {
  const said = new Map<NodeId, string>();
  let { end } = own;
  for (const [node, one] of found) {
    if (one === 'missed' || one === 'damaged') continue;
    if (one.stateFormat !== own.stateFormat) {
      // Another version of this program encodes the state differently.
      found.set(node, 'missed');
      missed.add(node);
      continue;
    }
    said.set(node, `${one.hash} ${one.count} ${one.stateChecksum} ${Buffer.from(one.end).toString('hex')}`);
    if (compareBytes(one.end, end) > 0) ({ end } = one);
  }
  return { said, end };
}

function told({ wanted, missed }: Comparison, said: Said): LogFields {
  const { group, index } = wanted;
  return { group, index, range: shownRange(wanted), said: Object.fromEntries(said), missed: [...missed] };
}
