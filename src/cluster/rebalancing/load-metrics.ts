/**
 * Measures the partitions that this node leads, and reports to all other nodes. So each node can explain the balancer's
 * plan, and a new leader of the metadata group can continue it at once. Sizes are also reported between the balancer's
 * rounds, and while it is off, because operators read them.
 */
import { type GroupId, METADATA_GROUP, type Slot } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import type { CurrentSettings } from '../../config/live.ts';
import type { RelatedKeys } from '../../partition/evaluate/related-keys.ts';
import { partitionRange } from '../../partition/records/ranges.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { DataStore } from '../../storage/data/types.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import type { PartitionLoad } from '../rebalancing-api.ts';
import type { LiveTopology, TopologyPartition } from '../topology.ts';
import { PartitionSizes } from './partition-sizes.ts';
import { RequestRates } from './request-rates.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';
import { splitPointsOf } from './split-points.ts';
import type { Splits } from './splits.ts';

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
/** Keys count as related for between one and two times so many rounds after a request has used them together. */
const RELATED_ROUNDS = 30;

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
  readonly data: Pick<DataStore, 'sizeOf' | 'countBytes'>;
  readonly messenger: Messenger;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly settings: CurrentSettings<'split-size' | 'split-load'>;
  readonly splits: Pick<Splits, 'isPostponed'>;
}

interface Measured {
  readonly group: GroupId;
  readonly load: Load;
}

export class LoadMetrics {
  readonly rates: RequestRates;
  readonly #host: LoadsHost;
  readonly #sizes: PartitionSizes;
  readonly #sizeTask = new SingleBackgroundTask();
  readonly #loads = new Map<GroupId, Load>();
  #measuredMs: number;
  #roundCount = 0;

  constructor(host: LoadsHost) {
    this.#host = host;
    this.rates = new RequestRates(host.clock);
    this.#sizes = new PartitionSizes(host);
    this.#measuredMs = host.clock.monotonicMs();
    host.messenger.onLinkUp((node) => {
      const known = this.#led().flatMap(({ group, slots }) => {
        const load = this.of({ id: group, lastSlot: slots.last });
        return load === undefined ? [] : [{ group, load }];
      });
      if (known.length > 0) host.messenger.send(node, LOADS, known);
    });
    host.messenger.on(LOADS, (_, loads) => {
      for (const { group, load } of loads) if (host.topology.replicasOf(group).length > 0) this.#loads.set(group, load);
    });
  }

  /** Undefined until a leader has reported on the partition with these slots. */
  of({ id, lastSlot }: Pick<TopologyPartition, 'id' | 'lastSlot'>): Load | undefined {
    const load = this.#loads.get(id);
    return load?.lastSlot === lastSlot ? load : undefined;
  }

  tick(): void {
    if (this.rates.isDue) this.rates.measure(this.#led());
    if (this.#sizes.isDue) this.#sizeTask.run(() => this.#reportSizes());
  }

  async report(): Promise<void> {
    const { clock, replicas } = this.#host;
    const seconds = Math.max(1, clock.monotonicMs() - this.#measuredMs) / 1_000;
    this.#measuredMs = clock.monotonicMs();
    const measured: Measured[] = [];
    this.#roundCount++;
    for (const replica of [...replicas.values()]) {
      const { sample, relatedKeys } = replica.requests;
      const rate = sample.takeCount() / seconds;
      if (relatedKeys === null || !replica.isServing || replica.group === METADATA_GROUP) continue;
      measured.push({ group: replica.group, load: await this.#measure(replica, rate, relatedKeys) });
      if (this.#roundCount % RELATED_ROUNDS === 0) relatedKeys.age();
    }
    this.#publish(measured);
  }

  #led(): readonly Replica[] {
    return [...this.#host.replicas.values()].filter(({ group, isServing }) => isServing && group !== METADATA_GROUP);
  }

  async #reportSizes(): Promise<void> {
    const sizes = await this.#sizes.measureChanged(this.#led());
    this.#publish(
      sizes.flatMap(({ group, lastSlot, bytes }) => {
        const known = this.of({ id: group, lastSlot });
        if (known?.bytes === bytes) return [];
        return [{ group, load: { lastSlot, requestsPerSecond: 0, sizeSlot: 0, requestSlot: 0, ...known, bytes } }];
      }),
    );
  }

  #publish(measured: readonly Measured[]): void {
    const { topology, messenger } = this.#host;
    for (const { group, load } of measured) this.#loads.set(group, load);
    if (measured.length > 0) for (const node of topology.others) messenger.send(node, LOADS, measured);
  }

  async #measure(replica: Replica, rate: number, related: RelatedKeys): Promise<Load> {
    const { data, settings, splits } = this.#host;
    const slots = { ...replica.slots };
    const before = this.of({ id: replica.group, lastSlot: slots.last })?.requestsPerSecond ?? 0;
    const requestsPerSecond = Math.floor(before + NEW_SHARE * (rate - before));
    const sizeOf = (span: SlotSpan): Promise<number> => data.sizeOf(partitionRange(span));
    const samplesIn = (span: SlotSpan): Promise<number> => Promise.resolve(replica.requests.sample.samplesIn(span));
    const bytes = await this.#sizes.estimate(replica.group, slots);
    if (splits.isPostponed(replica.group))
      return { lastSlot: slots.last, bytes, requestsPerSecond, sizeSlot: 0, requestSlot: 0 };
    const bySize = exceeds(bytes, settings.values['split-size']) ? await splitPointsOf(slots, sizeOf, related) : null;
    const isBusy = exceeds(Math.min(rate, requestsPerSecond), settings.values['split-load']);
    return {
      lastSlot: slots.last,
      bytes,
      requestsPerSecond,
      // A partition that is too large must be split even if that makes some requests slower.
      sizeSlot: bySize === null ? 0 : bySize.unrelated || bySize.middle,
      requestSlot: isBusy ? (await splitPointsOf(slots, samplesIn, related)).unrelated : 0,
    };
  }
}

function exceeds(amount: number, limit: number): boolean {
  return limit > 0 && amount > limit;
}
