/** Three producers, three consumers in processes of their own, and a mirror, on three nodes with eight partitions. */
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { PATIENT_SETTINGS } from '../../compat/harness/kahuna.ts';
import { until, useServers } from './servers.ts';

const CONSUMER = new URL('./copying-consumer.ts', import.meta.url);
const LISTS = ['first', 'second', 'third'];

describe('client: nodes and consumers are killed while partitions split', () => {
  const args = [...PATIENT_SETTINGS, '--version-retention', '1h'];
  const { connect, cluster } = useServers({ nodes: 3, partitions: 8, args });
  const consumers = [];
  let isProducing = true;
  afterEach(() => {
    isProducing = false;
    for (const consumer of consumers) consumer.kill('SIGKILL');
  });

  it('all consumers apply each event once, in one order that agrees with real time', async () => {
    const { nodes } = cluster();
    const clients = await Promise.all(nodes.map((node) => connect({}, node)));
    const [{ redis, kahuna }] = clients;
    const from = String(await redis.call('KAHUNA.TIME'));
    const start = (i: number) =>
      fork(CONSUMER, [String(clients[i].redis.options.port), LISTS[i], from], { execArgv: [] });
    consumers.push(...LISTS.map((_, i) => start(i)));
    const mirrored = (async () => {
      for await (const { values } of kahuna.mirror('in:')) if (values.has('in:end')) return values;
    })();

    /** By event: the number of events that had been sent when it was acknowledged. */
    const sentCounts: number[] = [];
    const producers = clients.map(async (client) => {
      while (isProducing) {
        const id = sentCounts.push(0) - 1;
        const write = () => client.redis.setnx(`in:${id}`, id).then(String, () => null);
        await until('an acknowledgement', write);
        sentCounts[id] = sentCounts.length;
      }
    });
    const untilConsumed = async (count: number) => {
      for (const list of LISTS) await until(list, async () => (await redis.llen(list).catch(() => 0)) >= count);
    };

    // Producers may be faster than consumers, so each wait for the whole backlog would be longer than the last.
    const untilProgress = async () => {
      for (const list of LISTS) {
        const lengthOf = () => redis.llen(list).catch(() => null);
        const before = await until(list, lengthOf);
        await until(list, async () => (await lengthOf()) >= before + 20);
      }
    };

    for (const [i, node] of nodes.entries()) {
      await untilProgress();
      await redis.call('KAHUNA.CLUSTER', 'SPLIT', i + 1);
      await node.kill();
      const killed = (i + 1) % LISTS.length;
      consumers[killed].kill('SIGKILL');
      consumers[killed] = start(killed);
      await untilProgress();
      node.start();
      await node.untilReady();
    }
    isProducing = false;
    await Promise.all(producers);
    await redis.set('in:end', sentCounts.length);
    const count = sentCounts.push(Number.POSITIVE_INFINITY);
    await untilConsumed(count);

    const [events, ...others] = await Promise.all(LISTS.map((list) => redis.lrange(list, 0, -1)));
    assert.deepEqual(others, [events, events]);
    assert.deepEqual([events.length, new Set(events).size, (await mirrored).size], [count, count, count]);
    let latest = -1;
    for (const id of events.map(Number)) {
      assert.ok(latest < sentCounts[id], `${latest} comes before ${id}, but was sent after its acknowledgement`);
      latest = Math.max(latest, id);
    }
  });
});
