/**
 * The entries that are committed while a follower is absent, or gets a snapshot.
 *
 * Problem: the follower needs them afterwards, but the log in memory is bounded. If they were dropped, it would need
 * a snapshot, again and again while clients write.
 *
 * Idea: when the log is longer than it should be, a replica copies these entries to files, and the log may drop them.
 * When the follower is ready, the leader sends them as appends. They are committed, so they are valid in any term.
 * Raft's core sends nothing to a follower that it believes is receiving a snapshot, and resumes by itself when the
 * follower has reached its log. The backlog ends only when the follower is near the end of that log, because the log's
 * beginning moves on.
 *
 * Bound: LOG_MEMORIES times `log-memory-size`, plus twice the snapshot. So one snapshot of any size is enough while
 * clients write less than it sends, and its installation is no slower. Beyond the bound the follower gets another
 * snapshot. For an absent follower the bound is the first of these, or twice the uncompressed partition if that is
 * less: a snapshot is then cheaper. All replicas keep such a backlog, so that it outlasts a change of leader.
 *
 * Rejected: slowing the writers. They would have to fit into the log's memory for the whole copy, which takes minutes.
 *
 * Each file holds one encoded append. They lie among the group's staged files, which are deleted at startup.
 */
import { messageOf } from '../../base/errors.ts';
import type { LogIndex, NodeId, Term } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import { sleep } from '../../base/pause.ts';
import type { Platform, TimerHandle } from '../../base/platform.ts';
import { whenSettled } from '../../base/when-settled.ts';
import { LOG_BYTES_MAX } from '../../partition/limits.ts';
import { memoryOf } from '../../partition/replica/log-window.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { decodeMessage, encodeMessage } from '../../raft/codec.ts';
import { draftMessage } from '../../raft/messages.ts';
import type { FollowerProgress } from '../../raft/progress.ts';
import { type Entry, MESSAGE_TYPES, type Message } from '../../raft/types.ts';
import type { Transport } from '../../transport/transport.ts';
import type { DiskReports } from '../members/health/disk-reports.ts';
import type { FlowControl } from '../members/health/flow-control.ts';
import { RAFT } from '../members/raft-messages.ts';
import { entryStream } from '../message-streams.ts';
import { TokenBucket } from '../token-bucket.ts';
import type { BacklogWindow } from './backlog-window.ts';
import { compressionRatioOf } from './compression-ratio.ts';
import { followerOf, isNeededForMajority, isPresent, type Peers } from './peers.ts';
import { encodedMessage } from './snapshot-format.ts';
import type { SnapshotStage } from './snapshot-stage.ts';

/**
 * Checking and sending a file blocks the event loop. With 4 MiB, the p99 of locks is 50 % higher while a node catches
 * up (bench: compat/bench/growth).
 */
const FILE_BYTES = 1024 * 1024;
/**
 * Each file takes two syncs, so one at a time may not keep up with the log. With more, one backlog could fill the
 * thread pool.
 */
const CONCURRENT_WRITES_MAX = 2;
const LOG_MEMORIES = 16;
/** The same for the ephemeral class, whose files are in memory. */
const LOG_MEMORIES_IN_MEMORY = 2;
/** Time between two checks for entries to keep, in ms. The log holds each entry for some seconds. */
const KEEP_LOOK_MS = 100;
/** Time between two checks whether the follower has acknowledged more, in ms. */
const SEND_LOOK_MS = 10;
/** Lost files are resent only after a pause in sending. To force one in time, keep this below GRACE_MS / AGAIN_MS. */
const UNACKNOWLEDGED_FILES_MAX = 8;
/** Times without progress after which the entries are sent again, and after which the backlog ends, in ms. */
const AGAIN_MS = 1_000;
const GRACE_MS = 10_000;

export interface BacklogHost {
  readonly platform: Pick<Platform, 'clock' | 'timers'>;
  readonly log: Logger;
  readonly transport: Pick<Transport, 'begin' | 'end' | 'flush' | 'isBusy'>;
  readonly stage: SnapshotStage;
  readonly replica: Replica;
  /** True once the node has closed the replica, as a merge does. */
  readonly isRemoved: () => boolean;
  readonly flow: Pick<FlowControl, 'admitsBacklog'>;
  readonly disks: Pick<DiskReports, 'hasSpace'>;
  readonly peers: Peers;
  readonly sharedWindow: BacklogWindow;
}

export interface BacklogStart {
  readonly to: NodeId;
  /** The last entry that the follower has, or gets with its snapshot. */
  readonly index: LogIndex;
  /** The term of the snapshot, with which the backlog ends; null if the follower is absent. */
  readonly term: Term | null;
}

