/**
 * This folder moves the data of a partition to another node. node/ calls the sender here and the installer
 * (snapshot-installer.ts). The sender serves nodes whose log is too far behind, or whose data is damaged.
 *
 * It reads the partition's range at an explicit LevelDB snapshot, and writes no faster than the connection takes it and
 * `snapshot-rate` allows.
 * The receiver answers once: installed or not. Then it gets the entries that were written meanwhile (backlog.ts).
 *
 * A sender transfers one large snapshot at a time to each node, unless a majority depends on it. The node then installs
 * each while the next is sent (bench: compat/bench/growth). The others are postponed until they are asked for again.
 * A snapshot that has failed before postpones no other, because the receiver may refuse it again and again. The next
 * attempt follows after a growing pause, unless a majority depends on it.
 */
import { messageOf } from '../../base/errors.ts';
import type { Pacer } from '../../base/pacer.ts';
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import { sleep } from '../../base/pause.ts';
import type { Platform } from '../../base/platform.ts';
import { backoffMs } from '../../base/retry.ts';
import { encode } from '../../base/schema.ts';
import { runAs } from '../../base/stalls.ts';
import { isDamage } from '../../partition/damage.ts';
import { CARRIED_ANSWERS } from '../../partition/records/carried-answers.ts';
import { encodePartitionState } from '../../partition/records/partition-state.ts';
import { partitionRange } from '../../partition/records/ranges.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { draftMessage } from '../../raft/messages.ts';
import type { FollowerProgress } from '../../raft/progress.ts';
import { MESSAGE_TYPES, type Message } from '../../raft/types.ts';
import { recordKeyLength, slotOfRecord } from '../../storage/data/keys.ts';
import type { RawRecord, RecordIterator } from '../../storage/data/types.ts';
import { checkRawRecord } from '../../storage/data/versions.ts';
import type { Channel } from '../../transport/channel.ts';
import { PURPOSES } from '../../transport/handshake.ts';
import type { Transport } from '../../transport/transport.ts';
import { TokenBucket } from '../token-bucket.ts';
import { Backlog, type BacklogHost, type BacklogStart } from './backlog.ts';
import { BacklogWindow } from './backlog-window.ts';
import { followerOf, isNeededForMajority, isPresent } from './peers.ts';
import {
  bytesOf,
  encodedMessage,
  SNAPSHOT_END,
  SNAPSHOT_HEADER,
  SNAPSHOT_PURPOSES,
  SNAPSHOT_RECORDS,
  type SnapshotEnd,
  type SnapshotHeader,
  type SnapshotPurpose,
} from './snapshot-format.ts';
import { SnapshotStage } from './snapshot-stage.ts';
import { SnapshotStream } from './snapshot-stream.ts';
import { SCRATCH_BYTES_KEPT } from '../../transport/limits.ts';

const RECORDS_PER_MESSAGE = 2_000;
/** With the last record, a message usually fits the memory that both ends of the connection reuse. */
const BYTES_PER_MESSAGE = SCRATCH_BYTES_KEPT - 64 * 1024;
/**
 * Maximum number of concurrent streams; each takes memory, and keeps old files of LevelDB. Those that restore a
 * majority may double it, and each receiver may have one in any case, so that a stalled node holds up no others.
 */
const STREAMS_MAX = 16;
/** A smaller snapshot is sent in less time than Raft's core takes to ask for it again, so it never waits. */
const LARGE_BYTES = 4 * BYTES_PER_MESSAGE;
/** Peers seem absent until they have connected, so no backlog begins for this long after startup. */
const CONNECTING_MS = 2_000;

export interface SnapshotSenderOptions extends Pick<BacklogHost, 'flow' | 'disks' | 'peers'> {
  readonly platform: Platform;
  readonly pace: Pacer;
  readonly engine: Pick<Engine, 'storageOf'>;
  readonly dataDirectory: string;
  readonly log: Logger;
  readonly transport: () => Transport;
  /** For all streams together; 0 = no limit. */
  readonly bytesPerSecond: () => number;
}

