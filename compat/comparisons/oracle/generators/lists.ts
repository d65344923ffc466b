/** Lists: every command of the group that Redis 7.0 has. Those that wait soon give up. */
import * as fc from 'fast-check';

import { integerText, key, list, options, value, weighted, words } from './arguments.ts';
import type { CommandGenerator } from './table.ts';

/** Few, so that they meet again. */
const element = weighted([
  [12, fc.constantFrom('a', 'b', 'c', 'd')],
  [2, fc.constantFrom('', '\0', '\xff\r\n', '0', 'x'.repeat(65))],
  [1, value],
]);
/** More than stay in one record. */
const manyElements = fc
  .integer({ min: 120, max: 170 })
  .map((count) => Array.from({ length: count }, (_, i) => `m${i % 60}`));
const index = weighted([
  [8, fc.constantFrom('0', '1', '2', '-1', '-2', '50', '-50')],
  [1, integerText],
]);
const side = weighted([
  [12, fc.constantFrom('LEFT', 'RIGHT', 'left')],
  [1, fc.constant('UP')],
]);
const elements = weighted([
  [9, list(element, 1, 4)],
  [1, manyElements],
]);

const timeout = weighted([
  [12, fc.constantFrom('0.001', '0.01', '1e-3')],
  [1, fc.constantFrom('-1', 'x', '', '-inf')],
]);

export const listCommands: readonly CommandGenerator[] = [
  { name: 'LPUSH', weight: 3, args: words(key, elements) },
  { name: 'RPUSH', weight: 4, args: words(key, elements) },
  { name: 'LPUSHX', weight: 1, args: words(key, list(element, 1, 3)) },
  { name: 'RPUSHX', weight: 1, args: words(key, list(element, 1, 3)) },
  { name: 'LPOP', weight: 2, args: words(key, options(words(index))) },
  { name: 'RPOP', weight: 2, args: words(key, options(words(index))) },
  { name: 'LLEN', weight: 1, args: words(key) },
  { name: 'LINDEX', weight: 2, args: words(key, index) },
  { name: 'LRANGE', weight: 3, args: words(key, index, index) },
  { name: 'LTRIM', weight: 1, args: words(key, index, index) },
  { name: 'LSET', weight: 2, args: words(key, index, element) },
  {
    name: 'LREM',
    weight: 2,
    args: words(
      key,
      index,
      weighted([
        [3, element],
        [1, fc.constantFrom('m7', 'm40')],
      ]),
    ),
  },
  {
    name: 'LINSERT',
    weight: 2,
    args: words(
      key,
      fc.constantFrom('BEFORE', 'AFTER', 'after', 'AT'),
      weighted([
        [3, element],
        [1, fc.constantFrom('m7', 'm40')],
      ]),
      element,
    ),
  },
  {
    name: 'LPOS',
    weight: 2,
    args: words(
      key,
      weighted([
        [3, element],
        [1, fc.constantFrom('m7', 'm40')],
      ]),
      options(words('RANK', index), words('COUNT', index), words('MAXLEN', index)),
    ),
  },
  { name: 'LMOVE', weight: 2, args: words(key, key, side, side) },
  { name: 'RPOPLPUSH', weight: 1, args: words(key, key) },
  {
    name: 'LMPOP',
    weight: 1,
    args: weighted([
      [3, words('2', key, key, side, options(words('COUNT', index)))],
      [1, words(fc.constantFrom('0', '3', '-1', 'x'), key, side)],
    ]),
  },
  { name: 'BLPOP', weight: 1, args: words(list(key, 1, 3), timeout) },
  { name: 'BRPOP', weight: 1, args: words(list(key, 1, 3), timeout) },
  { name: 'BLMOVE', weight: 1, args: words(key, key, side, side, timeout) },
  { name: 'BRPOPLPUSH', weight: 0.5, args: words(key, key, timeout) },
  { name: 'BLMPOP', weight: 1, args: words(timeout, '2', key, key, side, options(words('COUNT', index))) },
];
