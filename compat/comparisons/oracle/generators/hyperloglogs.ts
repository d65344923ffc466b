/**
 * HyperLogLogs. In Redis PFCOUNT keeps the count in the value, where GET would show it: it is drawn for keys of its own.
 */
import * as fc from 'fast-check';

import { key, list, value, weighted, words } from './arguments.ts';
import type { CommandGenerator } from './table.ts';

const ownKey = fc.constantFrom('hll:1', 'hll:2', 'hll:3');
const anyKey = weighted([
  [3, ownKey],
  [1, key],
]);
const manyElements = fc.nat(3_000).map((count) => Array.from({ length: count }, (_, i) => `element ${i}`));

export const hyperloglogCommands: readonly CommandGenerator[] = [
  {
    name: 'PFADD',
    weight: 3,
    args: weighted([
      [6, words(anyKey, list(value, 0, 5))],
      [1, words(anyKey, manyElements)],
    ]),
  },
  { name: 'PFCOUNT', weight: 2, args: list(ownKey, 1, 3) },
  { name: 'PFMERGE', weight: 1, args: words(anyKey, list(anyKey, 0, 3)) },
];
