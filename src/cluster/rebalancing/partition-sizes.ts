/**
 * Estimates the sizes of the partitions that this node leads.
 *
 * Problem. The store's estimate costs almost nothing, but sees only its files. The latest writes are still in memory,
 * so a young partition would have the size 0.
 *
 * Idea. While a partition's files are small, its records are read and counted, and the size is the larger figure. In a
 * larger partition, the missing writes are a small share.
 *
 * The cost is bounded in three ways: only a partition that has changed is counted again, a busy one is counted only in
 * part, and after each pass the node rests a hundred times as long as the pass took.
 */
import type { GroupId, LogIndex, Slot } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import { partitionRange } from '../../partition/records/ranges.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { RequestRates } from './request-rates.ts';

/** As much as the store's write buffer holds. */
const COUNTED_BYTES_MAX = 16 * 1024 * 1024;
const BUSY_COUNTED_BYTES_MAX = 64 * 1024;
const BUSY_REQUESTS_PER_SECOND = 1_000;
const REST_FACTOR = 100;
const REST_MS_MIN = 1_000;
const REST_MS_MAX = 60_000;

export interface PartitionSizesHost {
  readonly clock: Clock;
  readonly data: Pick<DataStore, 'sizeOf' | 'countBytes'>;
  readonly rates: Pick<RequestRates, 'perSecond'>;
}

export interface PartitionSize {
  readonly group: GroupId;
  readonly lastSlot: Slot;
  readonly bytes: number;
}

interface Count {
  readonly lastSlot: Slot;
  readonly bytes: number;
  /** Null if the count was cut short because the partition was busy. */
  readonly appliedIndex: LogIndex | null;
}

export class PartitionSizes {
  readonly #host: PartitionSizesHost;
  #counts: ReadonlyMap<GroupId, Count> = new Map();
  #dueMs = 0;

  constructor(host: PartitionSizesHost) {
    this.#host = host;
  }

  get isDue(): boolean {
    return this.#host.clock.monotonicMs() >= this.#dueMs;
  }

  /** From the files and the last count; it reads no records. */
  async estimate(group: GroupId, slots: SlotSpan): Promise<number> {
    return Math.max(await this.#host.data.sizeOf(partitionRange(slots)), this.#countOf(group, slots)?.bytes ?? 0);
  }

  /** The sizes of the partitions that have changed since the last pass. One call at a time. */
  async measureChanged(led: readonly Replica[]): Promise<readonly PartitionSize[]> {
    const { clock, data, rates } = this.#host;
    const startedMs = clock.monotonicMs();
    const counts = new Map<GroupId, Count>();
    const sizes: PartitionSize[] = [];
    for (const replica of led) {
      const { group, appliedIndex } = replica;
      const slots = { ...replica.slots };
      const last = this.#countOf(group, slots);
      if (last?.appliedIndex === appliedIndex) {
        counts.set(group, last);
        continue;
      }
      const range = partitionRange(slots);
      const fileBytes = await data.sizeOf(range);
      const isBusy = (rates.perSecond.get(group) ?? 0) > BUSY_REQUESTS_PER_SECOND;
      const bytesMax = isBusy ? BUSY_COUNTED_BYTES_MAX : COUNTED_BYTES_MAX;
      const counted = fileBytes < bytesMax ? await data.countBytes(range, bytesMax) : 0;
      const bytes = isBusy ? Math.max(counted, last?.bytes ?? 0) : counted;
      counts.set(group, { lastSlot: slots.last, bytes, appliedIndex: isBusy ? null : appliedIndex });
      sizes.push({ group, lastSlot: slots.last, bytes: Math.max(fileBytes, bytes) });
    }
    this.#counts = counts;
    const nowMs = clock.monotonicMs();
    if (led.length > 0)
      this.#dueMs = nowMs + Math.min(REST_MS_MAX, Math.max(REST_MS_MIN, REST_FACTOR * (nowMs - startedMs)));
    return sizes;
  }

  /** A count from before a split is useless. */
  #countOf(group: GroupId, slots: SlotSpan): Count | undefined {
    const count = this.#counts.get(group);
    return count?.lastSlot === slots.last ? count : undefined;
  }
}
