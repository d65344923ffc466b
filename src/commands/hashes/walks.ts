/** HRANDFIELD and HSCAN (t_hash.c and db.c, Redis 7.2; NOVALUES of 7.4). */
import type { Reply } from '../../resp/reply.ts';
import { defineCommand } from '../framework/define.ts';
import { key, integer, optional, token, block } from '../framework/grammar.ts';
import { defineScan } from '../collections/element-scans.ts';
import { drawElements } from '../collections/element-draws.ts';
import { hashEncoding } from './hash.ts';

const hrandfield = defineCommand({
  name: 'HRANDFIELD',
  group: 'hash',
  since: '6.2.0',
  summary: 'Returns one or more random fields of a hash.',
  complexity: 'O(N) for N fields in the reply.',
  flags: ['readonly'],
  args: [key(), optional(block('options', integer('count'), optional(token('WITHVALUES'))))],
  run: (view, args): Reply =>
    drawElements(view, args, { type: 'hash', token: 'WITHVALUES', shownPayload: (value) => value }),
});

const hscan = defineScan({
  name: 'HSCAN',
  group: 'hash',
  summary: 'Iterates over the fields of a hash with their values.',
  type: 'hash',
  isCompact: (hash) => hashEncoding(hash) !== 'hashtable',
  namesOnlyWord: 'NOVALUES',
  shown: (field, value) => [field, value],
});

export const walkCommands = [hrandfield, hscan];
