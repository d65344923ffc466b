/** The settings of values: the encodings that OBJECT reports, the nodes of streams, and access counters. */
import { INT32_MAX, INT32_MIN } from '../base/bytes.ts';
import { integer, memory } from './kinds.ts';
import { redisShared } from './specs.ts';
import { LONG_MAX } from './units.ts';

export const VALUE_SETTINGS = {
  'hash-max-listpack-entries': redisShared('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 512,
    aliases: ['hash-max-ziplist-entries'],
    doc: 'OBJECT ENCODING reports `listpack` for a hash with at most this many fields, and otherwise ' + '`hashtable`.',
  }),
  'hash-max-listpack-value': redisShared('values', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 64,
    aliases: ['hash-max-ziplist-value'],
    doc: 'Maximum length of the fields and values of a hash that is reported as `listpack`.',
  }),
  'list-max-listpack-size': redisShared('values', {
    kind: integer({ min: INT32_MIN, max: INT32_MAX }),
    default: -2,
    aliases: ['list-max-ziplist-size'],
    doc:
      'OBJECT ENCODING reports `listpack` for a list with at most this many elements, and otherwise ' +
      '`quicklist`. The values -1 to -5 set a size limit of 4, 8, 16, 32 or 64 KiB instead.',
  }),
  'set-max-intset-entries': redisShared('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 512,
    doc: 'OBJECT ENCODING reports `intset` for a set of integers with at most this many members.',
  }),
  'set-max-listpack-entries': redisShared('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 128,
    doc:
      'OBJECT ENCODING reports `listpack` for any other set with at most this many members, and otherwise ' +
      '`hashtable`.',
  }),
  'set-max-listpack-value': redisShared('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 64,
    doc: 'Maximum length of the members of a set that is reported as `listpack`.',
  }),
  'zset-max-listpack-entries': redisShared('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 128,
    aliases: ['zset-max-ziplist-entries'],
    doc:
      'OBJECT ENCODING reports `listpack` for a sorted set with at most this many members, and otherwise ' +
      '`skiplist`.',
  }),
  'zset-max-listpack-value': redisShared('values', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 64,
    aliases: ['zset-max-ziplist-value'],
    doc: 'Maximum length of the members of a sorted set that is reported as `listpack`.',
  }),
  'stream-node-max-entries': redisShared('values', {
    kind: integer({ min: 0, max: LONG_MAX }),
    default: 100,
    doc:
      'Maximum number of entries in a node of a stream. Approximate trimming (`XADD` and `XTRIM` with `~`) removes ' +
      'whole nodes. 0 means no limit.',
  }),
  'stream-node-max-bytes': redisShared('values', {
    kind: memory({ min: 0, max: LONG_MAX }),
    default: 4096,
    doc: 'Maximum size of a node of a stream, as Redis would encode it. 0 means no limit.',
  }),
  'stream-idmp-duration': redisShared('values', {
    kind: integer({ min: 1, max: 86_400 }),
    default: 100,
    reconcile: Math.max,
    doc: 'Seconds for which a new stream remembers an idempotent id of `XADD`. `XCFGSET` changes it for one stream.',
  }),
  'stream-idmp-maxsize': redisShared('values', {
    kind: integer({ min: 1, max: 10_000 }),
    default: 100,
    reconcile: Math.max,
    doc: 'Number of idempotent ids that a new stream remembers for each producer. `XCFGSET` changes it for one stream.',
  }),
  'lfu-log-factor': redisShared('values', {
    kind: integer({ min: 0, max: INT32_MAX }),
    default: 10,
    doc:
      'How slowly the counter of `OBJECT FREQ` grows. With 10, it reaches 10 after about 100 accesses, and its ' +
      'maximum of 255 after about 310,000.',
  }),
  'lfu-decay-time': redisShared('values', {
    kind: integer({ min: 0, max: INT32_MAX }),
    default: 1,
    doc: 'The counter of `OBJECT FREQ` falls by one in each period of this many minutes. With 0, it never falls.',
  }),
};
