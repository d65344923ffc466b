/**
 * Decides which entries of a replica's log are still needed: for replay after a crash (all after the checkpoint), for
 * requests that may be repeated (the entries hold their answers), and for followers that were away for a short time.
 *
 * All groups of a node write to the same files, and a file is deleted when no group needs an entry in it. A group with
 * few writes would therefore keep all files since its oldest entry. So entries that only followers may need stay in
 * memory, but not for ever on disk: after a restart, a follower that lacks them gets a snapshot. Entries that cannot be
 * applied, as while their leader is out of reach, are written again to the newest file.
 *
 * A follower that is receiving a snapshot needs the entries that are written meanwhile. If they were dropped, it would
 * need another snapshot, again and again while clients write. So entries that a connected follower lacks are kept
 * longer, within limits. The leader keeps the rest in files (cluster/snapshots/backlog.ts).
 *
 * If the log is far over its target size, even recent entries are dropped from memory. Their answers are kept
 * (shed-entries.ts).
 *
 * The age of entries is kept as a timeline on the monotonic clock: the index that was appended, once every
 * TIMELINE_STEP_MS. An entry is never younger than its request. After a restart, all entries count as new.
 */
import { mustExist } from '../../base/assert.ts';
import type { GroupId, LogIndex, NodeId, Term } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { FollowerProgress } from '../../raft/progress.ts';
import { ENTRY_TYPES, type Entry } from '../../raft/types.ts';
import type { LogCheckpoint, RaftLog } from '../../storage/log/types.ts';
import type { DiskSpace } from '../../storage/space/disk-space.ts';
import { LOG_BYTES_MAX, UNCOUNTED_ENTRY_BYTES } from '../limits.ts';
import type { PartitionTime } from '../partition-time.ts';
import { type AnswerGeneration, joinRuns, NO_ANSWERS } from '../records/carried-answers.ts';
import { type AnswerRun, answersOf, decodeHeader } from '../records/entry-format.ts';
import type { RecordReader } from '../records/record-reader.ts';
import type { RequestLedger } from '../records/request-ledger.ts';
import type { LogBudget } from '../leader/flow/log-budget.ts';
import { isSoleMember } from './member-changes.ts';
import { ShedEntries } from './shed-entries.ts';

/**
 * Memory of an entry besides its data: the entry object, and the view of its bytes. (Measured: 250 bytes at a leader,
 * 350 at a follower that receives entries one by one.)
 */
const ENTRY_MEMORY_BYTES = 256;
/** Additional memory for entries that connected followers lack: a multiple of `keepBytes`. */
const CATCH_UP_MEMORIES = 3;
/**
 * Recent entries are dropped from memory when the log exceeds its target size by `keepBytes`, and by this many bytes at
 * least.
 */
const SHED_EXCESS_BYTES_MIN = 4 * 1024 * 1024;
/** Entries that were just written again may keep two files, and must not be written once more at once. */
const REWRITTEN_AFTER_SEGMENTS = 3;
/** Resolution of the timeline. The request window exceeds the longest deadline by more than this. */
const TIMELINE_STEP_MS = 250;

export interface LogWindowHost {
  readonly group: GroupId;
  readonly node: NodeId;
  readonly core: RaftCore;
  readonly raftLog: RaftLog;
  readonly reader: RecordReader;
  readonly clock: Clock;
  readonly time: PartitionTime;
  /** Answers stay in the log for this time, in ms: longer than any request can be repeated. */
  readonly requestWindowMs: number;
  readonly applier: { readonly index: LogIndex };
  readonly budget: LogBudget;
  /** See ReplicaOptions. */
  readonly logMemoryBytes: number;
  readonly logFileBytes: number;
  readonly space?: Pick<DiskSpace, 'isTight' | 'sizes'> | undefined;
}

/** Memory that an entry takes in the log. */
export function memoryOf(entry: Entry): number {
  return entry.data.length + ENTRY_MEMORY_BYTES;
}

