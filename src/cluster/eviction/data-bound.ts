/**
 * Keeps the data of the whole cluster within `max-data-size`.
 *
 * Problem. The bound is one number, but each partition has its own leader, and hash tags can put most keys, or most
 * writes, into one partition. With a fixed share for each, that partition would evict hot keys or refuse writes while
 * the others are empty or cold.
 *
 * Idea. Each leader knows the size of its partition (partition/evaluate/data-size.ts), and the nodes report these sizes
 * to each other, so each knows the total. Eviction begins a little below the bound, in the background. The reports also
 * say how cold each node's next victim is, and a node evicts only while no other has a colder one. Above the bound, a
 * write that adds data waits for eviction, and is refused if no node has anything to evict.
 *
 * This file admits writes and schedules the work. evictor.ts decides when to evict, and size-reporter.ts when to report.
 *
 * Invariants:
 * - A node accepts a write that adds data only while the total that it knows is within the bound. The true total may be
 *   greater by that write, by reports that are under way, and by partitions that have not been counted yet.
 * - The exception is a large excess, as after the bound was lowered. Until the data fits, writes may add a part of what
 *   eviction has removed (data-usage.ts).
 * - The bound is the greatest `max-data-size` among the connected nodes. Otherwise the first node to get a lower value
 *   would evict the whole difference from its own partitions. Until the nodes have agreed on their settings, those
 *   that have gone down since their last report count too. A node without a bound reports none, so
 *   nothing is evicted either while the nodes are agreeing.
 *
 * Hot path: `mustHaveRoom` is one comparison below the bound, and `changed` runs for each change while there is one.
 */
import { Alarm } from '../../base/time/alarm.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import { type LockKeys, lockKeysOf } from '../../commands/locks/lock-keys.ts';
import type { CurrentSettings, Settings } from '../../config/live.ts';
import type { EvictionWaits } from '../../partition/evaluate/data-size.ts';
import { Suspend } from '../../partition/evaluate/evaluation-interrupts.ts';
import type { Eviction, NodeDataLimit } from '../../partition/leader/eviction/eviction.ts';
import { policyOf } from '../../partition/leader/eviction/eviction-policies.ts';
import { DATA_FULL, DATA_FULL_OF_LOCKS } from '../../resp/data-size-errors.ts';
import { fail } from '../../resp/errors.ts';
import type { DataSizeStatus } from '../api.ts';
import type { Messenger } from '../messenger.ts';
import type { Topology } from '../topology.ts';
import { DataUsage } from './data-usage.ts';
import { Evictor } from './evictor.ts';
import { CountedSizes } from './counted-sizes.ts';
import { REPORT_PERIOD_MS, SizeReporter } from './size-reporter.ts';
import { SizeReports } from './size-reports.ts';

/** The time between two attempts to evict while writes wait, in ms. */
const RETRY_MS = 10;
/** Writes wait at most this long for the count of a partition whose size is unknown, in ms. */
const COUNT_WAIT_MS = 1_000;
/** After a flush, the other partitions need a moment to apply and report it. Writes are not refused meanwhile; in ms. */
const FLUSH_WAIT_MS = 500;
const SETTING_NAMES = [
  'max-data-size',
  'maxmemory-policy',
  'maxmemory-samples',
  'lock-keys',
  'lfu-log-factor',
  'lfu-decay-time',
] as const;

export interface DataBoundHost {
  readonly node: NodeId;
  readonly platform: { readonly clock: Clock; readonly timers: Timers };
  readonly settings: CurrentSettings & Pick<Settings, 'onChange'>;
  readonly topology: Pick<Topology, 'partitions'>;
  readonly messenger: Messenger;
  /** Until they are current, a node that has just started may have a bound that the cluster has raised. */
  readonly sharedSettings: {
    readonly isCurrent: boolean;
    readonly areAgreed: boolean;
    hasOfferOf(node: NodeId): boolean;
  };
}

