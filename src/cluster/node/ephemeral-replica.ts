/**
 * Builds this node's replica of the ephemeral class in one generation: the same replica, engine and snapshots as a
 * partition has, over stores in memory (storage/memory/).
 */
import { timestampFromMs } from '../../base/hlc.ts';
import { EPHEMERAL_GROUP, type NodeId, SLOT_COUNT } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import { slotOfKey } from '../../base/slots.ts';
import { emptyPartitionState, encodePartitionState } from '../../partition/records/partition-state.ts';
import { RecordReader } from '../../partition/records/record-reader.ts';
import { Scanner } from '../../partition/records/scanner.ts';
import { SPLIT_OFF_AT } from '../../partition/records/splits.ts';
import { ApplyPace } from '../../partition/replica/apply-pace.ts';
import { Engine } from '../../partition/replica/engine.ts';
import type { ReplicaHost } from '../../partition/replica/replica-host.ts';
import { Replica } from '../../partition/replica/replica.ts';
import { openDataStore } from '../../storage/data/state.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { RecoveredGroup } from '../../storage/log/types.ts';
import { BTreeStore } from '../../storage/memory/btree-store.ts';
import { MemoryFiles } from '../../storage/memory/memory-files.ts';
import { NO_LOG } from '../../storage/memory/no-log.ts';
import type { Channel } from '../../transport/channel.ts';
import { PURPOSES } from '../../transport/handshake.ts';
import type { OpenedReplica, Opening } from '../ephemeral/ephemeral-class.ts';
import { firstTermOf, isTermOf } from '../ephemeral/generation.ts';
import { SnapshotInstaller } from '../snapshots/snapshot-installer.ts';
import { SnapshotSender } from '../snapshots/snapshot-sender.ts';
import type { ClusterNodeOptions } from './node-options.ts';
import type { NodeComponents } from './node-components.ts';
import { openGroup } from './open-replica.ts';
import { electionTicksOf } from './raft-ticks.ts';
import { replicaSettings } from './replica-settings.ts';

/** Time between two checkpoints while entries arrive, in ms. They cost nothing here, and free the memory of the log. */
const CHECKPOINT_MS = 500;
const ALL_SLOTS = { first: 0, last: SLOT_COUNT - 1 } as const;

/** The components of the node that the replica shares with those of partitions. */
export interface SharedComponents {
  readonly options: ClusterNodeOptions;
  readonly components: NodeComponents;
  readonly send: ReplicaHost['send'];
}

interface Running {
  readonly engine: Engine;
  readonly replica: Replica;
  readonly sender: SnapshotSender;
  readonly installer: SnapshotInstaller;
}

export class EphemeralReplica implements OpenedReplica {
  readonly #shared: SharedComponents;
  readonly #opening: Opening;
  readonly #log: Logger;
  readonly #store: BTreeStore;
  readonly #files: MemoryFiles;
  readonly #opened: Promise<void>;
  #running: Running | null = null;
  #isClosed = false;

