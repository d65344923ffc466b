/**
 * The state that a group inherits from its source partitions, when a split (split-off.ts) or a merge (merge-in.ts)
 * creates it.
 */
import type { LogIndex } from '../../base/ids.ts';
import { ReplicaDamaged } from '../../partition/damage.ts';
import type { PartitionTime } from '../../partition/partition-time.ts';
import { type AnswerGeneration, cutRun, joinRuns } from '../../partition/records/carried-answers.ts';
import type { AnswerRun } from '../../partition/records/entry-format.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { RecoveredGroup } from '../../storage/log/types.ts';

/** A group that is on the disk, and not open yet. */
export interface InheritedState {
  readonly log: RecoveredGroup;
  /** The times of the partitions that it comes from, by which its leases are measured. */
  readonly timesBefore: readonly PartitionTime[];
  /** Those of the answers that were stored for it; empty if they are not known. */
  readonly generations: readonly AnswerGeneration[];
}

export interface HandedAnswers {
  readonly answers: AnswerRun;
  readonly generations: readonly AnswerGeneration[];
}

/**
 * The stored answers that retried requests may still need, for each partition up to a given entry. Null if a replica
 * has found them damaged, and has stopped serving.
 *
 * A partition may itself have got answers from a split or a merge. These keep their age, and count once if two
 * partitions have them. Otherwise changes in quick succession would never drop an answer, and each merge after a split
 * would double them.
 */
export function answersToHandOn(parts: readonly (readonly [Replica, LogIndex])[]): HandedAnswers | null {
  const kept = new Map<AnswerGeneration, AnswerRun>();
  for (const [{ window, clock }, index] of parts) {
    let answers = intactAnswers(window, index);
    if (answers === null) return null;
    const nowMs = clock.monotonicMs();
    // Read after the answers, so that if inherited answers expire in between, too many are kept rather than too few.
    for (const generation of window.carriedGenerations) {
      const [inherited, others] = cutRun(answers, generation.count);
      if (nowMs - generation.sinceMs <= window.requestWindowMs) kept.set(generation, inherited);
      answers = others;
    }
    if (answers.count > 0) kept.set({ count: answers.count, sinceMs: nowMs }, answers);
  }
  return { answers: joinRuns([...kept.values()]), generations: [...kept.keys()] };
}

function intactAnswers(window: Replica['window'], index: LogIndex): AnswerRun | null {
  try {
    return window.answersUpTo(index);
  } catch (error) {
    if (error instanceof ReplicaDamaged) return null;
    throw error;
  }
}
