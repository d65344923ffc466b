/** Mirrors and consumers, with a real node of several partitions. A relay between them loses replies. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { Redis } from 'ioredis';
import { PATIENT_SETTINGS } from '../../compat/harness/kahuna.ts';
import { until, useServers } from './servers.ts';

describe('client', () => {
  const { connect } = useServers({ nodes: 1, partitions: 3, args: [...PATIENT_SETTINGS, '--version-retention', '1h'] });

  describe('a mirror', () => {
    it('lists several pages as of one revision', async () => {
      const { redis, kahuna } = await connect();
      const keys = Array.from({ length: 2_500 }, (_, i) => `pages:${1_000 + i}`);
      await redis.mset(keys.flatMap((key) => [key, 0]));
      let isListed = false;
      const listing = (async () => {
        for await (const { values } of kahuna.mirror('pages:')) return values;
      })().finally(() => (isListed = true));
      for (let i = 1; !isListed; i++) await redis.mset(keys[0], i, keys.at(-1), i);
      const values = await listing;
      assert.deepEqual([[...values.keys()], values.get(keys[0])], [keys, values.get(keys.at(-1))]);
    });

    it('follows changes through a lost connection, HISTORYGONE and a flush, until its signal aborts', async () => {
      const { redis } = await connect({ db: 1, keyPrefix: 'app:' });
      const { kahuna, relay } = await connect({ db: 1, keyPrefix: 'app:' });
      const stop = new AbortController();
      const states = kahuna.mirror('m:', { signal: stop.signal });
      const after = async (change: Promise<unknown>) => {
        await change;
        return Object.fromEntries(((await states.next()).value as any).values);
      };
      assert.deepEqual(await after(redis.mset('m:a', 1, 'other', 1)), { 'm:a': '1' });
      relay.loseReplyTo('KAHUNA.WATCH');
      assert.deepEqual(await after(redis.multi().del('m:a').set('m:b', 2).sadd('m:set', 1).exec()), { 'm:b': '2' });
      assert.equal(relay.lostReplies, 1);
      assert.deepEqual(await after(redis.swapdb(1, 2)), {});
      assert.deepEqual(await after(redis.set('m:c', 3)), { 'm:c': '3' });
      assert.deepEqual(await after(redis.flushdb()), {});
      const waiting = states.next();
      stop.abort();
      assert.equal((await waiting).done, true);
    });
  });

  for (const method of ['consumeStream', 'consumeChanges'] as const) {
    describe(method, () => {
      async function prepare(name: string) {
        const keyPrefix = `${method}:${name}:`;
        const [{ redis }, { kahuna, relay }] = [await connect({ keyPrefix }), await connect({ keyPrefix })];
        const isStream = method === 'consumeStream';
        const after = isStream ? undefined : String(await redis.call('KAHUNA.TIME'));
        const numbers = Array.from({ length: 20 }, (_, i) => String(i));
        for (const n of numbers) await (isStream ? redis.xadd('in', '*', 'n', n) : redis.set('in', n));
        const stop = new AbortController();
        const run = (then: (n: string) => unknown = () => 0) => {
          const handle = async (event: any, tx: any) => {
            await tx.rpush('out', event.value ?? event.fields.n);
            await then(event.value ?? event.fields.n);
          };
          return kahuna[method]('in', handle, { positionKey: 'position', after, count: 3, signal: stop.signal });
        };
        const finish = async (...runs: Promise<void>[]) => {
          await until('the last event', async () => (await redis.lindex('out', -1)) === '19');
          stop.abort();
          await Promise.all(runs);
          assert.deepEqual(await redis.lrange('out', 0, -1), numbers);
        };
        return { redis, relay, run, finish };
      }

      it('applies each event once, with rivals and a lost reply', async () => {
        const { relay, run, finish } = await prepare('rivals');
        relay.loseReplyTo('COMMIT');
        await finish(run(), run(), run());
        assert.equal(relay.lostReplies, 1);
      });

      it('ends with the error of its handler, and resumes at the last commit', async () => {
        const { run, finish } = await prepare('error');
        await assert.rejects(
          run((n) => assert.notEqual(n, '7', 'own')),
          /own/,
        );
        await finish(run());
      });

      it('takes fewer events if its batches conflict', async () => {
        const { redis, run, finish } = await prepare('conflicts');
        let last = '';
        // The first two events never commit together.
        const disturb = async (n: string) => {
          if (`${last}${n}` === '01' && (await redis.llen('out')) === 0)
            await redis.multi().rpush('out', 'x').rpop('out').exec();
          last = n;
        };
        await finish(run(disturb));
      });

      it('does not start over if its position is deleted', async () => {
        const { redis, run } = await prepare('deleted');
        await assert.rejects(
          run((n) => n === '7' && redis.del('position')),
          /was deleted/,
        );
      });

      it('does not start over if its first position is deleted at once', async () => {
        const { redis, run } = await prepare('first');
        const { get } = Redis.prototype;
        const deleting = mock.method(Redis.prototype, 'get', async function (this: Redis, key: string) {
          await redis.del('position');
          return get.call(this, key);
        });
        const seen = [];
        const running = run((n) => assert.equal(seen.push(n), Number(n) + 1, 'an event is repeated'));
        await assert.rejects(running, /was deleted/).finally(() => deleting.mock.restore());
      });
    });
  }

  it('a new consumer of changes stores the present, and reports a gap', async () => {
    const { redis, kahuna } = await connect({ db: 3 });
    const run = (positionKey: string) => kahuna.consumeChanges('in', () => assert.fail('an event'), { positionKey });
    await assert.rejects(run('inside'), RangeError);
    await redis.set('in', 'earlier');
    const ending = assert.rejects(run('position'), /HISTORYGONE/);
    const position = await until('a position', () => redis.get('position'));
    await (await connect({ db: 4 })).redis.set('position', position);
    await redis.swapdb(3, 4);
    await ending;
  });
});
