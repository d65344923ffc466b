/**
 * How two neighbouring partitions become one new group (cluster/rebalancing/merges.ts has the whole procedure). An
 * entry in the log of each *freezes* it: its leaders write nothing more, unless the merge is cancelled. The first state
 * of the new group follows from the two frozen states alone, so each node computes the same one. No record moves.
 */
import type { GroupId, Term, Timestamp } from '../../base/ids.ts';
import { DATABASE_COUNT } from '../../values/value.ts';
import { type Databases, UNSWAPPED } from './databases.ts';
import { ALL_DATABASES, type HoldState } from './entry-format.ts';
import type { PartitionState } from './partition-state.ts';
import type { SlotSpan } from './slot-spans.ts';

/** The log of the new group continues from this index. */
export const MERGED_AT_INDEX = 1;

/**
 * Equal for two partitions whose records can be read by one state: the same records are dead, and namespaces have the
 * same numbers. Flushes and swaps are transactions over all partitions, so it differs only while one is under way.
 */
export function databasesSignature({ flushedAt, databases }: Pick<PartitionState, 'flushedAt' | 'databases'>): string {
  return [flushedAt.slice(0, DATABASE_COUNT), databases.namespaces, databases.namedAt].join(' ');
}

export interface Merged {
  /** No leader of the two partitions has served in a later term, so nobody mistakes a new leader for one of them. */
  readonly term: Term;
  readonly state: PartitionState;
}

/** The initial state of the group `into`; null unless both partitions are frozen for it and fit together. */
export function merged(
  [left, right]: readonly [PartitionState, PartitionState],
  { into, slots }: { readonly into: GroupId; readonly slots: SlotSpan },
): Merged | null {
  if (left.frozen?.into !== into || right.frozen?.into !== into) return null;
  if (databasesSignature(left) !== databasesSignature(right)) return null;
  const lastTimestamp = Math.max(left.lastTimestamp, right.lastTimestamp);
  const state: PartitionState = {
    timeMs: Math.max(left.timeMs, right.timeMs),
    lastTimestamp,
    rollingHash: 0,
    confState: left.confState,
    keyCounts: sums(left.keyCounts, right.keyCounts),
    expiringCounts: sums(left.expiringCounts, right.expiringCounts),
    flushedAt: left.flushedAt,
    holds: jointHolds(left.holds, right.holds, lastTimestamp),
    ...jointFlushes(left, right),
    databases: jointDatabases(left.databases, right.databases),
    slots,
    frozen: null,
  };
  return { term: Math.max(left.frozen.term, right.frozen.term), state };
}

function sums(some: readonly number[], others: readonly number[]): readonly number[] {
  return some.map((count, i) => count + (others[i] ?? 0));
}

/**
 * The holds that both partitions have. A hold is acknowledged only when all partitions have it, so none is lost. With
 * the older revision, the new group accepts the next one (cluster/holds.ts).
 */
function jointHolds(a: HoldState, b: HoldState, lastTimestamp: Timestamp): HoldState {
  const floor = a.floor === 0 || b.floor === 0 ? 0 : Math.max(a.floor, b.floor);
  const letGoUpTo = floor === 0 ? lastTimestamp : floor;
  return {
    floor,
    passed: Math.max(a.passed, b.passed, a.floor === b.floor ? 0 : letGoUpTo),
    revision: Math.min(a.revision, b.revision),
  };
}

/** The flushes that both partitions remember. History before the other flushes cannot be read. */
function jointFlushes(a: PartitionState, b: PartitionState): Pick<PartitionState, 'flushes' | 'earlierFlushes'> {
  const { kept, forgotten } = commonEnd(a.flushes, b.flushes);
  const earlierFlushes = a.earlierFlushes.map((at, namespace) => {
    const ofNamespace = forgotten.filter((flush) => flush.namespace === namespace || flush.namespace === ALL_DATABASES);
    return Math.max(at, b.earlierFlushes[namespace] ?? 0, ...ofNamespace.map(({ timestamp }) => timestamp));
  });
  return { flushes: kept, earlierFlushes };
}

function jointDatabases(a: Databases, b: Databases): Databases {
  if (a === UNSWAPPED) return a;
  const { kept, forgotten } = commonEnd(a.swaps, b.swaps);
  const earlierSwap = Math.max(a.earlierSwap, b.earlierSwap, ...forgotten.map(({ timestamp }) => timestamp));
  return { ...a, swaps: kept, earlierSwap };
}

/** The last changes that are in both lists, and all others. */
function commonEnd<T extends { readonly timestamp: Timestamp }>(
  a: readonly T[],
  b: readonly T[],
): { readonly kept: readonly T[]; readonly forgotten: readonly T[] } {
  let count = 0;
  while (count < a.length && a.at(-1 - count)?.timestamp === b.at(-1 - count)?.timestamp) count++;
  const before = (changes: readonly T[]): readonly T[] => changes.slice(0, changes.length - count);
  return { kept: a.slice(a.length - count), forgotten: [...before(a), ...before(b)] };
}
