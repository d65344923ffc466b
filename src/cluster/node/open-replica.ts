/**
 * Restores a replica from disk: where its log starts, which entries LevelDB already has, and from which entry on they
 * must be applied again.
 *
 * After a crash of the process alone (same boot of the machine), LevelDB has everything that was written to it, and
 * replay starts at its applied index. After a crash of the machine, it may have lost earlier writes and kept later
 * ones. Replay then starts at the checkpoint in the log, up to which everything was synced. Replay is idempotent.
 */
import { FORGOTTEN, type GroupId, type LogIndex, type NodeId, type Term } from '../../base/ids.ts';
import type { ProcessControl, Random } from '../../base/platform.ts';
import {
  decodePartitionState,
  emptyPartitionState,
  type PartitionState,
} from '../../partition/records/partition-state.ts';
import { SPLIT_OFF_AT } from '../../partition/records/splits.ts';
import { RaftCore } from '../../raft/core.ts';
import {
  ENTRY_TYPES,
  type ConfState,
  type Entry,
  type FirstTimeout,
  type HardState,
  type RaftConfig,
} from '../../raft/types.ts';
import { wasInstalling } from '../../storage/data/install.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { LogCheckpoint, LogEntry, RaftLog, RecoveredGroup } from '../../storage/log/types.ts';
import { idleHeartbeatTicksOf } from './raft-ticks.ts';

export interface Applied {
  readonly index: LogIndex;
  readonly term: Term;
  readonly state: PartitionState;
}

export interface StoredGroup {
  readonly applied: Applied;
  readonly checkpoint: { readonly index: LogIndex; readonly term: Term };
  readonly core: RaftCore;
  /** Data of applied entries that the core does not get, and whose answers may still be asked for. */
  readonly earlier: readonly Uint8Array[];
  /** Why the data in LevelDB must not be used, but rebuilt from another replica; null if it is intact. */
  readonly damage: string | null;
}

export interface OpenGroupOptions {
  readonly group: GroupId;
  readonly node: NodeId;
  /** Voters at the first start of the group; empty if this node was not one of them. */
  readonly voters: readonly NodeId[];
  /**
   * True if this may be that start. Otherwise a replica without a log learns the members with its data: the first
   * voters may be long gone.
   */
  readonly mayBeFirst: boolean;
  /** If true, the lack of a log means that this node has never taken part in the group (missed-splits.ts). */
  readonly hasMissedSplit: boolean;
  /** Other nodes have replicas, from which this one can be rebuilt. */
  readonly hasOthers: boolean;
  readonly raftLog: RaftLog;
  readonly data: DataStore;
  readonly process: ProcessControl;
  readonly random: Random;
  readonly electionTicks: number;
  readonly inflightBytesTo: RaftConfig['inflightBytesTo'];
  /** See RaftConfig.firstTimeout. */
  readonly firstTimeout?: FirstTimeout | undefined;
  /**
   * True if reads may rely on a lease: a node then does not vote within an election timeout after a message of the
   * leader, nor right after its start.
   */
  readonly usesLeases: boolean;
  /** Set if this start has finished the installation of a snapshot: its index, for log and data. */
  readonly installed: LogCheckpoint | undefined;
  /** Why the data was in quarantine before this start; null if it was not. */
  readonly quarantine: string | null;
  /** Set if the group comes from a split that was applied since the start: then the data is as of the checkpoint. */
  readonly begun?: RecoveredGroup | undefined;
}

const APPEND_BYTES_MAX = 1024 * 1024;
const INFLIGHT_BYTES_MAX = 16 * 1024 * 1024;

export function openGroup(options: OpenGroupOptions): StoredGroup {
  const { group, raftLog, data, installed, begun } = options;
  if (installed !== undefined) return afterInstallation(options, installed);
  if (begun !== undefined) return afterSplit(options, begun);
  const stored = raftLog.recovered.get(group);
  const inData = data.recovered.get(group);
  const voters = hasTakenPart(stored) || options.mayBeFirst ? options.voters : [];
  const first = emptyPartitionState({ voters, votersOutgoing: [], learners: [], learnersNext: [] });
  if (stored === undefined) {
    if (inData !== undefined && inData.index > 0) {
      damaged(options, 'the data directory holds its state, but its log is gone');
    }
    // Without this, the next start would open the replica without a vote.
    if (options.hasMissedSplit) raftLog.stageHardState(group, emptyHardState(first.confState, true));
    const applied = { index: 0, term: 0, state: first };
    const core = makeCore(options, { applied, base: { index: 0, term: 0 }, entries: [], stored: undefined });
    return { applied, checkpoint: { index: 0, term: 0 }, core, earlier: [], damage: options.quarantine };
  }
  const lost = damageOf(options, stored);
  // A single replica cannot be rebuilt.
  if (lost !== null && !options.hasOthers) damaged(options, lost);
  const damage = options.quarantine ?? lost;
  // The state at the checkpoint is durable, whatever LevelDB holds.
  const isDataComplete = damage === null && data.isSameBoot && inData !== undefined && inData.index > 0;
  const start = isDataComplete ? inData : stored.checkpoint;
  const applied = start.index === 0 ? { index: 0, term: 0, state: first } : appliedAt(start);
  if (applied.index < stored.compacted.index) {
    damaged(options, `its state is as of entry ${applied.index}, but the log starts after ${stored.compacted.index}`);
  }
  const { earlier, ...log } = entriesOf(stored, applied);
  const core = makeCore(options, { applied, ...log, stored });
  return { applied, checkpoint: stored.checkpoint, core, earlier, damage };
}

