/** The live import, from stand-ins for Redis into one server process. */
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import { type KahunaCluster, startKahuna } from '../../compat/harness/kahuna.ts';
import { FOREIGN_RDB } from './foreign-types.ts';
import { RedisStandIn } from './redis-stand-in.ts';
import { pressCtrlC, runTool } from './tool.ts';

const KEYS = Array.from({ length: 300 }, (_, i) => `key${i}`);
const FUTURE = 5_000_000_000_000;
const EQUAL = /Kahuna is equal to Redis: switch the clients over/;
const libraryOf = (result: number): string =>
  `#!lua\tname=lib\nredis.register_function('f',function()return(${result})end)`;

describe('importing from a running Redis', () => {
  let server: KahunaCluster;
  let kahuna: Redis;
  let started: RedisStandIn[] = [];
  let printed = '';

  async function startRedis(): Promise<RedisStandIn> {
    const redis = await RedisStandIn.start();
    started.push(redis);
    return redis;
  }

  async function startFilled(): Promise<RedisStandIn> {
    const redis = await startRedis();
    for (const key of KEYS) redis.set(key, key);
    return redis;
  }

  async function startCluster(ranges = ['0-5460', '5461-10922', '10923-16383']): Promise<RedisStandIn[]> {
    const nodes = await Promise.all(ranges.map(startRedis));
    for (const node of nodes) {
      node.slotMap = new Map(nodes.map((each, at) => [each, ranges[at]!]));
      for (const key of KEYS) if (node.serves(key)) node.set(key, key);
    }
    return nodes;
  }

  /** Runs `afterCopy` when the import follows changes, and then presses Ctrl-C. */
  async function importFrom(redis: RedisStandIn, afterCopy: () => unknown = () => undefined): Promise<string> {
    const others = process.listeners('SIGINT');
    let meanwhile: Promise<void> | undefined;
    printed = '';
    try {
      return await runTool(server.endpoints[0]!.port, ['import', '--from', redis.url], (text) => {
        printed += text;
        if (!text.startsWith('Copied')) return;
        meanwhile = Promise.resolve()
          .then(afterCopy)
          .then(() => undefined)
          .finally(() => pressCtrlC(others));
      });
    } finally {
      await meanwhile;
    }
  }

  async function assertFails(importing: Promise<string>, ...reasons: RegExp[]): Promise<void> {
    await assert.rejects(importing, (error: Error) => {
      for (const reason of reasons) assert.match(error.message, reason);
      assert.doesNotMatch(printed + error.message, /equal/i);
      return true;
    });
  }

  before(async () => {
    server = await startKahuna({ nodes: 1, partitions: 2 });
    kahuna = new Redis(server.endpoints[0]!.port, '127.0.0.1');
  });

  afterEach(async () => {
    for (const redis of started) redis.close();
    started = [];
    await kahuna.flushall();
    await kahuna.function('FLUSH');
  });

  after(async () => {
    kahuna.disconnect();
    await server.stop();
  });

  describe('a Redis Cluster', () => {
    it('is copied from all primaries, whichever node is named', async () => {
      const nodes = await startCluster();
      const replica = await startRedis();
      replica.slotMap = nodes[0]!.slotMap;
      for (const seed of [nodes[1]!, replica]) {
        await kahuna.flushall();
        const change = (): void => {
          for (const node of nodes) node.set(KEYS.find((key) => node.serves(key))!, `via${seed.port}`);
        };
        assert.match(await importFrom(seed, change), /Imported 300 keys and 3 changes.*is equal/);
        assert.equal(await kahuna.dbsize(), 300);
      }
    });

    for (const command of ['FLUSHALL', 'FLUSHDB']) {
      it(`loses only the keys of the primary that gets ${command}`, async () => {
        const [flushed, other] = await startCluster();
        const kept = KEYS.find((key) => flushed!.serves(key))!;
        const flush = (): void => {
          flushed!.set(kept, 'before');
          flushed!.keys.clear();
          flushed!.log('MULTI', command, 'EXEC');
          flushed!.set(kept, 'after');
        };
        assert.match(await importFrom(other!, flush), EQUAL);
        assert.deepEqual(
          (await kahuna.keys('*')).sort(),
          KEYS.filter((key) => key === kept || !flushed!.serves(key)).sort(),
        );
      });
    }

    it('takes the same change of a library from each primary, and reports primaries that disagree', async () => {
      const nodes = await startCluster();
      for (const node of nodes) node.libraries = [libraryOf(1)];
      const replace = (): void => {
        for (const node of nodes) {
          node.libraries = [libraryOf(2)];
          node.log('FUNCTION DELETE lib', 'FUNCTION DELETE lib', `FUNCTION LOAD ${libraryOf(2)}`);
        }
      };
      assert.match(await importFrom(nodes[0]!, replace), EQUAL);
      assert.equal(await kahuna.fcall('f', 0), 2);
      await kahuna.flushall();
      await kahuna.function('FLUSH');
      nodes[2]!.libraries = [libraryOf(3)];
      await assertFails(importFrom(nodes[0]!), /library "lib"/);
    });

    it('is refused unless every slot has a primary that can be reached', async () => {
      await assertFails(importFrom((await startCluster(['0-5460', '5462-16383']))[0]!), /no primary for 1 slot.* 5461/);
      const [seed, dead] = await startCluster();
      dead!.close();
      await assertFails(importFrom(seed!), new RegExp(`Cannot connect to Redis at 127.0.0.1:${dead!.port}`));
      assert.equal(await kahuna.dbsize(), 0);
    });

    it('is refused if a primary has a key of a slot that it does not serve', async () => {
      const [first, second] = await startCluster();
      second!.set(KEYS.find((key) => first!.serves(key))!, 'left-behind');
      await assertFails(importFrom(first!), /does not serve its slot/);
    });

    it('fails when a slot begins to migrate, which only the two primaries know', async () => {
      const [seed, from] = await startCluster();
      const migrate = () => (from!.slotMap = new Map([...from!.slotMap!, [from!, '5461-10922 [5461->-other]']]));
      await assertFails(importFrom(seed!, migrate), /Slot 5461 .* is migrating.*incomplete/);
    });

    it('fails after a failover that the old primary has not noticed, even at the last moment', async () => {
      const [seed, old, witness] = await startCluster();
      const promoted = await startRedis();
      witness!.onSnapshot.after = (count) => {
        if (count === 2)
          witness!.slotMap = new Map(
            [...seed!.slotMap!].map(([node, slots]) => [node === old ? promoted : node, slots]),
          );
      };
      await assertFails(importFrom(seed!), /slot map .* has changed/);
    });
  });

  describe('the comparison', () => {
    it('names each kind of difference, although the numbers of keys agree', async () => {
      const redis = await startFilled();
      redis.keys.set('key4', { value: 'key4', expiresAtMs: FUTURE });
      const tamper = () =>
        kahuna
          .multi()
          .del('key0', 'key1')
          .rpush('key1', 'key1')
          .set('key2', 'other')
          .pexpireat('key3', FUTURE)
          .persist('key4')
          .set('stranger', 1)
          .exec();
      await assertFails(
        importFrom(redis, tamper),
        /6 differences/,
        /"key0" of database 0 is missing/,
        /"key1" of database 0 is a list in Kahuna, and should be a string/,
        /"key2" of database 0 has another value/,
        /"key3" of database 0 has another expiry/,
        /"key4" of database 0 has another expiry/,
        /"stranger" of database 0 is only in Kahuna/,
      );
    });

    it('finds changes that the stream left out and keys of other databases, and names only the first', async () => {
      const redis = await startFilled();
      const diverge = async (): Promise<void> => {
        for (const key of KEYS) redis.keys.set(key, { value: 'unsent' });
        await kahuna.copy('key0', 'elsewhere', 'DB', 7);
      };
      await assertFails(importFrom(redis, diverge), /301 differences:(\n.*){20}\n {2}and 281 more$/);
    });

    it('says so when it cannot be made, and leaves the real expiries', async () => {
      const redis = await startFilled();
      redis.keys.set('key0', { value: '1', expiresAtMs: FUTURE });
      redis.onSnapshot.before = (count) => (count === 2 ? 'ERR BGSAVE failed' : undefined);
      await assertFails(importFrom(redis), /could not check.*BGSAVE failed/);
      assert.ok(Math.abs((await kahuna.pexpiretime('key0')) - FUTURE) < 60_000);
    });

    for (const change of ['SET key1 late', 'DEL key1', 'DEL key0']) {
      it(`does not cover a later ${change}, so the import fails`, async () => {
        const redis = await startFilled();
        redis.keys.set('key0', { value: '1', expiresAtMs: FUTURE });
        redis.onSnapshot.after = (count) => void (count === 2 && redis.log(change));
        await assertFails(importFrom(redis), /still changing/);
      });
    }

    it('allows for the lag of an expiry only with a Redis that sends relative times', async () => {
      const importLagging = async (version: string): Promise<string> => {
        const redis = await startRedis();
        redis.info = [`redis_version:${version}`];
        await kahuna.flushall();
        return importFrom(redis, () => {
          redis.keys.set('k', { value: 'v', expiresAtMs: Date.now() + 3_600_000 - 2200 });
          redis.log('SETEX k 3600 v');
        });
      };
      assert.match(await importLagging('6.2.6'), EQUAL);
      await assertFails(importLagging('7.0.15'), /has another expiry/);
    });

    it('is not disturbed by keys that expire before or after its snapshot', async () => {
      const redis = await startFilled();
      for (const key of ['key0', 'key1']) redis.keys.set(key, { value: '1', expiresAtMs: Date.now() });
      const expire = (count: number, key: string): undefined => {
        if (count === 2 && redis.keys.delete(key)) redis.log(`DEL ${key}`);
      };
      redis.onSnapshot = { before: (count) => expire(count, 'key0'), after: (count) => expire(count, 'key1') };
      assert.match(await importFrom(redis), EQUAL);
      assert.deepEqual(await kahuna.mget('key0', 'key1', 'key2'), [null, null, 'key2']);
    });
  });

  describe('unsupported keys', () => {
    for (const info of ['redis_version:8.8.0', 'module:name=ReJSON,ver=20000']) {
      it(`are all named before anything is written (${info})`, async () => {
        const redis = await startRedis();
        redis.info = [info];
        redis.snapshot = FOREIGN_RDB;
        await assertFails(importFrom(redis), /does not support 3 keys.*No key was imported/);
        assert.equal(printed.match(/^Unsupported: key/gm)?.length, 3);
        assert.equal(await kahuna.dbsize(), 0);
      });
    }

    it('end the import if they appear later', async () => {
      const redis = await startFilled();
      await assertFails(
        importFrom(redis, () => redis.log('VADD late VALUES 1 1 e')),
        /does not support 1 key.*incomplete/,
      );
      assert.match(printed, /"late" of database 0 is changed by the unknown command VADD/);
    });
  });

  describe('another kind of source', () => {
    async function startReplicaOf(primary: RedisStandIn, link: 'up' | 'down'): Promise<RedisStandIn> {
      const replica = await startFilled();
      replica.info = ['master_host:127.0.0.1', `master_port:${primary.port}`, `master_link_status:${link}`];
      return replica;
    }

    it('a replica counts only together with its primary', async () => {
      const primary = await startFilled();
      assert.match(await importFrom(await startReplicaOf(primary, 'up')), EQUAL);
      await kahuna.flushall();
      await assertFails(importFrom(await startReplicaOf(primary, 'down')), /could not check.*lost its primary/);
    });

    it('a replica that lags is waited for, and its late change is reported', async () => {
      const primary = await startFilled();
      const replica = await startReplicaOf(primary, 'up');
      primary.set('key0', 'late');
      // The change reaches the replica only when the import has asked the primary.
      primary.onInfo = () => replica.set('key0', 'late');
      await assertFails(importFrom(replica), /still changing/);
    });

    it('a Sentinel is refused, with the addresses of its primaries', async () => {
      const sentinel = await startRedis();
      sentinel.info = ['redis_mode:sentinel', 'master0:name=main,status=ok,address=127.0.0.1:1,slaves=1,sentinels=3'];
      await assertFails(importFrom(sentinel), /is a Sentinel.*main at 127.0.0.1:1/);
    });
  });
});
