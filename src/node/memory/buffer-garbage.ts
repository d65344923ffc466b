/**
 * Collects dead buffers early while the process is close to the memory of its machine or container. With 512 MB,
 * that lowers the peak under floods by 10 to 15 % (test/bin/small-machine.nightly.test.ts prints it).
 *
 * V8 begins to mark only after 32 to 64 MB of new buffers, and long requests can bring in more before it has finished.
 * The allocator then keeps most of that peak. A full collection at once is cheap while the heap itself is small.
 */
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { MB } from '../../config/units.ts';

/** While heap and buffers take this share of the memory, each GROWTH_BYTES of new buffers cause a collection. */
const TIGHT_SHARE = 0.35;
const GROWTH_BYTES = 24 * MB;
/** On a larger machine, the garbage does not matter. */
const MACHINE_BYTES_MAX = 2048 * MB;
/** The collection of a larger heap would delay heartbeats. */
const HEAP_BYTES_MAX = 128 * MB;
/** Intervals between two checks, in ms. */
const LOOK_MS = { tight: 20, ample: 100 };
/** A collection is followed by a pause of this many times its length. */
const REST = 2;

/** Runs until the process ends, without keeping it alive. */
export function boundBufferGarbage(machineBytes: number): void {
  const tightBytes = TIGHT_SHARE * machineBytes;
  if (machineBytes > MACHINE_BYTES_MAX) return;
  // Buffers are freed some time after a collection, so growth counts from the lowest point since.
  let lowestBytes = 0;
  const look = (): void => {
    const startedMs = performance.now();
    const { external_memory: bytes, used_heap_size: heapBytes, total_heap_size: reservedBytes } = getHeapStatistics();
    const isTight = heapBytes < HEAP_BYTES_MAX && reservedBytes + bytes > tightBytes;
    lowestBytes = Math.min(lowestBytes, bytes);
    if (isTight && bytes > lowestBytes + GROWTH_BYTES) {
      setFlagsFromString('--expose-gc');
      runInNewContext('gc()');
      lowestBytes = bytes;
    }
    const restMs = REST * (performance.now() - startedMs);
    setTimeout(look, isTight ? Math.max(LOOK_MS.tight, restMs) : LOOK_MS.ample).unref();
  };
  look();
}
