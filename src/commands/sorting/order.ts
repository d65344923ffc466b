/** Sorting in steps: a long array sorted at once would block all other requests. */
import type { InSteps } from '../../base/in-steps.ts';

/** Items that are sorted, or merged, per step; the caller may pause between steps. */
const ITEMS_PER_STEP = 4096;

/** The first `countMax` items in order; the sort is stable. */
export function* sortedInSteps<T>(
  items: readonly T[],
  compare: (a: T, b: T) => number,
  countMax = Number.POSITIVE_INFINITY,
): InSteps<readonly T[]> {
  let runs: (readonly T[])[] = [];
  for (let at = 0; at < items.length; at += ITEMS_PER_STEP) {
    if (at > 0) yield;
    runs.push(
      items
        .slice(at, at + ITEMS_PER_STEP)
        .sort(compare)
        .slice(0, countMax),
    );
  }
  while (runs.length > 1) {
    const merged: (readonly T[])[] = [];
    for (let i = 0; i < runs.length; i += 2) {
      const run = yield* mergedRuns(runs[i] ?? [], runs[i + 1] ?? [], compare);
      merged.push(run.length > countMax ? run.slice(0, countMax) : run);
    }
    runs = merged;
  }
  return runs[0] ?? [];
}

function* mergedRuns<T>(
  first: readonly T[],
  second: readonly T[],
  compare: (a: T, b: T) => number,
): InSteps<readonly T[]> {
  if (second.length === 0) return first;
  const merged: T[] = [];
  let left = 0;
  let right = 0;
  while (left < first.length && right < second.length) {
    const [a, b] = [first[left] as T, second[right] as T];
    if (compare(a, b) <= 0) {
      merged.push(a);
      left++;
    } else {
      merged.push(b);
      right++;
    }
    if (merged.length % ITEMS_PER_STEP === 0) yield;
  }
  return merged.concat(first.slice(left), second.slice(right));
}
