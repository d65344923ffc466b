/**
 * The stream commands and options of Redis 8, and approximate trimming. They need streams with many entries, groups and
 * pending entries, which scripts build with one command.
 */
import * as fc from 'fast-check';

import { oldStreamDump } from '../../../../test/values/old-stream-dump.ts';
import { list, options, weighted, words, type Words } from './arguments.ts';
import type { CommandGenerator, Topic } from './table.ts';

const key = fc.constantFrom('a', 'a', 'a', 'b');
const group = fc.constantFrom('g', 'g', 'g', 'h', 'h', 'none');
const consumer = fc.constantFrom('alice', 'bob', '');
const upTo = (max: number, min = 0): fc.Arbitrary<string> => fc.integer({ min, max }).map(String);
const id = weighted([
  [40, upTo(12)],
  [1, fc.constantFrom('x', '-', '1-*', '18446744073709551615-18446744073709551615')],
]);
const ids: Words = list(words(id), 1, 4).map((some) => ['IDS', String(some.length), ...some]);
const policy: Words = fc.constantFrom([], ['KEEPREF'], ['DELREF'], ['ACKED'], ['ACKED']);
/** Nothing but a released entry is idle for as long as the second. */
const idleMs = fc.constantFrom('0', '0', '100000000');

const DELIVER = `if redis.call('exists', KEYS[1]) == 1 then return 0 end
for i = 1, 10 do redis.call('xadd', KEYS[1], i, 'f', i) end
for i, group in ipairs({'g', 'h'}) do
  redis.call('xgroup', 'create', KEYS[1], group, 0)
  redis.call('xreadgroup', 'group', group, 'alice', 'count', 10 - 3 * i, 'streams', KEYS[1], '>')
end`;

const referenceCommands: readonly CommandGenerator[] = [
  { name: 'EVAL', weight: 12, args: words(DELIVER, '1', key) },
  { name: 'XDELEX', weight: 2, args: words(key, policy, ids) },
  { name: 'XACKDEL', weight: 3, args: words(key, group, policy, ids) },
  { name: 'XACK', weight: 2, args: words(key, group, list(words(id), 1, 5)) },
  {
    name: 'XNACK',
    weight: 6,
    args: words(
      key,
      group,
      fc.constantFrom('SILENT', 'FAIL', 'FATAL'),
      ids,
      options('FORCE', words('RETRYCOUNT', upTo(5, -1))),
    ),
  },
  { name: 'XTRIM', weight: 1, args: words(key, policy, fc.constantFrom('MAXLEN', 'MINID'), upTo(10)) },
  { name: 'XADD', weight: 1, args: words(key, policy, 'MAXLEN', upTo(12, 5), '11-*', 'f', 'v') },
  {
    name: 'XREADGROUP',
    weight: 9,
    args: words(
      'GROUP',
      group,
      consumer,
      'CLAIM',
      idleMs,
      options(words('COUNT', upTo(4)), 'NOACK'),
      'STREAMS',
      weighted([
        [6, words(key, '>')],
        [1, words(key, id)],
        [2, words('a', 'b', '>', '>')],
      ]),
    ),
  },
  { name: 'XCLAIM', weight: 2, args: words(key, group, consumer, idleMs, list(words(id), 1, 3), options('JUSTID')) },
  { name: 'XAUTOCLAIM', weight: 1, args: words(key, group, consumer, idleMs, id, 'COUNT', upTo(3, 1)) },
  { name: 'XGROUP', weight: 1, args: words('SETID', key, group, id) },
  { name: 'XPENDING', weight: 4, args: words(key, group, options(words('-', '+', '20'))) },
  {
    name: 'XREAD',
    weight: 1,
    args: words(options(words('COUNT', '2')), 'STREAMS', 'a', 'b', '+', fc.constantFrom('+', '9')),
  },
];

/** With a last id in the future, both servers choose the same ids, and no idempotent id expires. */
const ADD_LATE = `if redis.call('exists', KEYS[1]) == 0 then redis.call('xadd', KEYS[1], '9000000000000-0', 'f', 'v') end
return redis.pcall('xadd', KEYS[1], unpack(ARGV))`;
const producer = fc.constantFrom('p', 'p', 'p', 'q', '\xff', '');
const idempotentId = fc.constantFrom('1', '2', '3', 'a b', '');
/** Of the lengths for which the hash of IDMPAUTO has different formulas. */
const text = fc
  .constantFrom(0, 0, 1, 8, 20, 100, 140, 230, 1500)
  .map((length) => 'abcdefg'.repeat(300).slice(0, length));

