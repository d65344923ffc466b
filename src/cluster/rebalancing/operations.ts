/**
 * This folder changes the topology of a cluster: its members, its partitions, and the placement of their replicas.
 * Operators (here) and the balancer (balancer.ts) only change the list of members. The leaders of the partitions then
 * carry the change out (replica-reconciler.ts, splits.ts, merges.ts), so no operation depends on the node that began
 * it, and the opposite operation reverts it at any time.
 */
import type { GroupId, NodeId, Slot } from '../../base/ids.ts';
import { sleep } from '../../base/pause.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import { fail } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import type { Members } from '../members/members.ts';
import { withLeader, withState } from '../metadata/member-list.ts';
import {
  activeNodes,
  FACTOR_MAX,
  factorOf,
  holdersOf,
  isMoving,
  type IsUp,
  missingMajority,
  nameOf,
  partitionsOf,
  wantedOf,
  withEnoughReplicas,
  withMove,
  withPinned,
} from '../metadata/placement.ts';
import type { SharedText } from '../metadata/shared-text.ts';
import type { BalancePlan, RebalancingApi, Placement } from '../rebalancing-api.ts';
import { isMajority, type ListedNode, type LiveTopology, type MemberList } from '../topology.ts';
import type { Balancer } from './balancer.ts';
import type { LoadMetrics } from './load-metrics.ts';
import { postpone, refuse } from './refusals.ts';
import type { Splits } from './splits.ts';

/** The cluster would lose its quorum through the change. */
const noQuorum = (reason: string): ErrorReply => new ErrorReply(`NOQUORUM ${reason}`);

/** Time between two checks whether a node leads, in ms. */
const LOOK_MS = 10;

export interface OperationsHost {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly topology: LiveTopology;
  readonly loads: Pick<LoadMetrics, 'of' | 'rates'>;
  readonly text: Pick<SharedText, 'refresh'>;
  readonly members: Pick<Members, 'change'>;
  readonly splits: Pick<Splits, 'begin'>;
  /** See requestMerge. */
  readonly merge: (pair: readonly [GroupId, GroupId]) => Promise<void>;
  readonly balancer: Pick<Balancer, 'plan'>;
  readonly isUp: IsUp;
  /** 0 = none is known. */
  readonly leaderOf: (group: GroupId) => NodeId;
}

export class Operations implements RebalancingApi {
  readonly #host: OperationsHost;

  constructor(host: OperationsHost) {
    this.#host = host;
  }