interface KeptFile {
  readonly name: string;
  readonly last: LogIndex;
  readonly bytes: number;
}

export class Backlog {
  /** Size of the snapshot, as far as it was sent. */
  snapshotBytes = 0;
  /** True while the follower is to get these entries instead of a new snapshot. */
  replacesSnapshot = false;
  readonly #host: BacklogHost;
  readonly #to: NodeId;
  readonly #term: Term | null;
  readonly #followsSnapshot: boolean;
  readonly #startIndex: LogIndex;
  /** In order, without gaps. */
  readonly #files: KeptFile[] = [];
  /** The follower has the entries up to here, or gets them from the snapshot and the files. */
  #keptIndex: LogIndex;
  /** The files up to here are sent, or about to be sent. */
  #sentIndex: LogIndex = 0;
  /** The partition's tables are sampled only before the backlog would be dropped. */
  #compressionRatio = 1;
  #timer: TimerHandle | null = null;
  #writing: Promise<void> | null = null;
  #isOver = false;
  #closing: Promise<void> | null = null;

  constructor(host: BacklogHost, { to, term, index }: BacklogStart) {
    this.#host = host;
    this.#to = to;
    this.#term = term;
    this.#followsSnapshot = term !== null;
    this.#startIndex = index;
    this.#keptIndex = index;
    this.#keepLater();
  }

  /** False once the term of the snapshot has ended, or its receiver has left the group. */
  get isSnapshotCurrent(): boolean {
    return this.#host.replica.core.term === this.#term && followerOf(this.#host.replica, this.#to) !== undefined;
  }

