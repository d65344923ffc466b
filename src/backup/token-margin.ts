/** Lets fencing tokens and sequences skip the values that may have been given out after a backup. */
import { timestampFromMs } from '../base/hlc.ts';
import type { Timestamp } from '../base/ids.ts';
import { CLOCK_AHEAD_MAX_MS } from '../partition/limits.ts';
import { decodeContent, encodeContent } from '../partition/records/backup/entries.ts';
import { DATABASE_COUNT, descriptorOf, type Value } from '../values/value.ts';
import type { Entries } from './chunks.ts';

/**
 * A number above all tokens of durable locks. `newest` is the greatest known timestamp of the old cluster.
 *
 * A grant either adds one to an earlier token, or takes its commit timestamp (commands/locks/lock-tokens.ts). Timestamps
 * rise by 4,096 in each millisecond, far faster than a lock can be granted, so no token is above the timestamp of the
 * present time. The margin for wrong clocks is the most by which partitions accept each other's timestamps.
 */
export function durableTokenFloor(nowMs: number, newest: Timestamp): number {
  return Math.max(timestampFromMs(nowMs), newest) + timestampFromMs(CLOCK_AHEAD_MAX_MS);
}

/** `tokenFloor`: the highest token of each lock becomes at least this. */
export async function* advanced(entries: Entries, count: number, tokenFloor: number): Entries {
  for await (const entry of entries) {
    const content = entry.namespace < DATABASE_COUNT ? null : decodeContent(entry.body);
    if (content?.kind !== 'whole') yield entry;
    else
      yield { ...entry, body: encodeContent({ ...content, value: advancedValue(content.value, count, tokenFloor) }) };
  }
}

function advancedValue(value: Value, count: number, tokenFloor: number): Value {
  return typeof value === 'string' ? value : (descriptorOf(value).advanced?.(value, count, tokenFloor) ?? value);
}
