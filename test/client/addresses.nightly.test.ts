/** A client with several addresses. They are relays to one real node, so that each can fail in its own way. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { PROJECT_FOLDER } from '../../compat/harness/kahuna.ts';
import { Kahuna } from '../../src/client/index.ts';
import { until, untilWaiters, useServers } from './servers.ts';

describe('client: several addresses', () => {
  const { connect, cluster } = useServers({ nodes: 1 });
  let kahuna: Kahuna | undefined;
  afterEach(() => kahuna?.close());

  async function connectToTwo(options = {}) {
    const [first, second] = [await connect(), await connect()];
    kahuna = await Kahuna.connect(
      [first, second].map(({ redis }) => `redis://127.0.0.1:${redis.options.port}`),
      options,
    );
    return { kahuna, first: first.relay, second: second.relay, redis: second.redis };
  }

  for (const refusal of ['CLUSTERDOWN no leader', 'MOVED 1 other:1']) {
    it(`leave a node that answers ${refusal}`, async () => {
      const { kahuna, first } = await connectToTwo();
      first.refusal = `-${refusal}\r\n`;
      assert.equal(await kahuna.withLock(refusal, ({ token }) => token, { waitMs: 0 }), 1);
    });
  }

  it('continue a transaction at another node if its own falls silent', async () => {
    const { kahuna, first, redis } = await connectToTwo();
    await kahuna.transaction(async (tx) => {
      await tx.incr('silent');
      first.isSilent = true;
    });
    assert.equal(await redis.get('silent'), '1');
  });

  it('leave a node that answers PING but no renewal', async () => {
    const { kahuna, first, second } = await connectToTwo();
    first.ignoredWord = 'EXTEND';
    second.loseReplyTo('EXTEND');
    const lock = await kahuna.lock('cut off', { ttlMs: 10_000 });
    await until('a renewal through the second node', () => second.lostReplies > 0 || lock.signal.aborted);
    assert.equal(second.lostReplies, 1);
    await lock.release();
  });

  it('report a wrong password at once', async () => {
    await assert.rejects(connectToTwo({ username: 'nobody', password: 'wrong' }), /WRONGPASS/);
  });

  it('end all waits and connections at close()', async () => {
    const { kahuna, redis } = await connectToTwo({ connectionName: 'closing' });
    await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'kahuna:election:closing', 'other', 'PX', 3_600_000);
    const campaign = kahuna.election('closing').campaign('a');
    await untilWaiters(redis, 'kahuna:election:closing', 1);
    kahuna.close();
    await assert.rejects(campaign, /Connection is closed/);
    await until('no connections', async () => !String(await redis.client('LIST')).includes('name=closing'));
  });

  it('follow the database of a Sentinel connection, and let the process end with it', async () => {
    const program = `
      import { Redis } from 'ioredis';
      import { Kahuna } from 'kahuna/client';
      const redis = new Redis({ sentinels: [${JSON.stringify(cluster().endpoints[0])}], name: 'mymaster' });
      const kahuna = new Kahuna(redis);
      await kahuna.once((own) => own.incr('selected'));
      await redis.select(2);
      console.log(String(await kahuna.once((own) => own.incr('selected'))), await redis.get('selected'));
      await redis.quit();`;
    const run = promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], {
      cwd: PROJECT_FOLDER,
      timeout: 60_000,
    });
    assert.equal((await run).stdout, '1 1\n');
  });
});
