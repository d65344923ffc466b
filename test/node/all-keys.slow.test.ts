/**
 * KEYS, SCAN, RANDOMKEY, DBSIZE, flushes and SWAPDB within EXEC and scripts, on complete nodes with several partitions.
 */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import type { SettingValues } from '../../src/config/settings.ts';
import type { RunningNode } from '../../src/node/compose.ts';
import { allKeysTooLarge, allKeysTooLong } from '../../src/resp/errors.ts';
import { ErrorReply, NULL_ARRAY, OK, type Reply } from '../../src/resp/reply.ts';
import { READ_BYTES_MAX } from '../../src/txn/limits.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';
import { TEST_SEED } from '../support/seed.ts';

type Call = readonly string[];

const THREE = ['n1', 'n2', 'n3'];
const KEYS = ['a', 'b', 'c', 'd', 'e'];
/** Goes through the keys that match ARGV[1], in pages of ARGV[2]; `%s` is what it does with each `page`. */
const SCAN_LOOP = `local cursor, result = '0', {}
  repeat
    local reply = redis.call('SCAN', cursor, 'MATCH', ARGV[1], 'COUNT', ARGV[2])
    local page = reply[2]
    cursor = reply[1]
    %s
  until cursor == '0'
  return result`;

const running: { readonly world: SmallCluster; readonly nodes: readonly RunningNode[] }[] = [];

async function open(
  values: Partial<SettingValues> = {},
  { members = ['n1'], latencyMs = 0, builds = {} } = {},
): Promise<{ readonly world: SmallCluster; readonly client: TestClient; readonly nodes: readonly RunningNode[] }> {
  const world = new SmallCluster({ members, latencyMs, builds, values: { partitions: 8, ...values } });
  const nodes: RunningNode[] = [];
  for (const name of members) nodes.push(await world.start(name));
  await world.ready(...nodes);
  running.push({ world, nodes });
  return { world, nodes, client: await world.client('n1') };
}

async function exec(client: TestClient, ...calls: readonly Call[]): Promise<Reply> {
  for (const call of [['MULTI'], ...calls]) await client.call(...call);
  return client.call('EXEC');
}

async function fill(client: TestClient, keys: readonly string[], value = 'x'): Promise<void> {
  assert.deepEqual(await client.call('MSET', ...keys.flatMap((key) => [key, value])), OK);
}

function isApplied({ cluster }: RunningNode): boolean {
  return cluster.replicaStatus().every(({ appliedIndex, lastIndex }) => appliedIndex === lastIndex);
}

function names(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}

function sorted(reply: Reply | undefined): string[] {
  assert.ok(Array.isArray(reply), JSON.stringify(reply));
  return (reply as string[]).toSorted();
}

