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
 * Invariants:
 * - A node accepts a write that adds data only while the total that it knows is within the bound. The true total may be
 *   greater by that write, by reports that are under way, and by partitions that have not been counted yet.
 * - The exception is a bound that was lowered, or has just come into force. Until the data fits, writes may add half of
 *   what eviction has removed, so the excess shrinks while clients go on.
 * - The bound is the greatest `max-data-size` among the connected nodes. Otherwise the first node to get a lower value
 *   would evict the whole difference from its own partitions. Until the nodes have agreed on their settings, those
 *   that are down count too, so that a rolling upgrade evicts nothing. A node without a bound reports none, so
 *   nothing is evicted either while the nodes are agreeing.
 *
 * Hot path: `mustHaveRoom` is one comparison below the bound, and `changed` runs for each change while there is one.
 */
import { Alarm } from '../../base/alarm.ts';
import type { NodeId } from '../../base/ids.ts';
import { isPauseDue } from '../../base/pause.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import type { CurrentSettings, Settings } from '../../config/live.ts';
import { Suspend } from '../../partition/evaluate/evaluation-interrupts.ts';
import type { Eviction, NodeDataLimit } from '../../partition/leader/eviction.ts';
import { policyOf } from '../../partition/leader/eviction-policies.ts';
import { DATA_FULL, DATA_FULL_OF_LOCKS } from '../../resp/data-size-errors.ts';
import { fail } from '../../resp/errors.ts';
import type { DataSizeStatus } from '../api.ts';
import type { Messenger } from '../messenger.ts';
import type { Topology } from '../topology.ts';
import { type PartitionSize, RANKS, rankOf, SizeReports } from './size-reports.ts';
import { Victims } from './victims.ts';

/** Shares of the bound: above the first a node looks for its next victim, and above the second keys are evicted. */
const NEAR = 0.9;
const GOAL = 0.98;
/** A node reports at once when its data has changed by this share of the bound, and evicts at most this much a tick. */
const REPORTED_SHARE = 1 / 512;
const EVICTED_SHARE = 1 / 100;
/** While an excess is evicted, the writes of all nodes may add this share of the bytes that have gone. */
const REFILLED_SHARE = 1 / 2;
/** Nodes whose victims are this close in rank, about a tenth in coldness, evict at the same time. */
const RANK_TOLERANCE = 36;
/** The time between two reports at most, and between two attempts while writes wait, in ms. */
const PERIOD_MS = 250;
const RETRY_MS = 10;
/** If the data stays above the bound and does not shrink for this long, a node no longer waits for others; in ms. */
const PATIENCE_MS = 300;
/** Writes wait at most this long for the count of a partition whose size is unknown, in ms. */
const COUNT_WAIT_MS = 1_000;
/** After a flush, the other partitions need a moment to apply and report it. Writes are not refused meanwhile; in ms. */
const FLUSH_WAIT_MS = 500;
/** A greater `maxmemory-samples` only costs time. */
const SAMPLES_MAX = 64;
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
  /** False until the cluster has the version that marks claimed keys. */
  readonly isAllowed: () => boolean;
  /** True if all members know a later version, as in the first moment of a new cluster. */
  readonly isVersionRising: () => boolean;
  /** Until they are current, a node that has just started may have a bound that the cluster has raised. */
  readonly sharedSettings: {
    readonly isCurrent: boolean;
    readonly areShared: boolean;
    readonly areAgreed: boolean;
    hasOfferOf(node: NodeId): boolean;
  };
}

export class DataBound implements NodeDataLimit {
  limitBytes = 0;
  hasLockKeys = false;
  readonly #host: DataBoundHost;
  readonly #leaders = new Set<Eviction>();
  readonly #reports: SizeReports;
  readonly #alarm: Alarm;
  /** Null under `noeviction`. */
  #victims: Victims | null = null;
  #totalBytes = 0;
  /** Writes that add data pass while the total does not exceed this. It is negative while they wait for a count. */
  #passBytes = Number.POSITIVE_INFINITY;
  /** A total above this needs attention at the end of the tick. */
  #wakeBytes = Number.POSITIVE_INFINITY;
  /** The bytes that writes may still add above a lowered bound; null once the data has been within the bound. */
  #creditBytes: number | null = null;
  #unreportedBytes = 0;
  #rank: number = RANKS.unknown;
  #reported = { limitBytes: 0, rank: 0, atMs: 0 };
  #isScheduled = false;
  #isClosed = false;
  /** Times are monotonic ms. */
  #countWaitEndMs = 0;
  #flushWaitEndMs = 0;
  /** Set while the total is above the bound: its lowest value so far, and when it fell to that. */
  #excess: { bytes: number; sinceMs: number } | null = null;
  #isImpatient = false;
  #waiting: { readonly ended: Promise<void>; readonly end: () => void; readonly sinceMs: number } | null = null;

