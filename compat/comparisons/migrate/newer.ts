/** The steps with Redis 8.8 and Valkey 9.1: a live import of every supported type, and MIGRATE in both directions. */
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';

import { provide } from '../../harness/conda.ts';
import { startRedis } from '../../harness/redis.ts';
import { assertEqual, change, fill, send } from './keys.ts';
import { NEWER_SERVERS } from './newer-commands.ts';

interface Context {
  readonly kahuna: Redis;
  readonly userRule: string;
  readonly urlOf: (port: number) => string;
  readonly tool: (...args: string[]) => Promise<string>;
  readonly follow: (port: number, meanwhile: () => Promise<unknown>) => Promise<void>;
  readonly untilPrinted: (what: string) => Promise<unknown>;
  readonly emptyKahuna: () => Promise<void>;
}

export function newerSteps(context: Context): Record<string, () => Promise<string>> {
  const { kahuna, untilPrinted } = context;

  async function step(name: keyof typeof NEWER_SERVERS): Promise<string> {
    const binary = provide(name);
    const server = await startRedis({ binary, durable: false, args: ['--repl-diskless-sync-delay', '0'] });
    const { port } = server.endpoints[0]!;
    const redis = new Redis(port, '127.0.0.1', { protocol: 2 });
    const { commands } = NEWER_SERVERS[name];
    try {
      await fill(redis, 20);
      await send(redis, [context.userRule, ...commands('copied')]);
      await context.follow(port, async () => {
        await untilPrinted('Copied');
        await change(redis, 1);
        await send(redis, commands('followed'));
      });
      await assertEqual(kahuna, redis);
      if (name === 'redis-8') await assertDuplicatesAreKnown(redis);
      await migrateBackAndForth(redis, { hasFormsOfKahuna: name === 'redis-8' });
      if (name === 'redis-8') await skipUnsupported(redis, port);
    } finally {
      redis.disconnect();
      await server.stop();
    }
    return 'every supported type moves in live and compares equal; MIGRATE works both ways';
  }

  async function assertDuplicatesAreKnown(redis: Redis): Promise<void> {
    for (const key of ['copied:once', 'followed:once']) {
      const ids = (await redis.xrange(key, '-', '+')).map(([id]) => id);
      const named = await kahuna.call('XADD', key, 'IDMP', 'producer', 'i', '*', 'n', 1);
      assert.deepEqual([named, await kahuna.call('XADD', key, 'IDMPAUTO', 'producer', '*', 'n', 2)], ids);
    }
  }

  /** Valkey does not read the form in which Redis and Kahuna dump hashes with fields that expire. */
  async function migrateBackAndForth(redis: Redis, { hasFormsOfKahuna }: { hasFormsOfKahuna: boolean }): Promise<void> {
    const migrate = (from: Redis, to: Redis, keys: Buffer[], ...options: string[]): Promise<unknown> =>
      from.call('MIGRATE', '127.0.0.1', to.options.port!, '', 0, 60_000, ...options, 'KEYS', ...keys);
    const all = await kahuna.keysBuffer('*');
    const moved = all.filter((key) => hasFormsOfKahuna || !key.includes('expiring'));
    await redis.del(...moved);
    assert.equal(await migrate(kahuna, redis, moved), 'OK');
    assert.equal(await kahuna.dbsize(), all.length - moved.length);
    assert.equal(await migrate(redis, kahuna, all, 'COPY', 'REPLACE'), 'OK');
    await assertEqual(kahuna, redis);
  }

  async function skipUnsupported(redis: Redis, port: number): Promise<void> {
    const importing = (...options: string[]): Promise<string> =>
      context.tool('import', '--from', context.urlOf(port), '--until-quiet', '0.1', ...options);
    await context.emptyKahuna();
    await send(redis, ['ARSET array 0 a 1 2.5', 'VADD vectors VALUES 2 1 2 element']);
    await assert.rejects(importing(), /does not support 2 keys.*No key was imported/);
    assert.equal(await kahuna.dbsize(), 0);
    const changing = untilPrinted('Copied').then(() => send(redis, ['ARSET array 9 b', 'RENAME vectors counter']));
    assert.match((await Promise.all([importing('--skip-unsupported'), changing]))[0], /is equal.*\n.*2 unsupported/);
  }

  return { 'redis-8': () => step('redis-8'), 'valkey-9': () => step('valkey-9') };
}
