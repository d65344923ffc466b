/** The sizes of all partitions: as counted by the leaders on this node, and otherwise as last reported. */
import type { Eviction } from '../../partition/leader/eviction/eviction.ts';
import type { Topology } from '../topology.ts';
import type { PartitionSize, SizeReports } from './size-reports.ts';

type SizedLeader = Pick<Eviction, 'group' | 'term' | 'slots' | 'size'>;

export class CountedSizes {
  readonly #topology: Pick<Topology, 'partitions'>;
  readonly #leaders: ReadonlySet<SizedLeader>;
  readonly #reports: Pick<SizeReports, 'bytesOf'>;

  constructor(
    topology: Pick<Topology, 'partitions'>,
    leaders: ReadonlySet<SizedLeader>,
    reports: Pick<SizeReports, 'bytesOf'>,
  ) {
    this.#topology = topology;
    this.#leaders = leaders;
    this.#reports = reports;
  }

  /** True if the size of every partition is known. */
  areAllKnown(): boolean {
    const led = new Map([...this.#leaders].map(({ group, size }) => [group, size?.isCounted === true]));
    return this.#topology.partitions.every(
      ({ id, firstSlot, lastSlot }) =>
        led.get(id) ?? this.#reports.bytesOf(id, { first: firstSlot, last: lastSlot }) !== null,
    );
  }

  /** True if this node leads a partition that it has not counted, and that no earlier leader has reported. */
  lacksCount(): boolean {
    for (const { group, slots, size } of this.#leaders)
      if (size?.isCounted !== true && this.#reports.bytesOf(group, slots) === null) return true;
    return false;
  }

  sizeOf({ group, term, slots, size }: SizedLeader): PartitionSize {
    const earlierBytes = this.#reports.bytesOf(group, slots) ?? 0;
    return { group, term, first: slots.first, last: slots.last, bytes: size?.bytes(earlierBytes) ?? earlierBytes };
  }

  /** Follows the member list, so that no key counts twice during a split or a merge. */
  sum(): number {
    const led = new Map([...this.#leaders].map((leader) => [leader.group, leader]));
    let bytes = 0;
    for (const { id, firstSlot: first, lastSlot: last } of this.#topology.partitions) {
      const leader = led.get(id);
      const isHere = leader?.slots.first === first && leader.slots.last === last;
      bytes += isHere ? this.sizeOf(leader).bytes : (this.#reports.bytesOf(id, { first, last }) ?? 0);
    }
    return bytes;
  }

  ledHere(): PartitionSize[] {
    return [...this.#leaders].map((leader) => this.sizeOf(leader));
  }
}
