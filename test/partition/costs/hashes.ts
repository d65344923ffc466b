import { type CaseGroup, casesOn, filling, type Fixture } from './case.ts';

const hash: Fixture = { name: 'a hash', build: (size) => filling('HSET k', size, (i) => [`field${i}`, '1']) };

const expiringHash: Fixture = {
  name: 'a hash whose fields expire',
  build: (size) =>
    Array.from({ length: size / 50 }, (_, part) => [
      ...`HSETEX k EX ${1_000 + part} FIELDS 50`.split(' '),
      ...Array.from({ length: 50 }, (_, i) => [`field${50 * part + i}`, '1']).flat(),
    ]),
};

const onAnyHash = [
  'HSET k new$run 1',
  'HMSET k field1 2 field2 3',
  'HSETNX k new$run 1',
  'HGET k field$middle',
  'HMGET k field1 absent',
  'HEXISTS k field1',
  'HSTRLEN k field1',
  'HLEN k',
  'HINCRBY k field3 1',
  'HINCRBYFLOAT k field4 0.5',
  { request: 'HDEL k new', before: ['HSET k new 1'] },
  'HSCAN k 0',
  'HRANDFIELD k',
  'HRANDFIELD k 5 WITHVALUES',
  'HRANDFIELD k -5',
];

export const hashCases: CaseGroup = {
  cases: [
    ...casesOn(hash, onAnyHash),
    ...casesOn(expiringHash, [
      ...onAnyHash,
      ...['HEXPIRE k 9000', 'HPEXPIRE k 9000000', 'HEXPIREAT k 1800000000', 'HPEXPIREAT k 1800000000000'].map(
        (head) => `${head} FIELDS 1 field5`,
      ),
      ...['HTTL', 'HPTTL', 'HEXPIRETIME', 'HPEXPIRETIME'].map((name) => `${name} k FIELDS 1 field6`),
      { request: 'HPERSIST k FIELDS 1 field7', before: ['HEXPIRE k 9000 FIELDS 1 field7'] },
      { request: 'HGETDEL k FIELDS 1 new', before: ['HSETEX k EX 10 FIELDS 1 new 1'] },
      'HGETEX k EX 9000 FIELDS 1 field8',
      'HSETEX k EX 9000 FIELDS 1 new$run 1',
      ...['HLEN k', 'HRANDFIELD k'].map((request) => ({
        request,
        before: ['HSETEX k PX 100 FIELDS 1 brief 1'],
        waitMs: 200,
      })),
    ]),
  ],
  dependOnSize: ['HGETALL', 'HKEYS', 'HVALS'],
};
