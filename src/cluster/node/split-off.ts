/**
 * The beginning of a group that a split makes (partition/replica/splitting.ts).
 *
 * Each replica of the partition applies the entry that splits it, and so begins a replica of the new group, with the same
 * members. Its log begins with the state that the partition had then: all of them have the same one, without asking each
 * other. The records are there already. The log is written before the entry counts as applied, and the new replica is opened
 * after that. So after a crash the entry is applied again, and finds what is there already.
 *
 * A replica that has lost its memory may have begun the group, and voted in it, before: then it begins without a vote
 * (raft/amnesia.ts).
 */
import { FORGOTTEN, type GroupId } from '../../base/ids.ts';
import type { PartitionTime } from '../../partition/partition-time.ts';
import { carriedAnswersRecord } from '../../partition/records/carried-answers.ts';
import { encodePartitionState, type PartitionState } from '../../partition/records/partition-state.ts';
import { SPLIT_OFF_AT, type Split } from '../../partition/records/splits.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { RaftLog, RecoveredGroup } from '../../storage/log/types.ts';

export interface SplitOffHost {
  readonly raftLog: RaftLog;
  readonly data: DataStore;
  readonly engine: Engine;
}

export class SplitOff {
  readonly #host: SplitOffHost;
  /** Groups that have begun, or begun again, and are not open yet; and the logs with which they begin. */
  readonly begun = new Map<GroupId, RecoveredGroup>();
  /** By the log with which a group has begun: the time of the partition that it came from, by which its leases count. */
  readonly timesBefore = new WeakMap<RecoveredGroup, PartitionTime>();

  constructor(host: SplitOffHost) {
    this.#host = host;
  }

  /** Resolves when the new group is on the disk. */
  async begin(replica: Replica, { group }: Split, first: PartitionState): Promise<void> {
    const { raftLog, data, engine } = this.#host;
    if (engine.replicas.has(group) || this.begun.has(group)) return;
    const state = encodePartitionState(first);
    const present = raftLog.recovered.get(group);
    const begun = present ?? newLog(state, replica.core.isAmnesiac);
    if (present === undefined) {
      raftLog.stageReset(group, begun.checkpoint);
      raftLog.stageHardState(group, begun.hardState);
      await new Promise<void>((resolve) => {
        engine.flushed(resolve);
      });
    }
    await engine.history.holds(group, first.holds.floor);
    const answers = replica.window.answersUpTo(replica.applier.index + 1);
    const change = carriedAnswersRecord(group, answers, first.lastTimestamp);
    await new Promise<void>((resolve) => {
      data.apply(group, [change], { ...SPLIT_OFF_AT, state }, resolve);
    });
    this.timesBefore.set(begun, replica.time);
    this.begun.set(group, begun);
  }
}

function newLog(state: Uint8Array, hasForgotten: boolean): RecoveredGroup {
  const { index, term } = SPLIT_OFF_AT;
  return {
    hardState: { term, vote: hasForgotten ? FORGOTTEN : 0, commit: index },
    checkpoint: { index, term, state },
    entries: [],
    compacted: { index, term },
  };
}
