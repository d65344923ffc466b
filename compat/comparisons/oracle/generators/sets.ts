/** Sets: every command of the group that Redis 7.0 has, except SPOP, which leaves other members on each server. */
import * as fc from 'fast-check';

import { drawnCount, elementScan, integerText, key, list, value, weighted, words } from './arguments.ts';
import type { CommandGenerator } from './table.ts';

/** Few, so that sets have something in common. */
const member = weighted([
  [12, fc.constantFrom('a', 'b', 'c', '1', '2', '3')],
  [2, fc.constantFrom('', '\0', '\xff\r\n', '01', '-0', 'x'.repeat(65))],
  [1, value],
  [1, integerText],
]);
/** More than stay in one record, with and without numbers. */
const manyMembers = fc
  .tuple(fc.constantFrom('', 'm'), fc.integer({ min: 100, max: 160 }), fc.nat(60))
  .map(([prefix, count, start]) => Array.from({ length: count }, (_, i) => `${prefix}${start + i}`));
const keys = list(key, 1, 4);

export const setCommands: readonly CommandGenerator[] = [
  {
    name: 'SADD',
    weight: 6,
    args: weighted([
      [5, words(key, list(member, 1, 6))],
      [1, words(key, manyMembers)],
    ]),
  },
  { name: 'SREM', weight: 2, args: words(key, list(member, 1, 4)) },
  { name: 'SMOVE', weight: 2, args: words(key, key, member) },
  { name: 'SCARD', weight: 1, args: words(key) },
  { name: 'SISMEMBER', weight: 1, args: words(key, member) },
  { name: 'SMISMEMBER', weight: 1, args: words(key, list(member, 1, 4)) },
  { name: 'SMEMBERS', weight: 2, args: words(key) },
  {
    name: 'SRANDMEMBER',
    weight: 1,
    args: words(
      key,
      weighted([
        [1, words()],
        [3, words(drawnCount)],
        [1, words('1', value)],
      ]),
    ),
  },
  { name: 'SSCAN', weight: 1, args: elementScan('COUNT', 'MATCH', 'NOVALUES', 'TYPE') },
  ...['SINTER', 'SUNION', 'SDIFF'].flatMap((name): CommandGenerator[] => [
    { name, weight: 1, args: keys },
    { name: `${name}STORE`, weight: 1, args: words(key, keys) },
  ]),
  {
    name: 'SINTERCARD',
    weight: 1,
    args: weighted([
      [4, keys.map((drawn) => [String(drawn.length), ...drawn])],
      [2, words('2', key, key, 'LIMIT', fc.constantFrom('0', '1', '2', '100', '-1', 'x', '9223372036854775808'))],
      [1, words(integerText, keys)],
    ]),
  },
];
