/** Facts about the process for INFO. `node/` reads them from the operating system; tests choose them. */

export interface ProcessFacts {
  readonly pid: number;
  /** As `uname -srm` prints it. */
  readonly os: string;
  readonly archBits: number;
  readonly executable: string;
  readonly runtimeVersion: string;
  /** 40 hex digits, different at each start. */
  readonly runId: string;
  readonly totalMemoryBytes: number;
  /**
   * Maximum number of clients for which the operating system gives this process descriptors, even if `maxclients` is
   * higher.
   */
  readonly clientsMax: number;
  memory(): ProcessMemory;
  cpu(): ProcessCpu;
}

export interface ProcessMemory {
  readonly residentBytes: number;
  readonly heapUsedBytes: number;
  readonly heapTotalBytes: number;
  /** Buffers and other memory outside the JavaScript heap. */
  readonly externalBytes: number;
}

export function allocatedBytesOf(memory: ProcessMemory): number {
  return memory.heapUsedBytes + memory.externalBytes;
}

export interface ProcessCpu {
  readonly userSeconds: number;
  readonly systemSeconds: number;
}
