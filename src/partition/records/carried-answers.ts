/**
 * Answers to earlier requests, which are sent along with a snapshot. The sender keeps the log that contains them, but a
 * request may still be repeated here. The answers are stored as one record of the node itself, outside every
 * partition's range. The next snapshot replaces it.
 */
import { type GroupId, SLOT_COUNT, type Timestamp } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import { encodeRecordKey } from '../../storage/data/keys.ts';
import { sealRecord } from '../../storage/data/records.ts';
import type { DataStore, RecordChange } from '../../storage/data/types.ts';
import { RECORDED_ANSWERS, type RecordedAnswer } from './entry-format.ts';

/** Namespace number of a node's own records, beside those of the metadata group. */
export const NODE_NAMESPACE = 255;

export const CARRIED_ANSWERS = s.refusing('STATE_FORMAT', 'carried answers', s.versioned(1, RECORDED_ANSWERS));

/**
 * A run of carried answers that a split or a merge has first passed on at the same time. Kept in memory only, and known
 * by its identity.
 */
export interface AnswerGeneration {
  readonly count: number;
  /** Monotonic ms. */
  readonly sinceMs: number;
}

export function carriedAnswersKey(group: GroupId): Uint8Array {
  return encodeRecordKey(SLOT_COUNT, NODE_NAMESPACE, `answers:${group}`);
}

/** The change that stores them for a group. */
export function carriedAnswersRecord(
  group: GroupId,
  answers: readonly RecordedAnswer[],
  timestamp: Timestamp,
): RecordChange {
  const key = carriedAnswersKey(group);
  return { key, sealed: sealRecord(key, timestamp, s.encode(CARRIED_ANSWERS, answers)), timestamp, replaces: 0 };
}

export function readCarriedAnswers(data: DataStore, group: GroupId): readonly RecordedAnswer[] {
  const record = data.get(carriedAnswersKey(group));
  return record === undefined ? [] : s.decode(CARRIED_ANSWERS, record.payload);
}