  constructor(host: DataBoundHost) {
    this.#host = host;
    this.#reports = new SizeReports(host.messenger, () => this.wake());
    this.#alarm = new Alarm(host.platform, { gapMs: 0, ring: () => this.#run() });
    const configure = (): void => {
      const { values } = host.settings;
      const policy = policyOf(values['maxmemory-policy'], values);
      this.hasLockKeys = values['lock-keys'] !== '';
      // A sample is not kept for later evictions, as Redis's pool is, so it is twice as large.
      const ratio = 2 * Math.min(SAMPLES_MAX, values['maxmemory-samples']);
      this.#victims = policy === null ? null : new Victims(host.platform.clock, this.#leaders, policy, ratio);
      this.#rank = policy === null ? RANKS.none : RANKS.unknown;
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
      return { state: settings.values['max-data-size'] === 0 ? 'off' : 'upgrading', bytes: 0, limitBytes };
    return { state: this.#isCounted() ? 'ok' : 'counting', bytes: this.#sum(), limitBytes };
  }

  /** True if the size of every partition is known. */
  #isCounted(): boolean {
    const led = new Map([...this.#leaders].map(({ group, size }) => [group, size?.isCounted === true]));
    return this.#host.topology.partitions.every(
      ({ id, firstSlot, lastSlot }) =>
        led.get(id) ?? this.#reports.bytesOf(id, { first: firstSlot, last: lastSlot }) !== null,
    );
  }

  close(): void {
    this.#isClosed = true;
    this.#alarm.close();
  }

  // -------------------------------------------------------------------------------------------------------------
  // The leaders' side

  join(leader: Eviction): void {
    this.#leaders.add(leader);
    this.#countWaitEndMs = this.#now() + COUNT_WAIT_MS;
    this.#measure();
    this.wake();
  }

  leave(leader: Eviction): void {
    if (this.limitBytes !== 0) this.#reports.note(this.#host.node, this.#sizeOf(leader));
    this.#leaders.delete(leader);
    this.wake();
  }

  changed(bytes: number): void {
    this.#totalBytes += bytes;
    this.#unreportedBytes += bytes;
    if (this.#creditBytes !== null) this.#account(bytes);
    if (this.#isScheduled) return;
    const isLarge = Math.abs(this.#unreportedBytes) > this.limitBytes * REPORTED_SHARE;
    if (isLarge || this.#totalBytes + Math.max(0, -bytes) > this.#wakeBytes) this.wake();
  }

  flushed(): void {
    this.#totalBytes = this.#sum();
    this.#flushWaitEndMs = this.#now() + FLUSH_WAIT_MS;
    this.#reported.atMs = Number.NEGATIVE_INFINITY;
    this.wake();
  }

  get isFull(): boolean {
    return this.#totalBytes > this.#passBytes && ((this.#creditBytes ?? 0) <= 0 || this.#hasNothingToEvict());
  }

  get isHalfFull(): boolean {
    return this.limitBytes !== 0 && 2 * this.#totalBytes > this.limitBytes;
  }

  #hasNothingToEvict(): boolean {
    return this.#rank === RANKS.none && this.#reports.rankAt(this.#now()) === RANKS.none;
  }

  mustHaveRoom(): void {
    if (!this.isFull) return;
    if (this.#isHopeless()) fail(this.#victims === null || this.hasLockKeys ? DATA_FULL : DATA_FULL_OF_LOCKS);
    this.wake();
    throw new Suspend({ kind: 'read', read: () => this.#nextChance() });
  }

  /** Writes use the credit up, and a decline of the total adds to it. It is capped, in case eviction comes to a halt. */
  #account(bytes: number): void {
    const share = bytes > 0 ? 1 : REFILLED_SHARE / (this.#host.messenger.connected.length + 1);
    this.#creditBytes = Math.min((this.#creditBytes ?? 0) - bytes * share, this.limitBytes * EVICTED_SHARE);
  }

  /**
   * False while the cluster may be about to replace this node's bound or policy. The connected nodes make their offers
   * within a moment. A node that is down must not stop eviction, and so all writes, until it returns.
   */
  #areSettingsFinal(): boolean {
    const { sharedSettings, messenger } = this.#host;
    if (!sharedSettings.isCurrent) return false;
    return !sharedSettings.areShared || messenger.connected.every((node) => sharedSettings.hasOfferOf(node));
  }

  /** True if waiting would not bring the total below the bound. */
  #isHopeless(): boolean {
    const nowMs = this.#now();
    if (this.#totalBytes <= this.limitBytes || nowMs < this.#flushWaitEndMs) return false;
    if (!this.#areSettingsFinal()) return false;
    if (this.#victims === null) return true;
    // The writes of this tick may have added keys that can be evicted.
    return this.#unreportedBytes <= 0 && this.#hasNothingToEvict();
  }

  #nextChance(): Promise<void> {
    if (this.#waiting === null) {
      let end = (): void => undefined;
      const ended = new Promise<void>((resolve) => {
        end = resolve;
      });
      this.#waiting = { ended, end, sinceMs: this.#now() };
    }
    return this.#waiting.ended;
  }

  wake(): void {
    const isOff = this.#reported.limitBytes === 0 && this.#host.settings.values['max-data-size'] === 0;
    if (this.#isScheduled || (isOff && this.#waiting === null)) return;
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
    const hasMore = this.#evict();
    this.#report();
    const nowMs = this.#now();
    const waiting = this.#waiting;
    // A request notices that its deadline has passed only when it is evaluated again.
    if (waiting !== null && (!this.isFull || this.#isHopeless() || nowMs >= waiting.sinceMs + PERIOD_MS)) {
      this.#waiting = null;
      waiting.end();
    }
    if (hasMore) this.wake();
    else if (this.#waiting !== null) this.#alarm.at(nowMs + RETRY_MS);
    else if (!isSettled || this.#host.settings.values['max-data-size'] !== 0) this.#alarm.at(nowMs + PERIOD_MS);
  }

  /** Takes up the settings, the reports and the progress of the counts. */
  #measure(): void {
    const wanted = this.#host.settings.values['max-data-size'];
    const ofOthers = this.#reports.limitBytesOf(this.#host.sharedSettings.areAgreed ? 'connected' : 'all');
    const limitBytes = wanted === 0 || !this.#host.isAllowed() ? 0 : Math.max(wanted, ofOthers);
    if (limitBytes === 0) {
      if (this.limitBytes !== 0) this.#reports.forgetSizes();
      this.limitBytes = 0;
      this.#totalBytes = 0;
      this.#creditBytes = null;
      // The first locks of a new cluster must be marked too.
      const isAboutToBegin = wanted !== 0 && this.#now() < this.#countWaitEndMs && this.#host.isVersionRising();
      this.#passBytes = isAboutToBegin ? -1 : Number.POSITIVE_INFINITY;
      this.#wakeBytes = Number.POSITIVE_INFINITY;
      return;
    }
    if (this.limitBytes === 0) this.#countWaitEndMs = this.#now() + COUNT_WAIT_MS;
    if (this.limitBytes === 0 || limitBytes < this.limitBytes) this.#creditBytes ??= 0;
    this.limitBytes = limitBytes;
    const bytes = this.#sum();
    // The other nodes may be the ones that evict.
    if (this.#creditBytes !== null && bytes < this.#totalBytes) this.#account(bytes - this.#totalBytes);
    if (this.#creditBytes !== null && bytes <= limitBytes && this.#isCounted()) this.#creditBytes = null;
    this.#totalBytes = bytes;
    this.#passBytes = this.#now() < this.#countWaitEndMs && this.#lacksCount() ? -1 : limitBytes;
    this.#wakeBytes = limitBytes * GOAL;
  }

  #lacksCount(): boolean {
    for (const { group, slots, size } of this.#leaders)
      if (size?.isCounted !== true && this.#reports.bytesOf(group, slots) === null) return true;
    return false;
  }

  #sizeOf({ group, term, slots, size }: Eviction): PartitionSize {
    const earlierBytes = this.#reports.bytesOf(group, slots) ?? 0;
    return { group, term, first: slots.first, last: slots.last, bytes: size?.bytes(earlierBytes) ?? earlierBytes };
  }

  /** Follows the member list, so that no key counts twice during a split or a merge. */
  #sum(): number {
    const led = new Map([...this.#leaders].map((leader) => [leader.group, leader]));
    let bytes = 0;
    for (const { id, firstSlot: first, lastSlot: last } of this.#host.topology.partitions) {
      const leader = led.get(id);
      const isHere = leader?.slots.first === first && leader.slots.last === last;
      bytes += isHere ? this.#sizeOf(leader).bytes : (this.#reports.bytesOf(id, { first, last }) ?? 0);
    }
    return bytes;
  }

  /** Evicts keys, and updates the rank of this node. Returns true if it must go on in the next tick. */
  #evict(): boolean {
    const victims = this.#victims;
    const { limitBytes } = this;
    const nowMs = this.#now();
    const goalBytes = limitBytes * GOAL;
    this.#watchExcess(nowMs);
    if (victims === null || limitBytes === 0 || this.#totalBytes <= limitBytes * NEAR || !this.#areSettingsFinal()) {
      this.#rank = victims === null ? RANKS.none : RANKS.unknown;
      return false;
    }
    const rankMin = this.#isImpatient ? 0 : this.#reports.rankAt(nowMs) - RANK_TOLERANCE;
    const endBytes = this.#totalBytes - limitBytes * EVICTED_SHARE;
    victims.refresh(nowMs, this.#totalBytes > goalBytes);
    for (;;) {
      const victim = victims.peek();
      if (victim === 'soon') {
        if (this.#rank === RANKS.none) this.#rank = RANKS.unknown;
        return false;
      }
      this.#rank =
        typeof victim === 'object' ? rankOf(victim.coldness) : victim === 'none' ? RANKS.none : RANKS.perhaps;
      if (victim === 'none' || victim === 'perhaps') return false;
      if (victim !== 'sweeping' && (this.#totalBytes <= goalBytes || this.#rank < rankMin)) return false;
      // The other nodes may be evicting too, so their reports are read before much is done.
      if (this.#totalBytes < endBytes || isPauseDue(this.#host.platform.clock, nowMs)) return true;
      if (victim !== 'sweeping') victims.evict(victim);
    }
  }

  /** The node with the coldest keys may be unable to evict them, or may see a lower total. */
  #watchExcess(nowMs: number): void {
    const bytes = this.#totalBytes;
    if (bytes <= this.limitBytes * GOAL) this.#isImpatient = false;
    if (bytes <= this.limitBytes || this.limitBytes === 0) this.#excess = null;
    else if (this.#excess === null || bytes < this.#excess.bytes) this.#excess = { bytes, sinceMs: nowMs };
    else if (nowMs >= this.#excess.sinceMs + PATIENCE_MS) this.#isImpatient = true;
  }

  #report(): void {
    const limitBytes = this.limitBytes === 0 ? 0 : this.#host.settings.values['max-data-size'];
    const rank = this.#rank;
    const last = this.#reported;
    if (limitBytes === 0 && last.limitBytes === 0) return;
    const nowMs = this.#now();
    const changedBytes = Math.abs(this.#unreportedBytes);
    const isAtBound = this.#totalBytes + changedBytes > this.limitBytes;
    const hasSameRank =
      rank === last.rank ||
      (Math.min(rank, last.rank) > RANKS.perhaps && Math.abs(rank - last.rank) < RANK_TOLERANCE / 2);
    const hasSameSize = changedBytes <= (isAtBound ? 0 : this.limitBytes * REPORTED_SHARE);
    if (hasSameRank && hasSameSize && limitBytes === last.limitBytes && nowMs < last.atMs + PERIOD_MS / 2) return;
    const partitions = limitBytes === 0 ? [] : [...this.#leaders].map((leader) => this.#sizeOf(leader));
    this.#reports.send({ limitBytes, rank, partitions });
    this.#reported = { limitBytes, rank, atMs: nowMs };
    this.#unreportedBytes = 0;
  }

  #now(): number {
    return this.#host.platform.clock.monotonicMs();
  }
}
