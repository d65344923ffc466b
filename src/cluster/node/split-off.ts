/**
 * Creates the group that results from a split (partition/replica/splitting.ts).
 *
 * Each replica of the partition applies the entry that splits it, and so creates a replica of the new group, with the
 * same members. Its log begins with the state that the partition had then: all of them have the same one, without
 * asking each other. The records are there already. The log is written before the entry counts as applied, and the new
 * replica is opened after that. So after a crash the entry is applied again, and finds what is there already.
 *
 * A replica that has lost its state may have created the group, and voted in it, before: then it begins without a vote
 * (raft/amnesia.ts).
 */
import { FORGOTTEN, type GroupId } from '../../base/ids.ts';
import { carriedAnswersRecord } from '../../partition/records/carried-answers.ts';
import { encodePartitionState } from '../../partition/records/partition-state.ts';
import { SPLIT_OFF_AT, type SplitEntry } from '../../partition/records/splits.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { wasInstalling } from '../../storage/data/install.ts';
import { logBeginningAt } from '../../storage/log/types.ts';
import { answersToHandOn, type InheritedState } from './inherited-state.ts';

export class SplitOff {
  readonly #engine: Engine;
  /** Groups that have begun, or begun again, and are not open yet. */
  readonly #begun: Map<GroupId, InheritedState>;

  constructor(engine: Engine, begun: Map<GroupId, InheritedState>) {
    this.#engine = engine;
    this.#begun = begun;
  }

  /**
   * Resolves with true when the new group is on the disk. Resolves with false if the replica has found its stored
   * answers damaged and has stopped serving: then nothing was written, and both partitions are rebuilt from copies.
   */
  async begin(replica: Replica, { split: { group }, first, index }: SplitEntry): Promise<boolean> {
    const { raftLog, data, history, replicas } = this.#engine.durable;
    if (replicas.has(group) || this.#begun.has(group)) return true;
    const handed = answersToHandOn([[replica, index]]);
    if (handed === null) return false;
    const state = encodePartitionState(first);
    const present = raftLog.recovered.get(group);
    const log = present ?? logBeginningAt({ ...SPLIT_OFF_AT, state }, replica.core.isAmnesiac ? FORGOTTEN : 0);
    if (present === undefined) {
      raftLog.stageReset(group, log.checkpoint);
      raftLog.stageHardState(group, log.hardState);
      await this.#engine.whenFlushed();
    }
    await history.holds(group, first.holds.floor);
    const change = carriedAnswersRecord(group, handed.answers, first.lastTimestamp);
    // An interrupted installation has deleted the records. A new state would hide that from this and the next start.
    if (!wasInstalling(data, group))
      await new Promise<void>((resolve) => {
        data.apply(group, [change], { ...SPLIT_OFF_AT, state }, resolve);
      });
    this.#begun.set(group, { log, timesBefore: [replica.time], generations: handed.generations });
    return true;
  }
}
