/** SORT and SORT_RO. What leaves the order open is drawn without LIMIT, and compared in any order. */
import * as fc from 'fast-check';

import { integerText, key, list, options, weighted, words } from './arguments.ts';
import type { CommandGenerator } from './table.ts';

const limit = words('LIMIT', fc.constantFrom('0', '1', '2', '-1', '100'), fc.constantFrom('0', '1', '3', '-1', '100'));
const pattern = fc.constantFrom('*', '*->a', '#', 'nosort', 'a*', '*->', '{t}*', '');

const reading = weighted([
  [4, options('DESC', 'ASC', limit)],
  [2, words('ALPHA', options('DESC'))],
  [2, words('BY', pattern, options('ALPHA', 'DESC'))],
  [2, list(words('GET', pattern), 1, 3)],
  [1, words(fc.constantFrom('LIMIT', 'BY', 'GET', 'STORE', 'NX'))],
  [1, words('LIMIT', integerText, fc.constantFrom('x', '', '1'))],
]);

export const sortCommands: readonly CommandGenerator[] = [
  { name: 'SORT_RO', weight: 2, args: words(key, reading) },
  {
    name: 'SORT',
    weight: 2,
    args: words(
      key,
      weighted([
        [2, reading],
        [1, words('ALPHA', 'STORE', key)],
      ]),
    ),
  },
];