const idempotentCommands: readonly CommandGenerator[] = [
  {
    name: 'EVAL',
    weight: 12,
    args: words(
      ADD_LATE,
      '1',
      key,
      fc.oneof(words('IDMP', producer, idempotentId), words('IDMPAUTO', producer)),
      options(words('MAXLEN', '3')),
      '*',
      list(words(fc.constantFrom('', 'f'), text), 1, 2),
    ),
  },
  {
    name: 'XCFGSET',
    weight: 2,
    args: words(
      key,
      options(words('IDMP-MAXSIZE', upTo(3)), words('IDMP-DURATION', fc.constantFrom('100', '86400', '86401'))),
    ),
  },
  {
    name: 'XIDMPRECORD',
    weight: 2,
    args: words(
      key,
      producer,
      idempotentId,
      upTo(3).map((sequence) => `9000000000000-${sequence}`),
    ),
  },
  { name: 'XINFO', weight: 2, args: words('STREAM', key) },
  { name: 'DUMP', weight: 2, args: words(key) },
  { name: 'COPY', weight: 1, args: words(key, key, 'REPLACE') },
];

/** Adds ARGV[1] entries, whose values have up to ARGV[2] bytes and vary if the key is `b`. */
const FILL = `local last = redis.call('exists', KEYS[1]) == 1 and redis.call('xinfo', 'stream', KEYS[1])[8] or '0-0'
local from = tonumber(last:match('%d+'))
for i = from + 1, from + math.min(ARGV[1], 300) do
  local value = string.rep('v', KEYS[1] == 'b' and i * 37 % math.min(ARGV[2], 5000) or 400)
  if KEYS[1] == 'b' and i % 3 == 0 then redis.call('xadd', KEYS[1], i, 'n', i * i * i, 'f', value)
  else redis.call('xadd', KEYS[1], i, 'f', value) end
end`;
const approximately = (threshold: Words): Words => words(threshold, options(words('LIMIT', upTo(150))));

/** Only `a` loses single entries, since docs/reference/differences.md names two cases in which that shows. */
const trimmingCommands: readonly CommandGenerator[] = [
  {
    name: 'EVAL',
    weight: 4,
    args: words(FILL, '1', fc.constantFrom('a', 'b', 'b'), upTo(70), fc.constantFrom('5', '90', '200', '900')),
  },
  { name: 'XDEL', weight: 1, args: words('a', list(words(upTo(60)), 1, 20)) },
  {
    name: 'XTRIM',
    weight: 8,
    args: weighted([
      [4, words(fc.constantFrom('a', 'b'), approximately(words('MAXLEN', '~', upTo(120))))],
      [2, words('b', approximately(words('MINID', '~', upTo(400))))],
      [1, words(fc.constantFrom('a', 'b'), 'MAXLEN', upTo(200))],
    ]),
  },
];

const START = `if redis.call('exists', KEYS[1]) == 1 then return 0 end
for i = 1, 6 do redis.call('xadd', KEYS[1], i, 'f', i) end
redis.call('xgroup', 'create', KEYS[1], 'g', 0)
redis.call('xreadgroup', 'group', 'g', 'alice', 'count', 1, 'streams', KEYS[1], '>')`;
const position = fc.oneof(upTo(8), fc.constantFrom('0', '$'));
const entriesRead = options(words('ENTRIESREAD', fc.oneof(upTo(8, -1), fc.constant('100'))));
const dumpOfRedis6 = fc
  .tuple(fc.subarray([1, 2, 3, 4, 5]), fc.integer({ min: 5, max: 6 }), fc.nat(7))
  .map((stream) => oldStreamDump(...stream).toString('latin1'));

/** Everything that moves `entries-read` and `lag`. */
const lagCommands: readonly CommandGenerator[] = [
  { name: 'EVAL', weight: 6, args: words(START, '1', key) },
  { name: 'XINFO', weight: 12, args: words('GROUPS', key) },
  { name: 'XADD', weight: 2, args: words(key, options(words('MAXLEN', upTo(4))), '7-*', 'f', 'v') },
  { name: 'XDEL', weight: 2, args: words(key, list(words(upTo(7, 1)), 1, 2)) },
  { name: 'XTRIM', weight: 2, args: words(key, fc.constantFrom('MAXLEN', 'MINID'), upTo(5)) },
  { name: 'XREADGROUP', weight: 5, args: words('GROUP', group, 'bob', 'COUNT', upTo(3, 1), 'STREAMS', key, '>') },
  { name: 'XGROUP', weight: 3, args: words(fc.constantFrom('CREATE', 'SETID'), key, group, position, entriesRead) },
  { name: 'XCLAIM', weight: 0.5, args: words(key, group, 'bob', '0', id, 'LASTID', upTo(8)) },
  {
    name: 'XSETID',
    weight: 1,
    args: words(key, upTo(9, 7), options(words('ENTRIESADDED', upTo(12)), words('MAXDELETEDID', upTo(7)))),
  },
  { name: 'RESTORE', weight: 1.5, args: words(key, '0', dumpOfRedis6, 'REPLACE') },
];

export const STREAM_TOPICS: readonly Topic[] = [
  { name: 'stream-references', servers: ['redis-8'], commands: referenceCommands, companions: ['XRANGE'] },
  { name: 'stream-lag', servers: ['redis-8'], commands: lagCommands, companions: [] },
  { name: 'stream-idempotence', servers: ['redis-8'], commands: idempotentCommands, companions: ['XLEN'] },
  { name: 'stream-trimming', servers: ['redis-8'], commands: trimmingCommands, companions: [] },
];
