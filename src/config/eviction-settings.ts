/** The bound on the data set, and what happens at it (cluster/eviction/data-bound.ts). */
import { INT32_MAX } from '../base/bytes.ts';
import { integer, memory, oneOf, patternList } from './kinds.ts';
import { looserLimit, ownShared, redisShared } from './specs.ts';

/** Orders the policies by the keys that they may evict: none, those with a TTL, or all. */
const evictedKeysOf = (policy: string): number => ['no', 'volatile', 'all'].findIndex((way) => policy.startsWith(way));

export const EVICTION_SETTINGS = {
  'max-data-size': ownShared('memory', {
    kind: memory({ min: 0, max: Number.MAX_SAFE_INTEGER }),
    default: 0,
    reconcile: looserLimit,
    doc:
      'Bound on the keys and values of the whole cluster, without replicas, locks and the counters of sequences. ' +
      'At the bound, `maxmemory-policy` applies. 0 means no bound.',
  }),
  'maxmemory-policy': redisShared('memory', {
    kind: {
      ...oneOf([
        'volatile-lru',
        'volatile-lfu',
        'volatile-random',
        'volatile-ttl',
        'volatile-lrm',
        'allkeys-lru',
        'allkeys-lfu',
        'allkeys-random',
        'allkeys-lrm',
        'noeviction',
      ]),
      description: 'policy',
    },
    default: 'noeviction',
    reconcile: (a, b) => (evictedKeysOf(b) < evictedKeysOf(a) ? b : a),
    doc:
      'Which keys are evicted at `max-data-size`: `volatile-ttl`, or `allkeys-` or `volatile-` followed by `lru`, ' +
      '`lfu`, `lrm` or `random`. With `noeviction`, writes that add data are rejected. Without `max-data-size`, no ' +
      'key is ever evicted. See [Kahuna as a cache](../guides/caching.md).',
  }),
  'lock-keys': ownShared('memory', {
    kind: patternList,
    default: '',
    doc:
      'Glob patterns of the keys that are locks. They get fencing tokens and are never evicted, and no other key is ' +
      'treated as a lock. If it is empty, Kahuna recognizes locks by how they are taken. See ' +
      '[lock libraries](../guides/lock-libraries.md).',
  }),
  'maxmemory-samples': redisShared('memory', {
    kind: integer({ min: 1, max: INT32_MAX }),
    default: 5,
    doc: 'A higher value makes eviction more exact, and costs more CPU time. Values above 64 count as 64.',
  }),
};
