/**
 * Moves leaderships to the nodes that the topology prefers, to distribute the load, to the coordinator of their
 * transactions (colocation.ts) or to the master of Sentinel clients, and away from a node that shuts down.
 * These preferences choose only among the nodes of the first healthy zone in `leader-zones`.
 *
 * One rule overrides all preferences: a node that is sick (node-health.ts) or below its disk reserve is *unfit*. It
 * gives its leaderships away if a majority is fit, and gets none until it is fit again. A node whose store is behind
 * (flow-control.ts) gets none either, but keeps those in which it serves.
 */
import { type GroupId, type LogIndex, METADATA_GROUP, type NodeId, type Term } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import { sleep } from '../../base/pause.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import type { CurrentSettings } from '../../config/live.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { type FollowerProgress, hasCaughtUp } from '../../raft/progress.ts';
import type { Discovery } from '../api.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import type { ReplicaLag } from '../status.ts';
import { ephemeralVoters, type LiveTopology, type TopologyPartition } from '../topology.ts';
import type { Colocation } from './colocation.ts';
import type { DiskReports } from './health/disk-reports.ts';
import type { FlowControl } from './health/flow-control.ts';
import type { NodeHealth } from './health/node-health.ts';
import type { Members } from './members.ts';
import type { WorkProgress } from './work-progress.ts';
import { firstByRank, type ZoneRank, zoneRanks } from '../leader-zones.ts';
import { activeNodes } from '../metadata/placement.ts';

/** The sender shuts down, and takes no leadership any more. */
const SHUTTING_DOWN = defineMessage({ name: 'shuttingDown', kind: 60, since: 3, schema: s.constant(null) });

/** Time between two checks whether a preferred node can take over, in ms. */
const MOVE_GAP_MS = 1_000;
/**
 * A preferred leader must have been connected, and have kept up with its logs, for this long, in ms. One that has just
 * received what it missed has yet to apply that, and could not serve.
 */
const PREFERRED_AFTER_MS = 3_000;
/**
 * Time between two attempts for a group, in ms. During a failed attempt no node serves, and the preferred node may be
 * unable to lead.
 */
const PREFERRED_AGAIN_MS = 30_000;
/** The same for a node that is unfit. */
const UNFIT_AGAIN_MS = 5_000;
/** The same after the first attempt for a pinned partition, whose operator may be waiting for the reply. */
const PINNED_AGAIN_MS = 2_000;
/** Time between two attempts of a node that shuts down, in ms. */
const HAND_OVER_AGAIN_MS = 20;

export interface LeadershipsHost {
  readonly node: NodeId;
  readonly platform: { readonly clock: Clock; readonly timers: Timers };
  readonly topology: Pick<LiveTopology, 'partitions' | 'list'>;
  readonly leaderZones: () => string;
  readonly messenger: Messenger;
  readonly members: Pick<Members, 'tell'>;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly disks: Pick<DiskReports, 'hasSpace' | 'own'>;
  readonly health: Pick<NodeHealth, 'state' | 'isSick' | 'sharesSickness'>;
  readonly flow: Pick<FlowControl, 'isBehind'>;
  readonly progress: Pick<WorkProgress, 'lastProgressMs'>;
  readonly settings: CurrentSettings;
  readonly lags: () => readonly ReplicaLag[];
  readonly colocation: Pick<Colocation, 'leaderFor'>;
  readonly discovery: Pick<Discovery, 'appointment'>;
  readonly log: Logger;
}

export class Leaderships {
  readonly #host: LeadershipsHost;
  readonly #connectedSinceMs = new Map<NodeId, number>();
  /** The replicas that were seen catching up within PREFERRED_AFTER_MS. */
  #recentLags: readonly (ReplicaLag & { readonly seenMs: number })[] = [];
  #lastMoveMs = 0;
  #rankOf: ZoneRank = () => 0;
  /** When leadership may be handed to the preferred node again, by group. */
  readonly #nextAttemptMs = new Map<GroupId, number>();
  /** When this node last tried to give a group away because it is unfit. */
  readonly #movedAwayMs = new Map<GroupId, number>();

