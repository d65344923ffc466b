/**
 * The rules by which the cluster remembers the keys that requests use together, as pure functions.
 *
 * Problem. An application that is idle for a night or a weekend must not find its keys separated, but one MSET of an
 * import must not prevent splits for days. A count of recent requests cannot tell these apart, and BullMQ keeps only a
 * fifth of its rate after such a split (bench: compat/bench, the workloads with and without a hash tag).
 *
 * Idea. A *relation* is a span of slots with a key prefix, and the times of its first and last use. It is *active*, and
 * prevents splits within its span, for a multiple of the time between these two. An inactive relation stays in the
 * table, so that the second run of a periodic job shows how long that job has existed.
 *
 * Invariant: combining relations never shrinks the span of an active one, nor shortens its time.
 */
import type { Slot } from '../../base/ids.ts';
import { commonPrefix, stemOf } from '../../partition/evaluate/relations/key-prefixes.ts';
import type { RelatedSpan } from '../../partition/evaluate/relations/related-keys.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';

/** An hour of use protects the keys for a day. */
const ACTIVE_PER_USED = 24;
/** Longer than the pause of a weekly job. */
const KEPT_MS = 9 * 86_400_000;
/** A use is not stored if it extends the time of a relation by a smaller share. */
const EXTENSION_SHARE_MIN = 1 / 8;
/** Further relations lose their prefixes. Those without one do not overlap, so the slots bound their number. */
const NAMED_MAX = 128;

/** Stored as JSON. The times are wall ms. */
export interface Relation extends RelatedSpan {
  readonly firstUseMs: number;
  readonly lastUseMs: number;
}

export interface RelationClock {
  readonly nowMs: number;
  /** The time for which a single use is active. */
  readonly activeMsMin: number;
  /** The node has just started, perhaps after a long outage, and applications may not have reconnected yet. */
  readonly isStarting: boolean;
}

function endOf({ firstUseMs, lastUseMs }: Relation, { activeMsMin }: RelationClock): number {
  return lastUseMs + Math.min(KEPT_MS, Math.max(activeMsMin, ACTIVE_PER_USED * (lastUseMs - firstUseMs)));
}

export function isActive(relation: Relation, clock: RelationClock): boolean {
  return clock.isStarting || clock.nowMs < endOf(relation, clock);
}

/** A bounded table of the relations, in which those that stay active longest come first. */
export function combined(relations: readonly Relation[], clock: RelationClock): readonly Relation[] {
  // A use in the distant future was recorded with a wrong clock.
  const kept = relations.filter(({ lastUseMs }) => clock.isStarting || Math.abs(clock.nowMs - lastUseMs) < KEPT_MS);
  const byEnd = (a: Relation, b: Relation): number => endOf(b, clock) - endOf(a, clock);
  const all = joined(kept).sort(byEnd);
  const unnamed = all.slice(NAMED_MAX).flatMap((one) => (isActive(one, clock) ? { ...one, prefix: '' } : []));
  return joined([...all.slice(0, NAMED_MAX), ...unnamed]).sort(byEnd);
}

/** Joins the relations that have the same stem and overlap. */
function joined(relations: readonly Relation[]): Relation[] {
  const complete: Relation[] = [];
  const latest = new Map<string, Relation>();
  for (const next of relations.toSorted((a, b) => a.first - b.first)) {
    const stem = stemOf(next.prefix);
    const before = latest.get(stem);
    if (before === undefined || before.last < next.first) {
      if (before !== undefined) complete.push(before);
      latest.set(stem, next);
      continue;
    }
    latest.set(stem, {
      prefix: commonPrefix(before.prefix, next.prefix),
      first: before.first,
      last: Math.max(before.last, next.last),
      firstUseMs: Math.min(before.firstUseMs, next.firstUseMs),
      lastUseMs: Math.max(before.lastUseMs, next.lastUseMs),
    });
  }
  return [...complete, ...latest.values()];
}

/** The table with these uses; null if they change too little to be stored, as is usual for a steady application. */
export function withUses(
  table: readonly Relation[],
  uses: readonly Relation[],
  clock: RelationClock,
): readonly Relation[] | null {
  const next = combined([...table, ...uses], clock);
  const covers = (old: Relation, one: Relation): boolean =>
    old.first === one.first &&
    old.last === one.last &&
    old.prefix === one.prefix &&
    Math.abs(endOf(one, clock) - endOf(old, clock)) <= EXTENSION_SHARE_MIN * (endOf(old, clock) - old.lastUseMs);
  // Keys with random names bring new prefixes in every round, which would only replace others in a full table.
  const unnamed = table.length < NAMED_MAX ? [] : table.filter(({ prefix }) => prefix === '');
  const isImplied = (one: Relation): boolean =>
    unnamed.some((old) => old.first <= one.first && one.last <= old.last && endOf(one, clock) <= endOf(old, clock));
  return next.every((one) => isImplied(one) || table.some((old) => covers(old, one))) ? null : next;
}

/** The slots that a split must keep together with the one before `at`; null if a split before `at` divides no span. */
export function spanAcross(spans: readonly SlotSpan[], at: Slot): SlotSpan | null {
  const span = { first: -1, last: -1 };
  for (const { first, last } of spans.toSorted((a, b) => a.first - b.first)) {
    if (first > span.last) {
      if (first >= at) break;
      span.first = first;
    }
    span.last = Math.max(span.last, last);
  }
  return span.first < at && at <= span.last ? span : null;
}
