/** What a running Redis says about itself in INFO. */
import { Connection } from './connection.ts';
import type { SourceAddress, ReplicationPosition } from './replica-link.ts';
import { printable } from './words.ts';

/** All fields describe the same instant. */
export interface SourceState extends ReplicationPosition {
  /** The number of keys, by database. */
  readonly sizes: ReadonlyMap<number, number>;
  readonly isClusterNode: boolean;
  /** Before version 7, Redis sends replicas the time that is left, and not the time of expiry. */
  readonly sendsRelativeTimes: boolean;
  /** It has modules, or is recent enough to have types of its own that Kahuna lacks. */
  readonly mayHaveOtherTypes: boolean;
  /** Null unless this Redis is a replica. */
  readonly primary: { readonly host: string; readonly port: number; readonly isConnected: boolean } | null;
}

const REPLICA_CHAIN_MAX = 16;

export async function stateOf(redis: Connection): Promise<SourceState> {
  const text = String(await redis.call<Buffer>('INFO'));
  const field = (name: string): string | undefined => new RegExp(`^${name}:(.*)`, 'm').exec(text)?.[1];
  // Valkey calls it server_mode.
  if (field('(?:redis|server)_mode') === 'sentinel') {
    const primaries = Array.from(
      text.matchAll(/^master\d+:name=([^,]*),.*address=([^,]*)/gm),
      ([, name = '', address = '']) => `${name} at ${address}`,
    );
    throw new Error(
      `The source is a Sentinel, which has no data. Import from a primary that it monitors: ${printable(primaries.join(', '))}`,
    );
  }
  const [id, offset] = [field('master_replid'), field('master_repl_offset')];
  if (id === undefined || offset === undefined)
    throw new Error('The INFO of the source has no replication id or offset');
  const host = field('master_host');
  const majorOf = (name: string): number => Number.parseInt(field(name) ?? '', 10);
  return {
    id,
    offset: Number(offset),
    sizes: new Map(
      Array.from(text.matchAll(/^db(\d+):keys=(\d+)/gm), ([, database, size]) => [Number(database), Number(size)]),
    ),
    isClusterNode: field('cluster_enabled') === '1',
    sendsRelativeTimes: majorOf('redis_version') < 7,
    mayHaveOtherTypes: field('module') !== undefined || majorOf('redis_version') >= 8 || majorOf('valkey_version') >= 9,
    primary:
      host === undefined
        ? null
        : { host, port: Number(field('master_port')), isConnected: field('master_link_status') === 'up' },
  };
}

/** The state of the Redis that takes the writes: the given one, or the primary at the end of its chain of replicas. */
export async function stateOfPrimary(address: SourceAddress, given: SourceState): Promise<SourceState> {
  let state = given;
  for (let count = 0; count < REPLICA_CHAIN_MAX; count++) {
    if (state.primary === null) return state;
    const { host, port, isConnected } = state.primary;
    const name = printable(`${host}:${port}`);
    if (!isConnected) throw new Error(`The source is a replica that has lost its primary, ${name}`);
    const redis = new Connection(`the source's primary, ${name}`, { ...address, host, port });
    try {
      await redis.open();
      state = await stateOf(redis);
    } finally {
      redis.close();
    }
    if (state.id !== given.id) throw new Error(`The source is a replica, but ${name} has other data`);
  }
  throw new Error('The source is a replica whose chain of primaries has no end');
}
