/** What operators see of locks and can do to them, on complete nodes. The leader of LEFT is not the client's node. */
import { strict as assert } from 'node:assert';
import { NULL_ARRAY, OK, type Reply } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';
import type { SmallClusterOptions } from './small-cluster.ts';

const R = `${LEFT}r`;
/** The shapes of the scripts of node-redlock 5 and of Redisson. */
const REDLOCK = `if redis.call('exists', KEYS[1]) == 1 then return 0 end
  redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2]) return 1`;
const REDISSON = `if redis.call('exists', KEYS[1]) == 1 then return 0 end
  redis.call('hincrby', KEYS[1], ARGV[1], 1) redis.call('pexpire', KEYS[1], ARGV[2]) return 1`;

describe('the holders of locks', () => {
  let scene: Scene;
  afterEach(() => scene.close());

  async function start(options: SmallClusterOptions = {}): Promise<void> {
    scene = await Scene.start({ members: THREE, ...options });
    await scene.lead('n2', 1);
  }

  const fieldsOf = (reply: Reply): Record<string, Reply> =>
    Object.fromEntries((reply as Reply[]).flatMap((name, i, all) => (i % 2 === 0 ? [[name, all[i + 1]]] : [])));
  const info = async (name = R) => fieldsOf(await scene.ask(`KAHUNA.LOCK INFO ${name}`));
  const listed = async (family = 'LOCK') => ((await scene.ask(`KAHUNA.${family} LIST 0 COUNT 100`)) as Reply[][])[1];

  describe('of libraries', () => {
    const takers: Record<string, readonly string[]> = {
      'SET NX': ['SET', R, 'ann-1', 'NX', 'PX', '5000'],
      redlock: ['EVAL', REDLOCK, '1', R, 'ann-1', '5000'],
      Redisson: ['EVAL', REDISSON, '1', R, 'ann-1', '5000'],
    };
    for (const [library, words] of Object.entries(takers)) {
      it(`are shown while they hold their lock: ${library}`, async () => {
        await start();
        const [seconds] = (await scene.ask('TIME')) as string[];
        await scene.client.call(...words);
        await scene.cluster.time.pass(3_000);
        const { owner, token, ttl, kind, 'acquired-at': acquiredAt } = await info();
        assert.deepEqual([owner, token, kind], ['ann-1', await scene.ask(`KAHUNA.LOCK TOKEN ${R} OWNER ann-1`), 'key']);
        assert.ok(Number(ttl) > 1_000 && Number(ttl) <= 2_000, `${ttl}`);
        assert.ok(Math.abs(Number(acquiredAt) - Number(seconds) * 1_000) < 1_500);
        assert.deepEqual([await listed(), await listed('SEMAPHORE')], [[R], []]);
        assert.deepEqual(await scene.ask(`KAHUNA.SEMAPHORE INFO ${R}`), NULL_ARRAY);
        await scene.cluster.time.pass(2_000);
        assert.deepEqual([await listed(), await scene.ask(`KAHUNA.LOCK INFO ${R}`)], [[], NULL_ARRAY]);
      });
    }

    it('are not shown to a user who may not read the key', async () => {
      await start();
      await scene.ask(`SET ${R} secret NX PX 60000`);
      await scene.ask('ACL SETUSER viewer on >pw ~* +@all -get -getrange');
      await scene.ask('AUTH viewer pw');
      const { owner, kind } = await info();
      assert.deepEqual([owner, kind], [null, 'key']);
      const ask = `KAHUNA.LOCK INFO ${R}`;
      const script = `EVAL return(redis.call('KAHUNA.LOCK','INFO',KEYS[1])) 1 ${R}`;
      const once = `KAHUNA.ONCE id ${ask}`;
      for (const words of [script, once, 'MULTI', ask, 'EXEC', 'MULTI', once, 'EXEC', 'KAHUNA.TX BEGIN', ask])
        assert.doesNotMatch(JSON.stringify(await scene.ask(words)), /secret/, words);
      for (const words of ['KAHUNA.TX ROLLBACK', 'ACL SETUSER viewer +getrange']) await scene.ask(words);
      assert.equal((await info())['owner'], 'secret');
    });

    it('are listed only under names that the user may read', async () => {
      await start();
      for (const name of ['mine', 'secret']) await scene.ask(`SET ${LEFT}${name} ann NX PX 60000`);
      await scene.ask('ACL SETUSER viewer on >pw ~*mine %W~* +@all');
      await scene.ask('AUTH viewer pw');
      const list = 'KAHUNA.LOCK LIST 0';
      const script = "EVAL return(redis.call('KAHUNA.LOCK','LIST',0)) 0";
      for (const requests of [[list], [`${list} WITHIN *`], [script], ['MULTI', `KAHUNA.ONCE id ${list}`, 'EXEC']]) {
        let shown = '';
        for (const words of requests) shown = JSON.stringify(await scene.ask(words));
        assert.ok(shown.includes('mine') && !shown.includes('secret'), shown);
      }
    });

    it('are those of the selected database, and never ordinary data', async () => {
      await start();
      await scene.ask('SELECT 3');
      await scene.ask(`SET ${R} ann NX PX 5000`);
      assert.deepEqual(await listed(), [R]);
      await scene.ask('SELECT 0');
      await scene.ask(`SET ${R} secret PX 5000`);
      assert.deepEqual([await listed(), await scene.ask(`KAHUNA.LOCK INFO ${R}`)], [[], NULL_ARRAY]);
      await scene.ask(`SET ${R}2 ${'x'.repeat(257)} NX PX 5000`);
      assert.equal((await info(`${R}2`))['owner'], null);
    });

    it('may be several and have no TTL, if lock-keys names their key', async () => {
      await start();
      assert.deepEqual(await scene.ask(`CONFIG SET lock-keys ${R}`), OK);
      await scene.ask(`ZADD ${R} 1 ann 2 bob`);
      const { ttl, mode, holders } = await info();
      const owners = (holders as Reply[]).map((holder) => fieldsOf(holder)['owner']);
      assert.deepEqual([ttl, mode, owners.sort()], [-1, 'shared', ['ann', 'bob']]);
    });
  });

  describe('have the address and name of their client', () => {
    const clientOf = (fields: Record<string, Reply>): Reply[] => [fields['address'], fields['client-name']];

    async function named(node: string, name: string) {
      const client = await scene.cluster.client(node);
      await client.call('CLIENT', 'SETNAME', name);
      return { client, address: /\baddr=(\S+)/.exec(String(await client.call('CLIENT', 'INFO')))[1] };
    }

    const acquire = `KAHUNA.LOCK ACQUIRE ${R} ann PX 60000`;
    const ways: Record<string, readonly (string | readonly string[])[]> = {
      ACQUIRE: [acquire],
      'MACQUIRE across partitions': [`KAHUNA.LOCK MACQUIRE 2 ${R} ${RIGHT}r ann PX 60000`],
      'SET NX': [`SET ${R} ann NX PX 60000`],
      'a script': [['EVAL', REDLOCK, '1', R, 'ann-1', '60000']],
      'MULTI across partitions': ['MULTI', `SET ${R} ann NX PX 60000`, `INCR ${RIGHT}n`, 'EXEC'],
      'KAHUNA.TX': ['KAHUNA.TX BEGIN', acquire, 'KAHUNA.TX COMMIT'],
      'ZADD with lock-keys': [`CONFIG SET lock-keys ${R}`, `ZADD ${R} 1 ann`],
    };
    for (const [way, requests] of Object.entries(ways)) {
      it(`after it and the leader are gone: ${way}`, async () => {
        await start();
        const { client, address } = await named('n3', 'billing');
        for (const words of requests) await client.call(...(typeof words === 'string' ? words.split(' ') : words));
        client.connection.destroy();
        await scene.lead('n1', 1);
        assert.deepEqual(clientOf(await info()), [address, 'billing']);
      });
    }

    it('each, if their transactions contend for a key and are committed together', async () => {
      await start();
      const all = [];
      for (let i = 0; i < 9; i++) all.push(await named(THREE[i % 3], `c${i}`));
      const script = `redis.call('incr', KEYS[2]) ${REDLOCK}`;
      for (let round = 0; round < 5; round++) {
        const take = (i: number): string[] => ['EVAL', script, '2', `${R}${round}${i}`, `${RIGHT}n`, 'ann-1', '60000'];
        for (const [i, { client }] of all.entries()) client.send(...take(i));
        await scene.cluster.time.until(() => all.every(({ client }) => client.replies.length > round));
        for (const i of all.keys()) assert.equal((await info(`${R}${round}${i}`))['client-name'], `c${i}`);
      }
    });

    it('of their last ACQUIRE, in a semaphore too', async () => {
      await start();
      const [first, second] = [await named('n2', 'first'), await named('n3', 'x'.repeat(200))];
      const permit = (i: number): string => `KAHUNA.SEMAPHORE ACQUIRE ${R} o${i} PX 60000 LIMIT 30`;
      for (let i = 0; i < 30; i++) await scene.ask(permit(i), first.client);
      await scene.ask(`KAHUNA.SEMAPHORE EXTEND ${R} o0 PX 60000`, second.client);
      await scene.ask(permit(1), second.client);
      await scene.lead('n1', 1);
      const holders = fieldsOf(await scene.ask(`KAHUNA.SEMAPHORE INFO ${R}`))['holders'] as Reply[];
      assert.deepEqual(holders.slice(0, 2).map(fieldsOf).map(clientOf), [
        [first.address, 'first'],
        [second.address, 'x'.repeat(64)],
      ]);
    });
  });

  describe('after BREAK', () => {
    const fence = async (words: string): Promise<string> => {
      const reply = await scene.ask(`KAHUNA.FENCE ${R} ${words}`);
      return typeof reply === 'string' ? reply.split(' ')[0] : 'passes';
    };

    for (const inClass of ['', ' EPHEMERAL']) {
      it(`are fenced at once, and the first waiter gets the lock${inClass}`, async () => {
        await start();
        const token = await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} ann PX 60000${inClass}`);
        assert.equal(await scene.ask(`KAHUNA.SEMAPHORE BREAK ${R}${inClass}`), 0);
        assert.equal(await scene.ask(`KAHUNA.LOCK BREAK ${R} OWNER bob${inClass}`), 0);
        assert.equal(await fence(`${token}${inClass}`), 'passes');
        assert.equal(await scene.ask(`KAHUNA.LOCK BREAK ${R}${inClass}`), 1);
        assert.deepEqual([await fence(`${token}${inClass}`), await fence(`OWNER ann${inClass}`)], ['FENCED', 'FENCED']);
        assert.equal(await scene.ask(`KAHUNA.LOCK EXTEND ${R} ann PX 60000${inClass}`), null);
        const second = await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} bob PX 60000${inClass}`);
        const waiter = await scene.cluster.client('n3');
        waiter.send(...`KAHUNA.LOCK ACQUIRE ${R} eve PX 60000 WAIT 50000${inClass}`.split(' '));
        await scene.cluster.time.pass(500);
        assert.equal(await scene.ask(`KAHUNA.LOCK BREAK ${R} OWNER bob${inClass}`), 1);
        await scene.cluster.time.pass(500);
        assert.ok(Number(waiter.replies[0]) > Number(second) && Number(second) > Number(token));
      });
    }

    it('keep their permits and tokens unless they were named', async () => {
      await start();
      for (let i = 1; i <= 40; i++) await scene.ask(`KAHUNA.SEMAPHORE ACQUIRE ${R} o${i} PX 60000 LIMIT 40`);
      assert.equal(await scene.ask(`KAHUNA.LOCK BREAK ${R}`), 0);
      assert.equal(await scene.ask(`KAHUNA.SEMAPHORE BREAK ${R} OWNER o40`), 1);
      await scene.lead('n3', 1);
      assert.deepEqual([await fence('39'), await fence('40')], ['passes', 'FENCED']);
      assert.equal(await scene.ask(`KAHUNA.SEMAPHORE BREAK ${R}`), 39);
      assert.equal(await fence('39'), 'FENCED');
    });

    for (const count of [1, 3, 40]) {
      it(`leave a token that nobody has got, and that stays refused (${count} holders)`, async () => {
        await start();
        for (let i = 1; i <= count; i++) await scene.ask(`KAHUNA.SEMAPHORE ACQUIRE ${R} o${i} PX 60000 LIMIT 40`);
        await scene.ask(`KAHUNA.SEMAPHORE BREAK ${R} OWNER o${count}`);
        await scene.ask(`KAHUNA.SEMAPHORE RELEASE ${R} o1`);
        await scene.lead('n3', 1);
        assert.equal(await fence(`${count + 1}`), 'FENCED');
        const next = await scene.ask(`KAHUNA.SEMAPHORE ACQUIRE ${R} next PX 60000 LIMIT 40`);
        await scene.ask(`KAHUNA.SEMAPHORE RELEASE ${R} next`);
        assert.equal(await fence(`${next}`), 'passes');
      });
    }

    it('lose the key of their library, and are fenced', async () => {
      await start();
      await scene.client.call('EVAL', REDLOCK, '1', R, 'ann-1', '60000');
      const token = await scene.ask(`KAHUNA.LOCK TOKEN ${R} OWNER ann-1`);
      assert.equal(await scene.ask(`KAHUNA.LOCK BREAK ${R} OWNER bob`), 0);
      assert.equal(await scene.ask(`KAHUNA.LOCK BREAK ${R} OWNER ann-1`), 1);
      assert.deepEqual([await fence(`${token}`), await fence('OWNER ann-1')], ['FENCED', 'FENCED']);
      assert.equal(await scene.ask(`EXISTS ${R}`), 0);
      await scene.ask(`SET ${R} data`);
      assert.deepEqual([await scene.ask(`KAHUNA.LOCK BREAK ${R}`), await scene.ask(`GET ${R}`)], [0, 'data']);
    });

    it('lose both their grant and their key, and the token that was used up is refused', async () => {
      await start();
      await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} ann PX 60000`);
      await scene.ask(`SET ${R} ann NX PX 60000`);
      assert.equal(await scene.ask(`KAHUNA.LOCK BREAK ${R} OWNER ann`), 2);
      await scene.ask(`SET ${R} ann PX 60000`);
      const highest = await scene.ask(`KAHUNA.LOCK TOKEN ${R}`);
      assert.deepEqual([await fence(`${highest}`), await fence('OWNER ann')], ['FENCED', 'FENCED']);
    });

    it('lose a key that became a lock only through lock-keys', async () => {
      await start();
      await scene.ask(`ZADD ${R} 1 ann`);
      await scene.ask(`CONFIG SET lock-keys ${R}`);
      assert.equal(await scene.ask(`KAHUNA.LOCK BREAK ${R}`), 1);
      assert.equal(await fence('OWNER ann'), 'FENCED');
    });

    it('all lose a key that they share', async () => {
      await start();
      await scene.ask(`CONFIG SET lock-keys ${R}`);
      await scene.ask(`ZADD ${R} 1 ann 2 bob`);
      assert.match(String(await scene.ask(`KAHUNA.LOCK BREAK ${R} OWNER ann`)), /only as a whole/);
      assert.equal(await scene.ask(`KAHUNA.LOCK BREAK ${R}`), 2);
    });

    it('keep their lock if a script or a user without @admin sent it', async () => {
      await start();
      await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} ann PX 60000`);
      const script = `EVAL return(redis.call('KAHUNA.LOCK','BREAK',KEYS[1])) 1 ${R}`;
      assert.match(String(await scene.ask(script)), /not allowed from script/);
      await scene.ask('ACL SETUSER app on >pw ~* +@all -@admin');
      await scene.ask('AUTH app pw');
      assert.match(String(await scene.ask(`KAHUNA.LOCK BREAK ${R}`)), /^NOPERM/);
      assert.equal((await info())['owner'], 'ann');
    });
  });
});
