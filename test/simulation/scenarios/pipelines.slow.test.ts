/** The order of pipelined requests and what it costs. */
import { strict as assert } from 'node:assert';
import { Forwarder } from '../../../src/cluster/requests/forwarder.ts';
import { Scheduler } from '../../../src/partition/leader/scheduler.ts';
import { sha1Hex } from '../../../src/scripting/sha1.ts';
import { Session } from '../../../src/server/session/session.ts';
import type { SimMachine } from '../../doubles/sim-platform.ts';
import { SimClient } from '../client.ts';
import { all, getter, method } from '../planted/patch.ts';
import { ScriptedCluster } from '../scripted-cluster.ts';
import { plain, type Request } from '../workloads/stage.ts';

const LATENCY_MS = 20;
/** In the first and in the second half of the slots. */
const [LOW, HIGH] = ['b', 'a'];
const UNDECLARED = "return redis.call('INCR', ARGV[1])";
const DECLARED = "return redis.call('INCR', KEYS[1])";

class Pipelines extends ScriptedCluster {
  #count = 0;

  static async withTwoPartitions(): Promise<Pipelines> {
    const cluster = await Pipelines.start({ latencyMs: { min: LATENCY_MS, max: LATENCY_MS } });
    for (const script of [UNDECLARED, DECLARED]) await cluster.mustCall(cluster.follower, 'SCRIPT', 'LOAD', script);
    return cluster;
  }

  /** A machine that does not lead the first partition. */
  get follower(): SimMachine {
    return this.rolesOf(1).others[0];
  }

  async run(requests: readonly Request[], machine = this.follower): Promise<{ replies: unknown[]; ms: number }> {
    const client = new SimClient(this.world, `pipeline${++this.#count}`, machine.name);
    let replies: unknown[] = [];
    void client.pipeline(requests).then((outcomes) => {
      replies = outcomes.map((outcome) => (outcome.kind === 'ok' ? plain(outcome.reply) : outcome.error));
    });
    const ms = await this.until('the pipeline is answered', () => replies.length > 0);
    client.disconnect();
    return { replies, ms };
  }
}

function shaOf(script: string): string {
  return sha1Hex(Buffer.from(script));
}

function times<T>(length: number, make: (i: number) => T): T[] {
  return Array.from({ length }, (_, i) => make(i));
}

