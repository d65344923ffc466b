/**
 * Writes of every type, each with a model of what was acknowledged. A writer sends one request at a time to keys of its
 * own, so the model is exact. Collections grow beyond the size at which each element gets a record.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import type { Redis } from 'ioredis';

export interface Writer {
  /** Makes one change, and notes it in the model when it is acknowledged. */
  write(client: Redis, round: number): Promise<void>;
  /** Rejects if the server holds anything else than the model. */
  compare(client: Redis): Promise<void>;
}

/** Enough keys to meet every partition. */
const KEY_COUNT = 8;
const BATCH_COUNT = 20;
const LEASE_MS = 3_600_000;

const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
const digest = (text: string | null): string => createHash('sha1').update(String(text)).digest('hex');
const batchOf = (round: number): string[] => range(BATCH_COUNT).map((i) => `${round}:${i}`);

/** A writer that takes its keys in turn. `change` returns the new model of a key, and `read` what must equal that. */
function overKeys<Model>(
  prefix: string,
  empty: Model,
  change: (client: Redis, key: string, model: Model, round: number) => Promise<Model>,
  read: (client: Redis, key: string) => Promise<unknown>,
): Writer {
  const models = new Map<string, Model>();
  return {
    async write(client, round) {
      const key = `${prefix}:${round % KEY_COUNT}`;
      models.set(key, await change(client, key, models.get(key) ?? empty, round));
    },
    async compare(client) {
      for (const [key, model] of models)
        assert.deepEqual(await read(client, key), model, `${key} differs from its model`);
    },
  };
}

/** Every round has a key of its own, so that no later write hides a lost one. */
function strings(): Writer {
  const model = new Map<string, string | null>();
  return {
    async write(client, round) {
      await client.set(`string:${round}`, `value ${round}`, 'PX', LEASE_MS);
      model.set(`string:${round}`, `value ${round}`);
      if (round % 3 !== 0) return;
      assert.equal(await client.del(`string:${round - 1}`), 1);
      model.set(`string:${round - 1}`, null);
    },
    async compare(client) {
      assert.deepEqual(await client.mget([...model.keys()]), [...model.values()]);
    },
  };
}

/** In pages, and now and then so long that the pages are stored before the key. */
function longStrings(): Writer {
  const model = new Map<string, string>();
  return {
    async write(client, round) {
      const key = `long:${round % 3}`;
      const before = model.get(key);
      if (before === undefined || round % 20 === 0) {
        const value = `${round};`.repeat(round % 100 === 2 ? 2_200_000 : 100_000).slice(0, 4_500_000);
        await client.set(key, value);
        model.set(key, value);
      } else {
        assert.equal(await client.append(key, `+${round}`), `${before}+${round}`.length);
        model.set(key, `${before}+${round}`);
      }
    },
    async compare(client) {
      for (const [key, value] of model) assert.equal(digest(await client.get(key)), digest(value), `${key} differs`);
    },
  };
}

const hashes = (): Writer =>
  overKeys<Record<string, string>>(
    'hash',
    {},
    async (client, key, model, round) => {
      const added = Object.fromEntries(batchOf(round).map((field) => [field, `value of ${field}`]));
      await client.hset(key, added);
      const [[oldest = ''] = [], ...rest] = Object.entries({ ...model, ...added });
      assert.equal(await client.hdel(key, oldest), 1);
      return Object.fromEntries(rest);
    },
    (client, key) => client.hgetall(key),
  );

const lists = (): Writer =>
  overKeys<string[]>(
    'list',
    [],
    async (client, key, model, round) => {
      const [first, ...rest] = [...model, ...batchOf(round)];
      await client.rpush(key, ...batchOf(round));
      assert.equal(await client.lpop(key), first);
      return rest;
    },
    (client, key) => client.lrange(key, 0, -1),
  );

const sets = (): Writer =>
  overKeys<string[]>(
    'set',
    [],
    async (client, key, model, round) => {
      assert.equal(await client.sadd(key, ...batchOf(round)), BATCH_COUNT);
      const popped = await client.spop(key);
      return [...model, ...batchOf(round)].filter((member) => member !== popped).sort();
    },
    async (client, key) => (await client.smembers(key)).sort(),
  );

const sortedSets = (): Writer =>
  overKeys<string[]>(
    'zset',
    [],
    async (client, key, model, round) => {
      const added = batchOf(round).map((member, i) => [member, String(round * BATCH_COUNT + i)]);
      await client.call('ZADD', key, ...added.flatMap((pair) => pair.toReversed()));
      const all = [...model, ...added.flat()];
      assert.deepEqual((await client.zpopmin(key)).flat().map(String), all.slice(0, 2));
      return all.slice(2);
    },
    async (client, key) => (await client.zrange(key, '0', '-1', 'WITHSCORES')).flat().map(String),
  );

