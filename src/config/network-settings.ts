/** The settings of client connections: where the node listens, who may connect, and the limits of a client. */
import { INT32_MAX } from '../base/bytes.ts';
import { addressList, integer, memory, oneOf, outputLimits, text, yesNo } from './kinds.ts';
import { eventClasses } from './redis-kinds.ts';
import { ownShared, redis, redisLive, redisShared } from './specs.ts';
import { GB, LONG_MAX, MB } from './units.ts';
import { type UserLimit, userLimits } from './user-limits.ts';

export const NETWORK_SETTINGS = {
  port: redisLive('network', {
    kind: integer({ min: 0, max: 65_535 }),
    default: 6379,
    doc:
      'TCP port for clients. With 0, the node picks a free port and logs it; if `tls-port` is set, 0 disables ' +
      'the unencrypted port instead.',
  }),
  bind: redisLive('network', {
    kind: addressList,
    default: ['*', '-::*'],
    doc:
      'Addresses on which the node accepts clients. `*` means all addresses. A leading `-` makes an address ' +
      'optional: the node starts even if it is unavailable.',
  }),
  'protected-mode': redisLive('network', {
    kind: yesNo,
    default: true,
    doc: 'If enabled and no password is set, the node serves only clients on the same machine.',
  }),
  requirepass: redisLive('network', {
    kind: text(),
    default: '',
    isSecret: true,
    doc:
      'Password of the user `default`. If empty, no password is required. `CONFIG SET` changes that password on ' +
      'all nodes. See [users in a cluster](../operations/security.md#users-in-a-cluster).',
  }),
  aclfile: redis('network', {
    kind: text({ description: 'path' }),
    default: '',
    doc:
      'File of users in the Redis ACL format. It gives a new cluster its users, and later edits take effect ' +
      'when the node restarts. `ACL LOAD` reads it, and `ACL SAVE` writes it.',
  }),
  maxclients: redisLive('network', {
    kind: integer({ min: 1, max: 2 ** 32 - 1 }),
    default: 10_000,
    doc: 'Maximum number of connected clients. Further clients receive an error and are disconnected.',
  }),
  'user-limits': ownShared<ReadonlyMap<string, UserLimit>>('network', {
    kind: userLimits,
    default: new Map(),
    doc:
      'Limits on the connections, memory and command rate of each user on each node. 0 means no limit. See ' +
      '[limits per user](../operations/security.md#limits-per-user).',
  }),
  timeout: redisLive('network', {
    kind: integer({ min: 0, max: INT32_MAX }, 's'),
    default: 0,
    doc: 'The node closes a client connection that has been idle for this many seconds. 0 disables the timeout.',
  }),
  'tcp-keepalive': redisLive('network', {
    kind: integer({ min: 0, max: INT32_MAX }, 's'),
    default: 300,
    doc:
      'Idle time after which TCP keepalive probes are sent to a client. A change applies to new connections ' +
      'only. 0 disables the probes.',
  }),
  'proto-max-bulk-len': redisShared('network', {
    kind: memory({ min: MB, max: 512 * MB }),
    default: 512 * MB,
    reconcile: Math.max,
    doc: 'Maximum size of one argument of a request, and of a string value.',
  }),
  'client-query-buffer-limit': redisLive('network', {
    kind: memory({ min: MB, max: LONG_MAX }),
    default: GB,
    doc: 'The node disconnects a client whose unprocessed input exceeds this size.',
  }),
  'client-output-buffer-limit': redisLive('network', {
    kind: outputLimits,
    default: {
      normal: { hardBytes: 0, softBytes: 0, softSeconds: 0 },
      replica: { hardBytes: 256 * MB, softBytes: 64 * MB, softSeconds: 60 },
      pubsub: { hardBytes: 32 * MB, softBytes: 8 * MB, softSeconds: 60 },
    },
    doc:
      'The node disconnects a client whose unread output exceeds the hard limit, or stays above the soft limit ' +
      'for the given number of seconds. Regardless of these limits, it stops reading requests from a client ' +
      'that does not read its replies.',
  }),
  'notify-keyspace-events': redisShared('network', {
    kind: eventClasses,
    default: '',
    reconcile: (a, b) => eventClasses.read(a + b, ''),
    doc:
      'Classes of keyspace events that subscribers receive. See ' +
      '[keyspace events](../guides/publish-subscribe.md#keyspace-events).',
  }),
  'shutdown-timeout': redisLive('network', {
    kind: integer({ min: 0, max: INT32_MAX }, 's'),
    default: 10,
    doc:
      'Maximum time that the node waits after SIGTERM for leadership transfers to complete and for clients to ' +
      'finish.',
  }),
  'tracking-table-max-keys': redisLive('network', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 1_000_000,
    doc:
      'Maximum number of keys that this node tracks for `CLIENT TRACKING`. Clients receive invalidations for ' +
      'the keys that do not fit. 0 means 10 million.',
  }),
  'acl-pubsub-default': redisShared('network', {
    kind: oneOf(['allchannels', 'resetchannels']),
    default: 'resetchannels',
    doc: 'Whether a new user may use all channels (`allchannels`) or none (`resetchannels`).',
  }),
};

export interface ListenAddress {
  /** Address for the operating system: `*` becomes 0.0.0.0, `::*` becomes ::. */
  readonly host: string;
  /** The node starts even if this address does not exist. */
  readonly isOptional: boolean;
}

export function listenAddresses(bind: readonly string[]): ListenAddress[] {
  return bind.map((word) => {
    const isOptional = word.startsWith('-');
    const address = isOptional ? word.slice(1) : word;
    return { host: address === '*' ? '0.0.0.0' : address === '::*' ? '::' : address, isOptional };
  });
}
