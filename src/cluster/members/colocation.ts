/**
 * Colocates the leaders of partitions with the coordinator of their contended transactions.
 *
 * Transactions that contend for keys all go to one coordinator, the leader of their first partition
 * (txn/batch/forwarding.ts). Their throughput depends on how long each batch holds its locks, and so on the
 * round trips to the other leaders. Each coordinator therefore tells the leaders how many such transactions it runs in
 * their partitions, and a leader hands over to a node that accounts for much of its load. Transactions without
 * contention are coordinated by all nodes and would gain nothing, so they count as ordinary load.
 *
 * A partition usually follows the leader of one with a lower number. But the coordinator is chosen by the declared
 * keys, while the keys that a script discovers count too, so partitions can follow each other in a cycle. Two things
 * keep transfers rare: the limits for staying are far wider than those for moving, and Leaderships limits how often a
 * node hands a group over.
 *
 * Nothing is stored and no replica moves. Without the traffic, the preferred leaders of the member list apply again.
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import type { CurrentSettings } from '../../config/live.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import type { LiveTopology, TopologyPartition } from '../topology.ts';

/** The contended transactions that the sender coordinates in a partition which the receiver leads. */
const CONTENDED_RATE = defineMessage({
  name: 'contendedRate',
  kind: 91,
  since: 4,
  mayBeLost: true,
  schema: s.struct({ group: s.groupId, perSecond: s.u32 }),
});

/** Minimum time between two measurements, in ms. */
const ROUND_MS = 400;
/** Time for which a reported rate counts, in ms. A coordinator does not report that its transactions have ended. */
const REPORT_VALID_MS = 1_000;
/** A leader moves to a node that runs this share of the contended transactions in its partition. */
const COORDINATOR_SHARE_MIN = 2 / 3;
/** It moves only if the partition has at most this many requests, steps included, for each of those transactions. */
const REQUESTS_PER_TRANSACTION_MAX = 4;
/** Both conditions must hold for this long, in ms. */
const MOVE_AFTER_MS = 1_000;
/** A leader stays until the rate is lower, or the other load higher, by this factor than would have let it move. */
const HYSTERESIS = 4;
/** Time after which it returns once the transactions have ended, in ms. Staying costs nothing without other load. */
const RETURN_IDLE_MS = 60_000;
/** Time after which it returns once other requests dominate, in ms. */
const RETURN_LOADED_MS = 3_000;

export interface ColocationHost {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly settings: CurrentSettings<'colocate-load' | 'balance-interval'>;
  readonly topology: Pick<LiveTopology, 'list'>;
  readonly messenger: Messenger;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** See TransactionStats.takeContended. */
  readonly takeContended: () => ReadonlyMap<GroupId, number>;
  /** 0 = none is known. */
  readonly leaderOf: (group: GroupId) => NodeId;
}

/** What a leader has observed of its partition. Times are monotonic ms. */
interface Observation {
  /** By coordinator. */
  readonly reports: Map<NodeId, { readonly perSecond: number; readonly atMs: number }>;
  /** The total of the partition's requests in the last round. */
  requestCount: number;
  /** The node that meets the conditions for getting the leadership; 0 = none. */
  coordinator: NodeId;
  coordinatorSinceMs: number;
  /** When other requests last did not dominate. */
  unloadedMs: number;
}

export class Colocation {
  readonly #host: ColocationHost;
  /** By partition that this node leads. */
  #observations: ReadonlyMap<GroupId, Observation> = new Map();
  /** By partition, when this node last coordinated enough transactions to keep its leadership. */
  readonly #coordinatedMs = new Map<GroupId, number>();
  #roundMs: number;

