/** `max-data-size` and its policies. Complete nodes in virtual time. */
import { strict as assert } from 'node:assert';
import { mustFindChain, readBackup } from '../../src/backup/catalog.ts';
import { loadEntries } from '../../src/backup/load.ts';
import type { SettingValues } from '../../src/config/settings.ts';
import { DATA_FULL, DATA_FULL_OF_LOCKS, DATA_TOO_LARGE } from '../../src/resp/data-size-errors.ts';
import { ErrorReply, NULL_ARRAY, OK, type Reply } from '../../src/resp/reply.ts';
import { open } from '../backup/virtual-cluster.ts';
import { Disaster } from '../recovery/disaster.ts';
import { LOCK_SCRIPTS } from './lock-scripts.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

type Call = (...argv: readonly string[]) => Promise<unknown>;

const BOUND = 100_000;
/** About a hundred of these fit. */
const VALUE = 'v'.repeat(940);
const OOM = DATA_FULL.text;

function start(policy: SettingValues['maxmemory-policy'], members = ['n1'], values = {}): Promise<Scene> {
  return Scene.start({ members, values: { 'max-data-size': BOUND, 'maxmemory-policy': policy, ...values } });
}

const names = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`);

/** Sends the requests at once. An error comes as its text. */
async function pipeline({ client, cluster }: Scene, requests: readonly string[]): Promise<readonly Reply[]> {
  for (const request of requests) client.send(...request.split(' '));
  await cluster.time.until(() => client.replies.length === requests.length);
  return client.take().map((reply) => (reply instanceof ErrorReply ? reply.text : reply));
}

async function fill(scene: Scene, keys: readonly string[], options = ''): Promise<void> {
  for (const key of keys) assert.deepEqual(await scene.ask(`SET ${key} ${VALUE}${options}`), OK, key);
}

async function countOf(scene: Scene, keys: readonly string[]): Promise<number> {
  return Number(await scene.ask(`EXISTS ${keys.join(' ')}`));
}

/** The size on which all nodes agree. */
async function sizeOf({ cluster, nodes }: Scene): Promise<number> {
  await cluster.time.pass(600);
  const all = (): readonly { state: string; bytes: number }[] =>
    [...nodes.values()].map((node) => node.cluster.dataSize);
  await cluster.time.until(() => all().every(({ state, bytes }) => state === 'ok' && bytes === all()[0].bytes));
  return all()[0].bytes;
}

/** Takes locks as libraries do. Returns their names. */
async function takeLocks(call: Call): Promise<readonly string[]> {
  const across = async (...requests: readonly string[]): Promise<void> => {
    for (const request of ['MULTI', ...requests, `EXISTS ${LEFT} ${RIGHT}`, 'EXEC']) await call(...request.split(' '));
  };
  await call('SET', 'plain', 'a', 'NX', 'EX', '9000');
  await call('SET', 'long', 'a'.repeat(17_000), 'NX', 'EX', '9000');
  await call('SETNX', 'old', 'a');
  await call('EXPIRE', 'old', '9000');
  for (const key of ['renewed', 'set-again', 'set-xx', 'renewed-across']) await call('SET', key, '1', 'NX', 'EX', '5');
  await call('PEXPIRE', 'renewed', '9000000');
  await call('SET', 'set-again', '1', 'EX', '9000');
  await call('SET', 'set-xx', '2', 'XX', 'EX', '9000');
  await call('KAHUNA.SET', 'own', '1', 'NX', 'PX', '5000');
  await call('KAHUNA.SET', 'own', '2', 'XX', 'PX', '6000');
  const revision = await call('KAHUNA.SET', 'own', '3', 'IFEQ', '2', 'PX', '7000');
  await call('KAHUNA.SET', 'own', '4', 'IFREV', String(revision), 'PX', '9000000');
  await across('SET renewed-across 2 KEEPTTL', 'EXPIRE renewed-across 9000');
  await across('SETNX across a', 'EXPIRE across 9000');
  await call('KAHUNA.THROTTLE', 'rate', '1', '1', '9000');
  for (const key of ['string', 'hash'] as const) await call('EVAL', LOCK_SCRIPTS[key], '1', key, 'me', '9000000');
  return 'plain long old renewed set-again set-xx own renewed-across across rate string hash'.split(' ');
}

/** With a bound of one byte, everything is evicted that may be. */
async function mustKeepOnly(
  call: Call,
  pass: (ms: number) => Promise<unknown>,
  keys: readonly string[],
): Promise<void> {
  await call('SET', 'ordinary', 'a', 'EX', '9000');
  await call('CONFIG', 'SET', 'max-data-size', '1', 'maxmemory-policy', 'allkeys-random');
  await pass(1_000);
  assert.deepEqual(((await call('KEYS', '*')) as string[]).sort(), [...keys].sort());
}

describe('max-data-size', () => {
  describe('with noeviction', () => {
    it('refuses what adds data to any partition through any node, until data is deleted', async () => {
      const scene = await start('noeviction', THREE);
      await scene.lead('n2', 1);
      await scene.lead('n3', 2);
      await sizeOf(scene);
      const replies = await pipeline(
        scene,
        names(`SET ${LEFT}`, 150).map((set) => `${set} ${VALUE}`),
      );
      assert.equal(replies.indexOf(OOM), 101);
      const script = (head: string, body: string): Promise<Reply> => scene.client.call('EVAL', head + body, '1', 'k');
      const set = "return redis.call('SET', KEYS[1], 'v')";
      for (const request of [`SET ${RIGHT} v`, `MSET ${LEFT} v ${RIGHT} v`, 'KAHUNA.ONCE id RPUSH k v'])
        assert.equal(await scene.ask(request), OOM, request);
      assert.equal((await pipeline(scene, ['MULTI', `DEL ${LEFT}0`, `SET ${LEFT} v`, 'EXEC'])).at(-1), OOM);
      assert.match(((await script('', set)) as ErrorReply).text, /^OOM /);
      assert.deepEqual(await script('', `redis.call('DEL', KEYS[1]) ${set}`), OK);
      assert.equal(await script('#!lua\n', "return redis.call('DEL', KEYS[1])"), 1);
      assert.deepEqual(await script('#!lua flags=allow-oom\n', set), OK);
      assert.equal(await scene.ask(`EXPIRE ${LEFT}0 100`), 1);
      assert.equal(typeof (await scene.ask('KAHUNA.LOCK ACQUIRE resource owner PX 1000')), 'number');
      assert.deepEqual(await scene.ask('KAHUNA.SEQ CREATE ids'), OK);
      assert.equal(await scene.ask('KAHUNA.ONCE draw KAHUNA.SEQ NEXT ids'), 1);
      assert.equal(await scene.ask(`KAHUNA.ONCE delete DEL ${LEFT}absent`), 0);
      assert.equal(await scene.ask(`DEL ${LEFT}1 ${LEFT}2`), 2);
      assert.deepEqual(await scene.ask(`SET ${RIGHT} v`), OK);
      await scene.close();
    });

    it('refuses the first write after a restart, and accepts the first after a flush', async () => {
      const scene = await start('noeviction', THREE);
      await sizeOf(scene);
      await fill(scene, names(LEFT, 101));
      await scene.close();
      await scene.startAll();
      assert.equal(await scene.ask(`SET ${LEFT} v`), OOM);
      assert.deepEqual(await pipeline(scene, ['FLUSHALL', `SET ${LEFT} v`, `SET ${RIGHT} v`]), [OK, OK, OK]);
      await scene.close();
    });
  });

  it('counts the same size from the changes as from the disk, whatever happens to partitions', async () => {
    const scene = await start('noeviction', THREE, { 'max-data-size': 2 ** 30, 'log-memory-size': 1_500 });
    await sizeOf(scene);
    const many = names('m', 300).join(' ');
    await pipeline(scene, [
      ...['SELECT 1', `SET flushed ${VALUE}`, 'FLUSHDB', 'SET kept v', 'SWAPDB 1 2', 'SELECT 0'],
      ...[`SADD ${LEFT}set ${many}`, `SREM ${LEFT}set m1 m2`, `SUNIONSTORE ${RIGHT}union ${LEFT}set`],
      ...[`RPUSH ${LEFT}list ${many}`, `LMOVE ${LEFT}list ${RIGHT}list LEFT LEFT`, `LTRIM ${LEFT}list 0 199`],
      ...[`HSET hash ${many}`, 'HPEXPIRE hash 10 FIELDS 1 m0', 'ZADD zset 1 a 2 b', 'XADD stream * f v'],
      ...['SETRANGE long 400000 x', 'APPEND long y', 'RENAME long renamed', `COPY ${LEFT}set copy`, 'SET gone v PX 10'],
      `EVAL redis.call('SADD',KEYS[1],'new');redis.pcall('LPUSH',KEYS[1],'x') 1 ${LEFT}set`,
      ...['KAHUNA.TX BEGIN', `SADD ${LEFT}set undone`, 'KAHUNA.TX ROLLBACK'],
    ]);
    const bytes = await sizeOf(scene);
    assert.ok(bytes > 400_000 && bytes < 500_000, `${bytes} bytes`);
    await scene.merge();
    assert.equal(await sizeOf(scene), bytes);
    await scene.ask('KAHUNA.CLUSTER SPLIT 3');
    await scene.until('3: 0-8191', '4: 8192-16383');
    assert.equal(await sizeOf(scene), bytes);
    await scene.stop('n1');
    scene.cluster.wipe('n1');
    await scene.start('n1');
    await scene.heal();
    await scene.lead('n1', 3, 4);
    assert.equal(await sizeOf(scene), bytes);
    await scene.close();
  });

  it('refuses a write that is larger than the bound, and evicts nothing for it', async () => {
    const scene = await start('allkeys-lru');
    await fill(scene, names('k', 10));
    assert.equal(await scene.ask(`SETRANGE huge ${BOUND} x`), DATA_TOO_LARGE.text);
    assert.equal(await scene.ask(`MSET ${LEFT} v ${RIGHT} ${'x'.repeat(BOUND)}`), DATA_TOO_LARGE.text);
    await sizeOf(scene);
    assert.equal(await scene.ask('DBSIZE'), 10);
    await scene.close();
  });

  describe('evicts first', () => {
    const [cold, warm] = [names('cold', 45), names('warm', 45)];
    const each = (scene: Scene, command: string, keys: readonly string[], rest = ''): Promise<unknown> =>
      pipeline(
        scene,
        keys.map((key) => `${command} ${key}${rest}`),
      );
    const cases: Readonly<Record<string, (scene: Scene) => Promise<unknown>>> = {
      lru: (scene) => each(scene, 'GET', warm),
      lfu: async (scene) => {
        await each(scene, 'GET', [...warm, ...warm, ...warm]);
        await scene.cluster.time.pass(2_000);
        await each(scene, 'GET', cold);
      },
      lrm: async (scene) => {
        await each(scene, 'APPEND', warm, ' x');
        await scene.cluster.time.pass(2_000);
        await each(scene, 'GET', cold);
      },
      ttl: (scene) => each(scene, 'EXPIRE', cold, ' 1000'),
    };
    for (const [order, prepare] of Object.entries(cases)) {
      it(`the coldest keys by ${order}`, async () => {
        const scene = await start(`volatile-${order}` as SettingValues['maxmemory-policy']);
        await fill(scene, [...warm, ...cold], ' EX 9000');
        await scene.cluster.time.pass(2_000);
        await prepare(scene);
        await scene.cluster.time.pass(2_000);
        await fill(scene, names('lasting', 45));
        assert.ok((await sizeOf(scene)) <= BOUND);
        assert.equal(await countOf(scene, warm), 45);
        assert.ok((await countOf(scene, cold)) < 10);
        await scene.close();
      });
    }

    it('the cold keys of another node, when all writes go to one hash tag', async () => {
      const scene = await start('allkeys-lru', THREE);
      await scene.lead('n2', 1);
      await scene.lead('n3', 2);
      await fill(scene, names(RIGHT, 85));
      await scene.cluster.time.pass(10_000);
      await fill(scene, names(LEFT, 85));
      const bytes = await sizeOf(scene);
      assert.ok(bytes <= BOUND && bytes > BOUND * 0.9, `${bytes} bytes`);
      assert.equal(await countOf(scene, names(LEFT, 85)), 85);
      await scene.close();
    });

    it('the keys that are not in memory, large collections among them', async () => {
      const scene = await start('allkeys-lfu');
      await scene.ask(`SADD set ${names('m', 1_000).join(' ')}`);
      await fill(scene, [...names('stored', 30), ...names('read', 30)]);
      await scene.close();
      await scene.startAll();
      await each(scene, 'GET', names('read', 30));
      await fill(scene, names('new', 67));
      await sizeOf(scene);
      assert.equal(await countOf(scene, [...names('read', 30), ...names('new', 67)]), 97);
      assert.equal(await scene.ask('EXISTS set'), 0);
      await scene.close();
    });
  });

  it('lets a burst of writes wait for eviction, and refuses once a volatile policy has nothing left', async () => {
    const scene = await start('volatile-random');
    const burst = names('SET k', 500).map((set) => `${set} ${VALUE} EX 9000`);
    const replies = await pipeline(scene, [
      ...burst,
      ...names('MSET a', 50).map((set, i) => `${set} ${VALUE} b${i} v`),
    ]);
    assert.deepEqual(replies, new Array(550).fill(OK));
    assert.ok(scene.nodes.get('n1').cluster.dataSize.bytes <= BOUND + 1_100);
    // Either partition may get all the room, so each gets more writes than fit.
    const lasting = await pipeline(
      scene,
      names('SET lasting', 120).map((set) => `${set} ${VALUE}`),
    );
    assert.equal(lasting.at(-1), DATA_FULL_OF_LOCKS.text);
    assert.equal(await countOf(scene, names('k', 500)), 0);
    assert.equal(await countOf(scene, names('a', 50)), 50);
    await scene.close();
  });

  for (const members of [['n1'], THREE]) {
    it(`lets writes pass while the excess over a lowered bound is evicted by ${members.join(', ')}`, async () => {
      const scene = await start('allkeys-lru', members, { 'max-data-size': 20 * BOUND, partitions: members.length });
      await scene.lead(members.at(-1), 1);
      await pipeline(
        scene,
        names('SET k', 1_500).map((set) => `${set} ${VALUE}`),
      );
      await sizeOf(scene);
      const [, first, keyCount] = await pipeline(scene, [`CONFIG SET max-data-size ${BOUND}`, 'SET first v', 'DBSIZE']);
      assert.deepEqual(first, OK);
      assert.ok(Number(keyCount) > 500, `the write has waited until ${keyCount} keys were left`);
      const replies = await pipeline(
        scene,
        names('SET new', 1_000).map((set) => `${set} ${VALUE}`),
      );
      assert.deepEqual(replies, new Array(1_000).fill(OK));
      const left = await sizeOf(scene);
      assert.ok(left <= BOUND && left > BOUND * 0.9, `${left} bytes`);
      await scene.close();
    });
  }

  for (const policy of ['allkeys-lru', 'allkeys-lfu'] as const) {
    it(`keeps the newest keys of a partition that has a new leader, with ${policy}`, async () => {
      const scene = await start(policy, THREE);
      // The leaders move to their preferred nodes first.
      await scene.cluster.time.pass(10_000);
      await fill(scene, names(`${LEFT}old`, 50));
      await scene.cluster.time.pass(10_000);
      await fill(scene, names(RIGHT, 40));
      await scene.lead(scene.leadersOf(2)[0] === 'n3' ? 'n2' : 'n3', 2);
      await sizeOf(scene);
      await fill(scene, names(`${LEFT}new`, 30));
      await sizeOf(scene);
      assert.equal(await countOf(scene, names(RIGHT, 40)), 40);
      await scene.close();
    });
  }

  it('tells subscribers, tracking clients, WATCH and INFO of an eviction', async () => {
    const scene = await start('volatile-lru', ['n1'], { 'notify-keyspace-events': 'Ee' });
    const [subscriber, tracker] = [await scene.cluster.client('n1'), await scene.cluster.client('n1')];
    await subscriber.call('SUBSCRIBE', '__keyevent@0__:evicted');
    await fill(scene, ['victim'], ' EX 9000');
    for (const request of ['HELLO 3', 'CLIENT TRACKING ON', 'GET victim']) await scene.ask(request, tracker);
    await scene.ask('WATCH victim');
    await fill(scene, names('k', 99));
    await sizeOf(scene);
    assert.deepEqual(subscriber.take(), [['message', '__keyevent@0__:evicted', 'victim']]);
    assert.match(JSON.stringify(tracker.take()), /invalidate.*victim/);
    assert.ok([null, NULL_ARRAY].includes((await pipeline(scene, ['MULTI', 'GET k1', 'EXEC'])).at(-1) as null));
    const info = JSON.stringify(await scene.ask('INFO'));
    for (const field of ['evicted_keys:1\\', 'maxmemory_policy:volatile-lru', `max_data_size:${BOUND}`])
      assert.ok(info.includes(field), field);
    await scene.close();
  });

  describe('never evicts', () => {
    it('a key that a transaction holds', async () => {
      const scene = await start('allkeys-lru');
      const holder = await scene.cluster.client('n1');
      await fill(scene, ['held']);
      for (const request of ['KAHUNA.TX BEGIN PESSIMISTIC', 'APPEND held x']) await scene.ask(request, holder);
      await scene.cluster.time.pass(1_100);
      await fill(scene, names('k', 150));
      await scene.ask('KAHUNA.TX COMMIT', holder);
      assert.equal(await scene.ask('STRLEN held'), VALUE.length + 1);
      await scene.close();
    });

    it('locks, sequences and records of KAHUNA.ONCE, even if they are older than the bound and a restart', async () => {
      const scene = await Scene.start();
      const call: Call = (...argv) => scene.client.call(...argv);
      await scene.ask('KAHUNA.ONCE id PX 900000 INCR counter');
      const locks = await takeLocks(call);
      await scene.ask('KAHUNA.LOCK ACQUIRE resource owner PX 900000');
      await pipeline(scene, ['KAHUNA.SEQ CREATE ids', 'SET filled a NX EX 5', 'SET filled b EX 9000']);
      await scene.close();
      await scene.startAll();
      await mustKeepOnly(call, (ms) => scene.cluster.time.pass(ms), locks);
      assert.equal(await scene.ask('SET k v'), DATA_FULL_OF_LOCKS.text);
      assert.equal(await scene.ask('KAHUNA.ONCE id PX 900000 INCR counter'), 1);
      assert.equal(await scene.ask('KAHUNA.LOCK ACQUIRE resource other PX 1000'), null);
      assert.equal(typeof (await scene.ask('KAHUNA.SEQ NEXT ids')), 'number');
      await scene.close();
    });

    it('a key of SETNX in the minute in which its EXPIRE may come', async () => {
      const scene = await start('allkeys-lru');
      await scene.ask('SETNX k v');
      await mustKeepOnly(
        (...argv) => scene.client.call(...argv),
        (ms) => scene.cluster.time.pass(ms),
        ['k'],
      );
      await scene.cluster.time.pass(61_000);
      assert.equal(await scene.ask('DBSIZE'), 0);
      await scene.close();
    });

    it('locks that were restored from a backup', async () => {
      const { call, backup, target: store, cluster } = await open({ values: { partitions: 3 } });
      await cluster.time.pass(1_000);
      const locks = await takeLocks(call);
      const { id } = await backup({});
      const restored = await open({ values: { partitions: 2 } });
      await restored.cluster.finished(
        loadEntries(restored.node.backups, readBackup(store, await mustFindChain(store, id))),
      );
      await mustKeepOnly(restored.call, (ms) => restored.cluster.time.pass(ms), locks);
    });

    it('locks that were recovered from the directory of a survivor', async () => {
      const old = await Disaster.start();
      await old.pass(1_000);
      const locks = await takeLocks(old.call);
      await old.pass(1_000);
      const recovered = await old.recover(['n2']);
      await mustKeepOnly(recovered.call, (ms) => recovered.time.pass(ms), locks);
    });
  });
});
