/** Bull: a queue with workers at every node. */
import Queue from 'bull';

import { assert, noErrors, pause, run, throughLeaderDeath } from '../programs/setup.mjs';

const WAIT_MS = 20_000;

function open(port, name) {
  return noErrors(new Queue(name, { prefix: '{failover}', redis: { host: '127.0.0.1', port } }), `queue at ${port}`);
}

/** The queue's clients must be connected before they are closed. */
async function close(queues) {
  for (const queue of queues) {
    await queue.isReady();
    await queue.close();
  }
}

await run({
  async basic(ports) {
    const queues = ports.map((port) => open(port, 'mail'));
    const [first, last] = [queues[0], queues.at(-1)];
    await first.obliterate({ force: true });
    const order = [];
    const work = async (job) => {
      order.push(job.data.name);
      if (job.data.name === 'fails once' && job.attemptsMade === 0) throw new Error('planned');
      return job.data.value * 2;
    };
    for (const priority of [3, 1, 2]) await first.add({ name: `priority ${priority}`, value: 0 }, { priority });
    void last.process(work);
    const deadline = performance.now() + WAIT_MS;
    while ((await first.getCompletedCount()) < 3) {
      assert.ok(performance.now() < deadline, 'the jobs did not end');
      await pause(20);
    }
    assert.deepEqual(order, ['priority 1', 'priority 2', 'priority 3']);

    const jobs = await Promise.all(Array.from({ length: 50 }, (_, value) => first.add({ name: 'plain', value })));
    assert.deepEqual(await Promise.all(jobs.map((job) => job.finished())), jobs.map((_, value) => value * 2));
    const retried = await first.add({ name: 'fails once', value: 7 }, { attempts: 2 });
    assert.equal(await retried.finished(), 14);
    const startMs = performance.now();
    const delayed = await first.add({ name: 'delayed', value: 8 }, { delay: 300 });
    assert.equal(await delayed.finished(), 16);
    assert.ok(performance.now() - startMs >= 290);
    await close(queues);
    return `jobs, priorities, retries, delays over ${ports.length} nodes`;
  },
  async failover(ports) {
    const queues = ports.map((port) => open(port, 'jobs'));
    const done = new Map();
    for (const queue of queues) {
      void queue.process(4, async (job) => {
        done.set(job.id, (done.get(job.id) ?? 0) + 1);
        return job.data.value * 2;
      });
    }
    let added = 0;
    const summary = await throughLeaderDeath([...queues, ...queues], async (queue) => {
      added += 1;
      const value = added;
      const job = await queue.add({ value });
      assert.equal(await job.finished(), value * 2);
    });
    assert.deepEqual([done.size, new Set(done.values())], [added, new Set([1])], 'each job is worked on once');
    await close(queues);
    return summary;
  },
});
