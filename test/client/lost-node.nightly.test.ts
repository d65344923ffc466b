/**
 * Three processes. Clients with addresses, with Sentinel and with Cluster all use the leader, which is then frozen or
 * killed. The connections of ioredis have their default options, with which they would wait for a frozen node for ever.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, Redis } from 'ioredis';
import type { KahunaNode } from '../../compat/harness/kahuna.ts';
import { Kahuna } from '../../src/client/index.ts';
import { until, untilWaiters, useServers } from './servers.ts';

const TTL_MS = 12_000;

describe('client: its node is lost', () => {
  const { connect, cluster } = useServers({ nodes: 3 });
  const closers: (() => void)[] = [];
  /** The counters hardly pause, so that the fault meets requests in flight. */
  let isBusy = false;
  afterEach(() => {
    for (const close of closers.splice(0)) close();
  });

  /** The connections of ioredis are told only of `node`, and must learn of the others. */
  async function clientsOf(node: KahunaNode, prefix: string): Promise<Kahuna[]> {
    const { redis } = await connect({}, node);
    await until('the node to name the others', async () => {
      const [[, , ...replicas]] = await redis.cluster('SLOTS');
      const sentinels = (await redis.call('SENTINEL', 'SENTINELS', 'mymaster')) as unknown[];
      return replicas.length === 3 && sentinels.length === 2 && !/disconnected/.test(String(sentinels));
    });
    const ports = [node, ...cluster().nodes].map(({ endpoint }) => endpoint.port);
    const seeds = [{ host: '127.0.0.1', port: node.endpoint.port }];
    const listed = await Kahuna.connect(
      [...new Set(ports)].map((port) => `127.0.0.1:${port}`),
      { keyPrefix: `${prefix}:listed:` },
    );
    const connections = [
      new Redis({ sentinels: seeds, name: 'mymaster', keyPrefix: `${prefix}:sentinel:` }),
      new Cluster(seeds, { keyPrefix: `${prefix}:cluster:` }),
    ];
    closers.push(() => listed.close(), ...connections.map((each) => () => each.disconnect()));
    for (const each of connections) each.on('error', () => undefined);
    await Promise.all(connections.map((each) => once(each, 'ready')));
    return [listed, ...connections.map((each) => new Kahuna(each))];
  }

  /** Takes leases, and begins to wait and to count. The result ends all that, and checks it. */
  async function begin(kahuna: Kahuna, observer: Redis): Promise<() => Promise<void>> {
    const options = { ttlMs: TTL_MS };
    const semaphore = kahuna.semaphore('s', { limit: 1 });
    const leases = [await kahuna.lock('l', options), await semaphore.acquire(options)];
    const leadership = await kahuna.election('e').campaign('first', options);
    const next = kahuna.election('e').campaign('second', options);
    await untilWaiters(observer, leadership.resource, 1);
    const sequence = await kahuna.sequence('q');
    let isOver = false;
    const counters = Promise.allSettled(
      [
        () => kahuna.once((redis) => redis.incr('single')),
        () => kahuna.once(async (redis) => (await redis.multi().incr('multi').exec())[0][1]),
        () => kahuna.transaction((tx) => tx.incr('tx')),
        () => sequence.next(),
      ].map(async (increment) => {
        // The pauses only save CPU time.
        for (let count = 1; !isOver; count++) {
          assert.equal(await increment(), count);
          await sleep(isBusy ? 20 : 2_000);
        }
      }),
    );
    return async () => {
      isOver = true;
      for (const counter of await counters) if (counter.status === 'rejected') throw counter.reason;
      for (const lease of [leadership, ...leases]) lease.signal.throwIfAborted();
      assert.deepEqual([await kahuna.tryLock('l'), await semaphore.tryAcquire()], [null, null]);
      assert.deepEqual(await kahuna.election('e').leader(), { candidate: 'first', token: 1 });
      await leadership.release();
      const successor = await next;
      assert.deepEqual([successor.token, successor.signal.aborted], [2, false]);
      await Promise.all([successor, ...leases].map((lease) => lease.release()));
    };
  }

  for (const fault of ['frozen', 'killed'] as const) {
    it(`keeps its leases, its place as a candidate and exact counts if the node is ${fault}`, async () => {
      await cluster().untilAllReady();
      const node = await cluster().untilLeader('any');
      const { kahuna, redis } = await connect(
        {},
        cluster().nodes.find((other) => other !== node),
      );
      isBusy = true;
      const checks = await Promise.all((await clientsOf(node, fault)).map((each) => begin(each, redis)));
      await redis.call('KAHUNA.LOCK', 'ACQUIRE', fault, 'nobody', 'PX', TTL_MS);
      await until('counts', async () => Number(await redis.get(`${fault}:cluster:tx`)) >= 5);

      await (fault === 'frozen' ? node.process.freeze() : node.kill());
      isBusy = false;
      try {
        // When this lease has ended, the older ones are held only if they were renewed.
        await kahuna.withLock(fault, () => {}, { waitMs: 60_000 });
      } finally {
        const results = await Promise.allSettled(checks.map((check) => check()));
        if (fault === 'frozen') node.process.thaw();
        assert.deepEqual(
          results.filter(({ status }) => status === 'rejected'),
          [],
        );
      }
    });
  }
});
