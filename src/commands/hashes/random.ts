/** HRANDFIELD (t_hash.c, Redis 7.2). */
import type { Reply } from '../../resp/reply.ts';
import { defineCommand } from '../framework/define.ts';
import { drawElements } from '../collections/element-draws.ts';
import { block, integer, key, optional, token } from '../framework/grammar.ts';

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

export const randomCommands = [hrandfield];