  remove(name: string): Promise<void> {
    return this.#place((list) => {
      const { id, state } = mustFind(list, name);
      if (state === 'leaving') return null;
      if (list.nodes.some((node) => node.state === 'leaving')) postpone('another member is leaving');
      if (list.nodes.length === 1) refuse('the last member cannot leave');
      if (activeNodes(list).every((other) => other === id)) refuse('no other member is active');
      return withState(list, { id, state: 'leaving' }, this.#host.isUp);
    });
  }

  drain(name: string): Promise<void> {
    return this.#place((list) => {
      const next = withState(list, { id: mustStay(list, name).id, state: 'drained' }, this.#host.isUp);
      const short = partitionsOf(list).find((id) => wantedOf(next, id).length < wantedOf(list, id).length);
      if (short !== undefined)
        refuse(`no node can take the replica of partition ${short}; add a node, or lower the replication factor`);
      // A move to a lost node would never end.
      for (const id of partitionsOf(list)) {
        const away = wantedOf(next, id).find((node) => !wantedOf(list, id).includes(node) && !this.#host.isUp(node));
        if (away !== undefined) postpone(`partition ${id} would move to ${nameOf(list, away)}, which is not connected`);
      }
      return next;
    });
  }

  activate(name: string): Promise<void> {
    return this.#place((list) => withState(list, { id: mustStay(list, name).id, state: 'active' }, this.#host.isUp));
  }

  replace(name: string): Promise<void> {
    const { isUp, leaderOf } = this.#host;
    return this.#place((list) => {
      const { id } = mustStay(list, name);
      if (isUp(id)) refuse(`${name} is connected; stop it first, or let another node join and remove this one`);
      // The nodes that the list wants may have no data yet, and the group may need this node to stay available.
      const needing = partitionsOf(list).find(
        (one) => isMoving(list, one) && holdersOf(list, one).includes(id) && leaderOf(one) === 0,
      );
      if (needing !== undefined)
        fail(noQuorum(`partition ${needing} is moving and has no leader; nothing was changed`));
      return withState(list, { id, state: 'replacing' }, isUp);
    });
  }

  move(partition: GroupId, names: { readonly from: string; readonly to: string }): Promise<void> {
    return this.#place((list) => {
      const from = mustHold(list, partition, names.from);
      const to = mustFind(list, names.to);
      if (wantedOf(list, partition).includes(to.id))
        refuse(`${to.name} has a replica of partition ${partition} already`);
      if (to.state !== undefined) refuse(`${to.name} is not active`);
      this.#mustBeUp(to);
      return withPinned(withMove(list, { partition, from: from.id, to: to.id }), partition);
    });
  }

  replicate(factor: number, partition: GroupId | null): Promise<void> {
    return this.#place((list) => {
      if (factor < 1 || factor > FACTOR_MAX) refuse(`the replication factor must be between 1 and ${FACTOR_MAX}`);
      if (partition !== null) mustExistIn(list, partition);
      const changed =
        partition === null ? { factor, factors: {} } : { factors: { ...list.factors, [partition]: factor } };
      return withEnoughReplicas({ ...list, ...changed }, this.#host.isUp);
    });
  }

  split(partition: GroupId, at: Slot | null): Promise<void> {
    return this.#host.splits.begin(partition, at);
  }

  merge(partition: GroupId, other: GroupId): Promise<void> {
    return this.#host.merge([partition, other]);
  }

  /** The current leader hands over when it reads the list (members/leaderships.ts). */
  async transfer(partition: GroupId, name: string, timeoutMs: number): Promise<void> {
    const { clock, timers, leaderOf } = this.#host;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    let chosen: NodeId = 0;
    // A choice that is in the list already is written again: the leader tries again at each new list.
    await this.#change((list) => {
      const node = mustHold(list, partition, name);
      this.#mustBeUp(node);
      chosen = node.id;
      return withPinned(withLeader(list, partition, chosen), partition);
    });
    while (leaderOf(partition) !== chosen) {
      if (clock.monotonicMs() >= deadlineMs)
        postpone(`${name} does not lead partition ${partition} yet; it will as soon as it can`);
      await sleep({ timers }, LOOK_MS);
    }
  }

  placementOf(partition: GroupId): Placement {
    const { topology, loads } = this.#host;
    const { list } = topology;
    const found = topology.partitions.find(({ id }) => id === partition);
    return {
      state: stateOf(list, partition),
      factor: factorOf(list, partition),
      isPinned: list.pinned?.includes(partition) ?? false,
      load: found === undefined ? undefined : loads.of(found),
    };
  }

  get requestRates(): ReadonlyMap<GroupId, number> {
    return this.#host.loads.rates.perSecond;
  }

  balancePlan(): BalancePlan {
    return this.#host.balancer.plan();
  }

  pauseBalancer(isPaused: boolean): Promise<void> {
    return this.#change((list) => ({ ...list, isPaused }));
  }

  unpin(): Promise<void> {
    return this.#change((list) => ({ ...list, pinned: [] }));
  }

  /** Changes the placement of replicas, unless a group would be unavailable afterwards. */
  #place(change: (list: MemberList) => MemberList | null): Promise<void> {
    const { isUp, leaderOf } = this.#host;
    return this.#change((list) => {
      const next = change(list);
      if (next === null) return null;
      const missing = missingMajority(list, next, isUp);
      if (missing !== null) fail(noQuorum(`${missing}; nothing was changed`));
      // Such a group cannot hand its data to anybody.
      const stuck = partitionsOf(list).find((id) => leaderOf(id) === 0 && !isMajority(wantedOf(list, id), isUp));
      if (stuck !== undefined) fail(noQuorum(`partition ${stuck} has no majority; nothing was changed`));
      return next;
    });
  }

  async #change(change: (list: MemberList) => MemberList | null): Promise<void> {
    const { text, members } = this.#host;
    await text.refresh();
    await members.change(change);
  }

  #mustBeUp({ id, name }: ListedNode): void {
    if (!this.#host.isUp(id)) refuse(`${name} is not connected`);
  }
}

function stateOf(list: MemberList, partition: GroupId): Placement['state'] {
  if (list.splitting?.from === partition) return 'splitting';
  if (list.merging?.left === partition || list.merging?.right === partition) return 'merging';
  return isMoving(list, partition) ? 'moving' : 'steady';
}

function mustFind({ nodes }: MemberList, name: string): ListedNode {
  return nodes.find((node) => node.name === name) ?? refuse(`there is no member ${name}`);
}

function mustStay(list: MemberList, name: string): ListedNode {
  const node = mustFind(list, name);
  return node.state === 'leaving' ? refuse(`${name} is leaving`) : node;
}

function mustExistIn(list: MemberList, partition: GroupId): void {
  if (wantedOf(list, partition).length === 0) refuse(`there is no partition ${partition}`);
}

function mustHold(list: MemberList, partition: GroupId, name: string): ListedNode {
  mustExistIn(list, partition);
  const node = mustFind(list, name);
  return wantedOf(list, partition).includes(node.id)
    ? node
    : refuse(`${name} has no replica of partition ${partition}`);
}
