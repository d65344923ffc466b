/** Bee-Queue: a queue with workers at every node. */
import Queue from 'bee-queue';

import { assert, noErrors, pause, run, throughLeaderDeath } from '../programs/setup.mjs';

function open(port, name) {
  const options = { prefix: '{failover}', redis: { host: '127.0.0.1', port }, activateDelayedJobs: true };
  return noErrors(new Queue(name, options), `queue at ${port}`);
}

/** Adds a job and waits for its result. */
async function resultOf(job) {
  const result = new Promise((resolve, reject) => {
    job.on('succeeded', resolve);
    job.on('failed', reject);
  });
  await job.save();
  return result;
}

await run({
  async basic(ports) {
    const queues = ports.map((port) => open(port, 'mail'));
    const [first, last] = [queues[0], queues.at(-1)];
    await Promise.all(queues.map((queue) => queue.ready()));
    let tries = 0;
    last.process(2, async ({ data }) => {
      if (data.failing) tries += 1;
      if (data.failing === 'always' || (data.failing === 'once' && tries === 1)) throw new Error('planned');
      return data.value * 2;
    });
    const values = Array.from({ length: 50 }, (_, value) => value);
    assert.deepEqual(await Promise.all(values.map((value) => resultOf(first.createJob({ value })))), values.map((value) => value * 2));
    assert.equal(await resultOf(first.createJob({ value: 7, failing: 'once' }).retries(1)), 14);
    await assert.rejects(resultOf(first.createJob({ failing: 'always' })), /planned/);
    const startMs = performance.now();
    assert.equal(await resultOf(first.createJob({ value: 8 }).delayUntil(Date.now() + 300)), 16);
    assert.ok(performance.now() - startMs >= 290);
    // A worker counts a job after it has announced its result.
    while ((await first.checkHealth()).active > 0) await pause(20);
    const { waiting, failed } = await first.checkHealth();
    assert.deepEqual([waiting, failed], [0, 1]);
    await Promise.all(queues.map((queue) => queue.close()));
    return `jobs, retries, delays over ${ports.length} nodes`;
  },
  async failover(ports) {
    const queues = ports.map((port) => open(port, 'jobs'));
    await Promise.all(queues.map((queue) => queue.ready()));
    const done = new Map();
    for (const queue of queues) {
      queue.process(4, async ({ id, data }) => {
        done.set(id, (done.get(id) ?? 0) + 1);
        return data.value * 2;
      });
    }
    let added = 0;
    const summary = await throughLeaderDeath([...queues, ...queues], async (queue) => {
      added += 1;
      const value = added;
      assert.equal(await resultOf(queue.createJob({ value })), value * 2);
    });
    assert.deepEqual([done.size, new Set(done.values())], [added, new Set([1])], 'each job is worked on once');
    await Promise.all(queues.map((queue) => queue.close()));
    return summary;
  },
});
