/** HSCAN (t_hash.c and db.c, Redis 7.2; NOVALUES of 7.4). */
import type { Reply } from '../../resp/reply.ts';
import { defineCommand } from '../framework/define.ts';
import { after, integer, key, optional, pattern, token } from '../framework/grammar.ts';
import { scanElements } from '../collections/element-scans.ts';

const hscan = defineCommand({
  name: 'HSCAN',
  group: 'hash',
  since: '2.8.0',
  summary: 'Iterates over the fields of a hash with their values.',
  complexity: 'O(1) per call; O(N) for a complete iteration over N elements.',
  flags: ['readonly'],
  args: [
    key(),
    integer('cursor'),
    optional(after('MATCH', pattern())),
    optional(after('COUNT', integer('count'))),
    optional(token('NOVALUES')),
  ],
  run: (view, args): Reply =>
    scanElements(view, args, {
      type: 'hash',
      takesNoValues: true,
      shown: (field, value, noValues) => (noValues ? [field] : [field, value]),
    }),
});

export const scanCommands = [hscan];