export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  /** The followers whose large snapshot has not begun yet. */
  readonly #postponed = new WeakSet<FollowerProgress>();
  /** Keyed like `#sending`: the receivers of the large snapshots whose records are being sent. */
  readonly #transfers = new Map<string, NodeId>();
  /** Their last snapshot was not installed: when the first of these attempts ended, and when the next may begin. */
  readonly #retried = new WeakMap<FollowerProgress, { readonly sinceMs: number; readonly againMs: number }>();
  /** See `sendRelief`. The next snapshot counts as the one that frees the disk, even if the core asks for it. */
  readonly #onBegin = new WeakMap<FollowerProgress, () => void>();
  /** Streams that have not ended, by group and receiver. */
  readonly #sending = new Map<string, { readonly purpose: SnapshotPurpose; readonly to: NodeId }>();
  /** Keyed like `#sending`. */
  readonly #backlogs = new Map<string, Backlog>();
  /** Keyed like `#sending`. Records are sent in the order of their slots. */
  readonly #slotsLeft = new Map<string, number>();
  readonly #windows = new Map<NodeId, BacklogWindow>();
  readonly #channels = new Set<Channel>();
  readonly #tokens: TokenBucket;
  /** Keyed like `#sending`: the members for whose present absence a backlog was begun. */
  #absent = new Set<string>();
  #firstLookMs: number | null = null;
  #isClosed = false;

  constructor(options: SnapshotSenderOptions) {
    this.#options = options;
    this.#tokens = new TokenBucket(options.platform.clock, () => options.bytesPerSecond() || Number.POSITIVE_INFINITY);
  }

  /** Undefined unless a snapshot of the group is being sent to that node. */
  slotsLeft(group: GroupId, to: NodeId): number | undefined {
    return this.#slotsLeft.get(nameOf(group, to));
  }

  /** True if the follower needs a snapshot that waits for its turn, or for the end of a pause. */
  awaitsSnapshot(follower: FollowerProgress): boolean {
    return this.#postponed.has(follower) || this.#isPaused(follower);
  }

  /** Begins backlogs for the absent members of logs that may soon drop entries. Any replica may lead later. */
  keepForAbsent(replicas: Iterable<Replica>): void {
    const nowMs = this.#options.platform.clock.monotonicMs();
    this.#firstLookMs ??= nowMs;
    if (nowMs - this.#firstLookMs < CONNECTING_MS) return;
    const before = this.#absent;
    this.#absent = new Set();
    for (const replica of replicas) {
      const { core, window, group } = replica;
      const isDue = 2 * window.memoryBytes > window.keepBytes;
      if (!isDue && before.size === 0) continue;
      for (const to of [...core.confState.voters, ...core.confState.learners]) {
        if (isPresent(replica, to, this.#options.peers)) continue;
        if (before.has(nameOf(group, to))) this.#absent.add(nameOf(group, to));
        else if (isDue) this.#keep(replica, to);
      }
    }
  }

  #keep(replica: Replica, to: NodeId): void {
    const { core, group } = replica;
    const name = nameOf(group, to);
    // Only the leader that has seen it leave knows what an absent member has.
    const match = followerOf(replica, to)?.match ?? 0;
    const index = match === 0 ? core.firstIndex - 1 : match;
    if (index < core.firstIndex - 1 || this.#sending.has(name) || this.#backlogs.has(name)) return;
    this.#absent.add(name);
    this.#withBacklog(replica, { to, index, term: null }, (backlog) => backlog.sendOnReturn())
      .catch((error: unknown) => this.#options.log.warn('could not delete kept entries', { group, to, error }))
      .finally(() => this.#report(replica, to, false));
  }

  /** Sends the snapshot that Raft asks for, and reports to it how that ended. */
  send(replica: Replica, message: Message): void {
    // The follower has fallen behind the log, and the backlog has what it lacks.
    if (this.#backlogs.get(nameOf(replica.group, message.to))?.replacesSnapshot === true) return;
    if (this.#tryCatchUp(replica, message) || this.#isClosed) return;
    // Without a report, the core would wait for ever for the end of a stream that never began.
    replica.core.reportSnapshot(message.to, false);
    replica.wake();
  }

  /** Sends a snapshot to free a full disk (disk-relief.ts). The caller must ask again until `onBegin` is called. */
  sendRelief(replica: Replica, to: NodeId, onBegin: () => void): void {
    const follower = followerOf(replica, to);
    if (follower !== undefined) this.#onBegin.set(follower, onBegin);
    const backlog = this.#backlogs.get(nameOf(replica.group, to));
    // It would wait for the space that only this snapshot frees.
    if (backlog?.replacesSnapshot === true) backlog.stop();
    else this.#tryCatchUp(replica, snapshotMessage(replica, to));
  }

  /** Sends the data of a replica to one whose own data is damaged (quarantine.ts). */
  sendCopy(replica: Replica, to: NodeId): void {
    const endStream = this.#reserveStream(replica, to, SNAPSHOT_PURPOSES.rebuild);
    if (endStream === null) return;
    this.#deliver(replica, snapshotMessage(replica, to), null)
      .catch((error: unknown) => this.#failed(replica, to, error))
      .finally(endStream);
  }

  /** Null if no stream may begin now. Only the first call of the result has an effect. */
  #reserveStream(replica: Replica, to: NodeId, purpose: SnapshotPurpose): (() => void) | null {
    const { peers } = this.#options;
    const name = nameOf(replica.group, to);
    // The receiver would refuse it until it has installed the snapshot of an earlier leader.
    if (peers.lagOf(replica.group, to) === 'installing a snapshot' || this.#sending.has(name)) return null;
    const streamsMax = isNeededForMajority(replica, to, peers) ? 2 * STREAMS_MAX : STREAMS_MAX;
    if (this.#sending.size >= streamsMax && this.#sending.values().some((stream) => stream.to === to)) return null;
    this.#sending.set(name, { purpose, to });
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      this.#sending.delete(name);
      this.#transfers.delete(name);
    };
  }

  /** If the result is true, the core gets a report later. */
  #tryCatchUp(replica: Replica, message: Message): boolean {
    const { to } = message;
    const endStream = this.#mustWait(replica, to) ? null : this.#reserveStream(replica, to, SNAPSHOT_PURPOSES.catchUp);
    if (endStream === null) return false;
    void this.#catchUp(replica, message, endStream)
      .catch((error: unknown) => this.#failed(replica, to, error))
      .then((isInstalled) => {
        endStream();
        this.#report(replica, to, isInstalled);
      });
    return true;
  }

  #failed(replica: Replica, to: NodeId, error: unknown): false {
    if (this.#isClosed) return false;
    // Damage can only come from the local data: as after any other read, the replica stops using it.
    if (isDamage(error)) replica.reader.fail(error);
    this.#options.log.warn('could not deliver a snapshot', { group: replica.group, to, error: messageOf(error) });
    return false;
  }

  /**
   * Called after each snapshot and backlog, because the core may wait for it. The core asks again if the follower still
   * needs a snapshot. If one has begun meanwhile, that one reports instead; a copy never does.
   */
  #report(replica: Replica, to: NodeId, isInstalled: boolean): void {
    if (this.#isClosed || this.#sending.get(nameOf(replica.group, to))?.purpose === SNAPSHOT_PURPOSES.catchUp) return;
    replica.core.reportSnapshot(to, isInstalled);
    replica.wake();
  }

  #mustWait(replica: Replica, to: NodeId): boolean {
    const follower = followerOf(replica, to);
    if (follower === undefined) return false;
    const isQueued = this.#postponed.has(follower) && [...this.#transfers.values()].includes(to);
    return (isQueued || this.#isPaused(follower)) && !isNeededForMajority(replica, to, this.#options.peers);
  }

  #isPaused(follower: FollowerProgress): boolean {
    return this.#options.platform.clock.monotonicMs() < (this.#retried.get(follower)?.againMs ?? -Infinity);
  }

  /** Sends the snapshot and its backlog. Resolves with whether the snapshot was installed. */
  async #catchUp(replica: Replica, message: Message, endStream: () => void): Promise<boolean> {
    const { to, term } = message;
    const isLarge = (await replica.data.sizeOf(replica.range)) >= LARGE_BYTES;
    const follower = followerOf(replica, to);
    const isOpen = !this.#isClosed && this.#options.engine.storageOf(replica).replicas.get(replica.group) === replica;
    if (!isOpen || replica.core.term !== term || follower === undefined) return false;
    if (isLarge) this.#postponed.add(follower);
    if (this.#mustWait(replica, to)) return false;
    this.#postponed.delete(follower);
    if (isLarge && !this.#retried.has(follower)) this.#transfers.set(nameOf(replica.group, to), to);
    this.#onBegin.get(follower)?.();
    this.#onBegin.delete(follower);
    return this.#withBacklog(replica, { ...message, index: replica.appliedIndex }, async (backlog) => {
      const isInstalled = await this.#deliver(replica, message, backlog).finally(() => this.#backOff(follower));
      if (!isInstalled) return false;
      this.#retried.delete(follower);
      // The backlog may wait long for a full follower, and must not hold up other streams meanwhile.
      endStream();
      await backlog.send();
      return true;
    });
  }

  #backOff(follower: FollowerProgress): void {
    const nowMs = this.#options.platform.clock.monotonicMs();
    const sinceMs = this.#retried.get(follower)?.sinceMs ?? nowMs;
    this.#retried.set(follower, { sinceMs, againMs: nowMs + backoffMs(nowMs - sinceMs) });
  }

  #windowOf(node: NodeId): BacklogWindow {
    return this.#windows.getOrInsertComputed(node, () => new BacklogWindow());
  }

  async #withBacklog<T>(replica: Replica, start: BacklogStart, use: (backlog: Backlog) => Promise<T>): Promise<T> {
    const { platform, log, transport, dataDirectory, engine, flow, disks, peers } = this.#options;
    const name = nameOf(replica.group, start.to);
    const { files, replicas, isDurable } = engine.storageOf(replica);
    const stage = new SnapshotStage(files, dataDirectory, replica.group);
    const isRemoved = (): boolean => replicas.get(replica.group) !== replica;
    const sharedWindow = isDurable ? this.#windowOf(start.to) : new BacklogWindow();
    const host = { platform, log, transport: transport(), stage, replica, isRemoved, flow, disks, peers, sharedWindow };
    const backlog = new Backlog(host, start);
    this.#backlogs.set(name, backlog);
    try {
      return await use(backlog);
    } finally {
      this.#backlogs.delete(name);
      // A node that closes leaves its directory alone; the next start deletes the files.
      if (!this.#isClosed) await backlog.close();
    }
  }

  /**
   * Resolves with the receiver's answer: whether the snapshot was installed. A copy for damaged data has no backlog,
   * because its receiver goes on storing entries.
   */
  async #deliver(replica: Replica, message: Message, backlog: Backlog | null): Promise<boolean> {
    const purpose = backlog === null ? SNAPSHOT_PURPOSES.rebuild : SNAPSHOT_PURPOSES.catchUp;
    if (replica.isQuarantined) throw new Error('the data of this replica is damaged');
    // Taken in the same tick as the header, so the records have all entries up to its index. They may also have the
    // batch that is being applied. The receiver applies those entries again, which leads to the same state.
    const { data, isDurable } = this.#options.engine.storageOf(replica);
    const iterator = data.iterate(partitionRange(replica.slots));
    try {
      const { index, term, state } = replica.applier;
      const metadata = { index, term, confState: state.confState };
      const header: SnapshotHeader = {
        purpose,
        historyFloor: data.historyFloor,
        group: replica.group,
        message: encodedMessage({ ...message, snapshot: metadata }),
        state: encodePartitionState(state),
        answers: encode(CARRIED_ANSWERS, replica.window.answersUpTo(index)),
      };
      const channel = await this.#options
        .transport()
        .openSnapshotConnection(message.to, isDurable ? PURPOSES.snapshot : PURPOSES.ephemeralSnapshot);
      if (this.#wasClosed()) {
        channel.close();
        throw new Error('the node is being closed');
      }
      this.#options.log.info('sending a snapshot', { group: replica.group, to: message.to, index });
      this.#channels.add(channel);
      const stream = new SnapshotStream(channel, this.#options.platform);
      try {
        await stream.send(SNAPSHOT_HEADER, header);
        const end = await this.#sendRecords(stream, iterator, { replica, to: message.to, backlog });
        if (end === null) return false;
        this.#transfers.delete(nameOf(replica.group, message.to));
        await stream.send(SNAPSHOT_END, end);
        // The installation may take minutes. The iterator would keep all tables that are replaced meanwhile, and
        // LevelDB would then remove them at once, while it holds its mutex.
        await iterator.close();
        return await stream.result();
      } finally {
        stream.stop();
        this.#slotsLeft.delete(nameOf(replica.group, message.to));
        this.#channels.delete(channel);
        channel.close();
      }
    } finally {
      await iterator.close();
    }
  }

  /**
   * Ends early, with null, if the receiver refuses the snapshot: it may be busy with another one, and is asked again
   * later. It also ends with the term, because the receiver refuses the next leader's snapshot while this one runs.
   */
  async #sendRecords(
    stream: SnapshotStream,
    iterator: RecordIterator,
    { replica, to, backlog }: { readonly replica: Replica; readonly to: NodeId; readonly backlog: Backlog | null },
  ): Promise<SnapshotEnd | null> {
    const read = (): Promise<readonly RawRecord[]> => iterator.next(RECORDS_PER_MESSAGE, BYTES_PER_MESSAGE);
    let hadSpace = false;
    for (let recordCount = 0, chunkCount = 0; ; chunkCount++) {
      // Clients gain nothing from a pause while their partition waits for this snapshot. Other work yields to it.
      const isUrgent = isNeededForMajority(replica, to, this.#options.peers);
      if (isUrgent) this.#options.pace.noteBusy();
      const records = await (isUrgent ? read() : this.#options.pace.run(read));
      if (stream.isAnswered || backlog?.isSnapshotCurrent === false || replica.isQuarantined) return null;
      const [first] = records;
      if (first === undefined) return { recordCount, chunkCount };
      // The iterator keeps the tables that compactions replace, which could use up the reserve. A node that is full
      // from the start accepts few writes, and must be able to move its replicas away.
      if (replica.disks?.space.level !== 'critical') hadSpace = true;
      else if (hadSpace) throw new Error('the disk of this node has filled up meanwhile');
      runAs('snapshot', () => {
        for (const record of records) checkRawRecord(record, recordKeyLength(record.key));
      });
      recordCount += records.length;
      this.#slotsLeft.set(nameOf(replica.group, to), Math.max(0, replica.slots.last - slotOfRecord(first.key)));
      if (backlog !== null) backlog.snapshotBytes += bytesOf(records);
      const debtMs = this.#tokens.spend(bytesOf(records));
      if (debtMs > 0) await sleep(this.#options.platform, debtMs);
      await runAs('snapshot', () => stream.send(SNAPSHOT_RECORDS, records));
    }
  }

  /** For use after an await, which may have changed it. */
  #wasClosed(): boolean {
    return this.#isClosed;
  }

  /** Ends all streams. */
  close(): void {
    this.#isClosed = true;
    for (const backlog of this.#backlogs.values()) backlog.stop();
    for (const channel of this.#channels) channel.close();
  }
}

function nameOf(group: GroupId, to: NodeId): string {
  return `${group}:${to}`;
}

function snapshotMessage({ node, core }: Replica, to: NodeId): Message {
  return draftMessage(MESSAGE_TYPES.snapshot, node, to, core.term);
}
