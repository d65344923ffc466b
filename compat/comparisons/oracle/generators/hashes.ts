/** Hashes: every command of the group. Those for fields that expire are drawn for the newer servers. */
import * as fc from 'fast-check';

import {
  drawnCount,
  elementScan,
  floatText,
  integerText,
  junk,
  key,
  list,
  timeMs,
  timeSeconds,
  ttlMs,
  ttlSeconds,
  value,
  weighted,
  type Words,
  words,
} from './arguments.ts';
import type { CommandGenerator } from './table.ts';

/** Few fields, so that commands often use the same one. */
const field = weighted([
  [12, fc.constantFrom('a', 'b', 'c', 'd')],
  [2, fc.constantFrom('', '\0', '\xff\r\n', 'A', 'x'.repeat(65))],
  [1, value],
]);
/** More pairs than fit into one record. */
const manyPairs = fc
  .integer({ min: 100, max: 160 })
  .map((count) => Array.from({ length: count }, (_, i) => [`m${i}`, String(i)]).flat());

/** Not so soon that the two servers would disagree: nothing waits for fields that expire. */
const fieldTtlMs = ttlMs.filter((ttl) => ttl !== '1' && ttl !== '2');

/** `FIELDS numfields`, then each field with what belongs to it; sometimes with a wrong number. */
function fieldBlock(each: Words): Words {
  return weighted([
    [12, list(fc.constant(['']), 1, 4).chain((places) => countedFields(each, places.length, String(places.length)))],
    [1, fc.constantFrom('0', '2', '-1', 'x', '2147483648').chain((count) => countedFields(each, 1, count))],
  ]);
}

function countedFields(each: Words, length: number, count: string): Words {
  return words('FIELDS', count, ...Array.from({ length }, () => each));
}

const fields = fieldBlock(words(field));
const condition = weighted([
  [6, words()],
  [4, fc.constantFrom('NX', 'XX', 'GT', 'LT').map((word) => [word])],
  [1, words('NX', 'GT')],
  [1, words(junk)],
]);
/** An option with its time, or a word instead. */
function fieldTime(word: string): Words {
  return weighted([
    [3, words()],
    [2, words('EX', ttlSeconds)],
    [2, words('PX', fieldTtlMs)],
    [1, words('EXAT', timeSeconds)],
    [1, words('PXAT', timeMs)],
    [2, words(word)],
    [1, words(word, 'EX', ttlSeconds)],
  ]);
}

/** Redis has them since 7.4 and 8.0. */
export const expiringFieldCommands: readonly CommandGenerator[] = [
  { name: 'HEXPIRE', weight: 2, args: words(key, ttlSeconds, condition, fields) },
  { name: 'HPEXPIRE', weight: 1, args: words(key, fieldTtlMs, condition, fields) },
  { name: 'HEXPIREAT', weight: 1, args: words(key, timeSeconds, condition, fields) },
  { name: 'HPEXPIREAT', weight: 1, args: words(key, timeMs, fields, condition) },
  { name: 'HTTL', weight: 2, args: words(key, fields) },
  { name: 'HPTTL', weight: 1, args: words(key, fields) },
  { name: 'HEXPIRETIME', weight: 1, args: words(key, fields) },
  { name: 'HPEXPIRETIME', weight: 1, args: words(key, fields) },
  { name: 'HPERSIST', weight: 1, args: words(key, fields) },
  { name: 'HGETDEL', weight: 1, args: words(key, fields) },
  { name: 'HGETEX', weight: 2, args: words(key, fieldTime('PERSIST'), fields) },
  {
    name: 'HSETEX',
    weight: 2,
    args: words(
      key,
      weighted([
        [5, words()],
        [2, fc.constantFrom('FNX', 'FXX').map((word) => [word])],
        [1, words('FNX', 'FXX')],
      ]),
      fieldTime('KEEPTTL'),
      fieldBlock(words(field, value)),
    ),
  },
];

export const hashCommands: readonly CommandGenerator[] = [
  {
    name: 'HSET',
    weight: 5,
    args: weighted([
      [9, words(key, list(words(field, value), 1, 4))],
      [1, words(key, manyPairs)],
    ]),
  },
  { name: 'HMSET', weight: 1, args: words(key, list(words(field, value), 1, 3)) },
  { name: 'HSETNX', weight: 1, args: words(key, field, value) },
  { name: 'HGET', weight: 3, args: words(key, field) },
  { name: 'HMGET', weight: 1, args: words(key, list(field, 1, 4)) },
  { name: 'HGETALL', weight: 2, args: words(key) },
  { name: 'HKEYS', weight: 1, args: words(key) },
  { name: 'HVALS', weight: 1, args: words(key) },
  { name: 'HDEL', weight: 2, args: words(key, list(field, 1, 4)) },
  { name: 'HLEN', weight: 1, args: words(key) },
  { name: 'HSTRLEN', weight: 1, args: words(key, field) },
  { name: 'HEXISTS', weight: 1, args: words(key, field) },
  { name: 'HINCRBY', weight: 2, args: words(key, field, integerText) },
  { name: 'HINCRBYFLOAT', weight: 2, args: words(key, field, floatText) },
  {
    name: 'HRANDFIELD',
    weight: 1,
    args: words(
      key,
      weighted([
        [1, words()],
        [3, words(drawnCount)],
        [2, words(fc.constantFrom('0', '2', '-2', '9223372036854775807'), 'WITHVALUES')],
        [1, words('1', value)],
      ]),
    ),
  },
  { name: 'HSCAN', weight: 1, args: elementScan('COUNT', 'MATCH', 'TYPE') },
];
