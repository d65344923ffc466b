/**
 * Measures the partitions that this node leads, and reports to all other nodes. So each node can explain the balancer's
 * plan, and a new leader of the metadata group can continue it at once. Sizes are also reported between the balancer's
 * rounds, and while it is off, because operators read them.
 */
import { type GroupId, METADATA_GROUP, type Slot } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import type { CurrentSettings } from '../../config/live.ts';
import type { RelatedSpan } from '../../partition/evaluate/relations/related-keys.ts';
import { partitionRange } from '../../partition/records/ranges.ts';
import type { SlotSpan } from '../../partition/records/slot-spans.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { DataStore } from '../../storage/data/types.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import type { PartitionLoad, PostponedSplit } from '../rebalancing-api.ts';
import type { LiveTopology, TopologyPartition } from '../topology.ts';
import type { KeyRelations } from './key-relations.ts';
import { PartitionSizes } from './partition-sizes.ts';
import type { PostponedSplits } from './postponed-splits.ts';
import { RequestRates } from './request-rates.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';
import { type AmountIn, splitPointsOf } from './split-points.ts';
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
/** Prefixes that a postponed split names. */
const PREFIXES_MAX = 8;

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
  readonly splits: Pick<Splits, 'hasGivenUp'>;
  readonly coordinatedKeys: { take(): readonly RelatedSpan[] };
  readonly relations: Pick<KeyRelations, 'add' | 'store' | 'active'>;
  readonly postponed: Pick<PostponedSplits, 'bytesMaxOf' | 'report'>;
}

interface Measured {
  readonly group: GroupId;
  readonly load: Load;
}

/** A partition that exceeds a setting. */
interface DueSplit extends Omit<PostponedSplit, 'prefixes'> {
  readonly slots: SlotSpan;
  readonly amountIn: AmountIn;
}

export class LoadMetrics {
  readonly rates: RequestRates;
  readonly #host: LoadsHost;
  readonly #sizes: PartitionSizes;
  readonly #sizeTask = new SingleBackgroundTask();
  readonly #loads = new Map<GroupId, Load>();
  #measuredMs: number;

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
    if (this.rates.isDue) {
      this.rates.measure(this.#led());
      // A leader's observations end with its term, so they are also collected between rounds.
      this.#collectRelatedKeys();
    }
    if (this.#sizes.isDue) this.#sizeTask.run(() => this.#reportSizes());
  }

  async report(): Promise<void> {
    const { clock, replicas } = this.#host;
    const seconds = Math.max(1, clock.monotonicMs() - this.#measuredMs) / 1_000;
    this.#measuredMs = clock.monotonicMs();
    const measured: Measured[] = [];
    const postponed = new Map<GroupId, PostponedSplit>();
    this.#collectRelatedKeys();
    for (const replica of [...replicas.values()]) {
      const rate = replica.requests.sample.takeCount() / seconds;
      if (!replica.isServing || replica.group === METADATA_GROUP) continue;
      measured.push({ group: replica.group, load: await this.#measure(replica, rate, postponed) });
    }
    this.#publish(measured);
    this.#host.postponed.report([...postponed.values()]);
    this.#host.relations.store();
  }

  #collectRelatedKeys(): void {
    const ofLeaders = this.#led().flatMap(({ requests }) => requests.relatedKeys?.take() ?? []);
    this.#host.relations.add([...ofLeaders, ...this.#host.coordinatedKeys.take()]);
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

  async #measure(replica: Replica, rate: number, postponed: Map<GroupId, PostponedSplit>): Promise<Load> {
    const { data, settings, splits } = this.#host;
    const slots = { ...replica.slots };
    const before = this.of({ id: replica.group, lastSlot: slots.last })?.requestsPerSecond ?? 0;
    const requestsPerSecond = Math.floor(before + NEW_SHARE * (rate - before));
    const sizeOf = (span: SlotSpan): Promise<number> => data.sizeOf(partitionRange(span));
    const samplesIn = (span: SlotSpan): Promise<number> => Promise.resolve(replica.requests.sample.samplesIn(span));
    const bytes = await this.#sizes.estimate(replica.group, slots);
    const load = { lastSlot: slots.last, bytes, requestsPerSecond, sizeSlot: 0, requestSlot: 0 };
    if (splits.hasGivenUp(replica.group)) return load;
    const due = { partition: replica.group, slots, bytes };
    if (exceeds(Math.min(rate, requestsPerSecond), settings.values['split-load']))
      load.requestSlot = await this.#slotFor(
        { ...due, setting: 'split-load', amountIn: samplesIn, bytesMax: 0 },
        postponed,
      );
    if (exceeds(bytes, settings.values['split-size'])) {
      const bytesMax = this.#host.postponed.bytesMaxOf(replica.group);
      load.sizeSlot = await this.#slotFor({ ...due, setting: 'split-size', amountIn: sizeOf, bytesMax }, postponed);
    }
    return load;
  }

  /** Where to split; 0 = nowhere. If related keys are in the way, it adds the split to `postponed`. */
  async #slotFor({ slots, amountIn, ...split }: DueSplit, postponed: Map<GroupId, PostponedSplit>): Promise<Slot> {
    const related = this.#host.relations.active();
    if (related === null) return 0;
    const { middle, unrelated } = await splitPointsOf(slots, amountIn, related);
    if (middle === 0 || unrelated !== 0) return unrelated;
    postponed.set(split.partition, { ...split, prefixes: prefixesIn(slots, related) });
    return exceeds(split.bytes, split.bytesMax) ? middle : 0;
  }
}

function prefixesIn(slots: SlotSpan, related: readonly RelatedSpan[]): readonly string[] {
  const within = related.filter(({ first, last }) => first < slots.last && last > slots.first);
  return [...new Set(within.map(({ prefix }) => prefix))].slice(0, PREFIXES_MAX);
}

function exceeds(amount: number, limit: number): boolean {
  return limit > 0 && amount > limit;
}
