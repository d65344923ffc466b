/**
 * Decides when dead buffers are collected: early while the process is close to the memory of its machine or container,
 * and late on a large machine, because each full collection delays requests.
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

/**
 * Node.js 26 starts a full collection after about 32 MB of new buffers, such as log entries. This lets them use the
 * allowance of the heap instead (heap-growth.ts). Call it before the server's thread is created.
 */
export function countBuffersWithHeap(machineBytes: number): void {
  // Other versions have other flags.
  if (!process.versions.node.startsWith('26.') || machineBytes <= MACHINE_BYTES_MAX) return;
  setFlagsFromString('--external-memory-accounted-in-global-limit');
  // The cache consists of buffers too, and the default would allow garbage of 30% of its size.
  setFlagsFromString('--external-memory-max-growing-factor=1.1');
}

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
