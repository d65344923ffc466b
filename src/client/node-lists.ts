/** Where the addresses of the nodes come from: a list, or an ioredis connection for Sentinel or Cluster. */
import type { Cluster, Redis, RedisOptions, SentinelAddress } from 'ioredis';
import { databaseOf } from './connection.ts';
import { mustBeText } from './limits.ts';

/** The default of ioredis. */
const SENTINEL_PORT = 26_379;

export interface NodeAddress {
  /** The same for the same node. */
  readonly name: string;
  /** Connections to the node are copies of this one, with `options`. */
  readonly model: Redis;
  readonly options?: RedisOptions;
}

export interface NodeList {
  keyPrefix(): string;
  /** Changes when the caller sends SELECT. */
  database(): number;
  /** The caller has closed the connection that the list comes from. */
  isClosed(): boolean;
  /** The nodes that are known now, in the order of preference. */
  nodes(): readonly NodeAddress[];
}

/** `host:port`, a `redis://` or `rediss://` URL, or an object. */
export type Address = string | { readonly host: string; readonly port: number };

/** @throws TypeError */
export async function listOfAddresses(addresses: readonly Address[], options: RedisOptions): Promise<NodeList> {
  const given: readonly Address[] = Array.isArray(addresses) ? addresses : [];
  const { Redis } = await import('ioredis');
  const models = given.map((address) => {
    // The type of `Kahuna.connect` promises the default mapping of replies. The server has no maintenance
    // notifications, and would count the request for them as an error.
    const lazy = { maintNotifications: 'disabled', ...options, lazyConnect: true, replyMapping: 'legacy' } as const;
    if (typeof address === 'string') return new Redis(mustBeAddress(address), lazy);
    return new Redis({ ...lazy, host: mustBeText('host', address.host), port: address.port });
  });
  const [first] = models;
  if (first === undefined) throw new TypeError('addresses must be an array that is not empty');
  const database = databaseOf(first);
  if (models.some((model) => databaseOf(model) !== database)) throw new TypeError('addresses must be of one database');
  if (models.some(({ options: { port = 0 } }) => !(port >= 1 && port <= 65_535))) {
    throw new RangeError('port must be an integer from 1 to 65535');
  }
  const nodes = models.map((model) => ({ name: nameOf(model.options), model }));
  return {
    keyPrefix: () => options.keyPrefix ?? '',
    database: () => database,
    isClosed: () => false,
    nodes: () => nodes,
  };
}

/** Every node is a sentinel on its ordinary port, and serves every key, so no sentinel needs to be asked. */
export function listOfSentinels(redis: Redis): NodeList {
  const { sentinels, enableTLSForSentinelMode, tls, sentinelTLS } = redis.options;
  const options = { sentinels: undefined, tls: enableTLSForSentinelMode === true ? tls : sentinelTLS };
  return {
    keyPrefix: () => redis.options.keyPrefix ?? '',
    database: () => databaseOf(redis),
    isClosed: () => redis.status === 'end',
    nodes: () =>
      (learntSentinels(redis) ?? sentinels ?? []).map(({ host = 'localhost', port = SENTINEL_PORT }) => ({
        name: nameOf({ host, port }),
        model: redis,
        options: { ...options, host, port },
      })),
  };
}

export function listOfCluster(cluster: Cluster): NodeList {
  const keyPrefix = (): string => cluster.options.keyPrefix ?? '';
  return {
    keyPrefix,
    database: () => 0,
    isClosed: () => cluster.status === 'end',
    nodes: () => {
      // As for a command with `lazyConnect`. The cluster reports its failure as an event.
      if (cluster.status === 'wait') void Promise.allSettled([cluster.connect()]);
      const options = { keyPrefix: keyPrefix(), readOnly: false };
      return cluster.nodes('all').map((model) => ({ name: nameOf(model.options), model, options }));
    },
  };
}

/** The configured sentinels, and those that they have named. ioredis has no public way to read them. */
function learntSentinels(redis: object): readonly Partial<SentinelAddress>[] | undefined {
  const { connector } = redis as { connector?: { sentinelIterator?: { sentinels?: Partial<SentinelAddress>[] } } };
  return connector?.sentinelIterator?.sentinels;
}

/** The message omits the address, because it may contain a password. */
function mustBeAddress(text: string): string {
  if (/^rediss?:\/\/\S+$/.test(text) || /^(\[[\da-f:.]+\]|[\w.-]+)(:\d+)?$/i.test(text)) return text;
  throw new TypeError('an address must be host:port, or a URL that begins with redis:// or rediss://');
}

function nameOf({ host = '', port = 0 }: RedisOptions): string {
  return `${host}:${port}`;
}
