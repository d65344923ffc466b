/** Three processes. The leader is killed while clients of all nodes hold leases, which must outlast their first term. */
import assert from 'node:assert/strict';
import { untilWaiters, useServers } from './servers.ts';

describe('client: the leader is killed', () => {
  const { connect, cluster } = useServers({ nodes: 3 });

  it('holders keep locks and permits, a candidate goes on waiting, and a rate limit keeps its count', async () => {
    const ttlMs = 15_000;
    const leader = await cluster().untilLeader('any');
    const { kahuna, redis } = await connect({}, leader);
    const leadership = await kahuna.election('e').campaign('first', { ttlMs });
    const leases = [];
    for (const node of cluster().nodes) {
      const holder = (await connect({}, node)).kahuna;
      leases.push(
        await holder.lock(node.name, { ttlMs }),
        await holder.semaphore('s', { limit: 3 }).acquire({ ttlMs }),
      );
    }
    const next = kahuna.election('e').campaign('second', { ttlMs });
    await untilWaiters(redis, leadership.resource, 1);
    const rate = kahuna.rateLimit('r', { limit: 5, windowMs: 3_600_000 });
    await rate.take(3);
    await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'unrenewed', 'nobody', 'PX', ttlMs);

    await leader.kill();
    // When this lease has ended, the older ones are held only if they were renewed.
    await kahuna.withLock('unrenewed', () => {}, { waitMs: 60_000 });

    for (const lease of [leadership, ...leases]) lease.signal.throwIfAborted();
    for (const { name } of cluster().nodes) assert.equal(await kahuna.tryLock(name), null);
    assert.equal(await kahuna.semaphore('s', { limit: 3 }).tryAcquire(), null);
    assert.equal((await rate.take()).remaining, 1);
    assert.deepEqual(await kahuna.election('e').leader(), { candidate: 'first', token: 1 });
    await leadership.release();
    const successor = await next;
    assert.deepEqual([successor.token, successor.signal.aborted], [2, false]);
    await Promise.all([successor, ...leases].map((lease) => lease.release()));
  });
});
