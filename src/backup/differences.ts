/**
 * An incremental backup is the difference between two ordered lists of entries.
 *
 * Rejected: asking the cluster what has changed. That would read less, but the cluster would have to keep its history
 * from one backup to the next, and the result would be wrong if the base came from another cluster, or from before a
 * restore.
 */
import { type Entry, compareNames } from '../partition/records/backup/entries.ts';
import type { Entries } from './chunks.ts';

const GONE = new Uint8Array(0);

/** The changes that turn `base` into `present`. */
export function differences({ base, present }: { readonly base: Entries; readonly present: Entries }): Entries {
  return merged([base, present], (before, now) => {
    if (before === null) return now;
    if (now === null) return { ...before, body: GONE };
    return Buffer.compare(before.body, now.body) === 0 ? null : now;
  });
}

/** The reverse. */
export function changed({ base, changes }: { readonly base: Entries; readonly changes: Entries }): Entries {
  return merged([base, changes], (before, change) => (change?.body.length === 0 ? null : (change ?? before)));
}

/** Calls `choose` for each name with the entries that the two lists have under it. */
export async function* merged<T>(
  [lefts, rights]: readonly [Entries, Entries],
  choose: (left: Entry | null, right: Entry | null) => T | null,
): AsyncGenerator<T, void> {
  let left = entryOf(await lefts.next());
  let right = entryOf(await rights.next());
  while (left !== null || right !== null) {
    const order = left === null ? 1 : right === null ? -1 : compareNames(left, right);
    const chosen = choose(order <= 0 ? left : null, order >= 0 ? right : null);
    if (chosen !== null) yield chosen;
    if (order <= 0) left = entryOf(await lefts.next());
    if (order >= 0) right = entryOf(await rights.next());
  }
}

function entryOf(result: IteratorResult<Entry, void>): Entry | null {
  return result.done === true ? null : result.value;
}
