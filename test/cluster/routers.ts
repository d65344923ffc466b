/** Builds routers whose collaborators are played by a test. */
import { strict as assert } from 'node:assert';
import type { GroupId } from '../../src/base/ids.ts';
import { RouteTable } from '../../src/cluster/requests/route-table.ts';
import { Router, type RouterHost } from '../../src/cluster/requests/router.ts';
import { firstMembers, LiveTopology } from '../../src/cluster/topology.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';

/** As the first of the named nodes sees it. */
export function topologyWith(names: readonly [string, ...string[]], partitions: number): LiveTopology {
  const members = names.map((name) => ({ name, host: name, port: 1 }));
  return new LiveTopology(firstMembers({ members, partitions, replicationFactor: names.length }), names[0], true);
}

/** A stand-in for the replica of each partition. */
export function replicasOf(topology: LiveTopology, of: (group: GroupId) => object): ReadonlyMap<GroupId, Replica> {
  return new Map(topology.groups.map((group) => [group, of(group) as Replica]));
}

export function routerOf(topology: LiveTopology, host: Partial<RouterHost> & Pick<RouterHost, 'clock'>): Router {
  return new Router(new RouteTable(topology), {
    timers: { endOfTick: () => undefined },
    node: 1,
    bootEpoch: 1,
    commandTimeoutMs: () => 5_000,
    retryWindow: { ms: 5_000 },
    silenceMs: () => 0,
    replicas: new Map(),
    peers: {
      sendRequest: () => assert.fail('nothing is sent'),
      sendCancel: () => undefined,
      sendUnblock: () => undefined,
    },
    pubsub: { released: (reply) => reply },
    progress: { lastProgressTo: () => Number.NEGATIVE_INFINITY },
    alarm: { at: () => undefined },
    submitAcross: () => assert.fail('there is one partition'),
    sessionIsIdle: () => assert.fail('there is one partition'),
    leaderChanged: () => undefined,
    ...host,
  });
}
