/**
 * Measures the partitions that this node leads, and reports to all other nodes. So each node can explain the balancer's
 * plan, and a new leader of the metadata group can continue it at once.
 */
import { type GroupId, METADATA_GROUP, type Slot } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import type { CurrentSettings } from '../../config/live.ts';
import { partitionRange } from '../../partition/records/ranges.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { DataStore } from '../../storage/data/types.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import type { PartitionLoad } from '../rebalancing-api.ts';
import type { LiveTopology, TopologyPartition } from '../topology.ts';

const LOAD = s.struct({
  lastSlot: s.slot,
  bytes: s.u64,
  requestsPerSecond: s.u32,
  sizeSlot: s.slot,
  requestSlot: s.slot,
});

const LOADS = defineMessage({
  name: 'loads',
  kind: 61,
  since: 3,
  mayBeLost: true,
  schema: s.list(s.struct({ group: s.groupId, load: LOAD }), s.u32),
});

/** Weight of a new measurement in a moving average, so that a short burst moves nothing. */
const NEW_SHARE = 0.25;
/**
 * A split is useful only if each side gets at least this share. A single hot key, or one hash tag, cannot be divided.
 */
const PART_SHARE_MIN = 0.2;

export interface Load extends PartitionLoad {
  /** Tells whether the partition was split since. */
  readonly lastSlot: Slot;
  /** Where to split the partition because of its size, and because of its requests; 0 = nowhere. */
  readonly sizeSlot: Slot;
  readonly requestSlot: Slot;
}

export interface LoadsHost {
  readonly clock: Clock;
  readonly topology: LiveTopology;
  readonly data: Pick<DataStore, 'sizeOf'>;
  readonly messenger: Messenger;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly settings: CurrentSettings<'split-size' | 'split-load'>;
}

export class LoadMetrics {
  readonly #host: LoadsHost;
  readonly #loads = new Map<GroupId, Load>();
  #measuredMs: number;

  constructor(host: LoadsHost) {
    this.#host = host;
    this.#measuredMs = host.clock.monotonicMs();
    host.messenger.on(LOADS, (_, loads) => {
      for (const { group, load } of loads) if (host.topology.replicasOf(group).length > 0) this.#loads.set(group, load);
    });
  }

  /** Undefined until a leader has reported on the partition with these slots. */
  of({ id, lastSlot }: Pick<TopologyPartition, 'id' | 'lastSlot'>): Load | undefined {
    const load = this.#loads.get(id);
    return load?.lastSlot === lastSlot ? load : undefined;
  }

  async report(): Promise<void> {
    const { clock, replicas, topology, messenger } = this.#host;
    const seconds = Math.max(1, clock.monotonicMs() - this.#measuredMs) / 1_000;
    this.#measuredMs = clock.monotonicMs();
    const measured: { readonly group: GroupId; readonly load: Load }[] = [];
    for (const replica of [...replicas.values()]) {
      const rate = replica.requests.sample.takeCount() / seconds;
      if (replica.isServing && replica.group !== METADATA_GROUP)
        measured.push({ group: replica.group, load: await this.#measure(replica, rate) });
    }
    for (const { group, load } of measured) this.#loads.set(group, load);
    if (measured.length > 0) for (const node of topology.others) messenger.send(node, LOADS, measured);
  }

  async #measure(replica: Replica, rate: number): Promise<Load> {
    const { data, settings } = this.#host;
    const slots = { ...replica.slots };
    const before = this.of({ id: replica.group, lastSlot: slots.last })?.requestsPerSecond ?? 0;
    const requestsPerSecond = Math.floor(before + NEW_SHARE * (rate - before));
    const sizeOf = (span: SlotSpan): Promise<number> => data.sizeOf(partitionRange(span));
    const samplesIn = (span: SlotSpan): Promise<number> => Promise.resolve(replica.requests.sample.samplesIn(span));
    const bytes = await sizeOf(slots);
    const sizeSlot = exceeds(bytes, settings.values['split-size']) ? await middleOf(slots, sizeOf) : 0;
    const requestSlot = exceeds(requestsPerSecond, settings.values['split-load'])
      ? await middleOf(slots, samplesIn)
      : 0;
    return { lastSlot: slots.last, bytes, requestsPerSecond, sizeSlot, requestSlot };
  }
}

function exceeds(amount: number, limit: number): boolean {
  return limit > 0 && amount > limit;
}

/** The slot before which a split divides an amount best; 0 if one side would get too little. */
async function middleOf(slots: SlotSpan, amountIn: (span: SlotSpan) => Promise<number>): Promise<Slot> {
  const total = await amountIn(slots);
  let best = { at: 0, smaller: total * PART_SHARE_MIN };
  for (let low = slots.first + 1, high = slots.last; low <= high; ) {
    const at = (low + high) >> 1;
    const before = await amountIn({ first: slots.first, last: at - 1 });
    const smaller = Math.min(before, total - before);
    if (smaller > best.smaller) best = { at, smaller };
    if (before * 2 < total) low = at + 1;
    else high = at - 1;
  }
  return best.at;
}
