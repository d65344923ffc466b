/**
 * A batch predicts and fetches the keys and elements of all its members together, and evaluates them on partial
 * collections. A key's first character is its partition.
 */
import { strict as assert } from 'node:assert';
import { dataCommandsByName } from '../../src/commands/index.ts';
import { createScriptCommands } from '../../src/commands/scripts/scripts.ts';
import { PART_BYTES_MAX } from '../../src/partition/limits.ts';
import type { ScriptHost } from '../../src/scripting/host.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { createTestHost } from '../scripting/script-client.ts';
import { addSpecs, Partitions, shown } from './partitions.ts';

type Argv = readonly string[];

const MANY = 200;
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

const QUEUE = ['5', '1id', '2wait', '3active', '1events', '2delayed'];
const JOB = `local function job(id) return (id % 3 + 1) .. 'job' .. id end `;
const ADD = `${JOB} local id = redis.call('INCR', KEYS[1])
  redis.call('HSET', job(id), 'data', id)
  redis.call('LPUSH', KEYS[2], id)
  redis.call('XADD', KEYS[4], 'MAXLEN', '~', ${MANY}, '*', 'added', id)
  return id`;
const TAKE = `${JOB} if #redis.call('ZRANGEBYSCORE', KEYS[5], 0, 10, 'LIMIT', 0, 1000) > 0 then return 'due' end
  local id = redis.call('RPOPLPUSH', KEYS[2], KEYS[3])
  redis.call('ZADD', KEYS[5], 1000 + id, id)
  redis.call('XADD', KEYS[4], '*', 'active', id)
  return tonumber(redis.call('HGET', job(id), 'data'))`;

