/**
 * The node's memory, as INFO, MEMORY STATS and the metrics show it.
 *
 * As in Redis, used memory is the sum of the dataset and the overhead, which includes what the process needed at its
 * start, the log entries in memory, clients and scripts. Only leaders cache keys, so a follower has only overhead.
 *
 * Alarms compare used memory with `maxmemory`, which here bounds only the cache, and a full cache is normal. So what
 * lies outside the cache counts only up to the size at which the cache is full. All memory of the process is reported
 * as allocated.
 */
import { METADATA_GROUP } from '../../base/ids.ts';
import { residentBytesGoal, residentBytesMax } from '../../config/effective-limits.ts';
import { PACKED_KEY_BYTES } from '../../values/memory.ts';
import { DATABASE_COUNT } from '../../values/value.ts';
import type { ServerContext } from '../context.ts';
import { allocatedBytesOf } from './process-info.ts';

/** Bytes, unless it says keys or a count. */
export interface MemoryReport {
  readonly usedBytes: number;
  /** Keys in memory with their values, of all replicas on this node. */
  readonly cachedBytes: number;
  /** Allocated when the node started. */
  readonly startupBytes: number;
  /** The parts of `usedBytes`: the names and values of the cached keys are the dataset. */
  readonly overheadBytes: number;
  readonly datasetBytes: number;
  /** Highest `usedBytes` that the node has noted. */
  readonly peakBytes: number;
  /** Bound of `cachedBytes`. */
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

/** Notes the present use, so that a peak between two reports is seen. It visits no replica, so it omits their logs. */
export function seeMemory(context: ServerContext): void {
  const { cluster, memoryPeak } = context;
  memoryPeak.bytes = Math.max(memoryPeak.bytes, usedBytesOf(context, cluster.residentBytes, 0));
}

function usedBytesOf(context: ServerContext, cachedBytes: number, otherBytes: number): number {
  const allBytes = cachedBytes + otherBytes + context.startupBytes + context.clientMemory.heldBytes;
  return Math.max(cachedBytes, Math.min(allBytes, residentBytesGoal(context.settings.values)));
}

export function memoryReport(context: ServerContext): MemoryReport {
  const { clientMemory, cluster, facts, memoryPeak, settings } = context;
  const memory = facts.memory();
  const sums = { cachedBytes: 0, residentKeys: 0, logBytes: 0, clientBytes: clientMemory.heldBytes };
  const replicas = cluster.replicaStatus();
  for (const replica of replicas) {
    sums.cachedBytes += replica.residentBytes;
    sums.residentKeys += replica.residentKeys;
    sums.logBytes += replica.logBytes;
  }
  const ofPartitions = replicas.filter(({ group }) => group !== METADATA_GROUP);
  const databases = Array.from({ length: DATABASE_COUNT }, (_, database) => ({
    database,
    keys: ofPartitions.reduce((sum, replica) => sum + (replica.residentKeyCounts[database] ?? 0), 0),
  }));
  const scripts = cluster.scripts.report;
  const { libraries } = cluster.functions;
  const otherBytes = sums.logBytes + cluster.ephemeral.usedBytes + scripts.memoryBytes + libraries.codeBytes;
  const usedBytes = usedBytesOf(context, sums.cachedBytes, otherBytes);
  memoryPeak.bytes = Math.max(memoryPeak.bytes, usedBytes);
  const datasetBytes = Math.max(0, sums.cachedBytes - sums.residentKeys * PACKED_KEY_BYTES);
  return {
    ...sums,
    usedBytes,
    startupBytes: context.startupBytes,
    databases: databases.filter(({ keys }) => keys > 0),
    peakBytes: memoryPeak.bytes,
    maxBytes: residentBytesMax(settings.values),
    allocatedBytes: allocatedBytesOf(memory),
    activeBytes: memory.heapTotalBytes + memory.externalBytes,
    processBytes: memory.residentBytes,
    overheadBytes: usedBytes - datasetBytes,
    datasetBytes,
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
