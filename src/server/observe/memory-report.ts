/**
 * The node's memory, as INFO, MEMORY STATS and the metrics show it.
 *
 * Used memory is the size of the keys in memory, which `maxmemory` bounds, because alarms compare the two. As in Redis
 * it is the sum of dataset and overhead. Other memory of the process is reported as allocated.
 */
import { residentBytesMax } from '../../config/settings.ts';
import { PACKED_KEY_BYTES } from '../../values/memory.ts';
import { DATABASE_COUNT } from '../../values/value.ts';
import type { ServerContext } from '../context.ts';

/** Bytes, unless it says keys or a count. */
export interface MemoryReport {
  /** Keys in memory with their values, of all replicas on this node. */
  readonly usedBytes: number;
  /** The parts of `usedBytes`: bookkeeping of the keys, and their names and values. */
  readonly overheadBytes: number;
  readonly datasetBytes: number;
  /** Highest `usedBytes` that the node has noted. */
  readonly peakBytes: number;
  /** Bound of `usedBytes`. */
  readonly maxBytes: number;
  readonly residentKeys: number;
  /** Databases that have keys in memory, with the number of these. */
  readonly databases: readonly { readonly database: number; readonly keys: number }[];
  /**
   * Memory in use within the JavaScript heap, and buffers beside it; the second field adds the free part of the heap.
   */
  readonly allocatedBytes: number;
  readonly activeBytes: number;
  /** Resident set of the process. */
  readonly processBytes: number;
  /** Log kept for followers. */
  readonly logBytes: number;
  /** Memory of all clients together. */
  readonly clientBytes: number;
  readonly scriptCount: number;
  readonly scriptBytes: number;
  readonly libraryCount: number;
  readonly functionCount: number;
  /** Code of the libraries. */
  readonly functionBytes: number;
}

/** Notes the present use, so that a peak between two reports is seen. */
export function seeMemory(context: ServerContext): void {
  context.memoryPeak.see(context.cluster.residentBytes);
}

export function memoryReport(context: ServerContext): MemoryReport {
  const { clientMemory, cluster, facts, memoryPeak, settings } = context;
  const memory = facts.memory();
  const sums = { usedBytes: 0, residentKeys: 0, logBytes: 0, clientBytes: clientMemory.heldBytes };
  const replicas = cluster.replicaStatus();
  for (const replica of replicas) {
    sums.usedBytes += replica.residentBytes;
    sums.residentKeys += replica.residentKeys;
    sums.logBytes += replica.logBytes;
  }
  const databases = Array.from({ length: DATABASE_COUNT }, (_, database) => ({
    database,
    keys: replicas.reduce((sum, replica) => sum + (replica.residentKeyCounts[database] ?? 0), 0),
  }));
  memoryPeak.see(sums.usedBytes);
  const overheadBytes = Math.min(sums.usedBytes, sums.residentKeys * PACKED_KEY_BYTES);
  const allocatedBytes = memory.heapUsedBytes + memory.externalBytes;
  const scripts = cluster.scripts.report;
  const { libraries } = cluster.functions;
  return {
    ...sums,
    databases: databases.filter(({ keys }) => keys > 0),
    peakBytes: memoryPeak.bytes,
    maxBytes: residentBytesMax(settings.values),
    allocatedBytes,
    activeBytes: memory.heapTotalBytes + memory.externalBytes,
    processBytes: memory.residentBytes,
    overheadBytes,
    datasetBytes: sums.usedBytes - overheadBytes,
    scriptCount: scripts.count,
    scriptBytes: scripts.memoryBytes,
    libraryCount: libraries.count,
    functionCount: libraries.functionCount,
    functionBytes: libraries.codeBytes,
  };
}

export function percentage(part: number, whole: number): number {
  return whole === 0 ? 0 : (part / whole) * 100;
}

/** 1 if the total is unknown. */
export function ratio(part: number, whole: number): number {
  return whole === 0 ? 1 : part / whole;
}