export class LogWindow {
  /** By follower: the index up to which it gets its entries from a snapshot and from files, not from this log. */
  readonly keptInBacklog = new Map<NodeId, LogIndex>();
  readonly #host: LogWindowHost;
  #checkpoint: { readonly index: LogIndex; readonly term: Term };
  /**
   * Last entry that was dropped from the log on disk since the start. The log on disk may begin later than the one in
   * memory.
   */
  #droppedIndex: LogIndex = 0;
  #notedIndex: LogIndex = 0;
  #appendedBytes = 0;
  #checkpointedBytes = 0;
  /** Long entries, in order. */
  #long: { readonly index: LogIndex; readonly bytes: number }[] = [];
  #timeline: { readonly appendedMs: number; readonly index: LogIndex }[] = [];
  /**
   * Monotonic ms of the node's start or of the last snapshot. The answers that came with the snapshot are at least that
   * old.
   */
  #carriedSinceMs: number;
  #generations: readonly AnswerGeneration[] = [];
  /** Data of entries from before the start that are not in the core's log. */
  #earlier: readonly Uint8Array[];
  #shed = new ShedEntries();

  constructor(
    host: LogWindowHost,
    checkpoint: { readonly index: LogIndex; readonly term: Term },
    earlier: readonly Uint8Array[] = [],
  ) {
    this.#host = host;
    this.#checkpoint = checkpoint;
    this.#earlier = earlier;
    this.#carriedSinceMs = host.clock.monotonicMs();
    this.#noteAll();
  }

  // -------------------------------------------------------------------------------------------------------------
  // New entries

  /** Entries were appended; the first may replace the end of the log. */
  append(entries: readonly Entry[]): void {
    if ((entries[0]?.index ?? 0) <= this.#notedIndex) this.#noteAll();
    else for (const entry of entries) this.#note(entry);
  }

  #note(entry: Entry): void {
    this.#notedIndex = entry.index;
    this.#appendedBytes += entry.data.length;
    if (entry.data.length >= UNCOUNTED_ENTRY_BYTES) this.#long.push({ index: entry.index, bytes: entry.data.length });
    if (entry.type !== ENTRY_TYPES.normal || entry.data.length === 0) return;
    const { timeMs } = decodeHeader(entry.data);
    this.#host.time.appended(timeMs, entry.term);
    const appendedMs = this.#host.clock.monotonicMs();
    const last = this.#timeline.at(-1);
    if (last === undefined || appendedMs - last.appendedMs >= TIMELINE_STEP_MS) {
      this.#timeline.push({ appendedMs, index: entry.index });
    }
  }

