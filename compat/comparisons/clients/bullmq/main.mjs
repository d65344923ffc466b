/**
 * BullMQ: a queue with workers at every node. The prefix is a hash tag, as BullMQ asks for in clusters: it puts the keys
 * of a queue into one partition. The queue `spread` has its keys in all of them.
 */
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq';

import { assert, noErrors, pause, run, throughLeaderDeath } from '../programs/setup.mjs';

const WAIT_MS = 20_000;
const ONE_PARTITION = '{failover}';

/** All that is open; closed in the reverse order. */
class Parts {
  #parts = [];

  add(Part, port, ...args) {
    const options = { prefix: ONE_PARTITION, ...args.pop(), connection: { host: '127.0.0.1', port, maxRetriesPerRequest: null } };
    const part = noErrors(new Part(...args, options), `${Part.name} at ${port}`);
    this.#parts.push(part);
    return part;
  }

  async close() {
    for (const part of this.#parts.reverse()) await part.close();
  }
}

async function until(what, check) {
  const deadline = performance.now() + WAIT_MS;
  while (!(await check())) {
    assert.ok(performance.now() < deadline, `no ${what} in ${WAIT_MS} ms`);
    await pause(20);
  }
}

await run({
  async basic(ports) {
    const [first, last] = [ports[0], ports.at(-1)];
    const parts = new Parts();
    const queue = parts.add(Queue, first, 'mail', {});
    await queue.obliterate({ force: true });
    const events = parts.add(QueueEvents, last, 'mail', {});
    await events.waitUntilReady();

    // Jobs wait until there is a worker: the order of the first ones shows their priorities.
    const order = [];
    const work = async (job) => {
      order.push(job.name);
      if (job.name === 'fails once' && job.attemptsMade === 0) throw new Error('planned');
      if (job.name === 'fails') throw new Error('planned');
      if (job.name === 'parent') return Object.values(await job.getChildrenValues()).reduce((sum, value) => sum + value, 0);
      await job.updateProgress(50);
      return job.data.value;
    };
    await queue.addBulk([3, 1, 2].map((priority) => ({ name: `priority ${priority}`, data: { value: 0 }, opts: { priority } })));
    parts.add(Worker, last, 'mail', work, {});
    await until('three completed jobs', async () => (await queue.getCompletedCount()) === 3);
    assert.deepEqual(order, ['priority 1', 'priority 2', 'priority 3']);

    for (const port of ports) parts.add(Worker, port, 'mail', work, { concurrency: 4 });
    const jobs = await queue.addBulk(Array.from({ length: 100 }, (_, value) => ({ name: 'plain', data: { value } })));
    for (const job of jobs) assert.equal(await job.waitUntilFinished(events, WAIT_MS), job.data.value);
    assert.equal(order.filter((name) => name === 'plain').length, 100);

    const retried = await queue.add('fails once', { value: 7 }, { attempts: 3, backoff: { type: 'fixed', delay: 50 } });
    assert.equal(await retried.waitUntilFinished(events, WAIT_MS), 7);
    const failed = await queue.add('fails', {});
    await assert.rejects(failed.waitUntilFinished(events, WAIT_MS), /planned/);
    assert.equal((await queue.getFailed()).length, 1);

    const startMs = performance.now();
    const delayed = await queue.add('delayed', { value: 8 }, { delay: 300 });
    assert.equal(await delayed.waitUntilFinished(events, WAIT_MS), 8);
    assert.ok(performance.now() - startMs >= 290);

    const flow = await parts.add(FlowProducer, first, {}).add({
      name: 'parent',
      queueName: 'mail',
      children: [1, 2, 3].map((value) => ({ name: 'child', queueName: 'mail', data: { value } })),
    });
    assert.equal(await flow.job.waitUntilFinished(events, WAIT_MS), 6);

    await queue.upsertJobScheduler('tick', { every: 100 }, { name: 'tick', data: { value: 0 } });
    await until('three ticks', () => order.filter((name) => name === 'tick').length >= 3);
    assert.equal(await queue.removeJobScheduler('tick'), true);

    await queue.pause();
    const paused = await queue.add('paused', { value: 9 });
    await pause(200);
    assert.equal(order.includes('paused'), false);
    await queue.resume();
    assert.equal(await paused.waitUntilFinished(events, WAIT_MS), 9);

    const spread = parts.add(Queue, first, 'spread', { prefix: 'failover' });
    parts.add(Worker, last, 'spread', work, { prefix: 'failover' });
    await spread.addBulk([1, 2, 3].map((value) => ({ name: 'spread', data: { value } })));
    await until('three completed jobs', async () => (await spread.getCompletedCount()) === 3);
    await parts.close();
    return `jobs, priorities, retries, delays, flows, schedulers, pause over ${ports.length} nodes`;
  },
  async failover(ports) {
    const parts = new Parts();
    const done = new Map();
    const work = async (job) => {
      done.set(job.id, (done.get(job.id) ?? 0) + 1);
      return job.data.value * 2;
    };
    const places = ports.map((port) => {
      parts.add(Worker, port, 'jobs', work, { concurrency: 4 });
      return { queue: parts.add(Queue, port, 'jobs', {}), events: parts.add(QueueEvents, port, 'jobs', {}) };
    });
    await Promise.all(places.map(({ events }) => events.waitUntilReady()));
    let added = 0;
    const summary = await throughLeaderDeath([...places, ...places], async ({ queue, events }) => {
      added += 1;
      const value = added;
      const job = await queue.add('double', { value });
      assert.equal(await job.waitUntilFinished(events, WAIT_MS), value * 2);
    });
    assert.deepEqual([done.size, new Set(done.values())], [added, new Set([1])], 'each job is worked on once');
    await parts.close();
    return summary;
  },
});
