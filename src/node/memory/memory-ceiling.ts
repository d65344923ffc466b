/**
 * Keeps resident values within the memory that the process really has, whatever `maxmemory` says. Beyond V8's heap
 * limit the process would abort, and beyond the memory of its machine or container the kernel would kill it.
 *
 * The ceiling starts from these two limits. The size of values is only an estimate, and other things use the heap too.
 * So the heap is measured after each full collection: if too much has survived, the ceiling falls below what values
 * take now, and it rises again when there is headroom.
 */
import { getHeapStatistics } from 'node:v8';
import { resourceLimits } from 'node:worker_threads';
import type { Logger } from '../../base/log.ts';
import type { Settings } from '../../config/live.ts';
import { residentBytesGoal, residentBytesMax } from '../../config/effective-limits.ts';
import { MB } from '../../config/units.ts';

/** V8 gives up when collections leave more than four fifths of its limit in use. */
const HEAP_SHARE = 0.75;
/** The heap grows by a fifth between two collections (heap-growth.ts). */
const MACHINE_SHARE = 0.8;
/** What a node needs outside the heap, and on the heap besides values. */
const OUTSIDE_HEAP_BYTES = 128 * MB;
const BESIDE_VALUES_BYTES = 64 * MB;
const CEILING_BYTES_MIN = 4 * MB;
/**
 * Shares of the available heap: a correction aims at the first, and the ceiling rises only while the heap is below the
 * second.
 */
const AIM_SHARE = 0.9;
const RISE_SHARE = 0.8;

export interface MemoryLimits {
  readonly machineBytes: number;
  /** Of V8's old generation, in which the values live that are not packed. */
  readonly heapBytes: number;
}

/** The values of a node, as the ceiling sees them. */
export interface ResidentValues {
  usedBytes(): number;
  /** From now on, values beyond `bytes` leave memory. Beyond `overfullBytes`, writes are slowed until they can. */
  limit(bytes: number, overfullBytes: number): void;
}

export class MemoryCeiling {
  /** The most memory that values can take. */
  readonly highestBytes: number;
  readonly #settings: Settings;
  readonly #log: Logger;
  readonly #limits: MemoryLimits;
  /** What may survive a full collection. */
  readonly #headroomBytes: number;
  readonly #isHeapTighter: boolean;
  #bytes: number;
  #values: ResidentValues | null = null;
  #hasWarnedOfHeap = false;

  constructor(settings: Settings, limits: MemoryLimits, log: Logger) {
    this.#settings = settings;
    this.#limits = limits;
    this.#log = log;
    const inHeap = HEAP_SHARE * limits.heapBytes;
    const inMachine = MACHINE_SHARE * (limits.machineBytes - OUTSIDE_HEAP_BYTES);
    this.#headroomBytes = Math.max(BESIDE_VALUES_BYTES, Math.min(inHeap, inMachine));
    this.#isHeapTighter = inHeap < inMachine;
    this.highestBytes = Math.max(CEILING_BYTES_MIN, Math.floor(this.#headroomBytes - BESIDE_VALUES_BYTES));
    this.#bytes = this.highestBytes;
    settings.onChange('maxmemory', () => this.#warnOfSetting());
  }

  /** Sets the limit of the values now, and whenever the ceiling changes. */
  govern(values: ResidentValues): void {
    this.#values = values;
    this.#warnOfSetting();
    values.limit(this.#bytes, overfullAt(this.#bytes));
  }

  /** A full collection has left this much in use: on the heap, and in buffers such as packed keys and entries. */
  collected(heapBytes: number, externalBytes: number): void {
    if (this.#values === null) return;
    const liveBytes = heapBytes + (this.#isHeapTighter ? 0 : externalBytes);
    const headroom = this.#headroomBytes;
    const spareBytes = AIM_SHARE * headroom - liveBytes;
    let bytes = this.#bytes;
    if (liveBytes > headroom) bytes = Math.min(bytes, this.#values.usedBytes() + spareBytes);
    else if (liveBytes < RISE_SHARE * headroom) bytes += spareBytes / 2;
    bytes = Math.floor(Math.min(this.highestBytes, Math.max(CEILING_BYTES_MIN, bytes)));
    if (bytes === this.#bytes) return;
    this.#bytes = bytes;
    this.#values.limit(bytes, overfullAt(bytes));
    if (bytes === this.highestBytes) this.#hasWarnedOfHeap = false;
    else this.#warnOfHeap(heapBytes);
  }

  #warnOfSetting(): void {
    const { values } = this.#settings;
    if (residentBytesGoal(values) <= this.highestBytes) return;
    const { heapBytes, machineBytes } = this.#limits;
    const maxBytes = residentBytesMax(values);
    const [problem, advice] =
      this.#isHeapTighter && maxBytes <= machineBytes
        ? [`the JavaScript heap, which is limited to ${inMb(heapBytes)}`, 'remove --max-old-space-size from Node.js']
        : [`the ${inMb(machineBytes)} of this machine or container`, 'give the node more memory'];
    this.#log.warn(
      `maxmemory of ${inMb(maxBytes)} does not fit into ${problem}: values beyond ${inMb(this.highestBytes)} ` +
        `leave memory and stay on disk; lower maxmemory, or ${advice}`,
    );
  }

  #warnOfHeap(liveBytes: number): void {
    if (this.#hasWarnedOfHeap || this.#bytes >= residentBytesGoal(this.#settings.values)) return;
    this.#hasWarnedOfHeap = true;
    this.#log.warn('memory is nearly full: values leave it before maxmemory is reached, and stay on disk', {
      heapUsed: inMb(liveBytes),
      heapLimit: inMb(this.#limits.heapBytes),
      machineMemory: inMb(this.#limits.machineBytes),
      valuesMax: inMb(this.#bytes),
    });
  }
}

/** Values that have just been written exceed the ceiling briefly. */
const overfullAt = (ceilingBytes: number): number => ceilingBytes + Math.max(16 * MB, ceilingBytes / 32);

const inMb = (bytes: number): string => `${Math.round(bytes / MB)} MB`;

/** A ceiling for the limits of this thread, which follows its heap until the process ends. */
export function watchMemory(settings: Settings, machineBytes: number, log: Logger): MemoryCeiling {
  const ceiling = new MemoryCeiling(settings, { machineBytes, heapBytes: heapLimitBytes() }, log);
  afterFullCollections(() => {
    const heap = getHeapStatistics();
    ceiling.collected(heap.used_heap_size, heap.external_memory);
  });
  return ceiling;
}

function heapLimitBytes(): number {
  // V8 reports only the sum of both generations, and a flag may have changed either.
  const flags = `${process.env['NODE_OPTIONS'] ?? ''} ${process.execArgv.join(' ')}`;
  const givenMb = Number([...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1] ?? 0);
  const youngBytes = (resourceLimits.maxYoungGenerationSizeMb ?? 0) * MB;
  return Math.min(getHeapStatistics().heap_size_limit - youngBytes, givenMb === 0 ? Infinity : givenMb * MB);
}

/** Only a full collection finalizes an object. An observer of 'gc' would also be called for each minor one. */
const finalizer = new FinalizationRegistry<() => void>((callback) => {
  afterFullCollections(callback);
  callback();
});

function afterFullCollections(callback: () => void): void {
  finalizer.register({}, callback);
}
