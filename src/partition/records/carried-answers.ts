/**
 * Answers to earlier requests, which are sent along with a snapshot. The sender keeps the log that contains them, but a
 * request may still be repeated here. The answers are stored as one record of the node itself, outside every
 * partition's range. The next snapshot replaces it.
 */
import { ByteReader } from '../../base/bytes.ts';
import { type GroupId, SLOT_COUNT, type Timestamp } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import { encodeRecordKey } from '../../storage/data/keys.ts';
import { sealRecord } from '../../storage/data/records.ts';
import type { DataStore, RecordChange } from '../../storage/data/types.ts';
import { type AnswerRun, answerSizeAt } from './entry-format.ts';

/** Namespace number of a node's own records, beside those of the metadata group. */
export const NODE_NAMESPACE = 255;

/** The same bytes as RECORDED_ANSWERS. */
const ANSWER_RUN: s.Schema<AnswerRun> = {
  write(writer, { count, bytes }) {
    writer.u32(count);
    writer.bytes(bytes);
  },
  read: (reader) => readRun(reader, reader.u32()),
};

export const CARRIED_ANSWERS = s.refusing('STATE_FORMAT', 'carried answers', s.versioned(1, ANSWER_RUN));

export const NO_ANSWERS: AnswerRun = { count: 0, bytes: new Uint8Array(0) };

function readRun(reader: ByteReader, count: number): AnswerRun {
  const start = reader.position;
  for (let left = count; left > 0; left--) reader.skip(answerSizeAt(reader.memory, reader.position));
  return { count, bytes: reader.memory.subarray(start, reader.position) };
}

export function joinRuns(runs: readonly AnswerRun[]): AnswerRun {
  return {
    count: runs.reduce((sum, { count }) => sum + count, 0),
    bytes: Buffer.concat(runs.map(({ bytes }) => bytes)),
  };
}

/** The first `count` answers of a run, and the others. */
export function cutRun(run: AnswerRun, count: number): readonly [AnswerRun, AnswerRun] {
  const reader = new ByteReader(run.bytes);
  const first = readRun(reader, Math.min(count, run.count));
  return [first, { count: run.count - first.count, bytes: reader.rest() }];
}

/**
 * Consecutive answers that a split or a merge has first passed on at the same time. Kept in memory only, and known by
 * its identity.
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
export function carriedAnswersRecord(group: GroupId, answers: AnswerRun, timestamp: Timestamp): RecordChange {
  const key = carriedAnswersKey(group);
  return { key, sealed: sealRecord(key, timestamp, s.encode(CARRIED_ANSWERS, answers)), timestamp, replaces: 0 };
}

export function readCarriedAnswers(data: DataStore, group: GroupId): AnswerRun {
  const record = data.get(carriedAnswersKey(group));
  return record === undefined ? NO_ANSWERS : s.decode(CARRIED_ANSWERS, record.payload);
}