describe('a pipeline with several partitions', () => {
  it('keeps its order around all kinds of requests with undeclared keys', async () => {
    const cluster = await Pipelines.withTwoPartitions();
    const list = `{${LOW}}list`;
    const steps: [Request, unknown][] = [
      [['FLUSHALL'], 'OK'],
      [['INCR', HIGH], 1],
      [['EVAL', UNDECLARED, 1, LOW, HIGH], 2],
      [['INCR', HIGH], 3],
      [['EVAL', "return redis.call('DBSIZE')", 1, LOW], 1],
      [['RPUSH', list, HIGH], 1],
      [['SORT', list, 'BY', 'nosort', 'GET', '*'], ['3']],
      [['DEL', list], 1],
      [['INCR', HIGH], 4],
      [['MULTI'], 'OK'],
      [['EVAL', UNDECLARED, 1, LOW, HIGH], 'QUEUED'],
      [['EXEC'], [5]],
      [['GET', HIGH], '5'],
      [['EVAL', "return redis.call('RPUSH', KEYS[1], redis.call('GET', ARGV[1]))", 1, list, HIGH], 1],
      [
        ['BLPOP', list, 0],
        [list, '5'],
      ],
    ];
    for (const machine of cluster.world.machines) {
      const { replies } = await cluster.run(
        steps.map(([request]) => request),
        machine,
      );
      assert.deepEqual(
        replies,
        steps.map(([, reply]) => reply),
      );
    }
  });

  it('overlaps the scripts of one hash tag, and scripts that use only their declared keys', async () => {
    const cluster = await Pipelines.withTwoPartitions();
    const roundTrips = async (make: (i: number) => Request): Promise<number> =>
      (await cluster.run(times(40, make))).ms / (2 * LATENCY_MS);
    const tagged = await roundTrips((i) => ['EVALSHA', shaOf(UNDECLARED), 1, LOW, `{${LOW}}${i}`]);
    const declared = await roundTrips((i) => ['EVALSHA', shaOf(DECLARED), 1, i % 2 === 0 ? LOW : HIGH]);
    // One after the other, each script would take at least one.
    assert.ok(Math.max(tagged, declared) < 15, `${tagged} and ${declared} round trips`);
  });

  it('keeps its order if its partition is split while it is under way', async () => {
    const cluster = await Pipelines.start({ partitions: 1, latencyMs: { min: LATENCY_MS, max: LATENCY_MS } });
    const { follower } = cluster;
    const both = ['EVAL', "return redis.call('INCR', KEYS[2])", 2, LOW, HIGH];
    const requests = [both, ['INCR', HIGH], ['EVAL', UNDECLARED, 1, LOW, HIGH], ['INCR', HIGH]];
    let count = 0;
    for (let round = 0; cluster.world.leaderOf(2) === undefined; round++) {
      assert.ok(round < 200, 'the partition is split');
      if (round === 1) cluster.send(follower, ['KAHUNA.CLUSTER', 'SPLIT', 1]);
      assert.deepEqual(
        (await cluster.run(requests, follower)).replies,
        times(requests.length, () => ++count),
      );
    }
  });

  it('sends each script only a few times if all of them need a transaction', async () => {
    const cluster = await Pipelines.withTwoPartitions();
    let sentCount = 0;
    const restore = method(Forwarder.prototype, 'received', (received) => {
      return function (this: Forwarder, from, payload, isOwned) {
        if (payload.includes(UNDECLARED)) sentCount++;
        received.call(this, from, payload, isOwned);
      };
    });
    const { replies } = await cluster.run(times(30, () => ['EVAL', UNDECLARED, 1, LOW, HIGH])).finally(restore);
    assert.deepEqual(
      replies,
      times(30, (i) => i + 1),
    );
    assert.ok(sentCount <= 3 * 30, `${sentCount} requests`);
  });
});

describe('a pipeline', () => {
  it('does not overtake a script that needs another partition', async () => {
    const cluster = await Pipelines.withTwoPartitions();
    const script = `redis.call('INCR', ARGV[1]) ${DECLARED}`;
    await cluster.mustCall(cluster.follower, 'SCRIPT', 'LOAD', script);
    const { replies } = await cluster.run([
      ['EVAL', script, 1, LOW, HIGH],
      ['INCR', LOW],
    ]);
    assert.deepEqual(replies, [1, 2]);
  });

  it('overlaps reads and writes of one key', async () => {
    const cluster = await Pipelines.withTwoPartitions();
    await cluster.pass(1_000);
    const { ms } = await cluster.run(times(90, (i) => [['GET', 'INCR', 'PERSIST'][i % 3], LOW]));
    assert.ok(ms < 15 * 2 * LATENCY_MS, `${ms} ms`);
  });
});