  constructor(host: LeadershipsHost) {
    this.#host = host;
    const { messenger } = host;
    messenger.onLinkUp((node) => this.#connectedSinceMs.set(node, this.#nowMs()));
    messenger.onLinkDown((node) => this.#connectedSinceMs.delete(node));
    messenger.on(SHUTTING_DOWN, (from) => this.#connectedSinceMs.delete(from));
  }

  isFit(node: NodeId): boolean {
    const { disks, health } = this.#host;
    return !health.isSick(node) && (node === this.#host.node ? disks.own.level === 'ok' : disks.hasSpace(node));
  }

  moveAwayIfUnfit(): void {
    const { node, replicas, health } = this.#host;
    if (this.isFit(node)) {
      this.#movedAwayMs.clear();
      return;
    }
    for (const replica of replicas.values()) {
      // The ephemeral group needs no disk space.
      if (replica.role === 'leader' && (replica.disks !== undefined || health.isSick(node))) this.#moveAway(replica);
    }
  }

  #moveAway(replica: Replica): void {
    const { health, log } = this.#host;
    const { group, core } = replica;
    const isStalled = health.state === 'stalled-disk';
    // Even an unfit node is better than one whose disk has stalled.
    const better = this.#successorsOf(replica).filter(
      ({ id }) => (isStalled || this.isFit(id)) && !health.sharesSickness(id),
    );
    const target = better.find((follower) => !replica.isServing || hasCaughtUp(follower, replica.commitIndex));
    if (target === undefined || 2 * better.length <= core.confState.voters.length || core.isTransferring) return;
    if (replica.isServing) {
      const triedMs = this.#movedAwayMs.get(group) ?? Number.NEGATIVE_INFINITY;
      if (this.#nowMs() - triedMs < UNFIT_AGAIN_MS) return;
      this.#movedAwayMs.set(group, this.#nowMs());
      const whom = health.state === 'ok' ? 'a node with more free disk space' : 'a healthy node';
      log.info(`hands leadership to ${whom}`, { group, to: target.id });
      replica.leadership.transfer(target.id);
    } else if (isStalled) {
      // It waits for its disk before it serves, and only a leader that serves can hand over.
      core.resign();
      replica.wake();
    }
  }

  /** This node's store is behind. It may have won elections for its longer log, but others can serve sooner. */
  transferIfNotServing(): void {
    for (const replica of this.#host.replicas.values()) {
      const { core, group, leadership } = replica;
      if (core.role !== 'leader' || leadership.leaderState !== null || core.isTransferring) continue;
      const target = this.#successorsOf(replica).find(({ id }) => this.#canServeAtOnce(id));
      if (target === undefined || !core.transferLeadership(target.id)) continue;
      this.#host.log.info('hands leadership to a node that can serve sooner', { group, to: target.id });
      replica.wake();
    }
  }

  #canServeAtOnce(node: NodeId): boolean {
    return this.isFit(node) && !this.#host.flow.isBehind(node);
  }

  /** The voters that answer this leader, the best first. One that cannot receive has no `match`. */
  #successorsOf({ core, commitIndex }: Replica): readonly FollowerProgress[] {
    return core
      .followers()
      .filter(
        ({ id, isThere, hasMemory, match }) => isThere && hasMemory && match > 0 && this.#connectedSinceMs.has(id),
      )
      .filter(({ id }) => core.confState.voters.includes(id))
      .sort(this.#bestFirst(commitIndex));
  }

  /** No node serves until the successor has the whole log, so the zone decides only among those that have caught up. */
  #bestFirst(commitIndex: LogIndex): (a: FollowerProgress, b: FollowerProgress) => number {
    const rankOf = (follower: FollowerProgress): number =>
      hasCaughtUp(follower, commitIndex) ? this.#rankOf(follower.id) : Number.MAX_SAFE_INTEGER;
    return (a, b) =>
      Number(this.#canServeAtOnce(b.id)) - Number(this.#canServeAtOnce(a.id)) ||
      rankOf(a) - rankOf(b) ||
      b.match - a.match;
  }

  /** The preferred leaders may have changed: checks at once, even for groups where an attempt has failed. */
  preferenceChanged(): void {
    this.#lastMoveMs = Number.NEGATIVE_INFINITY;
    this.#nextAttemptMs.clear();
  }

  /** Hands leadership to the preferred nodes that can take it; checks at most once in MOVE_GAP_MS. */
  moveToPreferred(): void {
    const now = this.#nowMs();
    if (now - this.#lastMoveMs < MOVE_GAP_MS) return;
    this.#lastMoveMs = now;
    this.#recentLags = [
      ...this.#recentLags.filter(({ seenMs }) => now - seenMs < PREFERRED_AFTER_MS),
      ...this.#host.lags().map((lag) => ({ ...lag, seenMs: now })),
    ];
    const { node, leaderZones, topology, replicas } = this.#host;
    this.#rankOf = zoneRanks(leaderZones(), topology.list.nodes);
    const partitions = new Map(topology.partitions.map((partition) => [partition.id, partition]));
    for (const [group, replica] of replicas) {
      if (!replica.isServing || now < (this.#nextAttemptMs.get(group) ?? now)) continue;
      if (this.#hasLongWork(group, now)) continue;
      const [to, whom] = this.#nextLeaderOf(replica, partitions.get(group));
      if (to === node) continue;
      const isAwaited = this.#isPinned(group) && !this.#nextAttemptMs.has(group);
      this.#nextAttemptMs.set(group, now + (isAwaited ? PINNED_AGAIN_MS : PREFERRED_AGAIN_MS));
      // With an older list, the next leader would hand the partition back.
      this.#host.members.tell(to);
      this.#host.log.info(`hands leadership to ${whom}`, { group, to });
      replica.leadership.transfer(to);
    }
  }

  /** A transfer restarts long work. An operator waits only for a pause in it, because short bursts may never cease. */
  #hasLongWork(group: GroupId, nowMs: number): boolean {
    const { progress, settings } = this.#host;
    const pauseMs = Math.min(
      settings.values['command-timeout'],
      this.#isPinned(group) ? MOVE_GAP_MS : Number.POSITIVE_INFINITY,
    );
    return nowMs < progress.lastProgressMs(group) + pauseMs;
  }

  /** The groups of the metadata and of the ephemeral keys are not partitions, and follow only the zones. */
  #nextLeaderOf(replica: Replica, partition: TopologyPartition | undefined): readonly [node: NodeId, whom: string] {
    const { node, topology, disks } = this.#host;
    const { group, core } = replica;
    const { merging } = topology.list;
    const [preferred, whom] = partition === undefined ? [node, ''] : this.#preferredFor(partition);
    // An operator or a merge waits for the chosen node. Other moves can wait until all its replicas have caught up.
    const isChosen = this.#isPinned(group) || merging?.left === group || merging?.right === group;
    const isCatchingUp = (id: NodeId): boolean =>
      this.#recentLags.some((lag) => lag.node === id && (lag.group === group || !isChosen));
    const canLead = (id: NodeId): boolean => id === node || (!isCatchingUp(id) && this.#canTakeOver(replica, id));
    if (isChosen) return [canLead(preferred) ? preferred : node, whom];
    // The next leader would have to begin the snapshot again. A snapshot to a full disk may never end.
    if (core.followers().some(({ id, state }) => state === 'snapshot' && disks.hasSpace(id))) return [node, whom];
    const wanted =
      group === METADATA_GROUP ? activeNodes(topology.list) : (partition?.replicas ?? ephemeralVoters(topology));
    const first = firstByRank([preferred, ...wanted], this.#rankOf);
    const best = canLead(first) ? first : firstByRank([node, ...wanted.filter(canLead)], this.#rankOf);
    return [best, best === preferred ? whom : 'a node in a preferred zone'];
  }

  #canTakeOver(replica: Replica, node: NodeId): boolean {
    const connectedMs = this.#nowMs() - (this.#connectedSinceMs.get(node) ?? Number.POSITIVE_INFINITY);
    if (connectedMs < PREFERRED_AFTER_MS || !this.#canServeAtOnce(node)) return false;
    return this.#successorsOf(replica).some(
      (follower) => follower.id === node && hasCaughtUp(follower, replica.commitIndex),
    );
  }

  #isPinned(group: GroupId): boolean {
    return this.#host.topology.list.pinned?.includes(group) === true;
  }

  #preferredFor(partition: TopologyPartition): readonly [node: NodeId, whom: string] {
    const { colocation, discovery, topology } = this.#host;
    const coordinator = colocation.leaderFor(partition);
    if (coordinator !== null) return [coordinator, 'the coordinator of its transactions'];
    // With several partitions, the master forwards most requests in any case, and an even load matters more.
    const isFree = topology.partitions.length === 1 && !this.#isPinned(partition.id);
    const master = discovery.appointment.node;
    if (isFree && partition.replicas.includes(master)) return [master, 'the Sentinel master'];
    return [partition.replicas[0] ?? 0, 'the preferred leader'];
  }

  /**
   * Hands all leaderships over to connected nodes. Resolves when none is left, or when the time is over. A leadership
   * that comes back stays: the other node is shutting down too, and the two would pass it back and forth.
   */
  async handOver(timeoutMs: number): Promise<void> {
    const { replicas, messenger, platform } = this.#host;
    // Otherwise the other nodes would hand leaderships back while clients are drained.
    for (const node of this.#connectedSinceMs.keys()) messenger.send(node, SHUTTING_DOWN, null);
    messenger.flush();
    const deadline = this.#nowMs() + timeoutMs;
    const handedOverIn = new Map<GroupId, Term>();
    const hasComeBack = ({ group, term }: Replica): boolean => term > (handedOverIn.get(group) ?? term);
    for (;;) {
      const led = [...replicas.values()].filter(
        (replica) => replica.role === 'leader' && replica.core.confState.voters.length > 1 && !hasComeBack(replica),
      );
      if (led.length === 0 || this.#nowMs() >= deadline || this.#connectedSinceMs.size === 0) return;
      for (const replica of led) {
        if (!replica.isServing) continue;
        const [target] = this.#successorsOf(replica);
        if (target === undefined) continue;
        handedOverIn.set(replica.group, replica.term);
        replica.leadership.transfer(target.id);
      }
      await sleep(platform, HAND_OVER_AGAIN_MS);
    }
  }

  #nowMs(): number {
    return this.#host.platform.clock.monotonicMs();
  }
}
