/** The locks of libraries: their tokens, fences by owner, and `lock-keys`. Complete nodes in virtual time. */
import { strict as assert } from 'node:assert';
import { NOT_OWNER, UNKNOWN_TOKEN } from '../../src/commands/locks/errors.ts';
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { LOCK_SCRIPTS, OTHER_SCRIPTS, UNCLEAR_LOCK_SCRIPTS } from './lock-scripts.ts';
import { LEFT, RIGHT, Scene } from './scene.ts';

const LOCK = `${LEFT}lock`;
const LEASE_MS = 60_000;
const TX = ['KAHUNA.TX BEGIN', 'KAHUNA.TX COMMIT'];
const MULTI = ['MULTI', 'EXEC'];

describe('the locks of libraries', () => {
  let scene: Scene;
  afterEach(() => scene.close());

  const take = (script: string, owner: string, key = LOCK): Promise<Reply> =>
    scene.client.call('EVAL', script, '1', key, owner, String(LEASE_MS));
  const tokenOf = (owner: string, key = LOCK): Promise<Reply> => scene.ask(`KAHUNA.LOCK TOKEN ${key} OWNER ${owner}`);

  /** Returns the first error. */
  async function askAll(...requests: readonly string[]): Promise<string | null> {
    const replies = [];
    for (const request of requests) replies.push(await scene.client.call(...request.split(' ')));
    return replies.find((reply) => reply instanceof ErrorReply)?.text ?? null;
  }

  /** A write to the same partition, and one to another, must have the same outcome. */
  async function fenced(holder: string): Promise<string | null> {
    const outcomes = [];
    for (const key of [LEFT, RIGHT]) {
      outcomes.push(await askAll('MULTI', `KAHUNA.FENCE ${LOCK} ${holder}`, `SET ${key} v`, 'EXEC'));
      assert.equal(await scene.ask(`DEL ${key}`), outcomes[0] === null ? 1 : 0);
    }
    assert.equal(outcomes[1], outcomes[0]);
    return outcomes[0];
  }

  /** The keys that are left when everything is evicted that may be. */
  async function survivors(): Promise<Reply> {
    await scene.ask('CONFIG SET max-data-size 1 maxmemory-policy allkeys-random');
    await scene.cluster.time.pass(1_000);
    return scene.ask('KEYS *');
  }

  async function mustBeFencedLock(script: string): Promise<void> {
    assert.equal(await take(script, 'first'), 1);
    const first = Number(await tokenOf('first'));
    assert.ok(first > 0);
    assert.equal(await take(script, 'second'), 0);
    assert.equal(await tokenOf('second'), null);
    assert.equal(await fenced('OWNER second'), NOT_OWNER.text);
    await scene.ask(`PEXPIRE ${LOCK} 1000`);
    assert.equal(await tokenOf('first'), first);
    assert.equal(await fenced('OWNER first'), null);
    assert.equal(await fenced(String(first)), null);
    assert.equal(await fenced(String(first + 1)), UNKNOWN_TOKEN.text);

    await scene.cluster.time.pass(2_000);
    assert.equal(await take(script, 'second'), 1);
    assert.equal(await tokenOf('first'), null);
    assert.ok(Number(await tokenOf('second')) > first);
    assert.equal(await fenced('OWNER first'), NOT_OWNER.text);
    assert.match(await fenced(String(first)), /^FENCED A newer/);
    await scene.ask('SET ordinary v EX 9000');
    assert.deepEqual(await survivors(), [LOCK]);
  }

  for (const [shape, script] of Object.entries(LOCK_SCRIPTS)) {
    it(`are fenced and not evicted, without a setting (${shape})`, async () => {
      scene = await Scene.start();
      await mustBeFencedLock(script);
    });
  }

  for (const [shape, script] of Object.entries({ ...LOCK_SCRIPTS, ...UNCLEAR_LOCK_SCRIPTS })) {
    it(`are fenced and not evicted if lock-keys matches them (${shape})`, async () => {
      scene = await Scene.start({ values: { 'lock-keys': 'other:* *lock' } });
      await scene.ask('SET added v NX EX 9000');
      assert.equal(await scene.ask('KAHUNA.LOCK TOKEN added'), 0);
      await mustBeFencedLock(script);
    });
  }

  it('do not include the keys of rate limiters and caches', async () => {
    scene = await Scene.start();
    for (const [key, script] of Object.entries({ ...OTHER_SCRIPTS, sortedSet: UNCLEAR_LOCK_SCRIPTS.sortedSet })) {
      assert.equal(await take(script, key === 'counterByPath' ? '/api/login' : 'client-7', key), 1, key);
    }
    for (const increment of ['INCRBY', 'DECRBY', 'INCRBYFLOAT']) {
      await askAll(`SET ${increment} 0 NX EX 9000`, `${increment} ${increment} 1`);
      await askAll(`SET ${LOCK}${increment} 0 NX EX 9000`, TX[0], `${increment} ${LOCK}${increment} 1`, TX[1]);
    }
    assert.deepEqual(await scene.ask('KAHUNA.LOCK LIST 0 COUNT 100').then(([, names]) => names), []);
    assert.deepEqual(await survivors(), []);
  });

  it('get tokens however their owners are spelled', async () => {
    scene = await Scene.start();
    let last = 0;
    for (const owner of ['4071e93355208816', '/aB3x', '{"id":1}']) {
      await take(LOCK_SCRIPTS.string, owner);
      const token = Number(await tokenOf(owner));
      assert.ok(token > last, owner);
      last = token;
      await scene.ask(`DEL ${LOCK}`);
    }
  });

  it('are not evicted if their owner is base64 that begins with a slash', async () => {
    scene = await Scene.start();
    await take(LOCK_SCRIPTS.string, '/3Jk/m0x7Z/1+aPq9sLw2A==', 'slashes');
    await take(LOCK_SCRIPTS.string, '/3JkQm0x7Zr1+aPq9sLw2A', 'unpadded');
    assert.deepEqual((await survivors()).sort(), ['slashes', 'unpadded']);
  });

  it('keep the further keys of Redisson with the patterns of the manual', async () => {
    scene = await Scene.start({ values: { 'lock-keys': 'job* redisson_lock_token:* {job*' } });
    const further = `redis.call('INCR', 'redisson_lock_token:{job}')
      redis.call('SET', '{job}:me:rwlock_timeout:1', 1, 'PX', ARGV[2])`;
    assert.equal(await take(`${further} ${LOCK_SCRIPTS.hash}`, 'me', 'job'), 1);
    await scene.ask('SET ordinary v');
    assert.deepEqual((await survivors()).sort(), ['job', 'redisson_lock_token:{job}', '{job}:me:rwlock_timeout:1']);
  });

  it('keep their token and their protection when the same script renews them', async () => {
    scene = await Scene.start();
    for (const key of ['reentrantString', 'hash'] as const) {
      await take(LOCK_SCRIPTS[key], 'me', key);
      const token = await tokenOf('me', key);
      await scene.cluster.time.pass(100);
      assert.equal(await take(LOCK_SCRIPTS[key], 'me', key), 1);
      assert.equal(await tokenOf('me', key), token);
    }
    assert.equal(((await survivors()) as Reply[]).length, 2);
  });

  it('may be taken by WATCH, by KAHUNA.TX, by SETNX with EXPIRE, and by a script over several partitions', async () => {
    scene = await Scene.start();
    const set = (key: string): string => `SET ${key} me PX ${LEASE_MS}`;
    const across = `redis.call('GET', KEYS[2]) ${LOCK_SCRIPTS.string}`;
    assert.equal(await askAll('WATCH a', 'MULTI', set('a'), 'EXEC'), null);
    assert.equal(await askAll(`WATCH ${LEFT}b`, 'MULTI', set(`${LEFT}b`), `GET ${RIGHT}`, 'EXEC'), null);
    assert.equal(await askAll(TX[0], 'GET c', set('c'), TX[1]), null);
    assert.equal(await askAll('SETNX d me', 'EXPIRE d 60'), null);
    assert.equal(await scene.client.call('EVAL', across, '2', `${LEFT}e`, RIGHT, 'me', String(LEASE_MS)), 1);
    assert.equal(await askAll(MULTI[0], 'GET unwatched', set('unwatched'), MULTI[1]), null);
    const locks = ['a', 'c', 'd', `${LEFT}b`, `${LEFT}e`];
    for (const key of locks) assert.equal(typeof (await tokenOf('me', key)), 'number', key);
    assert.deepEqual(((await survivors()) as string[]).sort(), locks);
  });

  describe('in KAHUNA.TX', () => {
    for (const mode of ['SERIALIZABLE', 'SNAPSHOT']) {
      const begin = (): Promise<string | null> =>
        askAll(`KAHUNA.TX BEGIN OPTIMISTIC ${mode}`, `KAHUNA.FENCE ${LOCK} OWNER me`, `SET ${RIGHT} v`);

      it(`may be renewed, but neither lost nor released (${mode})`, async () => {
        scene = await Scene.start({ values: { 'version-retention': 3_600_000 } });
        const other = await scene.cluster.client('n1');
        const changes = [
          [`PEXPIRE ${LOCK} 90000`, null],
          [`DEL ${LOCK}`, NOT_OWNER.text],
          [`SET ${LOCK} thief`, NOT_OWNER.text],
          [`PEXPIRE ${LOCK} 1`, NOT_OWNER.text],
        ];
        for (const [change, expected] of changes) {
          await scene.ask(`DEL ${LOCK} ${RIGHT}`);
          await take(LOCK_SCRIPTS.string, 'me');
          assert.equal(await begin(), null);
          await scene.ask(change, other);
          await scene.cluster.time.pass(50);
          assert.equal(await askAll(TX[1]), expected, change);
          assert.equal(await scene.ask(`EXISTS ${RIGHT}`), expected === null ? 1 : 0, change);
        }
      });
    }
  });

  it('are fenced by a member of a sorted set of any size', async () => {
    scene = await Scene.start();
    const members = Array.from({ length: 1_000 }, (_, i) => `${i} member-${i}`);
    await scene.ask(`ZADD ${LOCK} ${members.join(' ')}`);
    assert.equal(await fenced('OWNER member-7'), null);
    assert.equal(await askAll(TX[0], `KAHUNA.FENCE ${LOCK} OWNER member-7`, `SET ${RIGHT} v`, TX[1]), null);
    await scene.ask(`DEL ${RIGHT}`);
    await scene.ask(`ZREM ${LOCK} member-7`);
    assert.equal(await fenced('OWNER member-7'), NOT_OWNER.text);
  });

  it('share OWNER with KAHUNA.LOCK', async () => {
    scene = await Scene.start();
    assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE ${LOCK} me PX 1000`), 1);
    assert.equal(await tokenOf('me'), 1);
    assert.equal(await fenced('OWNER me'), null);
    await scene.cluster.time.pass(2_000);
    assert.equal(await tokenOf('me'), null);
    assert.equal(await fenced('OWNER me'), NOT_OWNER.text);
  });

  it('are not confused with the data that a holder of KAHUNA.LOCK keeps under the name of its lock', async () => {
    scene = await Scene.start();
    await scene.ask(`KAHUNA.LOCK ACQUIRE ${LOCK} first PX 1000`);
    await take(LOCK_SCRIPTS.string, 'first');
    assert.equal(await fenced('1'), null);
    await scene.cluster.time.pass(2_000);
    await scene.ask(`KAHUNA.LOCK ACQUIRE ${LOCK} second PX 1000`);
    assert.equal(await fenced('OWNER first'), NOT_OWNER.text);
    await scene.ask(`KAHUNA.LOCK RELEASE ${LOCK} second`);
    assert.equal(await fenced('OWNER first'), NOT_OWNER.text);
  });
});