export class DataBound implements NodeDataLimit {
  readonly #host: DataBoundHost;
  readonly #leaders = new Set<Eviction>();
  /** The leaders at which writes wait, first come, first served. */
  readonly #waiting = new Set<EvictionWaits>();
  readonly #reports: SizeReports;
  readonly #alarm: Alarm;
  readonly #usage: DataUsage;
  readonly #sizes: CountedSizes;
  readonly #evictor: Evictor;
  readonly #reporter: SizeReporter;
  /** Writes that add data pass while the total does not exceed this. It is negative while they wait for a count. */
  #passBytes = Number.POSITIVE_INFINITY;
  /** A total above this needs attention at the end of the tick. */
  #wakeBytes = Number.POSITIVE_INFINITY;
  #isScheduled = false;
  #isClosed = false;
  /** Times are monotonic ms. */
  #countWaitEndMs = 0;
  #flushWaitEndMs = 0;

  constructor(host: DataBoundHost) {
    this.#host = host;
    this.#reports = new SizeReports(host.messenger, () => this.wake());
    this.#usage = new DataUsage(() => host.messenger.connected.length + 1);
    this.#sizes = new CountedSizes(host.topology, this.#leaders, this.#reports);
    this.#evictor = new Evictor(host.platform.clock, this.#leaders, this.#usage, this.#reports);
    this.#reporter = new SizeReporter(this.#usage, this.#sizes, this.#reports);
    this.#alarm = new Alarm(host.platform, { gapMs: 0, ring: () => this.#run() });
    const configure = (): void => {
      const { values } = host.settings;
      this.#evictor.setPolicy(policyOf(values['maxmemory-policy'], values), values['maxmemory-samples']);
      // The next write must already see a new bound.
      if (this.#leaders.size > 0) this.#measure();
      this.wake();
    };
    for (const name of SETTING_NAMES) host.settings.onChange(name, configure);
    configure();
  }

  get status(): DataSizeStatus {
    const { settings } = this.#host;
    const { limitBytes } = this;
    if (limitBytes === 0)
      return { state: settings.values['max-data-size'] === 0 ? 'off' : 'counting', bytes: 0, limitBytes };
    return { state: this.#sizes.areAllKnown() ? 'ok' : 'counting', bytes: this.#sizes.sum(), limitBytes };
  }

  close(): void {
    this.#isClosed = true;
    this.#alarm.close();
  }

  // -------------------------------------------------------------------------------------------------------------
  // The leaders' side

  get limitBytes(): number {
    return this.#usage.limitBytes;
  }

  get lockKeys(): LockKeys | null {
    return lockKeysOf(this.#host.settings.values);
  }

  join(leader: Eviction): void {
    this.#leaders.add(leader);
    this.#countWaitEndMs = this.#now() + COUNT_WAIT_MS;
    this.#measure();
    this.wake();
  }

  leave(leader: Eviction): void {
    if (this.limitBytes !== 0) this.#reports.note(this.#host.node, this.#sizes.sizeOf(leader));
    this.#leaders.delete(leader);
    this.wake();
  }

  changed(bytes: number): void {
    this.#usage.add(bytes);
    this.#reporter.changed(bytes);
    if (this.#isScheduled) return;
    if (this.#reporter.hasLargeChange || this.#usage.totalBytes + Math.max(0, -bytes) > this.#wakeBytes) this.wake();
  }

  flushed(): void {
    this.#usage.totalBytes = this.#sizes.sum();
    this.#flushWaitEndMs = this.#now() + FLUSH_WAIT_MS;
    this.#reporter.makeDue();
    this.wake();
  }

  get isFull(): boolean {
    return this.#usage.totalBytes > this.#passBytes && (!this.#usage.hasCredit || this.#evictor.isExhausted);
  }

  get isHalfFull(): boolean {
    return this.limitBytes !== 0 && 2 * this.#usage.totalBytes > this.limitBytes;
  }

  mustHaveRoom(): void {
    if (!this.isFull) return;
    if (this.#isHopeless()) fail(this.#evictor.hasPolicy && this.lockKeys === null ? DATA_FULL_OF_LOCKS : DATA_FULL);
    this.wake();
    throw new Suspend({ kind: 'eviction' });
  }

  addWaiting(waits: EvictionWaits): void {
    this.#waiting.add(waits);
  }

  /**
   * False while the cluster may be about to replace this node's bound or policy. The connected nodes make their offers
   * within a moment. A node that is down must not stop eviction, and so all writes, until it returns.
   */
  #areSettingsFinal(): boolean {
    const { sharedSettings, messenger } = this.#host;
    if (!sharedSettings.isCurrent) return false;
    return messenger.connected.every((node) => sharedSettings.hasOfferOf(node));
  }

  /** True if waiting would not bring the total below the bound. */
  #isHopeless(): boolean {
    const nowMs = this.#now();
    if (this.#usage.totalBytes <= this.limitBytes || nowMs < this.#flushWaitEndMs) return false;
    if (!this.#areSettingsFinal()) return false;
    if (!this.#evictor.hasPolicy) return true;
    // The writes of this tick may have added keys that can be evicted.
    return !this.#reporter.hasUnreportedGrowth && this.#evictor.isExhausted;
  }

  wake(): void {
    const isOff = !this.#reporter.hasReportedBound && this.#host.settings.values['max-data-size'] === 0;
    if (this.#isScheduled || (isOff && this.#waiting.size === 0)) return;
    this.#isScheduled = true;
    this.#host.platform.timers.endOfTick(() => {
      this.#isScheduled = false;
      this.#run();
    });
  }

  // -------------------------------------------------------------------------------------------------------------
  // The node's work

  #run(): void {
    if (this.#isClosed) return;
    this.#measure();
    let isSettled = true;
    for (const leader of this.#leaders) isSettled = leader.setAccounting(this.limitBytes !== 0) && isSettled;
    this.#measure();
    const hasMore = this.#evictor.run(() => this.#areSettingsFinal());
    const nowMs = this.#now();
    const ownLimitBytes = this.#host.settings.values['max-data-size'];
    this.#reporter.sendIfDue(ownLimitBytes, this.#evictor.rank, nowMs);
    for (const waits of this.#waiting) {
      if (!this.isFull || this.#isHopeless()) waits.endEvictionWaits();
      if (!waits.hasEvictionWaits) this.#waiting.delete(waits);
    }
    if (hasMore) this.wake();
    else if (this.#waiting.size > 0) this.#alarm.at(nowMs + RETRY_MS);
    else if (!isSettled || ownLimitBytes !== 0) this.#alarm.at(nowMs + REPORT_PERIOD_MS);
  }

  /** Updates the bound and the total from the settings, the reports and the progress of the counts. */
  #measure(): void {
    const wanted = this.#host.settings.values['max-data-size'];
    const ofOthers = this.#reports.limitBytesOf(this.#host.sharedSettings.areAgreed ? 'connected' : 'all');
    const limitBytes = wanted === 0 ? 0 : Math.max(wanted, ofOthers);
    if (limitBytes === 0) {
      if (this.limitBytes !== 0) this.#reports.forgetSizes();
      this.#usage.removeBound();
      this.#passBytes = Number.POSITIVE_INFINITY;
      this.#wakeBytes = Number.POSITIVE_INFINITY;
      return;
    }
    if (this.limitBytes === 0) this.#countWaitEndMs = this.#now() + COUNT_WAIT_MS;
    this.#usage.update(limitBytes, this.#sizes.sum());
    this.#passBytes = this.#now() < this.#countWaitEndMs && this.#sizes.lacksCount() ? -1 : limitBytes;
    this.#wakeBytes = this.#usage.goalBytes;
  }

  #now(): number {
    return this.#host.platform.clock.monotonicMs();
  }
}
