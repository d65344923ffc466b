/**
 * The changes of keys between two timestamps, from the versions that the history keeps. They come in key order: a
 * caller that wants them in time order has to read all pages and sort.
 */
import type { Timestamp } from '../../base/ids.ts';
import { slotOfKey, slotOfPrefix } from '../../base/slots.ts';
import { decodeRecordKey, keyPrefixRange, keyRange } from '../../storage/data/keys.ts';
import { type Budget, readPage, type Version } from '../../storage/data/mvcc-iterator.ts';
import { selectKeys } from '../../storage/data/selectors.ts';
import type { RecordRange } from '../../storage/data/types.ts';
import type { Namespace } from '../../values/value.ts';
import { flushesOf } from './partition-state.ts';
import { flushesIn, type PastSource } from './past-source.ts';
import type { SlotSpan } from './slot-spans.ts';

/** The work for one page. Writing and reading its message takes some milliseconds at most. */
export const CHANGES_BUDGET: Readonly<Budget> = { entries: 2_000, bytes: 16 * 1024 * 1024 };

/** Names one key, or all that begin with a text. One character per byte. */
export interface KeyFilter {
  readonly isPrefix: boolean;
  readonly text: string;
}

export interface ChangesWanted {
  readonly namespace: Namespace;
  readonly filter: KeyFilter;
  /** Changes committed after this timestamp … */
  readonly after: Timestamp;
  /** … and up to this one. Nothing else may be committed up to it. */
  readonly upTo: Timestamp;
  /** Where the page begins: `next` of the page before; empty: at the beginning. */
  readonly start: Uint8Array;
}

export interface PastChange {
  readonly key: string;
  readonly timestamp: Timestamp;
  /** A number of VALUE_TYPES; 0: the key was deleted. */
  readonly type: number;
}

export interface ChangesPage {
  readonly changes: readonly PastChange[];
  /** Flushes of the database; the first page has them all. */
  readonly flushes: readonly Timestamp[];
  /** Empty after the last page. */
  readonly next: Uint8Array;
}

/** Rejects with HistoryGone, or with 'DATA_DAMAGED'. */
export async function readPastChanges(
  { snapshot, state, slots }: Omit<PastSource, 'slotOf'>,
  wanted: ChangesWanted,
  budget: Budget,
): Promise<ChangesPage> {
  const { namespace, filter, after, upTo } = wanted;
  const select = selectKeys(namespace, namespace, filter.text);
  const { versions, cursor } = await readPage(snapshot, {
    range: rangeOf(wanted, slots),
    select,
    after,
    at: upTo,
    budget,
  });
  const flushes = flushesIn(state, namespace, after, upTo);
  const { timestamps } = flushesOf(state, namespace);
  const changes = versions
    .filter((version) => version.timestamp > after && !isSwept(version, timestamps))
    .map(({ key, timestamp, payload }) => ({ key: decodeRecordKey(key).key, timestamp, type: payload[0] ?? 0 }));
  return { changes, flushes: wanted.start.length > 0 ? [] : flushes, next: cursor?.next ?? new Uint8Array(0) };
}

/** Keys with a common prefix lie in all slots, unless the prefix contains a hash tag. */
function rangeOf({ namespace, filter: { isPrefix, text }, start }: ChangesWanted, slots: SlotSpan): RecordRange {
  const only = isPrefix ? slotOfPrefix(text) : slotOfKey(text);
  const rangeIn = isPrefix ? keyPrefixRange : keyRange;
  return {
    start: start.length > 0 ? start : rangeIn(only ?? slots.first, namespace, text).start,
    end: rangeIn(only ?? slots.last, namespace, text).end,
  };
}

/** True for the deletion of a record that an earlier flush had already made obsolete. */
function isSwept({ isDeletion, replaced, timestamp }: Version, flushes: readonly Timestamp[]): boolean {
  return isDeletion && replaced !== null && flushes.some((at) => at >= replaced.timestamp && at < timestamp);
}