/** False if the replica has no vote, and its log holds at most the term of a leader that was about to send a copy. */
export function hasTakenPart(stored: RecoveredGroup | undefined): boolean {
  if (stored === undefined) return false;
  return stored.hardState.vote !== FORGOTTEN || stored.entries.length > 0 || stored.checkpoint.index > 0;
}

function afterSplit(options: OpenGroupOptions, begun: RecoveredGroup): StoredGroup {
  const applied = appliedAt(begun.checkpoint);
  const core = makeCore(options, { applied, ...entriesOf(begun, applied), stored: begun });
  // Only an installation moves the checkpoint past that of the split partition, and replaying that partition has now
  // restored older records.
  const isOverwritten = applied.index > SPLIT_OFF_AT.index;
  const isEmptied = wasInstalling(options.data, options.group);
  const isDamaged = (isOverwritten || isEmptied) && options.hasOthers;
  const damage = isDamaged
    ? 'its split was applied again after a snapshot had begun to replace its data'
    : options.quarantine;
  return { applied, checkpoint: begun.checkpoint, core, earlier: [], damage };
}

function afterInstallation(options: OpenGroupOptions, installed: LogCheckpoint): StoredGroup {
  const applied = appliedAt(installed);
  const stored = options.raftLog.recovered.get(options.group);
  const core = makeCore(options, { applied, base: installed, entries: [], stored });
  return { applied, checkpoint: installed, core, earlier: [], damage: null };
}

function appliedAt({ index, term, state }: LogCheckpoint): Applied {
  return { index, term, state: decodePartitionState(state) };
}

/**
 * Null unless LevelDB lacks data that it must have. If the log lacks entries that LevelDB has, the process exits,
 * because a log cannot be rebuilt.
 */
function damageOf(options: OpenGroupOptions, { checkpoint, compacted, entries }: RecoveredGroup): string | null {
  const { data, group } = options;
  const index = data.recovered.get(group)?.index ?? 0;
  const lastIndex = entries.at(-1)?.index ?? compacted.index;
  if (!data.isSameBoot)
    return index < checkpoint.index ? `LevelDB has lost what was synced up to entry ${checkpoint.index}` : null;
  if (index === 0) return checkpoint.index > 0 ? 'its log has a checkpoint, but LevelDB is empty' : null;
  if (index > lastIndex) damaged(options, `LevelDB is at entry ${index}, its log ends at ${lastIndex}`);
  return index < compacted.index ? `LevelDB ends at entry ${index}, but the log starts after ${compacted.index}` : null;
}

/**
 * Entries of the log, and the index before the first. The membership is known only as of the applied index. If earlier
 * entries change it, the log starts at the applied index instead, and followers that need more get a snapshot.
 * `earlier`: the data of those before.
 */
function entriesOf(
  stored: RecoveredGroup,
  applied: Applied,
): Pick<StoredGroup, 'earlier'> & {
  readonly base: { readonly index: LogIndex; readonly term: Term };
  readonly entries: readonly Entry[];
} {
  const changes = stored.entries.some((entry) => entry.index <= applied.index && entry.type === ENTRY_TYPES.confChange);
  const base = changes ? { index: applied.index, term: applied.term } : stored.compacted;
  const earlier = stored.entries.filter(({ index, type }) => index <= base.index && type === ENTRY_TYPES.normal);
  return {
    base,
    entries: stored.entries.filter(({ index }) => index > base.index).map(toEntry),
    earlier: earlier.map(({ data }) => data).filter(({ length }) => length > 0),
  };
}

function toEntry(entry: LogEntry): Entry {
  const type = entry.type === ENTRY_TYPES.confChange ? ENTRY_TYPES.confChange : ENTRY_TYPES.normal;
  return { term: entry.term, index: entry.index, type, data: entry.data };
}

function makeCore(
  options: OpenGroupOptions,
  from: {
    readonly applied: Applied;
    readonly base: { readonly index: LogIndex; readonly term: Term };
    readonly entries: readonly Entry[];
    readonly stored: RecoveredGroup | undefined;
  },
): RaftCore {
  const random = options.random.fork(`raft ${options.group}`);
  const config: RaftConfig = {
    id: options.node,
    electionTicks: options.electionTicks,
    firstTimeout: options.firstTimeout,
    heartbeatTicks: 1,
    idleHeartbeatTicks: idleHeartbeatTicksOf(options.electionTicks),
    appendBytesMax: APPEND_BYTES_MAX,
    inflightBytesMax: INFLIGHT_BYTES_MAX,
    inflightBytesTo: options.inflightBytesTo,
    holdsCommitNotices: true,
    marksDeferrableAppends: true,
    isJointLeftByDriver: true,
    randomU32: () => random.u32(),
    ...(options.usesLeases ? { voteDelayTicks: options.electionTicks } : {}),
  };
  const confState: ConfState = from.applied.state.confState;
  const hardState = from.stored?.hardState ?? emptyHardState(confState, options.hasMissedSplit);
  return new RaftCore(config, {
    hardState: { ...hardState, commit: Math.max(hardState.commit, from.applied.index) },
    snapshot: { ...from.base, confState },
    entries: from.entries,
    applied: from.applied.index,
  });
}

/** A replica without a log may have lost it, unless it is the only one or is known to be new (raft/amnesia.ts). */
function emptyHardState({ voters }: ConfState, hasMissedSplit: boolean): HardState {
  return { term: 0, vote: hasMissedSplit || voters.length === 1 ? 0 : FORGOTTEN, commit: 0 };
}

function damaged(options: OpenGroupOptions, what: string): never {
  return options.process.fatal(
    'dataDamaged',
    `group ${options.group} cannot be started: ${what}; rebuild this replica from its peers`,
  );
}
