/** Sorted sets: every command of the group that Redis 7.0 has. */
import * as fc from 'fast-check';

import {
  floatText,
  integerText,
  junk,
  key,
  list,
  maybe,
  options,
  pattern,
  value,
  weighted,
  words,
} from './arguments.ts';
import type { CommandGenerator } from './table.ts';

/** Few, so that they meet again. */
const member = weighted([
  [12, fc.constantFrom('a', 'b', 'c', 'd', 'e')],
  [2, fc.constantFrom('', '\0', '\xff\r\n', 'A', '10', 'x'.repeat(65))],
  [1, value],
]);
const score = weighted([
  [8, fc.integer({ min: -4, max: 4 }).map(String)],
  [2, fc.constantFrom('0.5', '-0', 'inf', '-inf', '1e17', '1e-7')],
  [1, floatText],
]);
/** More than stay in one record. */
const manyPairs = fc
  .integer({ min: 100, max: 160 })
  .map((count) => Array.from({ length: count }, (_, i) => [String(i % 7), `m${i}`]).flat());
/** Only members with equal scores have an order by name. */
const equal = fc.constantFrom('{t}names', 'names');

const scoreLimit = weighted([
  [6, fc.integer({ min: -5, max: 5 }).map(String)],
  [3, fc.integer({ min: -5, max: 5 }).map((limit) => `(${limit}`)],
  [3, fc.constantFrom('-inf', '+inf')],
  [1, fc.constantFrom('', '(', 'nan', ' 1', '1 ', 'x', '(inf', '1\0x')],
]);
const nameLimit = weighted([
  [6, fc.tuple(fc.constantFrom('[', '('), member).map((parts) => parts.join(''))],
  [4, fc.constantFrom('-', '+')],
  [1, fc.constantFrom('', 'a', '+x', '-\0x')],
]);
const rank = weighted([
  [8, fc.integer({ min: -6, max: 6 }).map(String)],
  [1, integerText],
]);
const limit = words('LIMIT', rank, rank);
const keys = weighted([
  [6, fc.array(key, { minLength: 1, maxLength: 3 }).map((drawn) => [String(drawn.length), ...drawn])],
  [1, words(fc.constantFrom('0', '-1', 'x', '3', '9223372036854775807'), key)],
]);
/** So many as there are keys, mostly. */
const weights = words('WEIGHTS', list(score, 1, 3));
const aggregate = words('AGGREGATE', fc.constantFrom('SUM', 'MIN', 'max', 'x'));

export const sortedSetCommands: readonly CommandGenerator[] = [
  {
    name: 'ZADD',
    weight: 8,
    args: weighted([
      [6, words(key, list(words(score, member), 1, 4))],
      [4, words(key, options('NX', 'XX', 'GT', 'LT', 'CH', 'INCR'), list(words(score, member), 1, 2))],
      [1, words(key, manyPairs)],
      [3, words(equal, list(words('0', member), 1, 4))],
    ]),
  },
  { name: 'ZINCRBY', weight: 2, args: words(key, score, member) },
  { name: 'ZREM', weight: 2, args: words(key, list(member, 1, 3)) },
  { name: 'ZCARD', weight: 1, args: words(key) },
  { name: 'ZSCORE', weight: 1, args: words(key, member) },
  { name: 'ZMSCORE', weight: 1, args: words(key, list(member, 1, 3)) },
  { name: 'ZRANK', weight: 1, args: words(key, member) },
  { name: 'ZREVRANK', weight: 1, args: words(key, member) },
  { name: 'ZCOUNT', weight: 1, args: words(key, scoreLimit, scoreLimit) },
  { name: 'ZLEXCOUNT', weight: 1, args: words(equal, nameLimit, nameLimit) },
  {
    name: 'ZRANGE',
    weight: 4,
    args: weighted([
      [3, words(key, rank, rank, options('REV', 'WITHSCORES', limit, junk))],
      [3, words(key, scoreLimit, scoreLimit, 'BYSCORE', options('REV', 'WITHSCORES', limit, 'BYLEX'))],
      [2, words(equal, nameLimit, nameLimit, 'BYLEX', options('REV', limit, 'WITHSCORES'))],
    ]),
  },
  {
    name: 'ZRANGESTORE',
    weight: 1,
    args: weighted([
      [3, words(key, key, rank, rank, options('REV', 'WITHSCORES'))],
      [3, words(key, key, scoreLimit, scoreLimit, 'BYSCORE', options('REV', limit))],
      [1, words(equal, equal, nameLimit, nameLimit, 'BYLEX', options('REV', limit))],
    ]),
  },
  { name: 'ZREVRANGE', weight: 1, args: words(key, rank, rank, maybe('WITHSCORES')) },
  { name: 'ZRANGEBYSCORE', weight: 1, args: words(key, scoreLimit, scoreLimit, options('WITHSCORES', limit)) },
  { name: 'ZREVRANGEBYSCORE', weight: 1, args: words(key, scoreLimit, scoreLimit, options('WITHSCORES', limit)) },
  { name: 'ZRANGEBYLEX', weight: 1, args: words(equal, nameLimit, nameLimit, options(limit)) },
  { name: 'ZREVRANGEBYLEX', weight: 1, args: words(equal, nameLimit, nameLimit, options(limit)) },
  { name: 'ZPOPMIN', weight: 1, args: words(key, maybe(rank)) },
  { name: 'ZPOPMAX', weight: 1, args: words(key, maybe(rank)) },
  {
    name: 'ZMPOP',
    weight: 1,
    args: words(keys, fc.constantFrom('MIN', 'max', 'x'), maybe(words('COUNT', rank))),
  },
  { name: 'ZREMRANGEBYRANK', weight: 1, args: words(key, rank, rank) },
  { name: 'ZREMRANGEBYSCORE', weight: 1, args: words(key, scoreLimit, scoreLimit) },
  { name: 'ZREMRANGEBYLEX', weight: 1, args: words(equal, nameLimit, nameLimit) },
  { name: 'ZUNION', weight: 1, args: words(keys, options(weights, aggregate, 'WITHSCORES')) },
  { name: 'ZINTER', weight: 1, args: words(keys, options(weights, aggregate, 'WITHSCORES')) },
  { name: 'ZDIFF', weight: 1, args: words(keys, options('WITHSCORES', aggregate)) },
  { name: 'ZINTERCARD', weight: 1, args: words(keys, maybe(words('LIMIT', rank))) },
  { name: 'ZUNIONSTORE', weight: 1, args: words(key, keys, options(weights, aggregate)) },
  { name: 'ZINTERSTORE', weight: 1, args: words(key, keys, options(weights, aggregate)) },
  { name: 'ZDIFFSTORE', weight: 1, args: words(key, keys, maybe('WITHSCORES')) },
  {
    name: 'ZRANDMEMBER',
    weight: 1,
    args: words(key, maybe(words(fc.constantFrom('0', '1', '3', '-3', '1000', 'x'), maybe('WITHSCORES')))),
  },
  {
    name: 'ZSCAN',
    weight: 1,
    args: words(key, '0', 'COUNT', '100000', options(words('MATCH', pattern))),
  },
];