describe('a batch on large collections', () => {
  let host: ScriptHost;
  let world: Partitions;
  let runCount = 0;

  before(async () => {
    host = await createTestHost();
  });

  beforeEach(async () => {
    const run: ScriptHost['run'] = (...script) => {
      runCount++;
      return host.run(...script);
    };
    const commandOf = (name: string) => dataCommandsByName.get(name);
    addSpecs(createScriptCommands({ host: { run }, bodyOf: () => undefined, commandOf }));
    world = await Partitions.create();
  });

  afterEach(() => {
    assert.deepEqual(world.failures, []);
  });

  const count = (pattern: RegExp): number => world.lines.filter((line) => pattern.test(line)).length;

  /** Runs the requests as one batch, behind a request that has the key `1id`. */
  async function inBatch(requests: readonly (readonly Argv[])[]): Promise<readonly string[]> {
    world.lines.length = 0;
    runCount = 0;
    const started = [
      [
        ['INCRBY', '1id', '0'],
        ['DEL', '2none'],
      ],
      ...requests,
    ].map((calls) => world.start(...calls));
    const replies: string[] = [];
    for (const reply of started) replies.push(await world.settled(reply));
    return replies.slice(1);
  }

  async function fillQueue(): Promise<void> {
    await world.ask('ZADD', '2delayed', ...times(MANY, (i) => [`${5_000 + i}`, `later${i}`]).flat());
    for (let i = 0; i < 2; i++) await inBatch(times(MANY / 2, () => [['EVAL', ADD, ...QUEUE]]));
  }

  for (const size of [10, 100]) {
    it(`adds ${size} jobs with two runs of each script and at most two rounds`, async () => {
      await fillQueue();
      assert.deepEqual(
        await inBatch(times(size, () => [['EVAL', ADD, ...QUEUE]])),
        times(size, (i) => `:${MANY + i + 1}`),
      );
      assert.deepEqual([count(/COMMIT/), count(/CALL/)], [2, 0]);
      assert.ok(count(/^1 PARTS/) <= 2 && runCount <= 2 * size + 1, `${runCount} runs: ${world.lines.join('\n')}`);
    });

    it(`takes ${size} jobs in a constant number of rounds and runs`, async () => {
      await fillQueue();
      assert.deepEqual(
        await inBatch(times(size, () => [['EVAL', TAKE, ...QUEUE]])),
        times(size, (i) => `:${i + 1}`),
      );
      assert.deepEqual([count(/COMMIT/), count(/CALL/)], [2, 0]);
      assert.ok(count(/^2 PARTS/) <= 2 && runCount <= 3 * size + 2, `${runCount} runs: ${world.lines.join('\n')}`);
    });
  }

  it('does not use elements of a collection that has changed since it was locked', async () => {
    await world.ask('HSET', '2h', ...times(MANY, (i) => [`f${i}`, '0']).flat());
    world.interfere = async ({ line, run }) => {
      if (!line.startsWith('2 PARTS')) return run();
      world.interfere = () => undefined;
      await world.leader(2).takeOver();
      await world.submit(2, ['HSET', '2h', 'f1', '10']);
      return run();
    };
    const add = (field: string): readonly Argv[] => [
      ['HINCRBY', '2h', field, '1'],
      ['INCR', '1id'],
    ];
    assert.deepEqual(await inBatch([add('f0'), add('f1')]), ['*2 :1 :1', '*2 :11 :2']);
  });

  it('reads ahead only a limited number of bytes', async () => {
    const long = 'x'.repeat(PART_BYTES_MAX / 4);
    await world.ask('RPUSH', '2l', ...times(20, (i) => `${long}${i}`));
    // Without its second element, the list is read by ranges.
    await world.ask('LREM', '2l', '1', `${long}1`);
    let bytesMax = 0;
    world.interfere = async ({ line, run }) => {
      const answer = await run();
      if (line.includes('PARTS')) bytesMax = Math.max(bytesMax, shown(answer).length);
      return answer;
    };
    const replies = await inBatch(
      times(8, () => [
        ['LPOP', '2l'],
        ['INCR', '1id'],
      ]),
    );
    assert.deepEqual(
      replies.map((reply) => /x(\d+)/.exec(reply)?.[1]),
      ['0', '2', '3', '4', '5', '6', '7', '8'],
    );
    assert.ok(bytesMax > PART_BYTES_MAX / 2 && bytesMax < PART_BYTES_MAX + 1_000, `${bytesMax} bytes`);
  });

  it('sends a new large collection along with a remote call that uses it', async () => {
    await world.ask('SADD', '2s', ...times(MANY, (i) => `m${i}`));
    const members = times(MANY, (i) => `m${i + MANY / 2}`);
    const reply = await world.run(['INCR', '1id'], ['SADD', '2new', ...members], ['SINTERCARD', '2', '2s', '2new']);
    assert.equal(reply, `*3 :1 :${MANY} :${MANY / 2}`);
    assert.equal(count(/CALL/), 1);
  });

  for (const seed of times(Number(process.env['TEST_SEED_COUNT'] ?? 3), (i) => i + 1))
    it(`answers as one partition would (seed ${seed})`, async () => {
      const random = new SeededRandom(seed);
      const draw = commandDrawer(random);
      // The twin of each key is in the third partition, which evaluates the commands by itself.
      const twin = (argv: Argv): Argv => argv.map((word) => (/^[12][a-z]+$/.test(word) ? `3${word}` : word));
      const ask = (argv: Argv): Promise<string> =>
        world.settled(world.submit(world.groupOf(argv.find((word) => /^\d/.test(word)) ?? ''), argv));
      const perhapsInScript = (argv: Argv): Argv =>
        argv[1] === '1id' || random.chance(0.5) ? argv : ['EVAL', 'return redis.pcall(unpack(ARGV))', '0', ...argv];
      for (const argv of FILLING) for (const one of [argv, twin(argv)]) await ask(one);
      for (let round = 0; round < 4; round++) {
        const requests = times(1 + random.below(12), () => [...times(1 + random.below(4), draw), ['INCR', '1id']]);
        const expected: string[] = [];
        for (const calls of requests) {
          const replies = await Promise.all([...calls.map((argv) => world.submit(3, twin(argv))), world.settle()]);
          expected.push(shown(replies.slice(0, -1)));
        }
        const replies = await inBatch(requests.map((calls) => calls.map(perhapsInScript)));
        // Lua has only one kind of null.
        const alike = (reply: string): string => reply.replaceAll('*-1', '$-1');
        assert.deepEqual(replies.map(alike), expected.map(alike), JSON.stringify(requests));
      }
      for (const argv of READING) assert.equal(await ask(argv), await ask(twin(argv)));
    });
});