  constructor(host: ColocationHost) {
    this.#host = host;
    this.#roundMs = host.clock.monotonicMs();
    host.messenger.on(CONTENDED_RATE, (from, { group, perSecond }) => this.#reported(from, group, perSecond));
  }

  /** The node that should lead a partition which this node leads now; null if that is its preferred leader. */
  leaderFor({ id, replicas }: TopologyPartition): NodeId | null {
    const { node, topology } = this.#host;
    const { pinned, merging } = topology.list;
    const observed = this.#observations.get(id);
    // A merge needs both leaderships at one node of its own choice.
    if (pinned?.includes(id) === true || merging?.left === id || merging?.right === id) return null;
    const isColocated = this.#coordinatedMs.has(id) && replicas.includes(node);
    if (observed === undefined || this.#hasInteractiveLocks(id)) return isColocated ? node : null;
    const { coordinator, coordinatorSinceMs, unloadedMs } = observed;
    if (this.#roundMs - coordinatorSinceMs >= MOVE_AFTER_MS && replicas.includes(coordinator)) return coordinator;
    return isColocated && this.#roundMs - unloadedMs < RETURN_LOADED_MS ? node : null;
  }

  /** Reports and measures, if a round is due. */
  tick(): void {
    const { clock, takeContended, replicas } = this.#host;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#roundMs < ROUND_MS) return;
    const seconds = (nowMs - this.#roundMs) / 1_000;
    this.#roundMs = nowMs;
    const counts = takeContended();
    const observations = new Map<GroupId, Observation>();
    if (this.#isEnabled()) {
      for (const [group, count] of counts) this.#report(group, Math.round(count / seconds));
      for (const [group, atMs] of this.#coordinatedMs)
        if (nowMs - atMs >= RETURN_IDLE_MS && !this.#hasInteractiveLocks(group)) this.#coordinatedMs.delete(group);
      for (const replica of replicas.values())
        if (replica.isServing) observations.set(replica.group, this.#observe(replica, seconds));
    } else this.#coordinatedMs.clear();
    this.#observations = observations;
  }

  #isEnabled(): boolean {
    const { settings, topology } = this.#host;
    const isBalancing = settings.values['balance-interval'] > 0 && topology.list.isPaused !== true;
    return isBalancing && settings.values['colocate-load'] > 0;
  }

  /** A transfer would drop these locks, and the server cannot repeat such a transaction for its client. */
  #hasInteractiveLocks(group: GroupId): boolean {
    const participants = this.#host.replicas.get(group)?.leadership.leaderState?.locks.participants ?? [];
    return [...participants].some(({ isInteractive }) => isInteractive);
  }

  #report(group: GroupId, perSecond: number): void {
    const { node, settings, messenger, leaderOf } = this.#host;
    if (perSecond * HYSTERESIS >= settings.values['colocate-load']) this.#coordinatedMs.set(group, this.#roundMs);
    const leader = leaderOf(group);
    if (leader === node) this.#reported(node, group, perSecond);
    else if (messenger.isUp(leader)) messenger.send(leader, CONTENDED_RATE, { group, perSecond });
  }

  #reported(from: NodeId, group: GroupId, perSecond: number): void {
    this.#observations.get(group)?.reports.set(from, { perSecond, atMs: this.#host.clock.monotonicMs() });
  }

  #observe({ group, requests }: Replica, seconds: number): Observation {
    const nowMs = this.#roundMs;
    const requestCount = requests.sample.totalCount;
    const observed = this.#observations.get(group);
    if (observed === undefined)
      return { reports: new Map(), requestCount, coordinator: 0, coordinatorSinceMs: nowMs, unloadedMs: nowMs };
    const requestRate = (requestCount - observed.requestCount) / seconds;
    observed.requestCount = requestCount;
    let [busiest, busiestRate, totalRate] = [0, 0, 0];
    for (const [node, { perSecond, atMs }] of observed.reports) {
      if (nowMs - atMs > REPORT_VALID_MS) continue;
      totalRate += perSecond;
      if (perSecond > busiestRate) [busiest, busiestRate] = [node, perSecond];
    }
    const rateMin = this.#host.settings.values['colocate-load'];
    const neededRate = Math.max(rateMin, COORDINATOR_SHARE_MIN * totalRate, requestRate / REQUESTS_PER_TRANSACTION_MAX);
    const coordinator = busiestRate >= neededRate ? busiest : 0;
    if (coordinator !== observed.coordinator) observed.coordinatorSinceMs = nowMs;
    observed.coordinator = coordinator;
    const toleratedRate = HYSTERESIS * REQUESTS_PER_TRANSACTION_MAX * Math.max(rateMin, totalRate);
    if (requestRate <= toleratedRate) observed.unloadedMs = nowMs;
    return observed;
  }
}
