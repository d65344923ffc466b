/** ZRANDMEMBER and ZSCAN (t_zset.c and db.c, Redis 7.2; NOSCORES of Valkey 8). */
import { formatDouble, formatG } from '../../resp/double.ts';
import { DoubleReply, type Reply } from '../../resp/reply.ts';
import { scoreOf } from '../../values/score.ts';
import { defineCommand } from '../framework/define.ts';
import { drawElements } from '../collections/element-draws.ts';
import { defineScan } from '../collections/element-scans.ts';
import { block, integer, key, optional, token } from '../framework/grammar.ts';
import { sortedSetEncoding } from './sorted-set.ts';

const zrandmember = defineCommand({
  name: 'ZRANDMEMBER',
  group: 'sorted-set',
  since: '6.2.0',
  summary: 'Returns one or more random members of a sorted set.',
  complexity: 'O(N) for N members in the reply.',
  flags: ['readonly'],
  args: [key(), optional(block('options', integer('count'), optional(token('WITHSCORES'))))],
  run: (view, args): Reply =>
    drawElements(view, args, {
      type: 'zset',
      token: 'WITHSCORES',
      shownPayload: (payload) => new DoubleReply(scoreOf(payload)),
    }),
});

const zscan = defineScan({
  name: 'ZSCAN',
  group: 'sorted-set',
  summary: 'Iterates over the members of a sorted set with their scores.',
  type: 'zset',
  isCompact: (zset) => sortedSetEncoding(zset) === 'listpack',
  namesOnlyWord: 'NOSCORES',
  shown: (name, payload, zset) => {
    const score = scoreOf(payload);
    // Redis 7.2 prints the scores of a skip list with `%.17Lg` (util.c ld2string).
    return [name, sortedSetEncoding(zset) === 'skiplist' ? formatG(score, 17) : formatDouble(score)];
  },
});

export const walkCommands = [zrandmember, zscan];