  #isWanted(): boolean {
    const { core, isMuted } = this.#host.replica;
    if (this.#isOver || isMuted) return false;
    if (this.#followsSnapshot) return this.isSnapshotCurrent;
    return !this.#host.isRemoved() && [...core.confState.voters, ...core.confState.learners].includes(this.#to);
  }

  /** Undefined unless this node leads it, and may send it entries now. */
  #follower(): FollowerProgress | undefined {
    const { replica, peers } = this.#host;
    if (!this.#isWanted() || (!this.#followsSnapshot && !isPresent(replica, this.#to, peers))) return undefined;
    return followerOf(replica, this.#to);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Keeping

  #keepLater(): void {
    this.#timer = this.#host.platform.timers.after(KEEP_LOOK_MS, () => {
      this.#writing = this.#keep()
        .catch((error: unknown) => {
          this.#giveUp(error);
        })
        .finally(() => {
          this.#writing = null;
          if (!this.#isOver) this.#keepLater();
        });
    });
  }

  async #keep(): Promise<void> {
    for (let due = this.#dueFiles(); due.size > 0; due = this.#dueFiles()) {
      const files = [...due.keys()];
      await this.#mustHaveRoom(bytesOf(this.#files) + bytesOf(files));
      const writes = [...due].map(([{ name }, content]) => this.#host.stage.addFile(name, content));
      await Promise.allSettled(writes);
      // If a write has failed, the others must be listed for their removal.
      this.#files.push(...files);
      await Promise.all(writes);
      for (const { last } of files) this.#keptUpTo(last);
    }
  }

  /** The next files, with their contents. */
  #dueFiles(): Map<KeptFile, Uint8Array> {
    const { core } = this.#host.replica;
    const due = new Map<KeptFile, Uint8Array>();
    for (let entries = this.#dueEntries(), index = this.#keptIndex; entries.length > 0;) {
      const content = encodedMessage(this.#appendOf({ index, term: core.termAt(index) }, entries));
      index += entries.length;
      due.set({ name: `backlog-${this.#to}-${index}`, last: index, bytes: content.length }, content);
      entries = due.size < CONCURRENT_WRITES_MAX ? this.#dueEntries(index) : [];
    }
    return due;
  }

  async #mustHaveRoom(bytes: number): Promise<void> {
    const { disks, window, data, range } = this.#host.replica;
    const memories = disks === undefined ? LOG_MEMORIES_IN_MEMORY : LOG_MEMORIES;
    const bytesMax = memories * window.configuredBytes + 2 * this.snapshotBytes;
    const settings = this.#followsSnapshot ? 'snapshot-rate or log-memory-size' : 'log-memory-size';
    if (bytes > bytesMax) throw new Error(`clients have written more than ${bytesMax} bytes; raise ${settings}`);
    if (disks !== undefined && disks.space.level !== 'ok') throw new Error('the disk is below its reserve');
    if (this.#followsSnapshot) return;
    const tableBytes = await data.sizeOf(range);
    // The size of the tables lacks the latest writes.
    const isSnapshotSmaller = (): boolean => bytes > 2 * (this.#compressionRatio * tableBytes + window.keepBytes);
    // The store may be closed once the backlog is over.
    if (isSnapshotSmaller() && !this.#isOver) this.#compressionRatio = await compressionRatioOf(data, range);
    if (isSnapshotSmaller()) throw new Error('a snapshot is smaller');
  }

  /** The entries of the next file; none while the log can hold them, or they are too few. */
  #dueEntries(after: LogIndex = 0): readonly Entry[] {
    const { core, window, appliedIndex } = this.#host.replica;
    const { keepBytes } = window;
    if (!this.#isWanted()) return [];
    this.#keptUpTo(this.#follower()?.match ?? 0);
    if (!window.isLong) return [];
    const entries: Entry[] = [];
    let bytes = 0;
    for (let index = Math.max(after, this.#keptIndex) + 1; index <= appliedIndex && bytes < FILE_BYTES; index++) {
      const entry = core.entry(index);
      if (entry === undefined) throw new Error('clients write faster than the entries can be kept');
      entries.push(entry);
      bytes += memoryOf(entry);
    }
    return bytes >= Math.min(FILE_BYTES, keepBytes / 2) ? entries : [];
  }

  #keptUpTo(index: LogIndex): void {
    this.#keptIndex = Math.max(this.#keptIndex, index);
    if (!this.#isOver) this.#host.replica.window.keptInBacklog.set(this.#to, this.#keptIndex);
  }

  #appendOf(before: { readonly index: LogIndex; readonly term: Term }, entries: readonly Entry[]): Message {
    const { node, core } = this.#host.replica;
    const message = draftMessage(MESSAGE_TYPES.append, node, this.#to, core.term);
    return { ...message, index: before.index, logTerm: before.term, entries, commit: before.index + entries.length };
  }

  // -------------------------------------------------------------------------------------------------------------
  // Sending

  /** Keeps entries while the follower is absent. Resolves when this node or another leader has sent them, or cannot. */
  async sendOnReturn(): Promise<void> {
    const { platform, replica, peers } = this.#host;
    this.replacesSnapshot = true;
    this.#keptUpTo(this.#keptIndex);
    for (let neededMs = platform.clock.monotonicMs(); this.#isWanted(); await sleep(platform, KEEP_LOOK_MS)) {
      const follower = this.#follower();
      if (follower !== undefined && !this.#needsSnapshot(follower)) await this.send();
      // The backlog goes on if the follower has left again, or if the term has changed.
      if (follower !== undefined && follower === this.#follower()) return;
      const nowMs = platform.clock.monotonicMs();
      const isBehind = follower !== undefined || peers.lagOf(replica.group, this.#to) === 'receiving the log';
      if (isBehind || !isPresent(replica, this.#to, peers)) neededMs = nowMs;
      else if (nowMs - neededMs > GRACE_MS) return;
      if (replica.disks?.space.isTight === true) this.#giveUp('the disk is near its reserve');
    }
  }

  /** Resolves when the follower needs no files any more, or cannot be helped by them. */
  async send(): Promise<void> {
    this.replacesSnapshot = true;
    try {
      await this.#send();
    } catch (error) {
      this.#giveUp(error);
    }
    this.#sentIndex = 0;
    this.#host.sharedWindow.leave(this);
  }

  async #send(): Promise<void> {
    const { platform, replica, stage, log, peers } = this.#host;
    // The follower holds recent entries in memory. This rate is more than a leader accepts from its clients, and bounds
    // that memory.
    const tokens = new TokenBucket(
      platform.clock,
      () => ((replica.window.keepBytes + 2 * LOG_BYTES_MAX) * 1_000) / replica.window.requestWindowMs,
    );
    if (this.#files.length > 0) log.info(`sends ${this.#name()}`, { group: replica.group, to: this.#to });
    let match = 0;
    // Only the time in which the follower could have answered counts, since its last progress and since the last send.
    let stalledMs = 0;
    let unansweredMs = 0;
    for (let follower = this.#follower(); follower !== undefined; follower = this.#follower()) {
      // It has lost its disk.
      if (follower.match < match) return;
      if (!this.#followsSnapshot && this.#needsSnapshot(follower)) return;
      if (follower.match > match) stalledMs = 0;
      if (stalledMs > GRACE_MS) return;
      if (Math.min(stalledMs, unansweredMs) > AGAIN_MS) this.#sentIndex = 0;
      ({ match } = follower);
      const [first] = this.#files;
      if (first === undefined && this.#writing === null && this.#dueEntries().length === 0) return;
      const next = this.#files.slice(0, UNACKNOWLEDGED_FILES_MAX).find(({ last }) => last > this.#sentIndex);
      const isDue = next !== undefined && follower.state === 'snapshot' && !follower.isFull;
      if (first !== undefined && first.last <= match) {
        this.#files.shift();
        await stage.removeFile(first.name);
      } else if (this.#tryTakeRoom(isDue ? next : null) && next !== undefined) {
        this.#sentIndex = next.last;
        await sleep(platform, tokens.spend(next.bytes));
        await this.#untilAdmitted(next.bytes);
        this.#sendAfter(match, decodeMessage(await stage.readFile(next.name)));
        unansweredMs = 0;
      } else {
        await sleep(platform, SEND_LOOK_MS);
        const waitsForOthers = isDue && this.unacknowledgedBytes === 0 && isPresent(replica, this.#to, peers);
        if (waitsForOthers || this.#isHeldUp(follower)) continue;
        stalledMs += SEND_LOOK_MS;
        unansweredMs += SEND_LOOK_MS;
      }
    }
  }

  #tryTakeRoom(file: KeptFile | null): boolean {
    const { replica, peers, sharedWindow } = this.#host;
    const demand = file && { bytes: file.bytes, isUrgent: isNeededForMajority(replica, this.#to, peers) };
    return sharedWindow.tryTake(this, demand);
  }

  /** It is 0 for a replica that is full, which may stay so for long and must not hold up the others. */
  get unacknowledgedBytes(): number {
    if (this.#follower()?.isFull !== false) return 0;
    return bytesOf(this.#files.slice(0, UNACKNOWLEDGED_FILES_MAX).filter(({ last }) => last <= this.#sentIndex));
  }

  #isHeldUp({ isFull, isRecentlyActive }: FollowerProgress): boolean {
    const { transport, replica } = this.#host;
    return (isFull && isRecentlyActive) || transport.isBusy(this.#to, entryStream(replica.group));
  }

  /** It is new, lacks entries before the files, or has a full disk, which only a snapshot frees (disk-relief.ts). */
  #needsSnapshot({ hasMemory, next }: FollowerProgress): boolean {
    return !hasMemory || next <= this.#startIndex || !this.#host.disks.hasSpace(this.#to);
  }

  async #untilAdmitted(bytes: number): Promise<void> {
    while (this.#follower() !== undefined && !this.#host.flow.admitsBacklog(this.#to, bytes))
      await sleep(this.#host.platform, SEND_LOOK_MS);
  }

  /** Leaves out the entries up to `match`: a follower ignores an append that begins before its commit index. */
  #sendAfter(match: LogIndex, { index, logTerm, entries }: Message): void {
    const { transport, replica } = this.#host;
    if (this.#follower() === undefined) return;
    const writer = transport.begin(this.#to, RAFT.kind, true, entryStream(replica.group));
    if (writer === null) return;
    const before = entries.findLast((entry) => entry.index <= match) ?? { index, term: logTerm };
    writer.u32(replica.group);
    encodeMessage(this.#appendOf(before, entries.slice(before.index - index)), writer);
    transport.end(this.#to);
    transport.flush();
  }

  // -------------------------------------------------------------------------------------------------------------
  // The end

  #giveUp(error: unknown): void {
    const { log, replica } = this.#host;
    const fields = {
      group: replica.group,
      to: this.#to,
      error: messageOf(error),
    };
    if (this.#isOver) return;
    log[this.#followsSnapshot ? 'warn' : 'info'](`cannot keep ${this.#name()}`, fields);
    // The files may be what fills the disk, and the owner closes the backlog only when the snapshot has ended.
    void whenSettled(this.close());
  }

  #name(): string {
    return this.#followsSnapshot ? 'the entries that follow a snapshot' : 'the entries that a follower has missed';
  }

  /** Stops keeping and sending entries. */
  stop(): void {
    this.#isOver = true;
    this.#timer?.cancel();
    this.#host.replica.window.keptInBacklog.delete(this.#to);
  }

  /** Stops, and deletes the files. */
  close(): Promise<void> {
    this.stop();
    return (this.#closing ??= this.#deleteFiles());
  }

  async #deleteFiles(): Promise<void> {
    await this.#writing;
    for (const { name } of this.#files.splice(0)) await this.#host.stage.removeFile(name);
  }
}

function bytesOf(files: readonly KeptFile[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}