const streams = (): Writer =>
  overKeys<{ readonly entries: readonly unknown[]; readonly pending: number }>(
    'stream',
    { entries: [], pending: 0 },
    async (client, key, { entries, pending }, round) => {
      if (pending === 0) await client.xgroup('CREATE', key, 'group', '0', 'MKSTREAM');
      const id = await client.xadd(key, '*', 'round', round);
      await client.call('XREADGROUP', 'GROUP', 'group', 'reader', 'STREAMS', key, '>');
      return { entries: [...entries, [id, ['round', String(round)]]], pending: pending + 1 };
    },
    async (client, key) => ({
      entries: await client.xrange(key, '-', '+'),
      pending: (await client.xpending(key, 'group'))[0],
    }),
  );

/** Each lock passes from one owner to the next, with a rising token. */
const locks = (): Writer =>
  overKeys<number>(
    'lock',
    0,
    async (client, key, token, round) => {
      if (token > 0) assert.equal(await client.call('KAHUNA.LOCK', 'RELEASE', key, round - KEY_COUNT), 1);
      const next = Number(await client.call('KAHUNA.LOCK', 'ACQUIRE', key, round, 'PX', LEASE_MS));
      assert.ok(next > token, `${key} has token ${next} after ${token}`);
      return next;
    },
    async (client, key) => {
      assert.equal(await client.call('KAHUNA.LOCK', 'ACQUIRE', key, 'another', 'PX', LEASE_MS), null);
      return Number(await client.call('KAHUNA.LOCK', 'TOKEN', key));
    },
  );

function sequences(): Writer {
  let last = 0;
  const next = async (client: Redis): Promise<void> => {
    assert.equal(await client.call('KAHUNA.SEQ', 'NEXT', 'sequence'), ++last);
  };
  return {
    async write(client, round) {
      if (round === 1) await client.call('KAHUNA.SEQ', 'CREATE', 'sequence');
      await next(client);
    },
    compare: next,
  };
}

/** Adds the round to counters in all partitions at once. */
function acrossPartitions(
  prefix: string,
  add: (client: Redis, keys: string[], round: number) => Promise<unknown>,
): Writer {
  const keys = range(KEY_COUNT).map((i) => `${prefix}:${i}`);
  let sum = 0;
  return {
    async write(client, round) {
      const sums = await add(client, keys, round);
      sum += round;
      assert.deepEqual(sums, Array(KEY_COUNT).fill(sum));
    },
    async compare(client) {
      assert.deepEqual(await client.mget(keys), Array(KEY_COUNT).fill(String(sum)));
    },
  };
}

const SCRIPT =
  "local sums = {} for i, key in ipairs(KEYS) do sums[i] = redis.call('INCRBY', key, ARGV[1]) end return sums";

/** Each request is sent twice, and the first one again at the end. */
function once(): Writer {
  let count = 0;
  const increment = (client: Redis, id: number): Promise<unknown> =>
    client.call('KAHUNA.ONCE', id, 'PX', LEASE_MS, 'INCR', 'once');
  return {
    async write(client, round) {
      assert.deepEqual([await increment(client, round), await increment(client, round)], [round, round]);
      count = round;
    },
    async compare(client) {
      assert.deepEqual([await increment(client, 1), await client.get('once')], [1, String(count)]);
    },
  };
}

/** Each semaphore has two permits, of which one passes from owner to owner. */
function semaphores(): Writer {
  const acquire = (client: Redis, key: string, owner: string | number): Promise<unknown> =>
    client.call('KAHUNA.SEMAPHORE', 'ACQUIRE', key, owner, 'PX', LEASE_MS, 'LIMIT', 2);
  return overKeys<number>(
    'semaphore',
    0,
    async (client, key, token, round) => {
      if (token === 0) assert.notEqual(await acquire(client, key, 'resident'), null);
      else assert.equal(await client.call('KAHUNA.SEMAPHORE', 'RELEASE', key, round - KEY_COUNT), 1);
      const next = Number(await acquire(client, key, round));
      assert.ok(next > token, `${key} has token ${next} after ${token}`);
      return next;
    },
    async (client, key) => {
      assert.equal(await acquire(client, key, 'another'), null);
      return Number(await client.call('KAHUNA.SEMAPHORE', 'TOKEN', key));
    },
  );
}

export function createWriters(): ReadonlyMap<string, Writer> {
  return new Map([
    ['KAHUNA.ONCE', once()],
    ['semaphores', semaphores()],
    ['strings', strings()],
    ['long strings', longStrings()],
    ['hashes', hashes()],
    ['lists', lists()],
    ['sets', sets()],
    ['sorted sets', sortedSets()],
    ['streams', streams()],
    ['locks', locks()],
    ['sequences', sequences()],
    [
      'MULTI',
      acrossPartitions('multi', async (client, keys, round) => {
        const replies = await client.multi(keys.map((key) => ['incrby', key, round])).exec();
        return replies?.map(([error, sum]) => error ?? sum);
      }),
    ],
    ['scripts', acrossPartitions('script', (client, keys, round) => client.eval(SCRIPT, keys.length, ...keys, round))],
  ]);
}
