/**
 * `entries-read` and `lag` of a consumer group (t_stream.c, Redis 8.8). A group counts the entries that it reads. The
 * count is useless once entries that the consumer group has not read are deleted or trimmed, and is then derived from
 * the stream's own counts, where that is possible.
 */
import type { Int64 } from '../integer.ts';
import { ID_MIN, type StreamId } from './stream-id.ts';

/** The number of entries that a consumer group has read is not known. */
export const UNKNOWN = -1;

export interface StreamCounts {
  readonly length: number;
  readonly entriesAdded: Int64;
  readonly lastId: StreamId;
  readonly maxDeletedId: StreamId;
  /** Undefined if there is no entry. Reading it may load an entry from disk. */
  readonly firstId: StreamId | undefined;
}

/** Something was deleted at or after this id. */
export function hasGapFrom({ length, maxDeletedId }: StreamCounts, id: StreamId): boolean {
  return length > 0 && maxDeletedId !== ID_MIN && id <= maxDeletedId;
}

/** How many entries the stream had up to this id, from its first ever on; UNKNOWN if that cannot be determined. */
export function entriesUpTo(stream: StreamCounts, id: StreamId): Int64 {
  const { length, lastId, maxDeletedId, entriesAdded } = stream;
  if (entriesAdded === 0) return 0;
  if (length === 0 && id <= lastId) return entriesAdded;
  if (id !== ID_MIN && id < maxDeletedId) return UNKNOWN;
  if (id === lastId) return entriesAdded;
  if (id > lastId) return UNKNOWN;
  const firstId = stream.firstId ?? ID_MIN;
  if (maxDeletedId !== ID_MIN && maxDeletedId >= firstId) return UNKNOWN;
  if (id > firstId) return UNKNOWN;
  return Number(entriesAdded) - length + (id === firstId ? 1 : 0);
}

/** Entries that the consumer group has not read yet; null if that cannot be determined. */
export function lagOf(
  group: { readonly lastId: StreamId; readonly entriesRead: Int64 },
  stream: StreamCounts,
): number | null {
  const { entriesAdded, length, maxDeletedId } = stream;
  if (entriesAdded === 0 || length === 0) return 0;
  const firstId = stream.firstId ?? ID_MIN;
  if (group.lastId < firstId && maxDeletedId < firstId) return length;
  const isKnown = group.entriesRead !== UNKNOWN && !hasGapFrom(stream, group.lastId);
  const read = isKnown ? group.entriesRead : entriesUpTo(stream, group.lastId);
  return read === UNKNOWN ? null : Number(entriesAdded) - Number(read);
}
