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
 * part, and after each pass the node rests for a time that is proportional to the bytes that it has read.
 */
import type { GroupId, LogIndex, Slot } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import { partitionRange } from '../../partition/records/ranges.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { DataStore } from '../../storage/data/types.ts';

/** As much as the store's write buffer holds. A pass also ends when it has read this much. */
const COUNTED_BYTES_MAX = 16 * 1024 * 1024;
const BUSY_COUNTED_BYTES_MAX = 64 * 1024;
const BUSY_REQUESTS_PER_SECOND = 1_000;
/** With short records, this takes about 1 % of a core. */
const COUNTED_BYTES_PER_SECOND = 256 * 1024;
/** The least that a look at a partition costs, as the bytes that could be read instead. */
const VISIT_BYTES = 4 * 1024;
const REST_MS_MIN = 1_000;

export interface PartitionSizesHost {
  readonly clock: Clock;
  readonly data: Pick<DataStore, 'sizeOf' | 'countBytes'>;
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
  readonly atMs: number;
}

export class PartitionSizes {
  readonly #host: PartitionSizesHost;
  #counts: ReadonlyMap<GroupId, Count> = new Map();
  /** The numbers of requests of the partitions at the last pass. */
  #requests = { atMs: 0, counts: new Map<GroupId, number>() };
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
    const { clock, data } = this.#host;
    const busy = this.#busyAmong(led);
    const counts = new Map<GroupId, Count>();
    const sizes: PartitionSize[] = [];
    let readBytes = 0;
    const countedMs = ({ group }: Replica): number => this.#counts.get(group)?.atMs ?? -1;
    // The oldest counts come first, so that a pass that ends early neglects no partition for ever.
    for (const replica of led.toSorted((a, b) => countedMs(a) - countedMs(b))) {
      const { group, appliedIndex } = replica;
      const slots = { ...replica.slots };
      const last = this.#countOf(group, slots);
      if (last !== undefined) counts.set(group, last);
      if (last?.appliedIndex === appliedIndex || readBytes >= COUNTED_BYTES_MAX) continue;
      const range = partitionRange(slots);
      const fileBytes = await data.sizeOf(range);
      const isBusy = busy.has(group);
      const bytesMax = isBusy ? BUSY_COUNTED_BYTES_MAX : COUNTED_BYTES_MAX;
      // A busy partition keeps its last count, so counting is useless once that reaches the limit.
      const keptBytes = isBusy ? (last?.bytes ?? 0) : 0;
      const counted = Math.max(fileBytes, keptBytes) < bytesMax ? await data.countBytes(range, bytesMax) : 0;
      const bytes = Math.max(counted, keptBytes);
      readBytes += Math.max(counted, VISIT_BYTES);
      counts.set(group, {
        lastSlot: slots.last,
        bytes,
        appliedIndex: isBusy ? null : appliedIndex,
        atMs: clock.monotonicMs(),
      });
      sizes.push({ group, lastSlot: slots.last, bytes: Math.max(fileBytes, bytes) });
    }
    this.#counts = counts;
    this.#dueMs = clock.monotonicMs() + Math.max(REST_MS_MIN, (1_000 * readBytes) / COUNTED_BYTES_PER_SECOND);
    // Counting takes seconds, in which a partition may have been split or may have got another leader.
    const lastSlots = new Map(led.filter(({ isServing }) => isServing).map(({ group, slots }) => [group, slots.last]));
    return sizes.filter(({ group, lastSlot }) => lastSlots.get(group) === lastSlot);
  }

  /** The partitions that have been busy since the last pass. */
  #busyAmong(led: readonly Replica[]): ReadonlySet<GroupId> {
    const before = this.#requests;
    const atMs = this.#host.clock.monotonicMs();
    const counts = new Map(led.map(({ group, requests }) => [group, requests.sample.totalCount]));
    this.#requests = { atMs, counts };
    const countMax = (BUSY_REQUESTS_PER_SECOND * (atMs - before.atMs)) / 1_000;
    return new Set(
      [...counts].flatMap(([group, count]) => (count - (before.counts.get(group) ?? 0) > countMax ? group : [])),
    );
  }

  /** A count from before a split is useless. */
  #countOf(group: GroupId, slots: SlotSpan): Count | undefined {
    const count = this.#counts.get(group);
    return count?.lastSlot === slots.last ? count : undefined;
  }
}
