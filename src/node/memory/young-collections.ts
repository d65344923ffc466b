/**
 * Keeps the collections of V8's young generation short. Their work grows with the time since the last one, and under a
 * moderate load they would dominate the p99 latency of locks. A smaller generation would shorten them too, but slows
 * down pipelines, whose many requests in flight are copied each time. So the occupancy at which V8 collects follows the
 * rate of allocation (bench: compat/bench/latency).
 */
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { MB } from '../../config/units.ts';

/** The intended time between two collections, in ms. */
const INTERVAL_MS = 125;
/** Each collection also has a fixed cost, which is not worth paying for less garbage. */
const BYTES_MIN = 3 * MB;
const PERCENT_DEFAULT = 80;
/** Interval between two checks of the rate, in ms. */
const LOOK_MS = 500;

/** Runs until the process ends, without keeping it alive. */
export function paceYoungCollections(): void {
  // Other versions have other flags, or do not count allocations.
  if (!process.versions.node.startsWith('26.')) return;
  let last = { ms: performance.now(), bytes: allocatedBytes(), percent: PERCENT_DEFAULT };
  const look = (): void => {
    const [ms, bytes] = [performance.now(), allocatedBytes()];
    // The space has two halves, and objects are allocated in one of them.
    const spaceBytes = getHeapSpaceStatistics().find(({ space_name: name }) => name === 'new_space')?.space_size ?? 0;
    const percent = triggerPercent((bytes - last.bytes) / (ms - last.ms), spaceBytes / 2);
    // V8 reads this flag after each collection, in every thread.
    if (percent !== last.percent) setFlagsFromString(`--minor-gc-task-trigger=${percent}`);
    last = { ms, bytes, percent };
  };
  setInterval(look, LOOK_MS).unref();
}

/** The occupancy at which the next collection is due, in percent, rounded to tens. */
export function triggerPercent(bytesPerMs: number, capacityBytes: number): number {
  const share = Math.max(BYTES_MIN, bytesPerMs * INTERVAL_MS) / capacityBytes;
  return Math.min(PERCENT_DEFAULT, 10 * Math.max(1, Math.round(10 * share)));
}

function allocatedBytes(): number {
  const statistics: object = getHeapStatistics();
  return 'total_allocated_bytes' in statistics ? Number(statistics.total_allocated_bytes) : 0;
}
