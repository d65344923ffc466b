/** The settings that limit the memory of a node and the size of the data. */
import { EVICTION_SETTINGS } from './eviction-settings.ts';
import { memory } from './kinds.ts';
import { memoryOrPercent } from './redis-kinds.ts';
import { own, ownShared, redisLive } from './specs.ts';
import { GB, LONG_MAX, MB } from './units.ts';

export const MEMORY_SETTINGS = {
  maxmemory: redisLive('memory', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 256 * MB,
    doc:
      'Memory for cached values. Above seven eighths of this size, the least used values are dropped from ' +
      'memory and remain on disk. It never deletes data, so the data may be larger than memory; ' +
      '`max-data-size` bounds that. 0 means 256 MB, and values below 8 MB count as 8 MB. The default is lower ' +
      'on a machine with little memory.',
  }),
  'node-memory': own('memory', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 0,
    doc:
      'Memory of the whole node, from which it derives its budgets. Set it if the node shares its machine, or cannot ' +
      'see its limit. It only lowers what the node detects, and 0 changes nothing.',
  }),
  ...EVICTION_SETTINGS,
  'ephemeral-memory': ownShared('memory', {
    kind: memory({ min: 0, max: GB }),
    default: 128 * MB,
    reconcile: Math.max,
    doc:
      'Memory for ephemeral keys and locks. Above it, commands that need more memory are rejected. With 0, ' +
      'ephemeral storage is not started.',
  }),
  'maxmemory-clients': redisLive('memory', {
    kind: memoryOrPercent,
    default: 0,
    doc:
      'Memory that all clients together may use for input, queued commands and unread replies. A percentage ' +
      'refers to `maxmemory`. Above a quarter of the limit, clients that do not read their replies must wait. ' +
      'Above the limit, the clients that use the most memory are disconnected. 0 means 1 GB, or less on a ' +
      'machine with little memory.',
  }),
};
