/** This node's replica in one generation of the ephemeral class, with a storage class in memory (storage/memory/). */
import { timestampFromMs } from '../../base/hlc.ts';
import { EPHEMERAL_GROUP } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Platform } from '../../base/platform.ts';
import { INDEXES } from '../../partition/records/index-table.ts';
import { emptyPartitionState, encodePartitionState } from '../../partition/records/partition-state.ts';
import { SPLIT_OFF_AT } from '../../partition/records/splits.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { StorageClass } from '../../partition/replica/storage-class.ts';
import { openDataStore } from '../../storage/data/state.ts';
import { logBeginningAt, type RecoveredGroup } from '../../storage/log/types.ts';
import { BTreeStore } from '../../storage/memory/btree-store.ts';
import { MemoryFiles } from '../../storage/memory/memory-files.ts';
import { NO_LOG } from '../../storage/memory/no-log.ts';
import { electFirstLeader } from '../rebalancing/first-election.ts';
import type { LiveTopology } from '../topology.ts';
import { firstTermOf, type Generation, isTermOf } from './generation.ts';

/** Time between two checkpoints while entries arrive, in ms. They cost nothing here, and free the memory of the log. */
const CHECKPOINT_MS = 500;
/** Obsolete entries stay in the journal of an index, and count towards `ephemeral-memory`. */
const JOURNAL_BYTES_MAX = 64 * 1024;

export interface EphemeralReplicaHost {
  readonly platform: Platform;
  readonly log: Logger;
  readonly topology: LiveTopology;
  readonly engine: Pick<Engine, 'remove' | 'wakeAt'>;
  /** Opens the replica, and adds it to the engine. Without a log, it waits for a snapshot. */
  openReplica(storage: StorageClass, log: RecoveredGroup | undefined): Replica;
}

export class EphemeralReplica {
  /** Undefined while it is being opened. */
  replica: Replica | undefined;
  readonly #host: EphemeralReplicaHost;
  readonly #isInitialMember: boolean;
  readonly #store: BTreeStore;
  readonly #opened: Promise<void>;
  #isClosed = false;

  constructor(host: EphemeralReplicaHost, generation: Generation, isInitialMember: boolean) {
    this.#host = host;
    this.#isInitialMember = isInitialMember;
    this.#store = new BTreeStore(host.platform.timers);
    this.#opened = this.#open(generation);
  }

  /** True unless it waits for a leader to restore it. */
  get hasMemory(): boolean {
    return this.replica === undefined ? this.#isInitialMember : !this.replica.core.isAmnesiac;
  }

  get usedBytes(): number {
    return this.#store.usedBytes + (this.replica?.applier.pendingBytes ?? 0);
  }

  async #open(generation: Generation): Promise<void> {
    const { platform, log, topology, engine } = this.#host;
    const files = new MemoryFiles(platform.timers);
    const data = await openDataStore({
      store: this.#store,
      identity: { clusterId: topology.clusterId, nodeId: topology.self.id },
      machineBootId: '',
      process: platform.process,
      disk: files,
      directory: 'data',
      log: log.child({ class: 'ephemeral' }),
      eventLoop: platform,
      indexes: { definitions: INDEXES, timers: platform.timers, journalBytesMax: JOURNAL_BYTES_MAX },
    });
    if (this.#isClosed) return;
    const storage = new StorageClass({
      platform,
      raftLog: NO_LOG,
      data,
      files,
      checkpointIntervalMs: CHECKPOINT_MS,
      history: { values: { 'version-retention': 0, 'version-retention-count': 0 } },
      hasTerm: (term) => isTermOf(generation, term),
      wakeAt: (atMs) => engine.wakeAt(atMs),
    });
    this.replica = this.#host.openReplica(storage, this.#isInitialMember ? firstLogOf(generation) : undefined);
    if (this.#isInitialMember && generation.founders[0]?.[0] === topology.self.id)
      electFirstLeader({ timers: platform.timers, replicas: storage.replicas }, EPHEMERAL_GROUP);
  }

  /**
   * The replica stops participating with this call. The garbage collector frees the stores, so work that is under way
   * on them just runs to its end.
   */
  close(): Promise<void> {
    this.#isClosed = true;
    if (this.replica === undefined) return this.#opened;
    this.replica.isMuted = true;
    return this.#host.engine.remove(this.replica);
  }
}

/** The log begins after a first entry, so that every node without state gets a snapshot, which names the voters. */
function firstLogOf(generation: Generation): RecoveredGroup {
  const confState = { voters: generation.firstVoters, votersOutgoing: [], learners: [], learnersNext: [] };
  // So WATCH notices that a key of an earlier generation is gone.
  const lastTimestamp = timestampFromMs(generation.begunAtMs);
  const state = encodePartitionState({ ...emptyPartitionState(confState), lastTimestamp });
  return logBeginningAt({ index: SPLIT_OFF_AT.index, term: firstTermOf(generation), state });
}
