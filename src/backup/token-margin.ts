/** Lets fencing tokens and sequences skip the values that may have been given out after a backup. */
import { decodeContent, encodeContent } from '../partition/records/backup/entries.ts';
import { DATABASE_COUNT, descriptorOf, type Value } from '../values/value.ts';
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
  return typeof value === 'string' ? value : (descriptorOf(value).advanced?.(value, count, tokenFloor) ?? value);
}
