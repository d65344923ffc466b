/** Commands and options of Redis 8.8 and Valkey 9.1, apart from those for streams and for the expiry of fields. */
import * as fc from 'fast-check';

import {
  floatText,
  integerText,
  key,
  list,
  maybe,
  options,
  pattern,
  timeMs,
  ttlSeconds,
  weighted,
  type Words,
  words,
} from './arguments.ts';
import { sha1 } from './scripts.ts';
import type { CommandGenerator, Topic } from './table.ts';
import { xxh3Hex } from '../../../../src/base/hashes.ts';

const VALUES = ['x', '12', '\xf0\x0f\xaa', '\x3c\xff\x55\x01\x02\x03\x04\x05\x06', ''];
/** Few, so that conditions often hold. */
const known = fc.constantFrom(...VALUES);
const digest = known.map((text) => xxh3Hex(Buffer.from(text, 'latin1')));
const byValue = words(fc.constantFrom('IFEQ', 'IFNE'), known);
const byDigest = words(fc.constantFrom('IFDEQ', 'IFDNE'), digest);
const member = fc.constantFrom('a', 'b', 'c', 'NX', 'NOSCORES');
const setKnown: CommandGenerator = { name: 'SET', weight: 5, args: words(key, known) };

function counted(each: Words, length: number): Words {
  return words(String(length), ...Array.from({ length }, () => each));
}

function someCounted(each: Words): Words {
  return fc.oneof(counted(each, 1), counted(each, 2), counted(each, 3));
}

const msetex: CommandGenerator = {
  name: 'MSETEX',
  weight: 2,
  args: words(someCounted(words(key, known)), options('NX', 'XX', 'KEEPTTL', words('EX', ttlSeconds))),
};

const counting = words(
  counted(words(key), 2),
  maybe(words('WEIGHTS', list(fc.constantFrom('2', '0', '-1.5', 'inf', '-inf'), 2, 2))),
  'AGGREGATE',
  fc.constantFrom('COUNT', 'count'),
);

const redisOptions: Topic = {
  name: 'redis-options',
  servers: ['redis-8'],
  commands: [
    setKnown,
    msetex,
    { name: 'SET', weight: 1, args: words(key, known, byValue, options('GET', 'KEEPTTL', 'NX', 'XX')) },
    // With GET, Redis does not report a digest that damage has made invalid (docs/reference/differences.md).
    { name: 'SET', weight: 1, args: words(key, known, byDigest, options('KEEPTTL', 'NX', 'XX')) },
    { name: 'DELEX', weight: 1, args: words(key, maybe(fc.oneof(byValue, byDigest, words('IFDEQ', 'abc')))) },
    { name: 'DIGEST', weight: 1, args: words(key) },
    {
      name: 'INCREX',
      weight: 2,
      args: words(
        key,
        maybe(fc.oneof(words('BYINT', integerText), words('BYFLOAT', floatText))),
        options(
          words('LBOUND', integerText),
          words('UBOUND', integerText),
          'SATURATE',
          words('PXAT', timeMs),
          'PERSIST',
          'ENX',
        ),
      ),
    },
    { name: 'BITOP', weight: 5, args: words(fc.constantFrom('DIFF', 'diff1', 'ANDOR', 'ONE'), key, list(key, 1, 4)) },
  ],
  companions: ['GET', 'TTL'],
};

const redisAggregates: Topic = {
  name: 'aggregate-count',
  servers: ['redis-8'],
  commands: ['ZUNION', 'ZINTER'].flatMap((name) => [
    { name, weight: 3, args: words(counting, 'WITHSCORES') },
    { name: `${name}STORE`, weight: 2, args: words(key, counting) },
  ]),
  companions: ['ZADD', 'SADD', 'ZRANGE'],
};

const SCRIPTS = ["return server.call('get', KEYS[1])", 'return {server == redis, server.sha1hex(KEYS[1])}'];
const LIBRARY = "#!lua name=lib\nserver.register_function('f', function(keys) return server.call('get', keys[1]) end)";

const clientFilter = words(
  fc
    .tuple(
      fc.constantFrom('', 'NOT-'),
      fc.constantFrom('ID', 'TYPE', 'USER', 'NAME', 'FLAGS', 'DB', 'CAPA', 'IP', 'LIB-VER', 'IDLE', 'MAXAGE', 'SKIPME'),
    )
    .map((parts) => parts.join('')),
  fc.constantFrom('1', '16', 'primary', 'default', 'r', 'Nx', 'yes', ''),
);
const logType = fc.constantFrom('slow', 'LARGE-REQUEST', 'large-reply', 'large');