  /** Reads the whole log again: at start, and when a new leader has replaced its end. */
  #noteAll(): void {
    const { core } = this.#host;
    this.#timeline = [];
    this.#long = [];
    for (let index = core.firstIndex; index <= core.lastIndex; index++) this.#note(this.#entry(index));
  }

  #entry(index: LogIndex): Entry {
    return mustExist(this.#host.core.entry(index), 'the entries of the log are in memory');
  }

  // -------------------------------------------------------------------------------------------------------------
  // Answers that may still be asked for

  fillLedger(ledger: RequestLedger): void {
    ledger.addAll(this.#carriedAnswers(), 0);
    for (const data of this.#answersBeforeLog()) ledger.addAll(answersOf(data), 0);
    for (const { data, index } of this.#answering(this.#host.core.lastIndex)) ledger.addAll(answersOf(data), index);
  }

  /** Answers in entries up to `index`, and those that came with the last snapshot. */
  answersUpTo(index: LogIndex): AnswerRun {
    const runs = [this.#carriedAnswers(), ...this.#answersBeforeLog().map(answersOf)];
    for (const { data } of this.#answering(index)) runs.push(answersOf(data));
    return joinRuns(runs);
  }

  /** Entries up to `last` whose answers may still be requested. */
  *#answering(last: LogIndex): Generator<Entry> {
    for (let index = this.#start(); index <= last; index++) {
      const entry = this.#entry(index);
      if (entry.type === ENTRY_TYPES.normal && entry.data.length > 0) yield entry;
    }
  }

  /**
   * Answers that came with the last snapshot, as long as they may still be requested; later snapshots need not contain
   * them.
   */
  #carriedAnswers(): AnswerRun {
    return this.#areCarriedOld() ? NO_ANSWERS : this.#host.reader.carriedAnswers(this.#host.group);
  }

  /** The generations with which `answersUpTo` begins, in order; empty if they are not known. */
  get carriedGenerations(): readonly AnswerGeneration[] {
    return this.#areCarriedOld() ? [] : this.#generations;
  }

  #areCarriedOld(): boolean {
    return this.#host.clock.monotonicMs() - this.#carriedSinceMs > this.#host.requestWindowMs;
  }

  /** Data with the answers of entries before the log in memory. */
  #answersBeforeLog(): readonly Uint8Array[] {
    return [...this.#earlierEntries(), ...this.#shed.answersOnly];
  }

  #earlierEntries(): readonly Uint8Array[] {
    if (this.#earlier.length > 0 && this.#areCarriedOld()) this.#earlier = [];
    return this.#earlier;
  }

  /** First entry whose answers may still be requested; the next entry of the log if there is none. */
  #start(): LogIndex {
    const { core, clock, requestWindowMs } = this.#host;
    const keepFromMs = clock.monotonicMs() - requestWindowMs;
    let start = core.firstIndex;
    let youngestMs = Number.NEGATIVE_INFINITY;
    for (const { appendedMs, index } of this.#timeline) {
      if (appendedMs >= keepFromMs) return start;
      start = Math.max(start, index);
      youngestMs = appendedMs + TIMELINE_STEP_MS;
    }
    // Entries that were proposed in this tick are not in the timeline yet.
    return youngestMs <= keepFromMs ? Math.max(start, Math.min(core.lastIndex, this.#notedIndex) + 1) : start;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Checkpoints and compaction

  get checkpointIndex(): LogIndex {
    return this.#checkpoint.index;
  }

  /** Size of the long entries after the first index, up to the last. */
  longBytes(after: LogIndex, upTo: LogIndex): number {
    const { firstIndex } = this.#host.core;
    while (this.#long.length > 0 && (this.#long[0]?.index ?? 0) < firstIndex) this.#long.shift();
    let sum = 0;
    for (const { index, bytes } of this.#long) if (index > after && index <= upTo) sum += bytes;
    return sum;
  }

  /** Memory that the entries of the log take. */
  get memoryBytes(): number {
    const { logBytes, firstIndex, lastIndex } = this.#host.core;
    return logBytes + (lastIndex + 1 - firstIndex) * ENTRY_MEMORY_BYTES;
  }

  /** Memory beyond the limit for returning followers; negative if it is below. */
  get excessBytes(): number {
    return this.memoryBytes - this.keepBytes;
  }

  /** The excess at which this log alone is full. */
  get excessBytesMax(): number {
    return Math.min(LOG_BYTES_MAX, this.#host.budget.shares.recentLogBytes);
  }

  /** True if the excess can shrink without another checkpoint. */
  get hasAgingEntries(): boolean {
    return !this.#shed.isEmpty || (this.isLong && this.#host.core.firstIndex <= this.#checkpoint.index);
  }

  /** True if the log is longer than followers need, so that only the age of its entries protects them. */
  get isLong(): boolean {
    return this.excessBytes > 0;
  }

  /** True while `compact` will have work later, even without a new entry. */
  get awaitsCompaction(): boolean {
    return this.isLong || !this.#shed.isEmpty || this.#keepsFiles();
  }

  /** True if the entries keep more files of the log than they may. */
  #keepsFiles(): boolean {
    const { raftLog, group, space, logFileBytes } = this.#host;
    return raftLog.heldBytes(group) > (space?.isTight === true ? 0 : logFileBytes);
  }

  /** As `excessBytes`, including the recent entries that are only on disk: a restart reads all of them into memory. */
  get excessWithShedBytes(): number {
    return this.excessBytes + this.#shed.bytes;
  }

  /** The same without long entries. */
  get excessOfShortBytes(): number {
    return this.excessBytes - this.longBytes(0, this.#host.core.lastIndex) + this.#shed.shortBytes;
  }

  /** Size of the entries after the last checkpoint. */
  get uncheckpointedBytes(): number {
    return this.#appendedBytes - this.#checkpointedBytes;
  }

  /** The data store was synced after `checkpoint` was taken: replay may start there. */
  checkpointed(checkpoint: LogCheckpoint): boolean {
    this.#host.raftLog.stageCheckpoint(this.#host.group, checkpoint);
    this.#checkpoint = checkpoint;
    this.#checkpointedBytes = this.#appendedBytes;
    return this.compact();
  }

  /**
   * Drops entries that are needed neither for replay, nor for repeated requests, nor for returning followers. True if
   * any were dropped from the log on disk.
   */
  compact(): boolean {
    // These entries must also stay on disk, because the node may restart.
    if (this.#earlierEntries().length > 0) return false;
    const { clock, requestWindowMs } = this.#host;
    const aged = this.#shed.forgetBefore(clock.monotonicMs() - requestWindowMs);
    const hasDroppedShed = aged !== null && this.#dropFromDisk(aged);
    // The log on disk is truncated from the front. While shed entries are recent, so are all entries in memory.
    const hasDroppedOld = this.#shed.isEmpty && this.#dropOld();
    this.#maybeShed();
    return this.#rewriteUnapplied() || hasDroppedShed || hasDroppedOld;
  }

  /**
   * Last entry that is checkpointed, and that both the applier and the core count as applied. The applier is behind
   * the core after a rebuild, and ahead of it if it has finished a write while it was suspended.
   */
  #lastCompactable(): LogIndex {
    const { core, applier } = this.#host;
    return Math.min(this.#checkpoint.index, applier.index, core.appliedIndex);
  }

  #dropOld(): boolean {
    const { core } = this.#host;
    const keepsFiles = this.#keepsFiles();
    if (!this.isLong && !keepsFiles) return false;
    const upTo = Math.min(this.#lastCompactable(), this.#start() - 1);
    const last = this.isLong ? this.#endOfExcess(Math.min(upTo, this.#lastUnwanted())) : 0;
    const dropped = { index: keepsFiles ? upTo : last, term: core.termAt(keepsFiles ? upTo : last) };
    if (last > 0) this.#dropFromMemory(last);
    return this.#dropFromDisk(dropped);
  }

  /** Writes the unapplied entries to the newest file, if they are few and nothing else keeps the older ones. */
  #rewriteUnapplied(): boolean {
    const { core, raftLog, group, applier, space, budget } = this.#host;
    const { index, term } = this.#checkpoint;
    const isStuck = this.#droppedIndex === index && applier.index === index && core.durableIndex === core.lastIndex;
    if (space === undefined || !isStuck || !this.#keepsFiles()) return false;
    const { segmentBytes } = space.sizes;
    if (raftLog.heldBytes(group) <= REWRITTEN_AFTER_SEGMENTS * segmentBytes) return false;
    const entries = Array.from({ length: core.lastIndex - index }, (_, i) => this.#entry(index + 1 + i));
    // Together, the partitions must not fill so many files that they make each other write again.
    if (entries.reduce((sum, entry) => sum + memoryOf(entry), 0) > segmentBytes / budget.partitionCount) return false;
    raftLog.stageEntries(group, entries);
    // The log lets go of a file only at a compaction.
    raftLog.stageCompaction(group, { index, term });
    return true;
  }

  #maybeShed(): void {
    const { core, clock } = this.#host;
    if (this.excessBytes <= Math.max(this.keepBytes, SHED_EXCESS_BYTES_MIN)) return;
    const last = this.#endOfExcess(Math.min(this.#lastCompactable(), this.#wantedFrom() - 1));
    if (last === 0) return;
    const entries = Array.from({ length: last + 1 - core.firstIndex }, (_, i) => this.#entry(core.firstIndex + i));
    this.#shed.add(entries, Math.min(clock.monotonicMs(), this.#appendedBy(last)));
    this.#dropFromMemory(last);
  }

  /**
   * A monotonic time in ms after which no entry up to this index was appended; Infinity if the timeline does not show
   * it.
   */
  #appendedBy(last: LogIndex): number {
    const step = this.#timeline.findLast(({ index }) => index <= last);
    if (step !== undefined) return step.appendedMs + TIMELINE_STEP_MS;
    return this.#timeline[0]?.appendedMs ?? Number.POSITIVE_INFINITY;
  }

  #dropFromMemory(last: LogIndex): void {
    this.#host.core.compact(last);
    this.#timeline = this.#timeline.filter(({ index }, i) => index > last || i === this.#timeline.length - 1);
  }

  #dropFromDisk(dropped: { readonly index: LogIndex; readonly term: Term }): boolean {
    const { raftLog, group } = this.#host;
    // Without a term, the entry was dropped before the start.
    if (dropped.index <= this.#droppedIndex || dropped.term === 0) return false;
    this.#droppedIndex = dropped.index;
    raftLog.stageCompaction(group, dropped);
    return true;
  }

  /** Memory for entries that followers may need when they return, in bytes. */
  get keepBytes(): number {
    const { core, node, logMemoryBytes, budget } = this.#host;
    return isSoleMember(core, node) ? 0 : Math.min(logMemoryBytes, budget.keptBytesMax);
  }

  /** `log-memory-size`, which may be more than the node can afford to keep. */
  get configuredBytes(): number {
    return this.#host.logMemoryBytes;
  }

  get requestWindowMs(): number {
    return this.#host.requestWindowMs;
  }

  /** First entry that a connected follower or a backlog lacks; Infinity if there is none. */
  #wantedFrom(): LogIndex {
    let from = Math.min(...this.keptInBacklog.values()) + 1;
    for (const one of this.#host.core.followers()) if (one.isThere) from = Math.min(from, this.firstWantedBy(one));
    return from;
  }

  /** First entry that a follower needs from this log. */
  firstWantedBy({ id, wantedFrom }: FollowerProgress): LogIndex {
    const kept = this.keptInBacklog.get(id);
    return kept === undefined ? wantedFrom : kept + 1;
  }

  /** Last entry that no connected follower lacks; Infinity if keeping the missing entries would exceed the limit. */
  #lastUnwanted(): LogIndex {
    const bytesMax = Math.min(CATCH_UP_MEMORIES * this.keepBytes, this.excessBytesMax / 2);
    return this.excessBytes > bytesMax ? Number.POSITIVE_INFINITY : this.#wantedFrom() - 1;
  }

  /** Last entry that must be dropped to bring the log to its wanted size; 0 if it is short enough. */
  #endOfExcess(upTo: LogIndex): LogIndex {
    const { core } = this.#host;
    // Drops half of the memory at once, so that compaction is rare.
    let excess = this.memoryBytes - this.keepBytes / 2;
    let next = core.firstIndex;
    for (; next <= upTo && excess > 0; next++) excess -= memoryOf(this.#entry(next));
    return next === core.firstIndex ? 0 : next - 1;
  }

  /** Records that answers have arrived: with a copy of the data, or in these generations from a split or a merge. */
  carried(generations: readonly AnswerGeneration[] = []): void {
    this.#generations = generations;
    this.#carriedSinceMs = this.#host.clock.monotonicMs();
  }

  /** The log is being replaced by a checkpoint: checkpoints that began earlier must not be written after it. */
  resets(checkpoint: LogCheckpoint): void {
    this.#host.raftLog.stageReset(this.#host.group, checkpoint);
    this.#checkpoint = checkpoint;
    this.#droppedIndex = checkpoint.index;
  }

  /** A snapshot has replaced data and log, durably. */
  installed(): void {
    this.#timeline = [];
    this.#notedIndex = 0;
    this.carried();
    this.#earlier = [];
    this.#shed = new ShedEntries();
  }
}