describe('commands about all keys, within a transaction over several partitions', function () {
  this.timeout(120_000);

  afterEach(async () => {
    for (const { world, nodes } of running.splice(0)) {
      assert.deepEqual(world.failures, []);
      await Promise.all(nodes.map((node) => world.finished(node.close(0))));
    }
  });

  it('leave a script to follow more keys than it could restart for', async () => {
    const { client } = await open();
    const keys = names('link', 1_101);
    await client.call('MSET', ...keys.slice(1).flatMap((next, i) => [`link${i}`, next]));
    const script = `local count, key = redis.call('DBSIZE'), 'link0'
      for i = 1, count do key = redis.call('GETDEL', key) end
      return {key, redis.call('DBSIZE')}`;
    assert.deepEqual(await client.call('EVAL', script, '0'), ['link1100', 0]);
  });

  it('show the same time for all keys, also to a script that was suspended', async () => {
    const { client } = await open({}, { members: THREE, latencyMs: 5 });
    const keys = names('k', 100);
    const atMs = Number((await client.call('TIME'))[0]) * 1_000 + 600_000;
    await exec(client, ...keys.map((key, i) => ['SET', key, `k${i + 1}`, 'PXAT', `${atMs}`]));
    const script = `redis.call('DBSIZE') local key, ttls = 'k0', {}
      for i = 1, 100 do ttls[i] = redis.call('PTTL', key) key = redis.call('GET', key) end
      return ttls`;
    const ttls = (await client.call('EVAL', script, '0')) as number[];
    // Each partition keeps the time at which it was locked.
    assert.ok(Math.max(...ttls) - Math.min(...ttls) < 100, ttls.join(' '));
  });

  it('cover all partitions, whichever keys a script declares', async () => {
    const { client } = await open();
    await fill(client, KEYS);
    for (const keys of [[], ['a'], KEYS]) {
      for (const name of ['EVAL', 'EVAL_RO']) {
        const run = (call: string): Promise<Reply> =>
          client.call(name, `return redis.pcall(${call})`, String(keys.length), ...keys);
        assert.equal(await run(`'DBSIZE'`), KEYS.length);
        assert.deepEqual(sorted(await run(`'KEYS', '*'`)), KEYS);
        assert.ok(KEYS.includes((await run(`'RANDOMKEY'`)) as string));
        const [cursor, page] = (await run(`'SCAN', '0'`)) as Reply[];
        assert.deepEqual([cursor, sorted(page)], ['0', KEYS]);
      }
    }
  });

  it(`answer as they do on one partition, and leave the same keys (SEED=${TEST_SEED})`, async () => {
    // Random transactions and scripts go to both. The elements of `BIG` make a collection that does not travel.
    const BIG = names('a member that is rather long ', 150);
    const key = fc.constantFrom(...KEYS, '{a}1', '{a}2', '');
    const database = fc.constantFrom('0', '1', '2');
    const words = (...parts: readonly (string | fc.Arbitrary<string>)[]): fc.Arbitrary<Call> =>
      fc.tuple(...parts.map((part) => (typeof part === 'string' ? fc.constant(part) : part)));
    const listing = SCAN_LOOP.replace(`ARGV[2])`, `ARGV[2], unpack(ARGV, 3))`).replace(
      '%s',
      'for _, key in ipairs(page) do table.insert(result, key) end table.sort(result)',
    );
    const pattern = fc.constantFrom('*', '{a}*', '[a-c]');
    const plain = fc.oneof(
      words('SET', key, 'x'),
      words('INCR', key),
      words('DEL', key, key),
      words('RENAME', key, key),
      words('MOVE', key, database),
      words('COPY', key, key, 'DB', database),
      words('SADD', key, ...BIG),
      words('SREM', key, fc.constantFrom(...BIG)),
      words('SCARD', key),
      words('SELECT', database),
      words('DBSIZE'),
      words('KEYS', pattern),
      fc.oneof(words('FLUSHDB'), words('FLUSHALL'), words('SWAPDB', database, database), words('SWAPDB', '0', '1')),
    );
    const scan = fc.oneof(
      words('EVAL', listing, '0', pattern, fc.constantFrom('1', '2', '10')),
      words('EVAL', listing, '0', '*', '1', 'TYPE', 'set'),
    );
    const request = fc.oneof(
      fc.record({ isScript: fc.constant(false), calls: fc.array(fc.oneof(plain, plain, scan), { maxLength: 10 }) }),
      fc.record({ isScript: fc.constant(true), calls: fc.array(plain, { maxLength: 10 }) }),
    );
    const clients = [(await open({ partitions: 1 })).client, (await open()).client];
    const both = async (run: (client: TestClient) => Promise<Reply>): Promise<void> => {
      const replies: unknown[] = [];
      for (const client of clients) {
        const reply = (await run(client)) as Reply[];
        replies.push(Array.isArray(reply) ? reply.map((one) => (Array.isArray(one) ? sorted(one) : one)) : reply);
      }
      assert.deepEqual(replies[1], replies[0]);
    };
    const scriptOf = (calls: readonly Call[]): string =>
      `return {${calls.map((call) => `(redis.pcall(${call.map((word) => `'${word}'`).join()}))`).join()}}`;
    const property = fc.property(fc.array(request, { minLength: 3, maxLength: 8 }), async (requests) => {
      await both((client) => client.call('FLUSHALL'));
      for (const { isScript, calls } of requests) {
        await both((client) => (isScript ? client.call('EVAL', scriptOf(calls), '0') : exec(client, ...calls)));
      }
      for (const number of ['2', '1', '0']) {
        await both((client) => client.call('SELECT', number));
        await both((client) => client.call('DBSIZE'));
        await both(async (client) => [await client.call('KEYS', '*')]);
        for (const name of KEYS) await both((client) => exec(client, ['GET', name], ['SCARD', name]));
      }
    });
    await fc.assert(property, { numRuns: Number(process.env['RUNS'] ?? 20) });
  });

  it('let a script read and delete many more keys than it could fetch one by one', async () => {
    const { client } = await open({}, { members: THREE });
    await fill(client, [...names('sum:', 3_000), ...names('other:', 10)], '2');
    const script = `local keys, sum = redis.call('KEYS', 'sum:*'), 0
      table.sort(keys)
      for _, key in ipairs(keys) do sum = sum + redis.call('GET', key) + redis.call('DEL', key) end
      return {sum, redis.call('DBSIZE')}`;
    assert.deepEqual(await client.call('EVAL', script, '0'), [9_000, 10]);
    assert.equal(await client.call('DBSIZE'), 10);
  });

  it('give a loop over SCAN each key once, in pages of COUNT, also within one slot', async () => {
    const { client } = await open();
    const keys = [...names('{tag}', 1_500), ...names('k', 1_500)];
    await fill(client, keys, '0');
    const counting = SCAN_LOOP.replace(
      '%s',
      `assert(#page <= 2) for _, key in ipairs(page) do redis.call('INCR', key) end`,
    );
    assert.deepEqual(await client.call('EVAL', counting, '0', '*', '2'), []);
    assert.deepEqual(new Set((await client.call('MGET', ...keys)) as string[]), new Set(['1']));
    const deleting = SCAN_LOOP.replace('%s', `if #page > 0 then redis.call('DEL', unpack(page)) end`);
    assert.deepEqual(await client.call('EVAL', deleting, '0', '{tag}*', '10'), []);
    assert.equal(await client.call('DBSIZE'), 1_500);
  });

  it('share their cursors with SCAN outside, also after SWAPDB', async () => {
    const { world, client, nodes } = await open();
    const keys = [...names('{tag}', 30), ...names('k', 30)];
    await fill(client, keys);
    // After a key that LevelDB does not have yet, SCAN reads its slot again.
    await world.time.until(() => nodes.every(isApplied));
    await client.call('SWAPDB', '0', '1');
    await client.call('SELECT', '1');
    const seen: string[] = [];
    const twoPages = `local one = redis.call('SCAN', ARGV[1], 'COUNT', 2)
      if one[1] == '0' then return one end
      local two = redis.call('SCAN', one[1], 'COUNT', 2)
      for _, key in ipairs(one[2]) do table.insert(two[2], key) end
      return two`;
    for (let [cursor, turn] = ['0', 0]; turn === 0 || cursor !== '0'; turn++) {
      const call = turn % 2 === 0 ? ['EVAL', twoPages, '0', cursor] : ['SCAN', cursor, 'COUNT', '2'];
      const [next, page] = (await client.call(...call)) as [string, string[]];
      seen.push(...page);
      cursor = next;
    }
    assert.deepEqual(seen.sort(), keys.sort());
  });

  it('end an iteration of which each transaction sets a key that the cursor has passed', async () => {
    const { client } = await open();
    await fill(client, names('{tag}b', 5));
    for (let [cursor, turn] = ['0', 0]; turn === 0 || cursor !== '0'; turn++) {
      assert.ok(turn < 20);
      const replies = await exec(client, ['SET', '{tag}a', 'x'], ['SCAN', cursor, 'COUNT', '1']);
      [, [cursor]] = replies as unknown as [Reply, [string]];
    }
  });

  it('draw every key with RANDOMKEY, and none that the transaction has deleted', async () => {
    const { client } = await open();
    await fill(client, names('k', 100));
    const script = `redis.call('SET', 'new', 'x')
      local taken = {}
      for _ = 1, 101 do
        local key = redis.call('RANDOMKEY')
        taken[#taken + redis.call('DEL', key)] = key
      end
      assert(redis.call('RANDOMKEY') == false)
      return taken`;
    assert.deepEqual(sorted(await client.call('EVAL', script, '0')), [...names('k', 100), 'new'].sort());
  });

  it('list locks, sequences and prefixes', async () => {
    const { client } = await open();
    for (const name of KEYS) await client.call('KAHUNA.LOCK', 'ACQUIRE', name, 'me', 'PX', '60000');
    await fill(client, ['[*]1', '[*]2', '*1']);
    const replies = await exec(
      client,
      ['KAHUNA.LOCK', 'RELEASE', 'a', 'me'],
      ['KAHUNA.SEQ', 'CREATE', 's'],
      ['KAHUNA.LOCK', 'LIST', '0'],
      ['KAHUNA.SEQ', 'LIST', '0'],
      ['KAHUNA.SCAN', '0', 'PREFIX', '[*]'],
    );
    assert.deepEqual(
      (replies as Reply[][]).slice(2).map(([, page]) => sorted(page)),
      [KEYS.slice(1), ['s'], ['[*]1', '[*]2']],
    );
  });

  it('let no key expire between its listing and its reading', async () => {
    // Each round between the nodes takes 40 ms, and a key expires every 5 ms.
    const { client } = await open({}, { members: THREE, latencyMs: 20 });
    await exec(client, ...names('k', 400).map((key, i) => ['SET', key, 'x', 'PX', String(200 + 5 * i)]));
    const script = `local keys = redis.call('KEYS', '*')
      for _, key in ipairs(keys) do assert(redis.call('GET', key)) end
      redis.call('SET', 'count', #keys)
      return #keys`;
    const count = await client.call('EVAL', script, '0');
    assert.ok(typeof count === 'number' && count > 0 && count < 400, JSON.stringify(count));
  });

  it('make progress under steady writes, hold up none for good, and see no half of one', async () => {
    const { world, client } = await open({}, { members: THREE, latencyMs: 2 });
    await fill(client, names('here', 6));
    const answers: Reply[][] = [];
    const keepAsking = async (node: string, callOf: (turn: number) => Call): Promise<void> => {
      const [own, replies] = [await world.client(node), [] as Reply[]];
      answers.push(replies);
      const next = (): void => {
        for (const reply of own.take()) own.send(...callOf(replies.push(reply)));
        world.time.after(1, next);
      };
      own.send(...callOf(0));
      next();
    };
    for (const node of THREE) await keepAsking(node, () => ['EVAL', `return #redis.call('KEYS', '*here*')`, '0']);
    for (let i = 0; i < 6; i++) {
      const pair = [`here${i}`, `there${i}`];
      await keepAsking(THREE[i % 3] ?? '', (turn) => ['RENAME', ...(turn % 2 === 0 ? pair : pair.toReversed())]);
      await keepAsking(THREE[i % 3] ?? '', (turn) => ['SET', `new${i}:${turn}`, 'x']);
    }
    await world.time.until(() => answers.every((replies) => replies.length >= 10));
    assert.deepEqual(new Set(answers.slice(0, 3).flat()), new Set([6]));
    assert.deepEqual(
      answers.flat().filter((reply) => reply instanceof ErrorReply),
      [],
    );
  });

  it('change nothing if a watched key has changed, and break the watches of others by a flush', async () => {
    const { world, client } = await open();
    const other = await world.client('n1');
    await fill(client, KEYS);
    await client.call('WATCH', 'a');
    await other.call('SET', 'a', 'y');
    assert.deepEqual(await exec(client, ['FLUSHDB']), NULL_ARRAY);
    await other.call('WATCH', 'b');
    assert.deepEqual(await exec(client, ['DBSIZE'], ['FLUSHDB'], ['SET', 'b', 'x'], ['DBSIZE']), [5, OK, OK, 1]);
    assert.deepEqual(await exec(other, ['GET', 'b']), NULL_ARRAY);
  });

  it('name the databases in events as they are after a swap', async () => {
    const { world, client } = await open();
    await client.call('SADD', 'big', ...names('a member that is rather long ', 150));
    await client.call('CONFIG', 'SET', 'notify-keyspace-events', 'EA');
    const listener = await world.client('n1');
    await listener.call('PSUBSCRIBE', '__keyevent@*');
    await exec(client, ['SWAPDB', '0', '3'], ['SET', 'a', 'x'], ['SELECT', '3'], ['SADD', 'big', 'x']);
    await world.time.until(() => listener.replies.length === 2);
    assert.match(JSON.stringify(listener.replies), /__keyevent@0__:set.*__keyevent@3__:sadd/);
  });

  it('move a large collection into a database that the transaction has emptied', async () => {
    const { client } = await open();
    await client.call('SADD', 'big', ...names('a member that is rather long ', 150));
    await exec(client, ['SELECT', '1'], ['SET', 'big', 'x']);
    const calls = [['FLUSHDB'], ['SELECT', '0'], ['MOVE', 'big', '1'], ['SELECT', '1']];
    assert.deepEqual(await exec(client, ...calls), [OK, OK, 1, OK]);
    assert.equal(await client.call('SCARD', 'big'), 150);
  });

  it('use collections that are sent in pages', async () => {
    const { client } = await open();
    await client.call('SADD', 'a', ...names('m'.repeat(300), 5_000));
    assert.deepEqual(await exec(client, ['DBSIZE'], ['RENAME', 'a', 'b'], ['KEYS', '*']), [1, OK, ['b']]);
    assert.equal(await client.call('SCARD', 'b'), 5_000);
  });

  it('leave partitions that can be merged after several flushes and swaps, and the keys that were set behind them', async () => {
    const { world, client, nodes } = await open({ partitions: 2 }, { members: THREE, latencyMs: 3 });
    await fill(client, KEYS);
    const calls = [['FLUSHDB'], ['MSET', 'a', '1', 'b', '2'], ['SELECT', '1'], ['FLUSHDB'], ['SWAPDB', '0', '1']];
    assert.deepEqual(await exec(client, ...calls), [OK, OK, OK, OK, OK]);
    assert.deepEqual(await client.call('MGET', 'a', 'b', 'c'), ['1', '2', null]);
    assert.deepEqual(await client.call('KAHUNA.CLUSTER', 'MERGE', '1', '2'), OK);
    // The new group has nothing in memory.
    await world.time.until(() => nodes.every(({ cluster }) => cluster.partitions().length === 1));
    assert.deepEqual(await exec(client, ['MGET', 'a', 'b', 'c'], ['DBSIZE']), [['1', '2', null], 2]);
  });

  it('count all keys while the only partition is split', async () => {
    const { world, client, nodes } = await open({ partitions: 1 }, { members: THREE, latencyMs: 3 });
    await fill(client, names('k', 40));
    const counters = [await world.client('n2'), await world.client('n3')];
    client.send('KAHUNA.CLUSTER', 'SPLIT', '1');
    let sent = 0;
    for (; nodes.some(({ cluster }) => cluster.partitions().length === 1); sent++) {
      for (const counter of counters) for (const word of ['MULTI', 'DBSIZE', 'EXEC']) counter.send(word);
      await world.time.pass(10);
    }
    await world.time.until(() => counters.every(({ replies }) => replies.length === 3 * sent));
    const counts = counters.flatMap(({ replies }) => replies.filter((_, i) => i % 3 === 2));
    assert.deepEqual(new Set(counts.map((count) => JSON.stringify(count))), new Set(['[40]']));
  });

  it('end with an error after four command timeouts, and let others go on', async () => {
    // Each key that the script does not name costs a round between the nodes.
    const { client } = await open({ 'command-timeout': 500 }, { members: THREE, latencyMs: 10 });
    const script = `redis.call('SET', 'a', redis.call('DBSIZE')) for i = 1, 900 do redis.call('GET', i) end`;
    assert.deepEqual(await client.call('EVAL', script, '0'), allKeysTooLong(2_000));
    assert.equal(await client.call('GET', 'a'), null);
  });

  it('commit after several command timeouts', async () => {
    const { client } = await open({ 'command-timeout': 500 }, { members: THREE, latencyMs: 10 });
    const script = `redis.call('SET', 'a', redis.call('DBSIZE')) for i = 1, 90 do redis.call('GET', i) end`;
    assert.equal(await client.call('EVAL', script, '0'), null);
    assert.equal(await client.call('GET', 'a'), '0');
  });

  for (const [what, call] of [
    ['fetch', ['RENAME', 'set', 'a']],
    ['store', ['SADD', 'a', ...names('', 40_000)]],
  ] as const) {
    it(`keep to that time while they ${what} a large collection`, async () => {
      const { world, client } = await open({ 'command-timeout': 500 }, { members: THREE, latencyMs: 100 });
      if (what === 'fetch') for (let i = 0; i < 15; i++) await client.call('SADD', 'set', ...names(`${i}:`, 4_000));
      const startMs = world.time.monotonicMs();
      assert.deepEqual(await exec(client, ['DBSIZE'], call), allKeysTooLong(2_000));
      assert.equal(await client.call('EXISTS', 'a'), 0);
      assert.ok(world.time.monotonicMs() - startMs < 3_000, `${world.time.monotonicMs() - startMs} ms`);
    });
  }

  it('end with an error if they list too much, and let others go on', async () => {
    const { client } = await open();
    await fill(client, ['k'.repeat(READ_BYTES_MAX / 256)]);
    const listings = Array.from({ length: 256 }, (_, i) => ['KEYS', `[k${i}]*`]);
    assert.deepEqual(await exec(client, ['SET', 'a', 'x'], ...listings), allKeysTooLarge(READ_BYTES_MAX));
    assert.equal(await client.call('GET', 'a'), null);
  });
});
