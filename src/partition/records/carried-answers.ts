/**
 * Answers to earlier requests, which are sent along with a snapshot. The sender keeps the log that contains them, but a
 * request may still be repeated here. The answers are stored as one record of the node itself, outside every
 * partition's range. The next snapshot replaces it.
 *
 *   u8 format = 1 | u32 number | each: u32 node | u64 boot epoch | u64 counter | u32 bytes | encoded reply
 */
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import { type GroupId, SLOT_COUNT, type Timestamp } from '../../base/ids.ts';
import { encodeRecordKey } from '../../storage/data/keys.ts';
import { sealRecord } from '../../storage/data/records.ts';
import type { DataStore, RecordChange } from '../../storage/data/types.ts';
import type { RecordedAnswer } from './entry-format.ts';

/** Namespace number of a node's own records, beside those of the metadata group. */
export const NODE_NAMESPACE = 255;
const FORMAT = 1;

export interface CarriedAnswers {
  readonly answers: readonly RecordedAnswer[];
}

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
  return { key, sealed: sealRecord(key, timestamp, encodeCarriedAnswers(answers)), timestamp, replaces: 0 };
}

export function encodeCarriedAnswers(answers: readonly RecordedAnswer[]): Uint8Array {
  const writer = new ByteWriter(1024);
  writer.u8(FORMAT);
  writer.u32(answers.length);
  for (const answer of answers) {
    writer.u32(answer.node);
    writer.u64(answer.epoch);
    writer.u64(answer.counter);
    writer.u32(answer.reply.length);
    writer.bytes(answer.reply);
  }
  return writer.finish();
}

export function decodeCarriedAnswers(bytes: Uint8Array): readonly RecordedAnswer[] {
  const reader = new ByteReader(bytes);
  const format = reader.u8();
  if (format !== FORMAT) throw new KahunaError('STATE_FORMAT', `carried answers have format ${format}, not ${FORMAT}`);
  const answers: RecordedAnswer[] = [];
  for (let left = reader.u32(); left > 0; left--) {
    const node = reader.u32();
    const epoch = reader.u64();
    const counter = reader.u64();
    answers.push({ node, epoch, counter, reply: reader.bytes(reader.u32()) });
  }
  reader.expectEnd();
  return answers;
}

export function readCarriedAnswers(data: DataStore, group: GroupId): CarriedAnswers | undefined {
  const record = data.get(carriedAnswersKey(group));
  return record === undefined ? undefined : { answers: decodeCarriedAnswers(record.payload) };
}