describe('a pipeline of reads and writes', () => {
  const long = 'x'.repeat(300_000);
  const cases: Record<string, readonly [Request, unknown][]> = {
    'a read': [[['GET', 'k'], 'old']],
    'a read without keys': [[['DBSIZE'], 1]],
    'a write that has failed': [[['SET', 'k', 'new', 'NX'], null]],
    'an error': [[['INCR', 'k'], 'ERR value is not an integer or out of range']],
    'a script': [[['EVAL_RO', "return redis.call('GET', 'k')", 1, 'other'], 'old']],
    'a long reply': [[['EVAL', "return redis.call('GET', 'k') .. string.rep('x', 300000)", 0], `old${long}`]],
    'a long read': [[['EVAL_RO', "return redis.call('GET', 'k') .. string.rep('x', 300000)", 0], `old${long}`]],
    'a transaction': [
      [['MULTI'], 'OK'],
      [['GET', 'k'], 'QUEUED'],
      [['EXEC'], ['old']],
    ],
    'a read after a conflict': [
      [['EXISTS', 'first'], 0],
      [['DEL', 'first'], 0],
      [['EXISTS', 'k'], 1],
    ],
  };
  for (const [name, steps] of Object.entries(cases)) {
    it(`shows no later write to ${name} that is repeated after a failover`, async () => {
      const cluster = await Pipelines.start({ partitions: 1 });
      await cluster.pass(1_000);
      await cluster.mustCall(cluster.follower, 'SET', 'k', 'old');
      // The requests behind a new script would wait until it is stored.
      const [[[command, script]]] = steps;
      if (String(command).startsWith('EVAL')) await cluster.mustCall(cluster.follower, 'SCRIPT', 'LOAD', script);
      const restore = method(Forwarder.prototype, 'complete', (complete) => {
        return function (this: Forwarder, job, reply, index) {
          if (String(job.call?.argv[1]) === 'first') complete.call(this, job, reply, index);
        };
      });
      const client = new SimClient(cluster.world, 'pipeline', cluster.follower.name);
      let replies: unknown[] = [];
      void client.pipeline([...steps.map(([request]) => request), ['DEL', 'k'], ['EXISTS', 'k']]).then((outcomes) => {
        replies = outcomes.map((outcome) => (outcome.kind === 'ok' ? plain(outcome.reply) : outcome.error));
      });
      await cluster.pass(200).finally(restore);
      cluster.isolate(cluster.rolesOf(1).machine);
      await cluster.until('the pipeline is answered', () => replies.length > 0);
      assert.deepEqual(replies, [...steps.map(([, reply]) => reply), 1, 0]);
    });
  }

  const beforeRenewal: Record<string, readonly Request[]> = {
    'a read of the lock': [['PTTL', 'lock']],
    'a read and a write of another key': [
      ['GET', 'a'],
      ['SET', 'a', 1],
    ],
    'a reply that is too long to keep': [
      ['GET', 'long'],
      ['DEL', 'long'],
    ],
  };
  for (const [name, requests] of Object.entries(beforeRenewal)) {
    it(`renews a lock at a busy leader behind ${name}`, async () => {
      const cluster = await Pipelines.start({ partitions: 1, commandTimeoutMs: 5_000 });
      await cluster.mustCall(cluster.follower, 'SET', 'long', long);
      await cluster.mustCall(cluster.follower, 'SET', 'lock', 'me', 'NX', 'PX', 500);
      const restore = all(
        getter(Scheduler.prototype, 'isUsedUp', () => () => true),
        method(Scheduler.prototype, 'nextSlice', () => () => undefined),
      );
      const sent = cluster.send(cluster.follower, ...requests, ['PEXPIRE', 'lock', 500]);
      await cluster.pass(1_500).finally(restore);
      cluster.send(cluster.follower, ['SET', 'wakes the leader', 1]);
      assert.equal(await cluster.answerTo(sent), 1);
    });
  }

  for (const first of [
    ['GET', HIGH],
    ['EVALSHA', shaOf(UNDECLARED), 1, LOW, LOW],
  ]) {
    it(`runs a write behind ${first[0]} although its connection is reset`, async () => {
      const cluster = await Pipelines.withTwoPartitions();
      await cluster.mustCall(cluster.follower, 'SET', HIGH, 1);
      const restore = method(Session.prototype, 'onData', (onData) => {
        return function (this: Session, chunk) {
          onData.call(this, chunk);
          if (this.lastEntry?.fullName.toUpperCase() === 'DEL') this.kill();
        };
      });
      cluster.send(cluster.follower, first, ['DEL', HIGH]);
      await cluster.pass(1_000).finally(restore);
      assert.equal(await cluster.call(cluster.follower, 'EXISTS', HIGH), 0);
    });
  }
});
