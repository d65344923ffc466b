/**
 * Measures the partitions that this node leads, and reports to all other nodes. So each node can explain the balancer's
 * plan, and a new leader of the metadata group can continue it at once.
 *
 *   loads:  u32 number, then each: u32 partition | u16 last slot | u64 bytes | u32 requests per second
 *                                  | u16 slot that halves the bytes | u16 slot that halves the requests
 */
import { ByteReader } from '../../base/bytes.ts';
import { type GroupId, METADATA_GROUP, type Slot } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import { partitionRange } from '../../partition/records/ranges.ts';
import type { SlotSpan } from '../../partition/records/splits.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { DataStore } from '../../storage/data/types.ts';
import type { Transport } from '../../transport/transport.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';
import type { PartitionLoad } from '../rebalancing-api.ts';
import type { LiveTopology, TopologyPartition } from '../topology.ts';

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
  readonly transport: Pick<Transport, 'begin' | 'end' | 'flush'>;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** Bytes, and requests per second, above which a partition is to be split; 0 = never. */
  readonly splitBytes: () => number;
  readonly splitRequests: () => number;
}

export class LoadMetrics {
  readonly #host: LoadsHost;
  readonly #loads = new Map<GroupId, Load>();
  #measuredMs: number;

  constructor(host: LoadsHost) {
    this.#host = host;
    this.#measuredMs = host.clock.monotonicMs();
  }

  /** Undefined until a leader has reported on the partition with these slots. */
  of({ id, lastSlot }: Pick<TopologyPartition, 'id' | 'lastSlot'>): Load | undefined {
    const load = this.#loads.get(id);
    return load?.lastSlot === lastSlot ? load : undefined;
  }

  async report(): Promise<void> {
    const { clock, replicas } = this.#host;
    const seconds = Math.max(1, clock.monotonicMs() - this.#measuredMs) / 1_000;
    this.#measuredMs = clock.monotonicMs();
    const measured = new Map<GroupId, Load>();
    for (const replica of [...replicas.values()]) {
      const rate = replica.requests.sample.takeCount() / seconds;
      if (replica.isServing && replica.group !== METADATA_GROUP)
        measured.set(replica.group, await this.#measure(replica, rate));
    }
    for (const [group, load] of measured) this.#loads.set(group, load);
    if (measured.size > 0) this.#send(measured);
  }

  async #measure(replica: Replica, rate: number): Promise<Load> {
    const { data, splitBytes, splitRequests } = this.#host;
    const slots = { ...replica.slots };
    const before = this.of({ id: replica.group, lastSlot: slots.last })?.requestsPerSecond ?? 0;
    const requestsPerSecond = Math.floor(before + NEW_SHARE * (rate - before));
    const sizeOf = (span: SlotSpan): Promise<number> => data.sizeOf(partitionRange(span));
    const samplesIn = (span: SlotSpan): Promise<number> => Promise.resolve(replica.requests.sample.samplesIn(span));
    const bytes = await sizeOf(slots);
    const sizeSlot = exceeds(bytes, splitBytes()) ? await middleOf(slots, sizeOf) : 0;
    const requestSlot = exceeds(requestsPerSecond, splitRequests()) ? await middleOf(slots, samplesIn) : 0;
    return { lastSlot: slots.last, bytes, requestsPerSecond, sizeSlot, requestSlot };
  }

  #send(loads: ReadonlyMap<GroupId, Load>): void {
    const { topology, transport } = this.#host;
    for (const node of topology.others) {
      const writer = transport.begin(node, MESSAGE_KINDS.loads, true);
      if (writer === null) continue;
      writer.u32(loads.size);
      for (const [group, load] of loads) {
        writer.u32(group);
        writer.u16(load.lastSlot);
        writer.u64(load.bytes);
        writer.u32(load.requestsPerSecond);
        writer.u16(load.sizeSlot);
        writer.u16(load.requestSlot);
      }
      transport.end(node);
    }
    transport.flush();
  }

  /** Throws KahunaError 'BYTES_MALFORMED'. */
  received(payload: Uint8Array): void {
    const reader = new ByteReader(payload);
    for (let left = reader.u32(); left > 0; left--) {
      const group = reader.u32();
      const load = {
        lastSlot: reader.u16(),
        bytes: reader.u64(),
        requestsPerSecond: reader.u32(),
        sizeSlot: reader.u16(),
        requestSlot: reader.u16(),
      };
      if (this.#host.topology.replicasOf(group).length > 0) this.#loads.set(group, load);
    }
    reader.expectEnd();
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
