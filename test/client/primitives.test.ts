/** The client's functions for shared locks, semaphores of the server, KAHUNA.THROTTLE and updates of sequences. */
import assert from 'node:assert/strict';
import { until, useServers } from './servers.ts';

const HOUR_MS = 3_600_000;

describe('the client, with the primitives of the server,', () => {
  const { connect } = useServers({ nodes: 1, partitions: 3 });

  it('shares a lock among readers, each of which can fence a transaction until a writer has come', async () => {
    const { kahuna } = await connect();
    const first = await kahuna.lock('document', { isShared: true });
    const second = await kahuna.lock('document', { isShared: true, waitMs: 0 });
    assert.equal(await kahuna.tryLock('document'), null);
    await kahuna.transaction((tx) => tx.get('k'), { fence: first });
    const writing = kahuna.lock('document', { waitMs: 60_000 });
    await Promise.all([first.release(), second.release()]);
    await (await writing).release();
    await assert.rejects(
      kahuna.transaction((tx) => tx.get('k'), { fence: second }),
      /FENCED/,
    );
  });

  it('takes permits by weight, and lets nobody pass a waiter', async () => {
    const { kahuna, redis } = await connect();
    const pool = kahuna.fairSemaphore('pool', { limit: 3 });
    const first = await pool.acquire({ permits: 2 });
    const heavy = pool.acquire({ permits: 3, waitMs: 60_000 });
    await until(
      'the waiter',
      async () => ((await redis.call('KAHUNA.SEMAPHORE', 'WAITERS', 'pool')) as unknown[]).length === 1,
    );
    assert.equal(await pool.tryAcquire(), null);
    await first.release();
    assert.ok((await heavy).token > first.token);
    await (await heavy).release();
    assert.equal(await redis.call('KAHUNA.SEMAPHORE', 'INFO', 'pool'), null);
  });

  it('keeps the permits of an ephemeral semaphore apart', async () => {
    const { kahuna } = await connect();
    const inMemory = kahuna.fairSemaphore('class', { limit: 1, isEphemeral: true });
    await inMemory.withPermit(async () => {
      assert.equal(await inMemory.tryAcquire(), null);
      await kahuna.fairSemaphore('class', { limit: 1 }).withPermit(() => 0, { waitMs: 0 });
    });
  });

  it('shares a throttle with the commands of other clients, under keyPrefix', async () => {
    const [{ kahuna }, { redis }] = await Promise.all([connect({ keyPrefix: 'app:', stringNumbers: true }), connect()]);
    const throttle = kahuna.throttle('calls', { count: 1, periodMs: HOUR_MS, capacity: 3 });
    assert.deepEqual(await throttle.take(2), { isAllowed: true, remaining: 1, retryAfterMs: 0 });
    await redis.call('CL.THROTTLE', 'app:calls', 2, 1, 3600);
    const { isAllowed, retryAfterMs } = await throttle.take();
    assert.ok(!isAllowed && retryAfterMs > HOUR_MS / 2 && retryAfterMs <= HOUR_MS);
  });

  it('updates a sequence, which can still be opened with its first options', async () => {
    const { kahuna } = await connect();
    await (await kahuna.sequence('ids', { max: 1 })).update({ increment: 5, max: null, after: 100 });
    const reopened = await kahuna.sequence('ids', { max: 1 });
    await reopened.update({ max: 105 });
    assert.equal(await reopened.next(), 105);
    await assert.rejects(reopened.next(), /SEQEXHAUSTED/);
    await assert.rejects(reopened.update({}), TypeError);
  });

  it('refuses more permits or units than there are', async () => {
    const { kahuna } = await connect();
    await assert.rejects(kahuna.fairSemaphore('s', { limit: 2 }).acquire({ permits: 3 }), RangeError);
    await assert.rejects(kahuna.throttle('t', { count: 2, periodMs: 1 }).take(3), RangeError);
    assert.throws(() => kahuna.throttle('t', { count: 0, periodMs: 1 }), RangeError);
  });
});