  constructor(shared: SharedComponents, opening: Opening) {
    const { platform, log, identity } = shared.options;
    this.#shared = shared;
    this.#opening = opening;
    this.#log = log.child({ class: 'ephemeral' });
    this.#store = new BTreeStore(platform.timers);
    this.#files = new MemoryFiles(platform.timers);
    this.#opened = openDataStore({
      store: this.#store,
      identity: { clusterId: identity.clusterId, nodeId: identity.node },
      machineBootId: '',
      process: platform.process,
      disk: this.#files,
      directory: 'data',
      log: this.#log,
      eventLoop: platform,
    }).then((data) => {
      if (!this.#isClosed) this.#start(data);
    });
  }

  get replica(): Replica | null {
    return this.#running?.replica ?? null;
  }

  get hasMemory(): boolean {
    return this.replica === null ? this.#opening.isInitialMember : !this.replica.core.isAmnesiac;
  }

  get usedBytes(): number {
    return this.#store.usedBytes + (this.replica?.applier.pendingBytes ?? 0);
  }

  receiveSnapshot(from: NodeId, channel: Channel): void {
    if (this.#running === null) channel.close();
    else this.#running.installer.receive(from, channel);
  }

  /** The garbage collector frees the stores, so work that is under way on them just runs to its end. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const running = this.#running;
    this.#running = null;
    if (running !== null) {
      running.replica.isMuted = true;
      running.sender.close();
    }
    await Promise.all([this.#opened, running?.installer.close(), running?.engine.close()]);
  }

  #start(data: DataStore): void {
    const { options, components } = this.#shared;
    const { platform } = options;
    const log = this.#log;
    const engine = new Engine({
      platform,
      raftLog: NO_LOG,
      data,
      log,
      tickMs: options.heartbeatMs,
      checkpointIntervalMs: CHECKPOINT_MS,
      history: { retentionMs: () => 0, versionsMax: () => 0 },
      events: {
        flushMessages: () => {
          components.transport.flush();
        },
        progressed: () => undefined,
        beforeTick: () => undefined,
      },
    });
    const staging = { platform: { ...platform, disk: this.#files }, dataDirectory: '', data, log };
    const sender = new SnapshotSender({
      ...staging,
      transport: () => components.transport,
      connectionPurpose: PURPOSES.ephemeralSnapshot,
      bytesPerSecond: options.snapshotBytesPerSecond,
    });
    const installer = new SnapshotInstaller({
      ...staging,
      raftLog: NO_LOG,
      engine: () => engine,
      firstSpan: () => ALL_SLOTS,
      isFrozen: () => false,
      isForeign: ({ term }) => !isTermOf(this.#opening.generation, term),
      hold: () => Promise.resolve(),
    });
    const replica = this.#openReplica(this.#hostOf(data, { engine, sender, installer }));
    this.#running = { engine, replica, sender, installer };
    engine.add(replica);
    engine.start();
    components.alarm.at(0);
  }

  #openReplica(host: ReplicaHost): Replica {
    const { options } = this.#shared;
    const { platform, readConsistency } = options;
    const { data } = host;
    const { isInitialMember } = this.#opening;
    const stored = openGroup({
      group: EPHEMERAL_GROUP,
      node: host.node,
      voters: [],
      mayBeFirst: false,
      hasOthers: true,
      raftLog: NO_LOG,
      data,
      process: platform.process,
      random: host.random,
      installed: undefined,
      begun: isInitialMember ? this.#firstLog() : undefined,
      quarantine: null,
      electionTicks: electionTicksOf(options),
      // A new generation has had no leader, so there is no lease to wait for.
      usesLeases: readConsistency === 'lease' && !isInitialMember,
    });
    const slots = { ...ALL_SLOTS };
    return new Replica(
      host,
      {
        ...replicaSettings(options),
        ...stored,
        group: EPHEMERAL_GROUP,
        slots,
        reader: new RecordReader(data, platform, slotOfKey),
        scanner: new Scanner(data, slots, ALL_SLOTS.last),
        slotOf: slotOfKey,
        logFileBytes: Number.POSITIVE_INFINITY,
        ephemeral: this.#opening.view,
      },
      stored.checkpoint,
    );
  }

  /** The log begins after a first entry, so that every node without state gets a snapshot, which names the voters. */
  #firstLog(): RecoveredGroup {
    const { generation } = this.#opening;
    const { index } = SPLIT_OFF_AT;
    const term = firstTermOf(generation);
    const confState = { voters: generation.firstVoters, votersOutgoing: [], learners: [], learnersNext: [] };
    // So WATCH notices that a key of an earlier generation is gone.
    const lastTimestamp = timestampFromMs(generation.begunAtMs);
    const state = encodePartitionState({ ...emptyPartitionState(confState), lastTimestamp });
    return {
      hardState: { term, vote: 0, commit: index },
      checkpoint: { index, term, state },
      entries: [],
      compacted: { index, term },
    };
  }

  #hostOf(data: DataStore, { engine, sender, installer }: Omit<Running, 'replica'>): ReplicaHost {
    const { options, components, send } = this.#shared;
    const { clock, timers, random } = options.platform;
    const ignore = (): void => undefined;
    return {
      node: options.identity.node,
      clock,
      // Each replica must draw a different random number to identify its loss of state (raft/amnesia.ts).
      random: random.fork(`ephemeral ${random.u32()}`),
      log: this.#log,
      raftLog: NO_LOG,
      data,
      budget: options.budget,
      applyPace: new ApplyPace(clock, timers),
      keyspaceStats: components.keyspaceStats,
      eventDemand: components.eventDemand,
      encodingLimits: options.encodingLimits,
      timeLagMs: 0,
      readsNewFormat: true,
      send,
      publish: (announcements) => components.pubsub.publishAll(announcements),
      wake: (replica) => engine.wake(replica),
      wakeAt: (atMs) => engine.wakeAt(atMs),
      flushed: (done) => engine.flushed(done),
      appliedTo: (replica) => engine.appliedTo(replica),
      lastProgressMs: (group) => components.progress.lastProgressMs(group),
      noteProgress: (group) => components.progress.noteProgress(group),
      sendSnapshot: (replica, message) => sender.send(replica, message),
      installSnapshot: (replica) => installer.install(replica),
      servingChanged: (replica, isServing) => components.servingChanged(replica, isServing),
      // Not within the evaluation that has found the damage.
      quarantined: () => timers.endOfTick(this.#opening.damaged),
      rebuilt: ignore,
      isListed: () => true,
      // The class has no holds, splits, merges or transactions with other groups.
      holdsChanged: () => Promise.resolve(),
      splitting: () => Promise.resolve(false),
      hasSplit: ignore,
      hasFrozen: ignore,
      slotsChanged: ignore,
      transactionOpened: ignore,
    };
  }
}
