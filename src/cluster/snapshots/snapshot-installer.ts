/**
 * Takes the snapshots of other nodes from their connection to their installation.
 *
 * The stream is checked and staged in files (snapshot-reception.ts). Raft's core is asked only when all of it is there;
 * it hands the snapshot back through its Ready, and `install` then replaces the partition's data (staged-data.ts). A
 * copy for damaged data (quarantine.ts) comes the same way; it usually leaves the log as it is.
 */
import { assert, rethrowIfBug } from '../../base/assert.ts';
import { messageOf } from '../../base/errors.ts';
import { type GroupId, METADATA_GROUP, type NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import { sleep } from '../../base/pause.ts';
import type { Platform } from '../../base/platform.ts';
import { decodePartitionState, type PartitionState } from '../../partition/records/partition-state.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { StorageClass } from '../../partition/replica/storage-class.ts';
import type { Message } from '../../raft/types.ts';
import type { LogCheckpoint } from '../../storage/log/types.ts';
import type { SnapshotSize } from '../../storage/space/disk-space.ts';
import type { Channel } from '../../transport/channel.ts';
import { KeepAlive } from '../members/keep-alive.ts';
import { TokenBucket } from '../token-bucket.ts';
import { InstallTurns } from './install-turns.ts';
import { SNAPSHOT_PURPOSES, type SnapshotPurpose } from './snapshot-format.ts';
import { type CheckedHeader, type SnapshotDestination, SnapshotReception } from './snapshot-reception.ts';
import { SnapshotStage } from './snapshot-stage.ts';
import { type InstallTarget, installStaged, resumeInstallation } from './staged-data.ts';

/** Longest time that a staged copy waits until the local log is committed up to its index, in ms. */
const REBUILD_WAIT_MS = 30_000;
/** Time between two checks while a staged snapshot waits, in ms. */
const POLL_MS = 50;

export interface SnapshotInstallerOptions {
  readonly platform: Platform;
  readonly dataDirectory: string;
  readonly log: Logger;
  readonly engine: Pick<Engine, 'replicas' | 'durable' | 'storageOf' | 'addressee'>;
  /** The slots of a partition that was never split. */
  readonly firstSpan: (group: GroupId) => Replica['slots'] | undefined;
  /** A merge counts on the records of the replica as they are (node/merge-in.ts). */
  readonly isFrozen: (replica: Replica) => boolean;
  /** True if the group cannot commit before this node has installed its snapshot. */
  readonly isUrgent: (group: GroupId) => boolean;
  /** See NodeReplicas.quarantineWaiting. */
  readonly quarantineWaiting: (group: GroupId, slots: Replica['slots']) => Promise<void>;
}

export class SnapshotInstaller implements SnapshotDestination {
  /** Of the installations under way. */
  readonly chunksLeft = new Map<GroupId, number>();
  readonly #options: SnapshotInstallerOptions;
  /** Staged snapshots that Raft's core has accepted, by group. */
  readonly #accepted = new Map<GroupId, (isInstalled: boolean) => void>();
  /** The replicas whose stage belongs to a reception. */
  readonly #receiving = new Map<GroupId, Replica>();
  /** Of the snapshots that are not installed yet. */
  readonly #stagedBytes = new Map<GroupId, number>();
  readonly #installing = new Set<GroupId>();
  /** Installations and deletions under way, which use the data store or the directory. */
  readonly #operations = new Set<Promise<unknown>>();
  readonly #channels = new Set<Channel>();
  readonly #turns: InstallTurns;
  #isClosed = false;

  constructor(options: SnapshotInstallerOptions) {
    this.#options = options;
    const { platform, engine } = options;
    this.#turns = new InstallTurns(new TokenBucket(platform.clock, () => engine.durable.data.writeRateMax));
  }

  // -------------------------------------------------------------------------------------------------------------
  // Receiving

  receive(from: NodeId, channel: Channel): void {
    if (this.#isClosed) {
      channel.close();
      return;
    }
    this.#channels.add(channel);
    const keepAlive = new KeepAlive(channel, this.#options.platform);
    const reception = new SnapshotReception(from, channel, keepAlive, this);
    channel.attach({
      heard: () => {
        keepAlive.heard();
      },
      message: (kind, payload) => {
        reception.message(kind, payload);
      },
      closed: () => {
        this.#channels.delete(channel);
        reception.closed();
      },
      drained: () => undefined,
    });
  }

  /** True while the group's stage is in use. */
  isReceiving(group: GroupId): boolean {
    return this.#receiving.has(group) || this.#installing.has(group);
  }

  admit({ group, purpose, state, message }: CheckedHeader): ReturnType<SnapshotDestination['admit']> {
    const replica = this.#options.engine.addressee(group, message);
    if (replica === undefined || this.isReceiving(group)) return null;
    if (purpose === SNAPSHOT_PURPOSES.rebuild && !replica.isQuarantined) return null;
    // A snapshot from before a split would reach into the slots of another replica here.
    const slots = this.#slotsOf(decodePartitionState(state), replica);
    if (replica.isMuted || this.#options.isFrozen(replica) || slots.last > replica.slots.last) return null;
    this.#receiving.set(group, replica);
    return { stage: this.#stage(group, this.#options.engine.storageOf(replica)), slots: replica.slots };
  }

  #slotsOf(state: PartitionState, { group, slots }: Pick<Replica, 'group' | 'slots'>): Replica['slots'] {
    return state.slots ?? this.#options.firstSpan(group) ?? slots;
  }

  /**
   * Throws if the disk cannot take another chunk and then the installation of all staged snapshots. An installation
   * cannot be aborted, so one that does not fit would crash the node again at each start.
   */
  async mustHaveSpace(group: GroupId, size: SnapshotSize): Promise<void> {
    const disks = this.#options.engine.replicas.get(group)?.disks;
    if (disks === undefined) return;
    const { space } = disks;
    space.refresh();
    space.spend(size.chunkBytes);
    const others = [...this.#stagedBytes].filter(([other]) => other !== group);
    const all = { ...size, stagedBytes: others.reduce((sum, [, bytes]) => sum + bytes, size.stagedBytes) };
    this.#stagedBytes.set(group, size.stagedBytes + size.chunkBytes);
    if (space.fitsSnapshot(all, 0)) return;
    let replacedBytes = await this.#storedBytesOf(group);
    // Another snapshot may be installed last, so the space that it frees serves only itself.
    for (const [other, bytes] of others) replacedBytes += Math.min(bytes, await this.#storedBytesOf(other));
    if (space.fitsSnapshot(all, replacedBytes)) return;
    this.#stagedBytes.delete(group);
    disks.pause();
    throw new Error(`the disk has too little free space for snapshots of more than ${all.stagedBytes} bytes`);
  }

  async #storedBytesOf(group: GroupId): Promise<number> {
    const { replicas, durable } = this.#options.engine;
    const replica = replicas.get(group);
    return replica === undefined || this.#isClosed ? 0 : durable.data.sizeOf(replica.range);
  }

  release(group: GroupId, stage: SnapshotStage): void {
    this.#stagedBytes.delete(group);
    // A deletion must not outlast the lock of the directory. The next start deletes the files.
    if (this.#isClosed) return;
    this.#waitedFor(stage.discard())
      .catch((error: unknown) => {
        rethrowIfBug(error);
        this.#options.log.warn('could not delete a staged snapshot', { group, error: messageOf(error) });
      })
      .finally(() => this.#receiving.delete(group));
  }

  failed(from: NodeId, error: unknown): void {
    const text = messageOf(error);
    this.#options.log.warn('could not receive a snapshot', { from, error: text });
  }

  offer(group: GroupId, message: Message, purpose: SnapshotPurpose): Promise<boolean> {
    return purpose === SNAPSHOT_PURPOSES.rebuild ? this.#rebuild(group, message) : this.#offerToCore(group, message);
  }

  /**
   * Gives the Raft message to the core. Resolves with true when the snapshot is installed, or with false when the core
   * has refused it or the replica is removed first.
   */
  #offerToCore(group: GroupId, message: Message): Promise<boolean> {
    const { engine, platform } = this.#options;
    const replica = engine.replicas.get(group);
    // A replica that was opened since the snapshot began may have other files.
    if (replica === undefined || replica !== this.#receiving.get(group)) return Promise.resolve(false);
    replica.step(message);
    if (!replica.core.hasAcceptedSnapshot) return Promise.resolve(false);
    return new Promise<boolean>((resolve) => {
      this.#accepted.set(group, resolve);
      // The next Ready begins the installation. A slow disk can delay it for any time, and a removed replica gets none.
      const look = (): void => {
        if (this.#isClosed || this.#accepted.get(group) !== resolve || this.#installing.has(group)) return;
        if (engine.replicas.get(group) === replica) platform.timers.after(POLL_MS, look);
        else this.#settle(group, false);
      };
      look();
    });
  }

  #settle(group: GroupId, isInstalled: boolean): void {
    this.#accepted.get(group)?.(isInstalled);
    this.#accepted.delete(group);
  }

  /**
   * Replaces damaged data by the staged copy, once the local log is committed up to the copy's index. Resolves with
   * false if that takes too long, or if the log has no entries that continue from there: the replica then asks for
   * another copy.
   *
   * If the local log ends before the copy, the entries in between may be gone from the leader's log as well. Then only
   * a snapshot can continue the log, so the core is offered the copy as one.
   */
  async #rebuild(group: GroupId, message: Message): Promise<boolean> {
    const { engine, platform } = this.#options;
    const { clock } = platform;
    const replica = engine.replicas.get(group);
    const at = message.snapshot;
    if (replica === undefined || at === null) return false;
    if (replica.replacement.canRebuildFrom(at) === 'later' && (await this.#offerToCore(group, message))) return true;
    const deadlineMs = clock.monotonicMs() + REBUILD_WAIT_MS;
    while (replica.replacement.canRebuildFrom(at) === 'later' && clock.monotonicMs() < deadlineMs) {
      await sleep(platform, POLL_MS);
    }
    if (this.#isClosed || replica.replacement.canRebuildFrom(at) !== 'now') return false;
    this.#installing.add(group);
    try {
      const installed = await this.#waitedFor(
        this.#replaceData(replica, (at, state, done) => replica.replacement.rebuildFrom(at, state, done)),
      );
      this.#options.log.info('rebuilt a replica from a copy', { group, from: message.from, index: installed.index });
      return true;
    } catch (error) {
      if (this.#wasClosed()) return false;
      return platform.process.fatal('dataWrite', `the data of group ${group} could not be rebuilt`, error);
    } finally {
      this.#installing.delete(group);
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // Installing

  /** Lets `close` wait for the operation: the data store must stay open, and the directory locked, until it ends. */
  async #waitedFor<T>(operation: Promise<T>): Promise<T> {
    this.#operations.add(operation);
    try {
      return await operation;
    } finally {
      this.#operations.delete(operation);
    }
  }

  /**
   * Installs the staged snapshot, which the core has accepted. The node exits if that fails; the files stay for the
   * next start.
   */
  install(replica: Replica): void {
    const { group } = replica;
    this.#installing.add(group);
    this.#waitedFor(this.#install(replica)).then(
      () => {
        this.#installing.delete(group);
        this.#settle(group, true);
      },
      (error: unknown) => {
        if (this.#isClosed) return;
        this.#options.platform.process.fatal('dataWrite', `a snapshot of group ${group} could not be installed`, error);
      },
    );
  }

  async #install(replica: Replica): Promise<void> {
    const { index } = await this.#replaceData(replica, (at, state, done) =>
      replica.replacement.installed(at, state, done),
    );
    this.#options.log.info('installed a snapshot', { group: replica.group, index });
  }

  /** The files are deleted only after `continueFrom` has let the replica go on from its new data. */
  async #replaceData(
    replica: Replica,
    continueFrom: (at: LogCheckpoint, state: PartitionState, done: () => void) => void,
  ): Promise<LogCheckpoint> {
    const storage = this.#options.engine.storageOf(replica);
    const stage = this.#stage(replica.group, storage);
    const staged = await stage.open();
    assert(staged !== undefined, 'a snapshot is installed from its staged files');
    this.chunksLeft.set(replica.group, staged.end.chunkCount);
    await replica.applier.suspend();
    const checkpoint = await installStaged(this.#targetOf(replica, storage), staged);
    this.chunksLeft.delete(replica.group);
    await new Promise<void>((resolve) => continueFrom(checkpoint, decodePartitionState(checkpoint.state), resolve));
    await stage.discard();
    return checkpoint;
  }

  /** At start: finishes an installation that was interrupted, and deletes incomplete snapshots. */
  resume(group: GroupId, slots: Replica['slots']): Promise<LogCheckpoint | undefined> {
    const { engine, log } = this.#options;
    const target = this.#targetOf({ group, slots }, engine.durable);
    return resumeInstallation({ ...target, slotsOf: (state) => this.#slotsOf(state, target) }, this.#stage(group), log);
  }

  #targetOf({ group, slots }: Pick<Replica, 'group' | 'slots'>, storage: StorageClass): InstallTarget {
    const { platform, isUrgent, quarantineWaiting } = this.#options;
    const beforeDeleting = async (deleted: Replica['slots']): Promise<void> => {
      if (storage.isDurable) await quarantineWaiting(group, deleted);
    };
    const beforeChunk = async (bytes: number, chunksLeft: number): Promise<void> => {
      if (this.#installing.has(group)) this.chunksLeft.set(group, chunksLeft);
      // The metadata is small, and has the last slot.
      if (!storage.isDurable || group === METADATA_GROUP) return;
      const claim = { firstSlot: slots.first, isLastChunk: chunksLeft === 1 };
      while (!this.#isClosed && !this.#turns.tryTake(group, { ...claim, isUrgent: isUrgent(group) }, bytes))
        await sleep(platform, POLL_MS);
    };
    return { group, slots, storage, beforeDeleting, beforeChunk, isClosed: () => this.#isClosed };
  }

  #stage(group: GroupId, { files }: StorageClass = this.#options.engine.durable): SnapshotStage {
    return new SnapshotStage(files, this.#options.dataDirectory, group);
  }

  /** For use after an await, which may have changed it. */
  #wasClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * Interrupts receptions and installations; resolves when none of them uses the data store. The engine must still run.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const channel of this.#channels) channel.close();
    await Promise.allSettled(this.#operations);
  }
}
