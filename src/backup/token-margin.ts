/** Lets fencing tokens and sequences skip the values that may have been given out after a backup. */
import { decodeContent, encodeContent } from '../partition/records/backup/entries.ts';
import { INT64_MAX, INT64_MIN } from '../values/integer.ts';
import { Lock } from '../values/lock.ts';
import { Sequence } from '../values/sequence.ts';
import { DATABASE_COUNT, type Value } from '../values/value.ts';
import type { Entries } from './chunks.ts';

/** `tokenFloor`: the highest token of each lock becomes at least this. */
export async function* advanced(entries: Entries, count: number, tokenFloor = 0): Entries {
  for await (const entry of entries) {
    const content = entry.namespace < DATABASE_COUNT ? null : decodeContent(entry.body);
    if (content?.kind !== 'whole') yield entry;
    else
      yield { ...entry, body: encodeContent({ ...content, value: advancedValue(content.value, count, tokenFloor) }) };
  }
}

function advancedValue(value: Value, count: number, tokenFloor: number): Value {
  if (value instanceof Lock) {
    // An owner keeps its lease, but its token is out of date: it may have had successors.
    const { owner, expiresAtMs, acquiredAt } = value;
    const highestToken = Math.max(value.highestToken + count, tokenFloor);
    return new Lock({
      token: owner === null ? highestToken : value.token,
      highestToken,
      owner,
      expiresAtMs,
      acquiredAt,
    });
  }
  if (!(value instanceof Sequence)) return value;
  const { start, increment, max, revision, createdAtMs, updatedAtMs, window } = value;
  const left = ((increment > 0n ? (max ?? INT64_MAX) : INT64_MIN) - value.current) / increment;
  if (left <= 0n) return value;
  const current = value.current + increment * (left < count ? left : BigInt(count));
  return new Sequence({ start, increment, max, current, revision, createdAtMs, updatedAtMs, window });
}
