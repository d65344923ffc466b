/**
 * Controls how far V8's heap may grow between two collections of the old generation. V8 only has a factor for that. A
 * factor that keeps the heap of a full node small causes several markings per second on a new one, on the CPU cores
 * that serve clients. A factor that suits a new node wastes hundreds of MB on a full one. So the factor is adapted to
 * the size: growth by about STEP_BYTES, or by a fifth of the heap if that is more.
 */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

/**
 * Under a load of short writes a node marks its heap once per 100,000 writes, which takes 5 % of their time.
 */
const STEP_BYTES = 64 * 1024 * 1024;
const PERCENT_MIN = 20;
const PERCENT_MAX = 200;
/** Interval between two checks of the heap, in ms. */
const LOOK_MS = 500;

/** Runs until the process ends, without keeping it alive. */
export function boundHeapGrowth(): void {
  let present = 0;
  const look = (): void => {
    const percent = growthPercent(getHeapStatistics().used_heap_size);
    if (percent === present) return;
    present = percent;
    // V8 reads this flag at every collection, not only at the start.
    setFlagsFromString(`--heap-growing-percent=${percent}`);
  };
  look();
  setInterval(look, LOOK_MS).unref();
}

/** In percent of the memory in use after a collection. */
export function growthPercent(usedBytes: number): number {
  return Math.round(Math.min(PERCENT_MAX, Math.max(PERCENT_MIN, (100 * STEP_BYTES) / usedBytes)));
}
