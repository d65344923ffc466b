/** Settings of Redis that accept one value, because any other would promise something that Kahuna does not do. */
import { fixed } from './kinds.ts';
import { redis } from './specs.ts';

export const FIXED_SETTINGS = {
  unixsocket: redis('fixed', {
    kind: fixed('', 'there is no socket file; clients connect to port'),
    default: '',
    doc: 'Unix domain sockets are not supported.',
  }),
  replicaof: redis('fixed', {
    kind: fixed('', 'a node does not follow another server; nodes that start with the same initial-cluster replicate', [
      'no one',
    ]),
    default: '',
    aliases: ['slaveof'],
    doc: 'A node cannot replicate from another server. Use `initial-cluster` to form a cluster.',
  }),
};
