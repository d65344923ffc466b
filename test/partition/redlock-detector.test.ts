/** The detector of Redlock clients, on traces of requests and in a cluster. */
import { strict as assert } from 'node:assert';
import { type LogFields, silentLogger } from '../../src/base/log.ts';
import { KeyspaceStats } from '../../src/partition/evaluate/keyspace-stats.ts';
import { RedlockDetector, SUSPECTS_MAX, WARNING_GAP_MS } from '../../src/partition/leader/locks/redlock-detector.ts';
import { SmallCluster, type TestClient } from '../node/small-cluster.ts';
import { specOf, told } from './leader.ts';

const NODES = [1, 2, 3];
const RANDOM = '9f86d081884c7d659a2feaa0c55ad015';

type Request = readonly string[];

const take = (value: string, key = 'k'): Request => ['SET', key, value, 'NX', 'PX', '30000'];
const release = (value: string): Request => ['DELIFEQ', 'k', value];

/** Carries out `take` and `release`, and shows the detector those that change nothing. */
class Trace {
  nowMs = 0;
  readonly stats = new KeyspaceStats();
  readonly warnings: (LogFields | undefined)[] = [];
  readonly detector = new RedlockDetector({
    clock: { monotonicMs: () => this.nowMs, wallMs: () => this.nowMs },
    log: { ...silentLogger, warn: (_, fields) => this.warnings.push(fields) },
    stats: this.stats,
  });
  readonly #held = new Map<string, { readonly value: string; readonly expiresAtMs: number }>();

  send(nodes: readonly number[], request: Request, gapMs = 0): this {
    const isTake = request[0] === 'SET';
    const [key = '', value = ''] = request.slice(1);
    const call = { command: specOf(request), argv: request.map((word) => Buffer.from(word)), database: 0 };
    for (const node of nodes) {
      const held = this.#held.get(key);
      if (isTake && held === undefined) this.#held.set(key, { value, expiresAtMs: 1 });
      else if (!isTake && held?.value === value) this.#held.delete(key);
      else this.detector.sawNoChange(call, node, { get: (_, name) => this.#held.get(name) }, 0);
      this.nowMs += gapMs;
    }
    return this;
  }

  /** Sends the request through these nodes at once, ten times. */
  poll(nodes: readonly number[], request: Request): this {
    for (let round = 0; round < 10; round++, this.nowMs += 200) this.send(nodes, request);
    return this;
  }
}

const INNOCENT: Readonly<Record<string, (trace: Trace) => Trace>> = {
  'contention with a value for each client': (trace) =>
    trace
      .send([1], take(RANDOM))
      .poll(NODES, take('another-random-value'))
      .send(NODES, release('another-random-value')),
  'contention with a short constant value, even if all clients release': (trace) =>
    trace.poll(NODES, take('locked')).send(NODES, release('locked')),
  'contention with a long constant value': (trace) =>
    trace
      .poll(NODES, take('the-scheduler-is-running-this-job'))
      .send([1], release('the-scheduler-is-running-this-job')),
  'clients that poll with the same value, each at its own time': (trace) =>
    trace.send(Array.from({ length: 10 }, () => NODES).flat(), take(RANDOM), 70),
  'a request and its release that are both retried through another node': (trace) =>
    trace.send([1, 2], take(RANDOM)).send([2, 3], release(RANDOM)),
  'a request and its release that are retried through one node': (trace) =>
    trace.send([1, 1, 1], take(RANDOM)).send([1, 1, 1], release(RANDOM)),
  'retries through all nodes after timeouts': (trace) =>
    trace.send(NODES, take(RANDOM), 500).send(NODES, release(RANDOM), 500),
  'duplicates of an idempotency key, which the first request deletes with a retry': (trace) =>
    trace.send(NODES, take(RANDOM)).send(NODES, take(RANDOM)).send([1, 2], release(RANDOM)),
};

const SCRIPTS = {
  take: "if redis.call('exists', KEYS[1]) == 1 then return 0 end redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2]) return 1",
  release: "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0",
};

describe('the detector of Redlock clients', () => {
  it('recognizes a client that takes and releases a lock through three nodes, in any order', () => {
    const trace = new Trace().send([2, 3, 1], take(RANDOM)).send([3, 1, 2], release(RANDOM));
    assert.equal(trace.stats.redlockFailures, 1);
  });

  it('recognizes a client that retries through three nodes and never releases', () => {
    assert.ok(new Trace().poll(NODES, take(RANDOM)).stats.redlockFailures > 0);
  });

  for (const [name, run] of Object.entries(INNOCENT)) {
    it(`ignores ${name}`, () => {
      assert.equal(run(new Trace()).stats.redlockFailures, 0);
    });
  }

  it('logs the key and not the value, at most once a minute', () => {
    const trace = new Trace();
    for (const gapMs of [WARNING_GAP_MS - 1, 1, 1, 0]) {
      trace.send(NODES, take(RANDOM)).send(NODES, release(RANDOM));
      trace.nowMs += gapMs;
    }
    assert.equal(trace.stats.redlockFailures, 4);
    assert.deepEqual(
      trace.warnings.map((fields) => fields?.['key']),
      ['k', 'k'],
    );
    assert.ok(!JSON.stringify(trace.warnings).includes(RANDOM));
  });

  it('remembers a bounded number of keys', () => {
    const trace = new Trace();
    for (let i = 0; i < 2 * SUSPECTS_MAX + 1; i++) trace.send([1, 2], take(RANDOM, `k${i}`));
    assert.ok(trace.detector.suspectCount > 0 && trace.detector.suspectCount <= SUSPECTS_MAX);
  });

  it('sees SET NX and scripts through the nodes of a cluster, and reports them in INFO and the log', async () => {
    const world = new SmallCluster({ members: ['n1', 'n2', 'n3'], values: { partitions: 1 } });
    const nodes = [await world.start('n1'), await world.start('n2'), await world.start('n3')];
    await world.ready(...nodes);
    const clients: TestClient[] = [];
    for (const name of world.members) clients.push(await world.client(name));
    const throughAll = async (...request: Request): Promise<string[]> => {
      for (const client of clients) client.send(...request);
      await world.time.until(() => clients.every(({ replies }) => replies.length > 0));
      return clients.flatMap((client) => client.take().map(told));
    };
    const failures = async (): Promise<number> =>
      (await throughAll('INFO', 'kahuna')).reduce(
        (sum, info) => sum + Number(/redlock_failures:(\d+)/.exec(info)?.[1]),
        0,
      );
    for (const script of Object.values(SCRIPTS)) await throughAll('SCRIPT', 'LOAD', script);
    for (const [before, request] of [take(RANDOM), ['EVAL', SCRIPTS.take, '1', 'k', RANDOM, '30000']].entries()) {
      await throughAll(...request);
      assert.equal(await failures(), before);
      await throughAll('EVAL', SCRIPTS.release, '1', 'k', RANDOM);
      assert.equal(await failures(), before + 1);
    }
    assert.equal(world.events.filter((event) => event.includes('warn a Redlock client')).length, 1);
    for (const node of nodes) await world.finished(node.close(0));
    assert.deepEqual(world.failures, []);
  });
});
