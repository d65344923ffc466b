/** Redis's streams: every command of the group, with ids that meet and ids at the ends of what 64 bits hold. */
import * as fc from 'fast-check';

import { integerText, key, list, options, value, weighted, words, type Words } from './arguments.ts';
import type { CommandGenerator } from './table.ts';

const idText = weighted([
  [12, fc.tuple(fc.integer({ min: 0, max: 9 }), fc.integer({ min: 0, max: 3 })).map(([ms, seq]) => `${ms}-${seq}`)],
  [6, fc.integer({ min: 0, max: 12 }).map(String)],
  [
    2,
    fc.constantFrom(
      '0-0',
      '0',
      '18446744073709551615-18446744073709551615',
      '18446744073709551614-1',
      '9007199254740993',
    ),
  ],
  [1, fc.constantFrom('-', '+', '', 'x', '1-', '-1', '1-*', '1-1-1', '01-001', '18446744073709551616')],
]);
const newId = weighted([
  [8, fc.integer({ min: 1, max: 400 }).map((ms) => `${ms}-*`)],
  [4, idText],
  [4, fc.tuple(fc.integer({ min: 10, max: 200 }), fc.integer({ min: 0, max: 3 })).map(([ms, seq]) => `${ms}-${seq}`)],
]);
const bound = weighted([
  [6, fc.constantFrom('-', '+')],
  [6, idText],
  [3, idText.map((id) => `(${id}`)],
]);
const count = weighted([
  [6, fc.constantFrom('1', '2', '3', '10')],
  [1, integerText],
]);
const threshold = weighted([
  [6, words('MAXLEN', options('='), count)],
  [6, words('MINID', options('='), idText)],
  // With a smaller limit the deleted entries depend on the nodes in which Redis keeps them.
  [1, words('MAXLEN', '~', '1000', 'LIMIT', count)],
  [1, words('MAXLEN', fc.constantFrom('0', '-1', 'x'))],
  [1, words('LIMIT', count)],
]);
const fields: Words = list(words(fc.constantFrom('a', 'b', '', '\xff\r\n'), value), 1, 3);

const readFrom = weighted([
  [4, idText],
  [1, fc.constantFrom('$', '>')],
]);
const readNew = weighted([
  [4, fc.constant('>')],
  [2, idText],
]);
const group = weighted([
  [9, fc.constantFrom('g', 'h')],
  [1, fc.constantFrom('', '\xff')],
]);
const consumer = fc.constantFrom('alice', 'bob', '', '\xff');
/** Nothing is pending for as long as the second. */
const idleMs = weighted([
  [6, fc.constantFrom('0', '0', '100000000')],
  [1, fc.constantFrom('-1', 'x', '')],
]);

export const streamCommands: readonly CommandGenerator[] = [
  {
    name: 'XADD',
    weight: 8,
    args: weighted([
      [8, words(key, newId, fields)],
      [1, words(key, threshold, newId, fields)],
      [1, words(key, 'NOMKSTREAM', newId, fields)],
    ]),
  },
  { name: 'XLEN', weight: 1, args: words(key) },
  { name: 'XRANGE', weight: 4, args: words(key, bound, bound, options(words('COUNT', count))) },
  { name: 'XREVRANGE', weight: 3, args: words(key, bound, bound, options(words('COUNT', count))) },
  { name: 'XDEL', weight: 2, args: words(key, list(idText, 1, 4)) },
  { name: 'XTRIM', weight: 1, args: words(key, threshold) },
  {
    name: 'XSETID',
    weight: 1,
    args: words(key, idText, options(words('ENTRIESADDED', count), words('MAXDELETEDID', idText))),
  },
  {
    name: 'XREAD',
    weight: 3,
    args: words(
      options(words('COUNT', count)),
      'STREAMS',
      weighted([
        [5, words(key, readFrom)],
        [2, words(key, key, readFrom, readFrom)],
        [1, words(key, key, readFrom)],
      ]),
    ),
  },
  {
    name: 'XREADGROUP',
    weight: 5,
    args: words(
      'GROUP',
      group,
      consumer,
      options(words('COUNT', count)),
      options('NOACK'),
      'STREAMS',
      weighted([
        [5, words(key, readNew)],
        [2, words(key, key, readNew, readNew)],
        [1, words(key, key, readNew)],
      ]),
    ),
  },
  { name: 'XACK', weight: 2, args: words(key, group, list(idText, 1, 4)) },
  { name: 'XPENDING', weight: 3, args: words(key, group) },
  {
    name: 'XCLAIM',
    weight: 2,
    args: words(key, group, consumer, idleMs, list(idText, 1, 3), options('FORCE', 'JUSTID', words('LASTID', idText))),
  },
  {
    name: 'XAUTOCLAIM',
    weight: 2,
    args: words(
      key,
      group,
      consumer,
      idleMs,
      bound,
      options('JUSTID', words('COUNT', fc.constantFrom('1', '2', '10', '0', 'x'))),
    ),
  },
  {
    name: 'XGROUP',
    weight: 6,
    args: weighted([
      [6, words('CREATE', key, group, readFrom, options('MKSTREAM', words('ENTRIESREAD', count)))],
      [2, words('SETID', key, group, readFrom, options(words('ENTRIESREAD', count)))],
      [1, words('CREATECONSUMER', key, group, consumer)],
      [1, words('DELCONSUMER', key, group, consumer)],
      [1, words('DESTROY', key, group)],
    ]),
  },
  { name: 'XINFO', weight: 2, args: words('GROUPS', key) },
];
