/** Waiting for semaphores and shared locks on complete nodes: the order of waiters, also across a change of leader. */
import { strict as assert } from 'node:assert';
import { RESOURCES_MAX } from '../../src/commands/locks/arguments.ts';
import { givesWay, nextChangeMs } from '../../src/partition/leader/locks/giving-way.ts';
import { PLACE_KEPT_MS, QUEUE_COPY_DELAY_MS } from '../../src/partition/limits.ts';
import { NULL_ARRAY, OK, type Reply } from '../../src/resp/reply.ts';
import { HOLDERS_MAX } from '../../src/values/locks/lock.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import type { SmallClusterOptions, TestClient } from './small-cluster.ts';

const R = `${LEFT}r`;
const SETTLED_MS = 2 * QUEUE_COPY_DELAY_MS;
const lock = (owner: string, options = ''): string => `KAHUNA.LOCK ACQUIRE ${R} ${owner} PX 60000 ${options}`.trim();
const permits = (owner: string, count: number): string =>
  `KAHUNA.SEMAPHORE ACQUIRE ${R} ${owner} PX 60000 LIMIT 3 PERMITS ${count}`;

describe('the queue of a lock or a semaphore', () => {
  let scene: Scene;
  afterEach(() => scene.close());

  async function start(options: SmallClusterOptions = {}): Promise<void> {
    scene = await Scene.start({ members: THREE, ...options });
    await scene.lead('n2', 1);
  }

  const pass = (ms = SETTLED_MS): Promise<void> => scene.cluster.time.pass(ms);
  const tokens = (...clients: readonly TestClient[]): Reply[] => clients.map(({ replies }) => replies[0] ?? 'waits');

  async function waiter(node: string, request: string, waitMs = 60_000): Promise<TestClient> {
    const client = await scene.cluster.client(node);
    client.send(...`${request} WAIT ${waitMs}`.split(' '));
    await pass();
    return client;
  }

  async function release(owner: string, command = 'KAHUNA.LOCK', options = ''): Promise<void> {
    assert.equal(await scene.ask(`${command} RELEASE ${R} ${owner} ${options}`.trim()), 1);
    await pass();
  }

  async function exec(...requests: readonly string[]): Promise<Reply> {
    for (const words of ['MULTI', ...requests]) await scene.ask(words);
    return scene.ask('EXEC');
  }

  it('lets no reader pass a writer, not even in a transaction across partitions', async () => {
    await start();
    assert.equal(await scene.ask(lock('a', 'SHARED')), 1);
    assert.deepEqual(await exec(lock('b', 'SHARED'), `GET ${RIGHT}k`), [2, null]);
    const all = [await waiter('n3', lock('w'))];
    for (const owner of ['c', 'd']) all.push(await waiter('n1', lock(owner, 'SHARED')));
    assert.equal(await scene.ask(lock('e', 'SHARED')), null);
    assert.deepEqual(await exec(lock('e', 'SHARED'), `GET ${RIGHT}k`), [null, null]);
    assert.equal(await scene.ask(lock('a', 'SHARED')), 1);
    for (const owner of ['a', 'b']) await release(owner);
    assert.deepEqual(tokens(...all), [3, 'waits', 'waits']);
    await release('w');
    assert.deepEqual(tokens(...all), [3, 4, 5]);
    assert.deepEqual(await exec(lock('e', 'SHARED'), `GET ${RIGHT}k`), [6, null]);
  });

  it('lets no small request pass a large one, until that leaves', async () => {
    await start();
    assert.equal(await scene.ask(permits('a', 2)), 1);
    const [large, small] = [await waiter('n3', permits('b', 2)), await waiter('n1', permits('c', 1))];
    assert.deepEqual(tokens(large, small), ['waits', 'waits']);
    const [first] = (await scene.ask(`KAHUNA.SEMAPHORE WAITERS ${R}`)) as Reply[][];
    assert.deepEqual(first.toSpliced(2, 2), ['owner', 'b', 'mode', 'semaphore', 'permits', 2, 'replicated', 1]);
    large.connection.destroy();
    await pass();
    assert.deepEqual(tokens(small), [2]);
  });

  for (const options of ['', 'EPHEMERAL']) {
    it(`keeps the place of an owner whose node was lost with the leader ${options}`.trim(), async () => {
      await start();
      const first = Number(await scene.ask(lock('a', options)));
      const leads = (name: string): boolean =>
        [...scene.nodes.get(name).cluster.engine.replicas].some(
          ([group, replica]) => replica.isServing && (options === '' ? group === 1 : group > 2),
        );
      const [lost = '', ...others] = THREE.toSorted((a, b) => Number(leads(b)) - Number(leads(a)));
      scene.client = await scene.cluster.client(others[0]);
      await waiter(lost, lock('b', options));
      const c = await waiter(others[1], lock('c', options));
      scene.isolate(lost);
      await scene.cluster.time.until(() => others.some(leads));
      await release('a', 'KAHUNA.LOCK', options);
      assert.equal(await scene.ask(lock('d', options)), null);
      const b = await waiter(others[0], lock('b', options));
      assert.deepEqual(tokens(b, c), [first + 1, 'waits']);
      await release('b', 'KAHUNA.LOCK', options);
      assert.deepEqual(tokens(c), [first + 2]);
      await scene.heal();
    });
  }

  for (const lost of ['n2', 'n3']) {
    it(`gives up the place of a waiter that does not come back from a lost ${lost === 'n2' ? 'leader' : 'follower'}`, async () => {
      await start();
      await scene.ask(permits('a', 3));
      await waiter(lost, permits('b', 3));
      const c = await waiter('n1', permits('c', 1));
      scene.isolate(lost);
      const waiters = (): number =>
        THREE.filter((name) => name !== lost)
          .map((name) => scene.replicaAt(name, 1)?.leadership.leaderState?.waits.parked.count ?? 0)
          .reduce((a, b) => a + b);
      // Each further leader would keep the place anew, so the preferred one must have taken over.
      await scene.cluster.time.until(() => waiters() === 1 && (lost === 'n3' || scene.leadersOf(1).includes('n1')));
      await release('a', 'KAHUNA.SEMAPHORE');
      await pass(PLACE_KEPT_MS / 2);
      assert.deepEqual(tokens(c), ['waits']);
      await pass(PLACE_KEPT_MS / 2);
      assert.deepEqual(tokens(c), [2]);
      await scene.heal();
    });
  }

  it('keeps the place of a waiter that is refused, because its node may miss the error and ask again', async () => {
    await start();
    await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} a PX 2000`);
    const [refused, c] = [await waiter('n3', lock('b')), await waiter('n1', lock('c'))];
    await scene.ask('CONFIG SET min-replicas-to-write 3');
    await scene.cluster.time.until(() => refused.replies.length > 0);
    assert.match(refused.replies[0].text, /^NOREPLICAS/);
    await scene.ask('CONFIG SET min-replicas-to-write 0');
    await pass();
    assert.equal(await scene.ask(lock('d')), null);
    assert.deepEqual(tokens(await waiter('n3', lock('b')), c), [2, 'waits']);
    await release('b');
    assert.deepEqual(tokens(c), [3]);
  });

  it('keeps no place for a waiter that a limit of the semaphore has refused', async () => {
    await start();
    const of = (owner, count) => permits(owner, count).replace('LIMIT 3', `LIMIT ${HOLDERS_MAX + 2}`);
    for (let i = 0; i < HOLDERS_MAX; i++) await scene.ask(of(`h${i}`, 1));
    await waiter('n3', of('large', 3), 3 * SETTLED_MS);
    const refused = await waiter('n3', of('b', 1));
    await scene.cluster.time.until(() => refused.replies.length > 0);
    assert.match(refused.replies[0].text, /^ERR .* at most/);
    await release('h0', 'KAHUNA.SEMAPHORE');
    assert.equal(await scene.ask(of('c', 1)), HOLDERS_MAX + 1);
  });

  it('gives its place to an owner that has asked again before the leader has noticed the loss of its node', async () => {
    await start();
    await scene.lead('n1', 1);
    await scene.ask(lock('a'));
    await waiter('n3', lock('b'));
    const c = await waiter('n1', lock('c'));
    scene.isolate('n3');
    const b = await waiter('n1', lock('b'));
    const waiters = (): number => scene.replicaAt('n1', 1).leadership.leaderState.waits.parked.count;
    assert.equal(waiters(), 3);
    await scene.cluster.time.until(() => waiters() === 2);
    await release('a');
    assert.deepEqual(tokens(b, c), [2, 'waits']);
    await release('b');
    assert.deepEqual(tokens(c), [3]);
    await scene.heal();
  });

  for (const kind of ['MULTI', 'KAHUNA.TX', 'EVAL']) {
    it(`does not keep ${kind} from joining the holders because of a waiter that was lost with the leader`, async () => {
      await start();
      await scene.ask(permits('a', 1));
      await waiter('n2', permits('b', 3));
      scene.isolate('n2');
      await scene.cluster.time.until(() => scene.leadersOf(1).includes('n1'));
      const attempt = async (): Promise<Reply> => {
        if (kind === 'MULTI') return ((await exec(permits('c', 1), `GET ${RIGHT}k`)) as Reply[])[0];
        const script = "return(redis.call('KAHUNA.SEMAPHORE','ACQUIRE',KEYS[1],'c','PX',9000,'LIMIT',3))";
        if (kind === 'EVAL') return scene.ask(`EVAL ${script} 2 ${R} ${RIGHT}k`);
        await scene.ask('KAHUNA.TX BEGIN');
        const token = await scene.ask(permits('c', 1));
        await scene.ask('KAHUNA.TX COMMIT');
        return token;
      };
      await attempt();
      await pass(PLACE_KEPT_MS + SETTLED_MS);
      assert.equal(await attempt(), 2);
      await scene.heal();
    });
  }

  it('keeps its order and its holders through a merge and a split', async () => {
    await start();
    await scene.ask(permits('a', 3));
    const all: TestClient[] = [];
    for (const node of ['n3', 'n1', 'n2']) all.push(await waiter(node, permits(node, 2)));
    await scene.merge();
    await release('a', 'KAHUNA.SEMAPHORE');
    assert.deepEqual(tokens(...all), [2, 'waits', 'waits']);
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER SPLIT 3'), OK);
    await scene.cluster.time.until(() => scene.nodes.get('n1').cluster.partitions().length === 2);
    for (const owner of ['n3', 'n1']) await release(owner, 'KAHUNA.SEMAPHORE');
    assert.deepEqual(tokens(...all), [2, 3, 4]);
  });

  it('serves a MACQUIRE across partitions in its turn', async () => {
    await start();
    await scene.ask(lock('a', 'SHARED'));
    const both = await waiter('n3', `KAHUNA.LOCK MACQUIRE 2 ${R} ${RIGHT}r b PX 60000`);
    const reader = await waiter('n1', lock('c', 'SHARED'));
    await scene.lead('n1', 1);
    await release('a');
    assert.deepEqual(tokens(both, reader), [[2, 1], 'waits']);
    await release('b');
    assert.deepEqual(tokens(reader), [3]);
  });

  /** The lock is free, and its first place is kept for a waiter whose node was lost. */
  async function keepPlace(): Promise<void> {
    await scene.lead('n1', 1, 2);
    await scene.ask(lock('a'));
    await waiter('n3', lock('absent'));
    scene.isolate('n3');
    await scene.cluster.time.until(() => scene.replicaAt('n1', 1).leadership.leaderState.waits.parked.count === 0);
    await release('a');
  }

  it('lets no transaction and no MACQUIRE take a free lock that has a waiter', async () => {
    await start();
    await keepPlace();
    assert.deepEqual(await exec(lock('b'), `GET ${RIGHT}k`), [null, null]);
    assert.equal(await scene.ask(`KAHUNA.LOCK MACQUIRE 2 ${RIGHT}r ${R} b PX 60000`), NULL_ARRAY);
    await scene.ask('KAHUNA.TX BEGIN');
    assert.equal(await scene.ask(lock('b')), null);
    await scene.ask('KAHUNA.TX ROLLBACK');
    await pass(PLACE_KEPT_MS);
    assert.deepEqual(await exec(lock('b'), `GET ${RIGHT}k`), [2, null]);
    await scene.heal();
  });

  it('keeps the record of a free lock that has a waiter', async () => {
    await start({ values: { 'lock-max-records': 0 } });
    await keepPlace();
    for (const name of ['a', 'b', 'c', 'd']) await scene.ask(`KAHUNA.LOCK ACQUIRE ${LEFT}${name} a PX 1`);
    await pass(PLACE_KEPT_MS / 4);
    assert.equal(await scene.ask(lock('b')), null);
    await scene.heal();
  });

  it('shows a transaction its present waiters, before they are replicated', async () => {
    await start();
    await scene.ask(lock('a', 'SHARED'));
    const writer = await scene.cluster.client('n2');
    const waiters = (): number => scene.replicaAt('n2', 1).leadership.leaderState.waits.parked.count;
    for (const words of ['MULTI', lock('b', 'SHARED'), `GET ${RIGHT}k`]) await scene.ask(words);
    writer.send(...lock('w', 'WAIT 60000').split(' '));
    await scene.cluster.time.until(() => waiters() === 1);
    assert.deepEqual(await scene.ask('EXEC'), [null, null]);
    await pass();
    for (const words of ['MULTI', lock('b', 'SHARED'), `GET ${RIGHT}k`]) await scene.ask(words);
    writer.connection.destroy();
    await scene.cluster.time.until(() => waiters() === 0);
    assert.deepEqual(await scene.ask('EXEC'), [2, null]);
  });

  it('keeps the timeout of a MACQUIRE whose locks a split separates', async () => {
    scene = await Scene.start({ members: THREE, values: { partitions: 1 } });
    await scene.ask(lock('a'));
    const endMs = scene.cluster.time.monotonicMs() + 30_000;
    const both = await waiter('n3', `KAHUNA.LOCK MACQUIRE 2 ${R} ${RIGHT}s b PX 60000`, 30_000);
    await pass(10_000);
    assert.deepEqual(await scene.ask('KAHUNA.CLUSTER SPLIT 1'), OK);
    await scene.until('1: 0-8191', '2: 8192-16383');
    await pass(endMs - 500 - scene.cluster.time.monotonicMs());
    assert.deepEqual(both.replies, []);
    await pass(1_000);
    assert.deepEqual(both.replies, [NULL_ARRAY]);
  });

  for (const [where, other] of [
    ['in one partition', `${LEFT}s`],
    ['across partitions', `${RIGHT}s`],
  ]) {
    it(`lets no MACQUIRE that has waited for another lock pass an earlier waiter, ${where}`, async () => {
      await start();
      await scene.ask(`KAHUNA.LOCK ACQUIRE ${other} a PX 60000`);
      await keepPlace();
      const both = await waiter('n1', `KAHUNA.LOCK MACQUIRE 2 ${other} ${R} b PX 60000`);
      await scene.ask(`KAHUNA.LOCK RELEASE ${other} a`);
      await pass();
      assert.deepEqual(tokens(both), ['waits']);
      await pass(PLACE_KEPT_MS);
      assert.deepEqual(tokens(both), [[2, 2]]);
      await scene.heal();
    });

    const [low, high] = [R, other].sort();
    const take = (name: string, owner: string): string => `KAHUNA.LOCK ACQUIRE ${name} ${owner} PX 600000`;
    const takeBoth = `KAHUNA.LOCK MACQUIRE 2 ${high} ${low} both PX 60000`;
    const free = async (name: string, owner: string): Promise<void> => {
      assert.equal(await scene.ask(`KAHUNA.LOCK RELEASE ${name} ${owner}`), 1);
      await pass();
    };

    for (const [what, happen] of Object.entries({
      'a long wait': () => pass(20_000),
      'a change of leader': () => scene.lead('n3', 1, 2),
      'a merge': () => scene.merge(),
    })) {
      it(`keeps the turn of a MACQUIRE at one lock while it waits for the next, through ${what}, ${where}`, async () => {
        await start();
        for (const name of [low, high]) await scene.ask(take(name, 'a'));
        const now = (): number => scene.replicaAt('n2', 1).time.now();
        const sinceMs = now();
        const all = [await waiter('n3', takeBoth, 600_000)];
        // The rest of the test falls between two of the times at which the place gives way.
        while (givesWay(sinceMs, now()) || nextChangeMs(sinceMs, now()) < now() + 26_000) await pass(500);
        for (const name of [low, high]) all.push(await waiter('n1', take(name, 'later')));
        await free(low, 'a');
        await happen();
        await pass(2 * PLACE_KEPT_MS);
        await free(high, 'a');
        assert.deepEqual(tokens(...all), [[2, 2], 'waits', 'waits']);
        for (const name of [low, high]) await free(name, 'both');
        assert.deepEqual(tokens(...all), [[2, 2], 3, 3]);
      });
    }

    for (const [what, request, reply] of [
      ['ACQUIRE', take(low, 'alias'), 2],
      ['MACQUIRE', `KAHUNA.LOCK MACQUIRE 2 ${low} ${high} a PX 60000`, [2, 1]],
    ] as const) {
      for (const count of [1, 4]) {
        it(`lets a holder's ${what} pass ${count} MACQUIREs that wait for its lock, ${where}`, async () => {
          await start();
          for (const name of [low, high]) await scene.ask(take(name, 'a'));
          await free(low, 'a');
          const all: TestClient[] = [];
          for (let i = 0; i < count; i++) {
            all.push(await waiter('n3', takeBoth.replace('both', `m${i}`)));
            await pass(300);
          }
          const holder = await waiter('n1', request);
          await pass((count === 1 ? 2 : 4) * PLACE_KEPT_MS);
          assert.deepEqual(tokens(holder), [reply]);
          await free(high, 'a');
          await free(low, what === 'ACQUIRE' ? 'alias' : 'a');
          for (const [i, client] of all.entries()) {
            assert.deepEqual(tokens(client), [[2 + i, 3 + i]]);
            for (const name of [low, high]) await free(name, `m${i}`);
          }
        });
      }
    }

    it(`lets a holder that polls pass a MACQUIRE, also at a new leader, ${where}`, async () => {
      await start();
      for (const name of [low, high]) await scene.ask(take(name, 'a'));
      await waiter('n3', takeBoth);
      await free(low, 'a');
      await scene.lead('n3', 1, 2);
      for (let i = 0; (await scene.ask(takeBoth.replace('both', 'a'))) === NULL_ARRAY; i++) {
        assert.ok(i * SETTLED_MS < 2 * PLACE_KEPT_MS, 'the holder is still blocked');
        await pass();
      }
      assert.equal(await scene.ask(`KAHUNA.LOCK TOKEN ${low} OWNER a`), 2);
    });

    it(`serves a MACQUIRE whose locks are always held for longer than its first period, ${where}`, async () => {
      await start();
      const queueFor = (name: string, i: number) => waiter('n1', `KAHUNA.LOCK ACQUIRE ${name} w${i} PX 7000`);
      await queueFor(low, 0);
      await pass(3_000);
      await queueFor(high, 0);
      const both = await waiter('n3', takeBoth);
      for (let i = 1; i < 10; i++) for (const name of [low, high]) await queueFor(name, i);
      await pass(45_000);
      assert.ok(Array.isArray(both.replies[0]));
    });

    it(`keeps the turn of a MACQUIRE while a transaction holds its next lock, ${where}`, async () => {
      await start();
      await scene.ask(take(low, 'a'));
      const all = [await waiter('n3', takeBoth), await waiter('n1', take(low, 'later'))];
      const client = await scene.cluster.client('n1');
      for (const words of ['KAHUNA.TX BEGIN PESSIMISTIC', take(high, 'a')]) await scene.ask(words, client);
      await free(low, 'a');
      await scene.ask('KAHUNA.TX ROLLBACK', client);
      await pass();
      assert.deepEqual(tokens(...all), [[1, 2], 'waits']);
    });

    it(`keeps the turn that a MACQUIRE gets at a new leader, ${where}`, async () => {
      await start();
      for (const name of [low, high]) await scene.ask(take(name, 'a'));
      const all = [await waiter('n3', takeBoth), await waiter('n1', take(low, 'later'))];
      await scene.lead('n3', 1, 2);
      for (const name of [low, high]) await free(name, 'a');
      assert.deepEqual(tokens(...all), [[2, 2], 'waits']);
    });

    it(`gives up the places of a MACQUIRE whose client has left, ${where}`, async () => {
      await start();
      await scene.ask(take(high, 'a'));
      const [both, later] = [await waiter('n3', takeBoth), await waiter('n1', take(low, 'later'))];
      assert.deepEqual(tokens(later), ['waits']);
      both.connection.destroy();
      await pass();
      assert.deepEqual(tokens(later), [1]);
    });

    it(`lets no MACQUIRE block a holder that takes its locks in the order of their names, ${where}`, async () => {
      await start();
      await scene.ask(take(low, 'a'));
      await waiter('n3', takeBoth);
      assert.equal(await scene.ask(take(high, 'a')), 1);
    });

    it(`lets a shared MACQUIRE join the readers of a lock at which it has kept its turn, ${where}`, async () => {
      await start();
      for (const words of [`${take(low, 'a')} SHARED`, take(high, 'a')]) await scene.ask(words);
      const both = await waiter('n3', `${takeBoth} SHARED`);
      await free(high, 'a');
      assert.deepEqual(tokens(both), [[2, 2]]);
    });

    it(`serves MACQUIREs that name their locks in opposite orders, ${where}`, async () => {
      await start();
      const macquire = (names: readonly string[], owner: string): string =>
        `KAHUNA.LOCK MACQUIRE 2 ${names.join(' ')} ${owner} PX 100`;
      const all = await Promise.all([0, 1, 2, 3, 4, 5].map((i) => scene.cluster.client(THREE[i % 3])));
      await scene.ask(macquire([R, other], 'first'));
      for (const [i, client] of all.entries())
        client.send(...`${macquire(i % 2 === 0 ? [R, other] : [other, R], `o${i}`)} WAIT 60000`.split(' '));
      await pass(2_000);
      assert.deepEqual(
        tokens(...all)
          .map(String)
          .sort(),
        ['2,2', '3,3', '4,4', '5,5', '6,6', '7,7'],
      );
    });
  }

  it('refuses a MACQUIRE of too many resources before it reaches a leader, and also in a script', async () => {
    scene = await Scene.start();
    const names = Array.from({ length: RESOURCES_MAX + 1 }, (_, i) => `r${i}`);
    const request = `KAHUNA.LOCK MACQUIRE ${names.length} ${names.join(' ')} a PX 1000`;
    for (const words of [request, `EVAL return(redis.call(unpack(ARGV))) 0 ${request}`])
      assert.match(String(await scene.ask(words)), /^ERR MACQUIRE may have at most 2000 resources/);
    assert.match(String(await exec(request)), /^EXECABORT/);
  });

  it('checks each fence of an interactive transaction at the commit', async () => {
    scene = await Scene.start();
    const other = await scene.cluster.client('n1');
    for (const owner of ['a', 'b']) await scene.ask(permits(owner, 1));
    for (const words of ['KAHUNA.TX BEGIN', `KAHUNA.FENCE ${R} 1`, `KAHUNA.FENCE ${R} 2`, `SET ${RIGHT}k v`])
      await scene.ask(words);
    for (const words of [`KAHUNA.SEMAPHORE RELEASE ${R} b`, permits('c', 1)]) await scene.ask(words, other);
    assert.match(String(await scene.ask('KAHUNA.TX COMMIT')), /^FENCED/);
  });

  it('shows the holders of the past, and only to users who may use the name', async () => {
    scene = await Scene.start({ values: { 'version-retention': 60_000 } });
    await scene.ask(permits('a', 2));
    const then = await scene.ask('KAHUNA.TIME');
    await release('a', 'KAHUNA.SEMAPHORE');
    await scene.ask('ACL SETUSER ann on nopass ~mine +@kahuna');
    assert.deepEqual(await scene.ask(`KAHUNA.ASOF ${String(then)}`), OK);
    const info = `KAHUNA.SEMAPHORE INFO ${R}`;
    assert.deepEqual(((await scene.ask(info)) as Reply[]).slice(0, 4), ['limit', 3, 'used', 2]);
    for (const words of ['KAHUNA.ASOF OFF', 'AUTH ann x']) await scene.ask(words);
    for (const words of [info, permits('b', 1)]) assert.match(String(await scene.ask(words)), /^NOPERM/);
    assert.equal(await scene.ask('KAHUNA.SEMAPHORE ACQUIRE mine b PX 9 LIMIT 1'), 1);
  });
});
