/**
 * SWAPDB on complete nodes: with one partition, where it is an evaluation, and with several, where it is a transaction.
 */
import assert from 'node:assert/strict';
import type { RunningNode } from '../../src/node/compose.ts';
import { ErrorReply, NullArray, type Reply, Status } from '../../src/resp/reply.ts';
import { SmallCluster, type TestClient } from './small-cluster.ts';

const KEYS = Array.from({ length: 9 }, (_, i) => `key:${i}`);

function shown(reply: Reply): unknown {
  if (reply instanceof Status || reply instanceof ErrorReply) return reply.text;
  if (reply instanceof NullArray) return null;
  return Array.isArray(reply) ? reply.map((one: Reply) => shown(one)) : reply;
}

for (const partitions of [1, 4]) {
  describe(`SWAPDB with ${partitions} partition${partitions === 1 ? '' : 's'}`, () => {
    let world: SmallCluster;
    let node: RunningNode;
    let client: TestClient;
    let other: TestClient;

    const run = async (line: string, by = client): Promise<unknown> => shown(await by.call(...line.split(' ')));
    const restart = async (): Promise<void> => {
      await world.finished(node.close(0));
      node = await world.start('n1');
      await world.ready(node);
      client = await world.client('n1');
      other = await world.client('n1');
    };

    beforeEach(async () => {
      world = new SmallCluster({ values: { partitions, 'version-retention': 3_600_000 } });
      node = await world.start('n1');
      await world.ready(node);
      client = await world.client('n1');
      other = await world.client('n1');
      await run('SELECT 1', other);
    });

    afterEach(() => {
      assert.deepEqual(world.failures, []);
    });

    it('exchanges all keys, for connections that have chosen a database too, and after a restart', async () => {
      for (const key of KEYS) await run(`SET ${key} zero`);
      for (const key of KEYS.slice(0, 4)) await run(`SET ${key} one EX 1000`, other);
      assert.equal(await run('SWAPDB 0 1'), 'OK');
      const check = async (): Promise<void> => {
        assert.deepEqual(
          await run(`MGET ${KEYS.join(' ')}`),
          KEYS.map((_, i) => (i < 4 ? 'one' : null)),
        );
        assert.deepEqual(
          await run(`MGET ${KEYS.join(' ')}`, other),
          KEYS.map(() => 'zero'),
        );
        assert.deepEqual([await run('DBSIZE'), await run('DBSIZE', other)], [4, 9]);
        assert.deepEqual([...((await run('KEYS *')) as string[])].sort(), KEYS.slice(0, 4));
        assert.match(String(await run('INFO keyspace')), /db0:keys=4,expires=4,.*\r\ndb1:keys=9,expires=0/);
        assert.equal(await run(`TTL ${KEYS[0]}`), 1000);
      };
      await check();
      await restart();
      await run('SELECT 1', other);
      await check();
      await run('FLUSHDB');
      assert.deepEqual([await run('DBSIZE'), await run('DBSIZE', other)], [0, 9]);
      assert.equal(await run('SWAPDB 1 0', other), 'OK');
      assert.equal(await run(`GET ${KEYS[8]}`), 'zero');
    });

    it('names databases by their new number in COPY and MOVE', async () => {
      await run('SET a zero');
      await run('SWAPDB 0 1');
      await run('SET b x');
      assert.equal(await run('MOVE b 1'), 1);
      assert.equal(await run('COPY a c DB 0', other), 1);
      assert.deepEqual(await run('MGET a b c'), [null, null, 'zero']);
      assert.deepEqual(await run('MGET a b c', other), ['zero', 'x', null]);
      assert.equal(await run('MOVE c 0'), 'ERR source and destination objects are the same');
    });

    it('touches watched keys that one of the databases has, and no others', async () => {
      const exec = async (watched: string, database = 0): Promise<unknown> => {
        await run(`SELECT ${database}`);
        await run(`WATCH ${watched}`);
        await run('SWAPDB 0 1', other);
        await run('MULTI');
        await run('PING');
        return run('EXEC');
      };
      // The same transaction sets both, so that they have one version.
      await run('MULTI');
      await run('SET both 1');
      await run('SELECT 1');
      await run('SET both 1');
      await run('SET there 1');
      await run('EXEC');
      assert.equal(await exec('both'), null);
      assert.equal(await exec('there'), null);
      assert.equal(await exec('there'), null, 'back again');
      assert.equal(await exec('both', 1), null);
      assert.deepEqual(await exec('neither'), ['PONG']);
      assert.deepEqual(await exec('both there', 2), ['PONG']);
      // Swapped there and back between WATCH and EXEC.
      await run('SELECT 0');
      await run('WATCH both');
      await run('SWAPDB 0 1', other);
      await run('SWAPDB 0 1', other);
      await run('MULTI');
      assert.equal(await run('EXEC'), null);
    });

    it('shows the past of the number, and the revisions of the data', async () => {
      await run('SET a zero');
      await run('SET a one', other);
      const before = Number(await run('KAHUNA.TIME'));
      await run('SWAPDB 0 1');
      await run('SET a two');
      const after = Number(await run('KAHUNA.TIME'));
      await run('SWAPDB 0 1');
      const valueAt = async (at: number, by: TestClient): Promise<string> =>
        JSON.stringify(await run(`KAHUNA.GET a ASOF ${at}`, by));
      assert.match(await valueAt(before, client), /"zero"/);
      assert.match(await valueAt(after, client), /"two"/);
      assert.match(await valueAt(before, other), /"one"/);
      assert.match(await valueAt(after, other), /"zero"/);
      for (const [at, value] of [
        [before, 'zero'],
        [after, 'two'],
      ] as const) {
        assert.equal(await run(`KAHUNA.ASOF ${at}`), 'OK');
        assert.deepEqual([await run('GET a'), await run('DBSIZE'), await run('KEYS *')], [value, 1, ['a']]);
        await run('KAHUNA.ASOF NOW');
      }
      assert.match(JSON.stringify(await run('KAHUNA.HISTORY a', other)), /"two".*"one"/);
    });

    it('is in the way of transactions that have read one of the databases', async () => {
      await run('MSET a zero b zero');
      await run('MSET a one b one', other);
      for (const [isolation, seen] of [
        ['SERIALIZABLE', null],
        ['SNAPSHOT', 'zero'],
      ] as const) {
        await run(`KAHUNA.TX BEGIN ${isolation}`);
        assert.equal(await run('GET a'), 'zero');
        await run('SWAPDB 0 1', other);
        const second = String(await run('GET b'));
        if (seen === null) assert.match(second, /^CONFLICT/);
        else assert.equal(second, seen);
        await run('SET a mine');
        assert.match(String(await run('KAHUNA.TX COMMIT')), /^CONFLICT/);
        assert.deepEqual(await run('MGET a b'), ['one', 'one']);
        await run('SWAPDB 0 1', other);
      }
      await run('KAHUNA.TX BEGIN');
      assert.equal(await run('GET absent'), null);
      await run('SET absent 1', other);
      await run('SWAPDB 0 1', other);
      await run('SET c 1');
      assert.match(String(await run('KAHUNA.TX COMMIT')), /^CONFLICT/);
    });

    it('refuses timestamps before the swaps that it has forgotten', async () => {
      await run('SET a zero');
      const before = Number(await run('KAHUNA.TIME'));
      for (let i = 0; i < 33; i++) await run('SWAPDB 0 1');
      assert.match(String(await run(`KAHUNA.GET a ASOF ${before}`)), /^HISTORYGONE/);
    });

    it('is part of EXEC and scripts as the flushes are', async () => {
      await run('SET a zero');
      const script = [
        'EVAL',
        "redis.call('SWAPDB', 0, 1) redis.call('SET', 'b', 1) return redis.call('GET', 'a')",
        '0',
      ];
      await run('MULTI');
      await run('SWAPDB 0 1');
      await run('GET a');
      const replies = await run('EXEC');
      assert.deepEqual(replies, ['OK', null]);
      assert.equal(shown(await client.call(...script)), 'zero');
      assert.deepEqual([await run('MGET a b'), await run('DBSIZE', other)], [['zero', '1'], 0]);
      // KEYS is read in the background: the part of the evaluation before it is undone, and evaluated again.
      const again = "redis.call('SWAPDB', 0, 1) return redis.call('KEYS', '*')";
      assert.deepEqual(shown(await client.call('EVAL', again, '0')), []);
      assert.deepEqual([await run('DBSIZE'), await run('DBSIZE', other)], [0, 2]);
    });
  });
}

describe('SWAPDB on three nodes', () => {
  it('does not starve others, although one client swaps all the time', async () => {
    const world = new SmallCluster({ members: ['n1', 'n2', 'n3'], values: { partitions: 3 }, latencyMs: 2 });
    const nodes: RunningNode[] = [];
    for (const name of world.members) nodes.push(await world.start(name));
    await world.ready(...nodes);
    const reader = await world.client('n1');
    const swapper = await world.client('n2');
    await world.finished(reader.call('MSET', ...KEYS.flatMap((key) => [key, 'zero'])));
    let isOver = false;
    let swaps = 0;
    const swapping = (async () => {
      for (; !isOver && swaps < 1_000; swaps++) await swapper.call('SWAPDB', '0', '1');
    })();
    for (let reads = 0; reads < 20; reads++) {
      const before = swaps;
      const values = shown(await world.finished(reader.call('MGET', ...KEYS))) as unknown[];
      assert.equal(new Set(values).size, 1);
      assert.ok(swaps - before < 20, `${swaps - before} swaps came first`);
    }
    isOver = true;
    await world.finished(swapping);
  });
});
