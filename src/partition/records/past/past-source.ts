/**
 * A partition as it is stored, for readers of its past.
 *
 * A flush deletes no records: those that it kills are deleted later, step by step. So the partition's state contains
 * the timestamps of the latest flushes (partition-state.ts), and a time before those cannot be read.
 */
import type { Slot, Timestamp } from '../../../base/ids.ts';
import { slotOfId } from '../../../base/subrecord-ids.ts';
import { historyGone } from '../../../resp/errors.ts';
import { type ErrorReply, ReplyError } from '../../../resp/reply.ts';
import type { DataSnapshot } from '../../../storage/data/types.ts';
import { HistoryGone } from '../../../storage/data/versions.ts';
import type { DecodedKey } from '../../../values/codec.ts';
import type { Namespace } from '../../../values/value.ts';
import { flushedBefore, flushesOf, type PartitionState } from '../partition-state.ts';
import { hasSlot, type SlotSpan } from '../slot-spans.ts';
import { subrecordsIdOf } from '../subrecords.ts';

/** Its parts are as of the same log index. */
export interface PastSource {
  readonly snapshot: DataSnapshot;
  readonly state: PartitionState;
  readonly slots: SlotSpan;
  readonly slotOf: (key: string) => Slot;
  /** Called before a value of this size is loaded. Throws ReplyError if the request may not have that memory. */
  readonly reserve?: (bytes: number) => void;
}

/** Records that were committed up to the result were dead at `at`. Throws HistoryGone. */
export function flushedAsOf(state: PartitionState, namespace: Namespace, at: Timestamp): Timestamp {
  const flushedAt = flushedBefore(state, namespace, at);
  if (flushedAt === null) throw new HistoryGone(at, flushesOf(state, namespace).from);
  return flushedAt;
}

/** The flushes of a namespace in an interval. Throws HistoryGone. */
export function flushesIn(
  state: PartitionState,
  namespace: Namespace,
  after: Timestamp,
  upTo: Timestamp,
): readonly Timestamp[] {
  const { from, timestamps } = flushesOf(state, namespace);
  if (after < from) throw new HistoryGone(after, from);
  return timestamps.filter((timestamp) => timestamp > after && timestamp <= upTo);
}

/**
 * Throws HistoryGone if the elements or pages of a version have left in a split. The leader that split the partition no
 * longer kept the version (split-scan.ts), but another replica may.
 */
export function mustHaveSubrecords({ slots, state }: PastSource, decoded: DecodedKey, at: Timestamp): void {
  if (!hasSlot(slots, slotOfId(subrecordsIdOf(decoded), slots.first))) throw new HistoryGone(at, state.lastTimestamp);
}

/** Turns a refusal ("not kept any more") into an answer. */
export async function answerOf<T>(reading: Promise<T>): Promise<T | ErrorReply> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof HistoryGone) return historyGone(error.at, error.oldest);
    if (error instanceof ReplyError) return error.reply;
    throw error;
  }
}
