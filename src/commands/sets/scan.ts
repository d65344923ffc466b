/** SSCAN (t_set.c and db.c, Redis 7.2). */
import type { Reply } from '../../resp/reply.ts';
import { defineCommand } from '../framework/define.ts';
import { scanElements } from '../collections/element-scans.ts';
import { after, integer, key, optional, pattern } from '../framework/grammar.ts';

const sscan = defineCommand({
  name: 'SSCAN',
  group: 'set',
  since: '2.8.0',
  summary: 'Iterates over the members of a set.',
  complexity: 'O(1) per call; O(N) for a complete iteration over N elements.',
  flags: ['readonly'],
  args: [key(), integer('cursor'), optional(after('MATCH', pattern())), optional(after('COUNT', integer('count')))],
  run: (view, args): Reply =>
    scanElements(view, args, { type: 'set', takesNoValues: false, shown: (member) => [member] }),
});

export const scanCommands = [sscan];
