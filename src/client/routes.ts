/** Chooses the route for a connection of the caller. */
import type { Cluster, Redis } from 'ioredis';
import { Failover } from './failover.ts';
import { listOfCluster, listOfSentinels, type NodeList } from './node-lists.ts';
import { type Route, routeOver } from './route.ts';

/** Instances of `Kahuna` on the same connection share their connections to the nodes. */
const failovers = new WeakMap<object, Failover>();

/** The connection may be of another copy of ioredis, so only its properties tell its class. @throws TypeError */
export function routeFor(connection: unknown): Route {
  const isCluster = (connection as { readonly isCluster?: unknown } | undefined)?.isCluster;
  if (isCluster === true) return failoverFor(connection as Cluster, listOfCluster);
  if (isCluster !== false) {
    throw new TypeError('Kahuna needs a Redis or Cluster of ioredis. For addresses, use Kahuna.connect()');
  }
  const redis = connection as Redis;
  return redis.options.sentinels ? failoverFor(redis, listOfSentinels) : routeOver(redis);
}

function failoverFor<C extends Redis | Cluster>(connection: C, listOf: (connection: C) => NodeList): Failover {
  const known = failovers.get(connection);
  if (known !== undefined) return known;
  const failover = new Failover(listOf(connection));
  connection.on('end', () => failover.disconnect());
  failovers.set(connection, failover);
  return failover;
}
