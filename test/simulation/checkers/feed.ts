/**
 * Checks change feeds. Each watcher has asked for everything after a revision, page by page, perhaps from different nodes.
 *
 * Rules: revisions rise over the pages of a watcher, and no change comes twice; watchers have seen the same changes
 * wherever their revisions overlap; a watcher has every acknowledged write since its beginning, with the revision that the
 * writer was told; what a write has set together arrives together; what was not applied never arrives; the keys
 * of a revision are sorted; and, where that is promised, revisions follow real time.
 */
import type { OutcomeKind } from './history.ts';

export interface FeedWrite {
  readonly outcome: OutcomeKind;
  /** The revision, if the writer was told. */
  readonly revision: number | null;
  readonly keys: readonly string[];
  readonly startMs: number;
  /** When it was acknowledged, or its value was first read; Infinity if neither has happened. */
  readonly seenMs: number;
  /** Unique. */
  readonly value: string;
}

export interface FeedChange {
  readonly revision: number;
  readonly key: string;
  /** Null: deleted. */
  readonly value: string | null;
}

export interface FeedPage {
  readonly upTo: number;
  readonly changes: readonly FeedChange[];
}

export interface Watcher {
  readonly name: string;
  /** The revision from which it began. */
  readonly from: number;
  /** In order: each was asked for after `upTo` of the one before. */
  readonly pages: readonly FeedPage[];
}

export interface FeedRecord {
  /** All of them after `from` of the first watcher. */
  readonly writes: readonly FeedWrite[];
  readonly watchers: readonly Watcher[];
  /** The revisions of the writes that began from then on must follow real time. */
  readonly orderedFromMs: number;
}

export function checkFeed({ writes, watchers, orderedFromMs }: FeedRecord): readonly string[] {
  const broken: string[] = [];
  for (const watcher of watchers) broken.push(...outOfOrder(watcher));
  broken.push(...differences(watchers));
  const [first] = watchers;
  if (first !== undefined) broken.push(...unfaithful(writes, first));
  const ordered = writes.filter(({ startMs }) => startMs >= orderedFromMs);
  if (first !== undefined) broken.push(...againstRealTime(ordered, first));
  return broken.slice(0, 10);
}

function againstRealTime(writes: readonly FeedWrite[], { pages }: Watcher): readonly string[] {
  const revisions = new Map(pages.flatMap(({ changes }) => changes.map(({ value, revision }) => [value, revision])));
  return writes.flatMap(({ value, startMs }) => {
    const earlier = writes.find((one) => one.seenMs < startMs && revisions.get(one.value) >= revisions.get(value));
    return earlier === undefined
      ? []
      : [`${value} was sent after ${earlier.value} was seen, but has no higher revision`];
  });
}

function outOfOrder({ name, from, pages }: Watcher): readonly string[] {
  const broken: string[] = [];
  let before = from;
  for (const { upTo, changes } of pages) {
    if (upTo < before) broken.push(`${name} was sent back from ${before} to ${upTo}`);
    let last = before;
    let lastKey = '';
    for (const { revision, key } of changes) {
      const id = `${revision} ${key}`;
      if (revision <= before) broken.push(`${name} got ${id} again after ${before}`);
      if (revision < last) broken.push(`${name} got ${id} behind ${last}`);
      if (revision > upTo) broken.push(`${name} got ${id}, but was told to go on from ${upTo}`);
      if (revision === last && key <= lastKey) broken.push(`${name} got ${id} behind ${lastKey}`);
      lastKey = key;
      last = revision;
    }
    before = upTo;
  }
  return broken;
}

function differences(watchers: readonly Watcher[]): readonly string[] {
  const all = new Map<string, { readonly revision: number; readonly text: string; readonly by: string }>();
  const seenBy = watchers.map(({ name, pages }) => {
    const seen = new Set<string>();
    for (const { changes } of pages) {
      for (const { revision, key, value } of changes) {
        const text = `${revision} ${key} ${value ?? 'deleted'}`;
        seen.add(text);
        if (!all.has(text)) all.set(text, { revision, text, by: name });
      }
    }
    return seen;
  });
  return watchers.flatMap(({ name, from, pages }, i) => {
    const upTo = pages.at(-1)?.upTo ?? from;
    return [...all.values()]
      .filter(({ revision, text }) => revision > from && revision <= upTo && seenBy[i]?.has(text) !== true)
      .map(({ text, by }) => `${name} has missed ${text}, which ${by} has seen`);
  });
}

function unfaithful(writes: readonly FeedWrite[], { name, pages }: Watcher): readonly string[] {
  const revisionsOf = new Map<string, Map<string, number>>();
  for (const { changes } of pages) {
    for (const { revision, key, value } of changes) {
      if (value === null) continue;
      const keys = revisionsOf.get(value) ?? new Map<string, number>();
      revisionsOf.set(value, keys.set(key, revision));
    }
  }
  return writes.flatMap(({ outcome, revision, keys, value }) => {
    const seen = revisionsOf.get(value);
    if (seen === undefined) return outcome === 'ok' ? [`${name} has missed ${value}, which was acknowledged`] : [];
    if (outcome === 'failed') return [`${name} got ${value}, which was not applied`];
    const revisions = new Set(seen.values());
    if (revisions.size > 1 || seen.size !== keys.length) return [`${name} got ${value} in parts`];
    return revision === null || revisions.has(revision) ? [] : [`${name} got ${value} with another revision`];
  });
}
