/**
 * Controls how far V8's heap may grow between two collections of the old generation. V8 only has a factor for that. A
 * factor that keeps the heap of a full node small causes several markings per second on a new one, on the CPU cores
 * that serve clients. A factor that suits a new node wastes hundreds of MB on a full one. So the factor is adapted to
 * the size: growth by a fixed step, or by a fifth of the heap if that is more. With V8's own policy, locks have a
 * p99 that is 13 to 50 % higher (bench: compat/bench/runtime-flags.ts).
 */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { MB } from '../../config/units.ts';

/**
 * The step is a share of the machine's memory. A collection delays requests for about a tenth of a second, and with the
 * smallest step, a leader that writes 1 MB a second has one every 15 seconds.
 */
const STEP = { share: 1 / 32, bytesMin: 64 * MB, bytesMax: 192 * MB };
const PERCENT_MIN = 20;
/** A smaller heap is about to grow, so it gets the factor of this size. */
const HEAP_BYTES_MIN = 32 * MB;
/** Interval between two checks of the heap, in ms. */
const LOOK_MS = 500;

/** Runs until the process ends, without keeping it alive. */
export function boundHeapGrowth(machineBytes: number): void {
  let present = 0;
  const look = (): void => {
    const percent = growthPercent(getHeapStatistics().used_heap_size, machineBytes);
    if (percent === present) return;
    present = percent;
    // V8 reads this flag at every collection, not only at the start.
    setFlagsFromString(`--heap-growing-percent=${percent}`);
  };
  look();
  setInterval(look, LOOK_MS).unref();
}

/** In percent of the memory in use after a collection. */
export function growthPercent(usedBytes: number, machineBytes: number): number {
  const stepBytes = Math.min(STEP.bytesMax, Math.max(STEP.bytesMin, STEP.share * machineBytes));
  return Math.round(Math.max(PERCENT_MIN, (100 * stepBytes) / Math.max(HEAP_BYTES_MIN, usedBytes)));
}