const FILLING: readonly Argv[] = [
  ['RPUSH', '1l', ...times(140, (i) => `e${i}`)],
  ['RPUSH', '2l', ...times(140, (i) => `e${i}`)],
  ['HSET', '2h', ...times(140, (i) => [`e${i}`, `${i}`]).flat()],
  ['SADD', '1s', ...times(140, (i) => `e${i}`)],
  ['SADD', '2s', ...times(140, (i) => `e${2 * i}`)],
  ['ZADD', '2z', ...times(140, (i) => [`${i >> 1}`, `e${i}`]).flat()],
  ...times(30, (i) => ['XADD', '1x', `${i + 1}-0`, 'field', 'x'.repeat(40)]),
  ['XGROUP', 'CREATE', '1x', 'g', '0'],
];

const READING: readonly Argv[] = [
  ['LRANGE', '1l', '0', '-1'],
  ['LRANGE', '2l', '0', '-1'],
  ['HMGET', '2h', ...times(160, (i) => `e${i}`)],
  ['HLEN', '2h'],
  ['SORT', '1s', 'ALPHA'],
  ['SORT', '2s', 'ALPHA'],
  ['ZRANGE', '2z', '0', '-1', 'WITHSCORES'],
  ['XRANGE', '1x', '-', '+'],
  ['XPENDING', '1x', 'g'],
];

function commandDrawer(random: SeededRandom): () => Argv {
  const below = (end: number): string => `${random.below(end)}`;
  const e = (): string => `e${random.chance(0.7) ? below(8) : below(160)}`;
  const list = (): string => random.pick(['1l', '2l']);
  const side = (): string => random.pick(['LEFT', 'RIGHT']);
  const count = (): string => (random.chance(0.05) ? '150' : below(12));
  let lastId = 30;
  const kinds: readonly (() => Argv)[] = [
    () => [random.pick(['LPUSH', 'RPUSH']), list(), e(), e()],
    () => [random.pick(['LPOP', 'RPOP']), list(), count()],
    () => ['LMOVE', list(), list(), side(), side()],
    () => ['LREM', list(), random.pick(['1', '-1', '0']), e()],
    () => ['LINSERT', list(), 'AFTER', e(), e()],
    () => ['LRANGE', list(), '0', count()],
    () => ['LSET', list(), random.pick(['0', '-2', '70']), e()],
    () => ['LTRIM', list(), below(3), '-2'],
    () => ['HINCRBY', '2h', e(), '1'],
    () => ['HSET', '2h', e(), '1', e(), 'x'],
    () => [random.pick(['HDEL', 'HMGET']), '2h', e(), e()],
    () => [random.pick(['SADD', 'SREM', 'SMISMEMBER']), random.pick(['1s', '2s']), e(), e()],
    () => ['SMOVE', '1s', '2s', e()],
    () => ['SINTERCARD', '2', '1s', '2s'],
    () => ['ZADD', '2z', below(80), e(), below(5), e()],
    () => [random.pick(['ZPOPMIN', 'ZPOPMAX']), '2z', count()],
    () => [random.pick(['ZREM', 'ZRANK', 'ZSCORE']), '2z', e()],
    () => ['ZRANGEBYSCORE', '2z', below(4), below(40), 'LIMIT', '0', count()],
    () => ['ZREVRANGE', '2z', '0', count(), 'WITHSCORES'],
    () => ['ZREMRANGEBYSCORE', '2z', '-inf', below(6)],
    () => ['XADD', '1x', 'MAXLEN', `${25 + random.below(20)}`, `${++lastId}-0`, 'field', e()],
    () => [
      random.pick(['XRANGE', 'XREVRANGE']),
      '1x',
      ...random.pick([
        ['-', '+'],
        ['+', '-'],
        [below(40), '+'],
      ]),
      'COUNT',
      count(),
    ],
    () => ['XDEL', '1x', `${below(lastId)}-0`],
    () => ['XCLAIM', '1x', 'g', 'me', '0', `${below(lastId)}-0`, 'FORCE', 'JUSTID'],
    () => ['XACK', '1x', 'g', `${below(lastId)}-0`],
    () => [random.pick(['PERSIST', 'LLEN', 'ZCARD']), random.pick(['1l', '2z'])],
    () => ['EXPIRE', random.pick(['1l', '2z']), '1000', 'NX'],
    () => (random.chance(0.2) ? ['DEL', random.pick(['2l', '2z', '2s'])] : ['HLEN', '2h']),
  ];
  return () => random.pick(kinds)();
}
