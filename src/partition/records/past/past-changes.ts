/**
 * The changes of keys between two timestamps, from the versions that the history keeps. They come in key order: a
 * caller that wants them in time order has to read all pages and sort. A search for a prefix reads only the keys that
 * have changed (changed-records.ts).
 */
import type { Slot, Timestamp } from '../../../base/ids.ts';
import type { Infer } from '../../../base/schema.ts';
import { slotOfKey, slotOfPrefix } from '../../../base/slots.ts';
import { fail, tryAgain } from '../../../resp/errors.ts';
import { decodeRecordKey, keyPrefixRange, keyRange, slotOfRecord } from '../../../storage/data/keys.ts';
import type { Budget, Version } from '../../../storage/data/mvcc-iterator.ts';
import { selectKeys } from '../../../storage/data/selectors.ts';
import type { RecordRange } from '../../../storage/data/types.ts';
import type { Namespace } from '../../../values/value.ts';
import { ChangedRecords, type ChangeLists } from '../changes/changed-records.ts';
import { flushesOf } from '../partition-state.ts';
import type { CHANGES_PAGE, ChangesSince } from './past-changes-codec.ts';
import { flushesIn, type PastSource } from './past-source.ts';
import { typeOfChange } from '../changes/committed-changes.ts';

/** The work for one page. Writing and reading its message takes some milliseconds at most. */
export const CHANGES_BUDGET: Readonly<Budget> = { entries: 2_000, bytes: 16 * 1024 * 1024 };
/** Reading this many changes in the change index costs as much as reading one key. */
export const CHANGES_PER_KEY = 32;
/** A page has all versions of its last key. With more changes than this, the caller must ask for a shorter time. */
const PAGE_CHANGES_MAX = 100_000;
export const TOO_MANY_VERSIONS = tryAgain('a key has too many versions in that time range');
const NO_PAGE = new Uint8Array(0);

export type KeyFilter = ChangesSince['filter'];
export type ChangesWanted = Omit<ChangesSince, 'database'> & { readonly namespace: Namespace };
export type ChangesPage = Infer<typeof CHANGES_PAGE>;
type PastChange = ChangesPage['changes'][number];

/** Rejects with HistoryGone, with TOO_MANY_VERSIONS, or with 'DATA_DAMAGED'. */
export async function readPastChanges(
  source: Omit<PastSource, 'slotOf'>,
  wanted: ChangesWanted,
  { budget, lists }: { readonly budget: Budget; readonly lists: ChangeLists },
): Promise<ChangesPage> {
  const { namespace, filter, after, upTo } = wanted;
  const { state } = source;
  const flushes = flushesIn(state, namespace, after, upTo);
  const { timestamps } = flushesOf(state, namespace);
  const select = selectKeys(namespace, namespace, filter.text);
  const only = filter.isPrefix ? slotOfPrefix(filter.text) : slotOfKey(filter.text);
  const rangeIn = (slot: Slot): RecordRange =>
    (filter.isPrefix ? keyPrefixRange : keyRange)(slot, namespace, filter.text);
  // Keys with a common prefix lie in all slots, unless the prefix contains a hash tag.
  const start = wanted.start.length > 0 ? wanted.start : rangeIn(only ?? source.slots.first).start;
  const slots = { first: slotOfRecord(start), last: only ?? source.slots.last };
  const read = async (changed: ChangedRecords): Promise<{ page: ChangesPage; nextSlot: Slot }> => {
    const { last } = changed.slots;
    const range = { start, end: rangeIn(last).end };
    const iterator = changed.iterateKeys(source, { range, select, after, at: upTo, budget });
    const changes: PastChange[] = [];
    for await (const versions of iterator) {
      for (const version of versions)
        if (version.timestamp > after && !isSwept(version, timestamps)) changes.push(changeOf(version));
      // Without a busy key, the budget ends a page before it has this many.
      const isLate = changes.length > 2 * CHANGES_BUDGET.entries && budget.isLate?.() === true;
      if (isLate || changes.length > PAGE_CHANGES_MAX) fail(TOO_MANY_VERSIONS);
    }
    const next = iterator.cursor?.next ?? (last < slots.last ? rangeIn(last + 1).start : NO_PAGE);
    const page = { changes, flushes: wanted.start.length > 0 ? [] : flushes, next };
    return { page, nextSlot: next.length === 0 ? last + 1 : slotOfRecord(next) };
  };
  // The keys of one slot are neighbours and often fit into one page, while the index has the changes of all keys.
  if (only !== null && wanted.start.length === 0) return (await read(new ChangedRecords(slots, null))).page;
  const changesMax = changesWorthReading(state.keyCounts[namespace] ?? 0);
  const name = `${namespace} ${String(filter.isPrefix)} ${filter.text}`;
  return lists.use({ name, select, after, upTo, slots, changesMax }, read);
}

/** Beyond this number of changes, reading all keys costs less than reading the change index. */
export function changesWorthReading(keyCount: number): number {
  return CHANGES_PER_KEY * Math.max(keyCount, CHANGES_BUDGET.entries);
}

function changeOf({ key, timestamp, payload, isExpiryOnly = false }: Version): PastChange {
  return { key: decodeRecordKey(key).key, timestamp, type: typeOfChange(payload[0] ?? 0, isExpiryOnly) };
}

/** True for the deletion of a record that an earlier flush had already made obsolete. */
function isSwept({ isDeletion, replaced, timestamp }: Version, flushes: readonly Timestamp[]): boolean {
  return isDeletion && replaced !== null && flushes.some((at) => at >= replaced.timestamp && at < timestamp);
}