const valkeyOptions: Topic = {
  name: 'valkey-options',
  servers: ['valkey-9'],
  commands: [
    setKnown,
    { name: 'DELIFEQ', weight: 2, args: words(key, known) },
    {
      name: 'HSETEX',
      weight: 6,
      args: words(
        key,
        fc.constantFrom('NX', 'xx'),
        maybe(fc.constantFrom('FNX', 'FXX', 'XX')),
        'FIELDS',
        someCounted(words(member, known)),
      ),
    },
    { name: 'ZADD', weight: 3, args: words(key, '1', member) },
    { name: 'ZSCAN', weight: 3, args: words(key, '0', 'NOSCORES', options(words('MATCH', pattern))) },
    { name: 'EVAL', weight: 2, args: words(fc.constantFrom(...SCRIPTS), '1', key) },
    { name: 'SCRIPT', weight: 1, args: words('SHOW', fc.constantFrom(...SCRIPTS.map(sha1), 'abc')) },
    { name: 'FUNCTION', weight: 0.5, args: words('LOAD', fc.constant(LIBRARY)) },
    { name: 'CLIENT', weight: 3, args: words('LIST', list(clientFilter, 1, 2)) },
    { name: 'CLIENT', weight: 0.5, args: words('CAPA', fc.constantFrom('redirect', 'other')) },
    {
      name: 'COMMANDLOG',
      weight: 1,
      args: words(fc.constantFrom(['LEN'], ['RESET'], ['GET', '1'], ['GET', '-2']), logType),
    },
  ],
  companions: ['HGETALL', 'DEL'],
};

const position = words(
  fc.integer({ min: -2_000, max: 2_000 }).map((hundredths) => String(hundredths / 100)),
  fc.integer({ min: 3_000, max: 6_000 }).map((hundredths) => String(hundredths / 100)),
);
const polygon = words(
  'BYPOLYGON',
  weighted([
    [8, counted(position, 3)],
    [8, counted(position, 6)],
    [1, counted(position, 2)],
  ]),
);
const place = fc.integer({ min: 1, max: 40 }).map((number) => `p${number}`);

const polygons: Topic = {
  name: 'polygons',
  servers: ['valkey-9'],
  commands: [
    { name: 'GEOADD', weight: 3, args: words('places', list(words(position, place), 4, 8)) },
    {
      name: 'GEOSEARCH',
      weight: 4,
      args: words(
        'places',
        polygon,
        options('ASC', 'DESC', words('COUNT', '2'), 'WITHDIST', 'WITHHASH', words('FROMMEMBER', place)),
      ),
    },
    {
      name: 'GEOSEARCHSTORE',
      weight: 1,
      args: words('found', 'places', polygon, options('DESC', words('COUNT', '2'))),
    },
    { name: 'ZRANGE', weight: 1, args: words('found', '0', '-1', 'WITHSCORES') },
  ],
  companions: [],
};

/** In the slots 15495, 3300 and 0, and in 16383. */
const slotKey = fc.constantFrom('a', '{a}1', '{a}2', 'b', '{b}1', '{06S}', '{6ZJ}');
const slot = weighted([
  [8, fc.constantFrom('15495', '3300', '0', '16383')],
  [1, fc.constantFrom('16384', '-1', 'x')],
]);
const slotCommands: readonly CommandGenerator[] = [
  { name: 'SETNX', weight: 5, args: words(slotKey, 'x') },
  { name: 'GETDEL', weight: 1, args: words(slotKey) },
  { name: 'CLUSTER', weight: 2, args: words('COUNTKEYSINSLOT', slot) },
  { name: 'CLUSTER', weight: 2, args: words('GETKEYSINSLOT', slot, fc.constantFrom('100', '100', '1', '0', '-1')) },
  {
    name: 'CLUSTER',
    weight: 2,
    args: words(
      'SLOT-STATS',
      fc.oneof(
        words(
          'SLOTSRANGE',
          fc.constantFrom(['3299', '3301'], ['15495', '15495'], ['16380', '16383'], ['2', '1'], ['0', '16384']),
        ),
        words(
          'ORDERBY',
          fc.constantFrom('key-count', 'KEY-COUNT', 'cpu-usec'),
          // Without a limit the reply has all slots, which takes long to compare.
          words('LIMIT', fc.constantFrom('2', '5', '0')),
          options('ASC', 'DESC'),
        ),
      ),
    ),
  },
];
/** Valkey answers the cursor 0 with another cursor and no keys, so these begin at a slot, and read all in one call. */
const clusterScan: CommandGenerator = {
  name: 'CLUSTERSCAN',
  weight: 4,
  args: words(
    fc.constantFrom('0-{06S}-0', '0-{a}-0', '0-{b}-0', '5'),
    'COUNT',
    '100000',
    options(
      words('SLOT', slot),
      words('MATCH', fc.constantFrom('*1', '?')),
      words('TYPE', fc.constantFrom('string', 'list')),
    ),
  ),
};

export const NEWER_OPTION_TOPICS: readonly Topic[] = [
  redisOptions,
  redisAggregates,
  valkeyOptions,
  polygons,
  { name: 'slots', servers: ['redis-8'], isClusterMode: true, commands: slotCommands, companions: [] },
  {
    name: 'cluster-scan',
    servers: ['valkey-9'],
    isClusterMode: true,
    commands: [...slotCommands, clusterScan],
    companions: [],
  },
];
