/**
 * The routes to all groups, and which of them a request takes.
 *
 * Hot path (bench: compat/bench, GET and SET): with one partition not even a slot is computed.
 */
import { AssertionFailure, mustExist } from '../../base/assert.ts';
import { EPHEMERAL_GROUP, type GroupId, METADATA_GROUP } from '../../base/ids.ts';
import { latin1Of } from '../../base/latin1.ts';
import type { Call } from '../../commands/framework/call.ts';
import { keyIndices } from '../../commands/framework/key-indices.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import { type ErrorReply, ReplyError } from '../../resp/reply.ts';
import { EPHEMERAL_DATABASE } from '../../values/value.ts';
import type { Work } from '../work.ts';
import { successorOf } from '../metadata/merge-list.ts';
import { type EntryJob, Route } from '../route.ts';
import type { LiveTopology } from '../topology.ts';

/** Stands for the group of a request without keys. */
const NO_KEYS = -1;

export class RouteTable {
  /** Without the partitions that were merged. */
  readonly byGroup = new Map<GroupId, Route>();
  readonly ephemeral = new Route(EPHEMERAL_GROUP);
  /** Null if there are several partitions. */
  only: Route | null = null;
  readonly #topology: LiveTopology;

  constructor(topology: LiveTopology) {
    this.#topology = topology;
    this.byGroup.set(EPHEMERAL_GROUP, this.ephemeral);
    this.follow([]);
  }

  /** Follows the topology, after these partitions were split or merged. Returns those that were merged. */
  follow(repartitioned: readonly GroupId[]): readonly GroupId[] {
    const { groups, list } = this.#topology;
    for (const id of [METADATA_GROUP, ...groups]) if (!this.byGroup.has(id)) this.byGroup.set(id, new Route(id));
    this.only = groups.length === 1 ? this.route(groups[0] ?? 1) : null;
    const merged = repartitioned.filter((group) => successorOf(list, group) !== group);
    for (const group of merged) this.byGroup.delete(group);
    return merged;
  }

  /** For a partition that was merged: the route to the group that has got its slots. */
  route(group: GroupId): Route {
    const route = this.byGroup.get(group) ?? this.byGroup.get(successorOf(this.#topology.list, group));
    if (route === undefined) throw new AssertionFailure(`group ${group} has no route`);
    return route;
  }

  /** The first member list must wait until all groups have begun: a node that starts with a list bootstraps none. */
  get mayStoreList(): boolean {
    const { list, groups } = this.#topology;
    return list.epoch !== undefined || groups.every((id) => this.route(id).leader !== 0);
  }

  /** Routes by keys; work without keys goes to the first partition. */
  routeOf(work: Work): Route | ErrorReply | 'several' {
    if (this.only !== null) return this.only;
    const group = this.#groupOf(work);
    if (typeof group !== 'number') return group;
    return this.route(group === NO_KEYS ? (this.#topology.groups[0] ?? 1) : group);
  }

  /** Null if that takes more than a look at one key. */
  routeOfRead({ command, argv, database }: Call): Route | null {
    if (database === EPHEMERAL_DATABASE) return this.ephemeral;
    if (this.only !== null) return this.only;
    const { keys, keysOf } = command;
    const key = keysOf === null && keys.first !== 0 && keys.first === keys.last ? argv[keys.first] : undefined;
    return key === undefined ? null : this.route(this.#topology.groupOf(latin1Of(key)));
  }

  /**
   * The side of a split partition that has the keys of a request. A request with keys on both sides may have been
   * applied here.
   */
  currentRouteOf({ work, route, counter }: EntryJob): Route {
    if (counter > route.splitAfter) return route;
    const group = this.#groupOf(work);
    return typeof group === 'number' && group !== NO_KEYS ? this.route(group) : this.route(route.group);
  }

  #groupOf(work: Work): GroupId | ErrorReply | 'several' {
    let group: GroupId = NO_KEYS;
    try {
      for (const call of callsOf(work)) {
        for (const i of keyIndices(call.command, call.argv)) {
          const next = this.#topology.groupOf(latin1Of(mustExist(call.argv[i], 'a key is an argument')));
          if (group !== NO_KEYS && group !== next) return 'several';
          group = next;
        }
      }
    } catch (thrown) {
      if (thrown instanceof ReplyError) return thrown.reply;
      throw thrown;
    }
    for (const watched of work.transaction?.watched ?? []) {
      const next = this.#topology.groupOf(watched.key.toString('latin1'));
      if (group !== NO_KEYS && group !== next) return 'several';
      group = next;
    }
    return group;
  }
}
