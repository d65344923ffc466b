/** rate-limiter-flexible over ioredis: points counted by a script, blocks, penalties and rewards, and a burst. */
import { Redis } from 'ioredis';
import { BurstyRateLimiter, RateLimiterQueue, RateLimiterRedis, RateLimiterRes } from 'rate-limiter-flexible';

import { assert, noErrors, pause, run, throughLeaderDeath } from '../programs/setup.mjs';

const open = (ports) => ports.map((port) => noErrors(new Redis({ host: '127.0.0.1', port }), `node ${port}`));

/** Consumes one point; a refusal for lack of points is a result, any other failure is an error. */
async function consume(limiter, key) {
  try {
    return { isAllowed: true, result: await limiter.consume(key) };
  } catch (refusal) {
    if (!(refusal instanceof RateLimiterRes)) throw refusal;
    return { isAllowed: false, result: refusal };
  }
}

await run({
  async basic(ports) {
    const clients = open(ports);
    await clients[0].flushall();
    const limiters = clients.map((storeClient) => new RateLimiterRedis({ storeClient, keyPrefix: 'api', points: 10, duration: 30 }));
    const [first, last] = [limiters[0], limiters.at(-1)];
    const answers = await Promise.all(Array.from({ length: 30 }, (_, index) => consume(limiters[index % limiters.length], 'u1')));
    assert.equal(answers.filter(({ isAllowed }) => isAllowed).length, 10);
    const points = answers.map(({ result }) => result.consumedPoints).sort((a, b) => a - b);
    assert.deepEqual(points, Array.from({ length: 30 }, (_, index) => index + 1));
    assert.ok(answers.every(({ result }) => result.msBeforeNext > 0 && result.msBeforeNext <= 30_000));

    await first.consume('u2', 4);
    await last.penalty('u2', 3);
    await first.reward('u2', 2);
    assert.equal((await last.get('u2')).consumedPoints, 5);
    await first.set('u2', 9, 60);
    assert.equal((await last.get('u2')).remainingPoints, 1);
    await last.block('u3', 60);
    assert.equal((await consume(first, 'u3')).isAllowed, false);
    assert.equal(await first.delete('u3'), true);
    assert.equal(await last.get('u3'), null);

    const short = new RateLimiterRedis({ storeClient: clients[0], keyPrefix: 'short', points: 1, duration: 1 });
    const burst = new RateLimiterRedis({ storeClient: clients[0], keyPrefix: 'burst', points: 2, duration: 30 });
    const bursty = new BurstyRateLimiter(short, burst);
    const allowed = [];
    for (let request = 0; request < 5; request += 1) allowed.push((await consume(bursty, 'u4')).isAllowed);
    assert.deepEqual(allowed, [true, true, true, false, false]);
    await pause(1_100);
    assert.equal((await consume(bursty, 'u4')).isAllowed, true);

    const queue = new RateLimiterQueue(new RateLimiterRedis({ storeClient: clients[0], keyPrefix: 'queue', points: 2, duration: 1 }));
    const startMs = performance.now();
    await Promise.all([1, 2, 3].map(() => queue.removeTokens(1)));
    assert.ok(performance.now() - startMs > 500, 'the third waits for new points');
    await Promise.all(clients.map((client) => client.quit()));
    return `consume, penalty, reward, block, burst, queue over ${ports.length} nodes`;
  },
  async failover(ports) {
    const clients = open(ports);
    const limiters = clients.map(
      (storeClient) => new RateLimiterRedis({ storeClient, keyPrefix: 'failover', points: 1_000_000, duration: 600 }),
    );
    const consumed = new Map(Array.from({ length: 20 }, (_, index) => [`user ${index}`, 0]));
    let requests = 0;
    const summary = await throughLeaderDeath([...limiters, ...limiters], async (limiter) => {
      const user = `user ${requests++ % consumed.size}`;
      await limiter.consume(user);
      consumed.set(user, consumed.get(user) + 1);
    });
    for (const [user, points] of consumed) {
      assert.equal((await limiters[0].get(user)).consumedPoints, points, 'each request counts once');
    }
    await Promise.all(clients.map((client) => client.quit()));
    return summary;
  },
});
