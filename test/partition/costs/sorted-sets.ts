import { type CaseGroup, casesOn, filling, type Fixture } from './case.ts';

/** The first command that needs the order builds it in memory. */
const ORDER = 'ZRANGE k 0 0';

const sortedSet: Fixture = {
  name: 'a sorted set',
  build: (size) => [...filling('ZADD k', size, (i) => [String(i), `member${i}`]), ORDER],
};

const retainedSet: Fixture = {
  ...sortedSet,
  name: 'a sorted set whose old versions are retained',
  retainsVersions: true,
};

const names: Fixture = {
  name: 'a sorted set whose members have one score',
  build: (size) => [...filling('ZADD k', size, (i) => ['0', `member${i}`]), ORDER],
};

/** Only three members are near the searched position. */
const places: Fixture = {
  name: 'a geospatial index',
  build: (size) => [
    ...filling('GEOADD k', size, (i) => [String(i % 100), String(Math.floor(i / 100) / 10), `place${i}`]),
    'GEOADD k -70 -30 a -70.001 -30 b -70 -30.001 c',
    ORDER,
  ],
};

const lowest = ['ZADD k -2 a -1 b'];
const highest = ['ZADD k 1e9 y 2e9 z'];
const few = ['ZADD few 1 member1 2 absent'];

export const sortedSetCases: CaseGroup = {
  cases: [
    ...casesOn(sortedSet, [
      'ZADD k $middle new$run',
      'ZINCRBY k 1 member9',
      { request: 'ZREM k a', before: lowest },
      'ZCARD k',
      'ZSCORE k member1',
      'ZMSCORE k member1 absent',
      'ZSCAN k 0',
      'ZRANDMEMBER k',
      'ZRANDMEMBER k 5 WITHSCORES',
      'ZRANGE k 0 9',
      'ZRANGE k -10 -1',
      'ZREVRANGE k 0 9',
      'ZRANGE k $middle +inf BYSCORE LIMIT 0 5',
      'ZRANGEBYSCORE k $middle +inf LIMIT 0 5',
      'ZREVRANGEBYSCORE k $middle -inf LIMIT 0 5',
      'ZRANGESTORE result k 0 9',
      'ZCOUNT k 10 20',
      ...[
        'ZPOPMIN k',
        'BZPOPMIN k 0',
        'ZMPOP 1 k MIN COUNT 2',
        'ZREMRANGEBYRANK k 0 1',
        'ZREMRANGEBYSCORE k -inf (0',
      ].map((request) => ({ request, before: lowest })),
      ...['ZPOPMAX k 2', 'BZPOPMAX k 0', 'BZMPOP 0 1 k MAX'].map((request) => ({ request, before: highest })),
      // The cost of an intersection is that of its smallest source.
      ...['ZINTER 2 k few', 'ZINTERCARD 2 k few', 'ZINTERSTORE result 2 k few'].map((request) => ({
        request,
        before: few,
      })),
    ]),
    ...casesOn(sortedSet, [
      ...['ZRANK k m', 'ZREVRANK k m'].map((request) => ({ request, before: ['ZADD k $middle m'] })),
      'ZCOUNT k $middle +inf',
      'ZRANGE k $middle $middle',
      'ZREVRANGE k $middle $middle',
      'ZRANGESTORE result k $middle $middle',
      'ZRANGEBYSCORE k -inf +inf LIMIT $middle 5',
      'ZREVRANGEBYSCORE k +inf -inf LIMIT $middle 5',
      { request: 'ZREMRANGEBYRANK k $middle $middle', after: ['ZADD k $middle new$run'] },
    ]),
    ...casesOn(names, [
      'ZLEXCOUNT k [member5 +',
      'ZRANGEBYLEX k - + LIMIT $middle 5',
      'ZREVRANGEBYLEX k + - LIMIT $middle 5',
    ]),
    ...casesOn(names, [
      'ZRANGEBYLEX k [member5 + LIMIT 0 5',
      'ZREVRANGEBYLEX k [member5 - LIMIT 0 5',
      'ZLEXCOUNT k [member1 [member10',
      { request: 'ZREMRANGEBYLEX k [a [b', before: ['ZADD k 0 a 0 b'] },
    ]),
    ...casesOn(retainedSet, ['ZRANGE k 0 9', 'ZRANK k member99', { request: 'ZPOPMIN k', before: lowest }]),
    ...casesOn(places, [
      'GEOADD k 10 10 new$run',
      'GEODIST k a b',
      'GEOHASH k a',
      'GEOPOS k a',
      'GEOSEARCH k FROMMEMBER a BYRADIUS 1 km',
      'GEOSEARCHSTORE result k FROMLONLAT -70 -30 BYBOX 1 1 km',
      'GEORADIUS k -70 -30 1 km',
      'GEORADIUS_RO k -70 -30 1 km',
      'GEORADIUSBYMEMBER k a 1 km',
      'GEORADIUSBYMEMBER_RO k a 1 km',
    ]),
  ],
  dependOnSize: ['ZUNION', 'ZUNIONSTORE', 'ZDIFF', 'ZDIFFSTORE'],
};
