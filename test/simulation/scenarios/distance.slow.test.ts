/** What requests cost in round trips between nodes. Virtual time makes the counts exact. */
import { strict as assert } from 'node:assert';
import { readFileSync } from 'node:fs';
import type { ScriptedCluster, Sent } from '../scripted-cluster.ts';
import { ACQUIRE, fenced, keyIn, LOCK, multi, ROUND_TRIP_MS, startDistant } from './distant-cluster.ts';

const [HERE, ALSO_HERE, THERE] = [1, 4, 2].map(keyIn);
const once = (id: string, ...command) => ['KAHUNA.ONCE', id, 'PX', 3_000, ...command];

/** By their rows on the benchmark page. They are sent to n1. */
const REQUESTS = {
  'A lock or a write, at the leader': [ACQUIRE],
  'A lock or a write, at another node': [['SET', THERE, 1]],
  'A read, at the leader': [['GET', HERE]],
  'A read, at another node': [['GET', THERE]],
  'A fenced write in one partition': fenced(HERE, 'OWNER', 'o'),
  'A fenced write in two partitions with one leader': fenced(ALSO_HERE, 'OWNER', 'o'),
  'A fenced `SET` without a TTL, at the leader of the lock only': fenced(THERE, 'OWNER', 'o'),
  // The TTL must count from the time of the key's own partition.
  'The same with a TTL': multi(['KAHUNA.FENCE', LOCK, 'OWNER', 'o'], ['SET', THERE, 1, 'EX', 600]),
  '`KAHUNA.ONCE INCR`, at the leader of the key only': [once(THERE, 'INCR', HERE)],
  'A transaction that reads and writes at a second leader': multi(['INCR', HERE], ['INCR', THERE]),
};

/** The time of each request, in units of `unitMs`. */
async function countsOf(distances: object, unitMs: number): Promise<number[]> {
  const { cluster, machine } = await startDistant(distances);
  const counts = [];
  for (const [name, requests] of Object.entries(REQUESTS)) {
    await cluster.pass(2_000);
    const count = (await cluster.timed(machine, ...requests)) / unitMs;
    assert.ok(count % 1 < 0.25, `${name} waits for something else: ${count}`);
    counts.push(Math.floor(count));
  }
  return counts;
}

/** Sends a fenced write every 30 ms without waiting for replies, so that some fence always holds the lock's record. */
async function fenceUntil(
  cluster: ScriptedCluster,
  holder: unknown[],
  isDone: (sent: Sent[]) => boolean,
  withinMs: number,
) {
  const sent = [];
  while (!isDone(sent)) {
    assert.ok(sent.length * 30 < withinMs, `not within ${withinMs} ms`);
    const key = `${keyIn(2 + (sent.length % 7))}${cluster.world.scheduler.nowMs}`;
    sent.push(cluster.send(cluster.world.machines[sent.length % 3], ...fenced(key, ...holder)));
    await cluster.pass(30);
  }
}

const isFenced = (sent: Sent[]): boolean => sent.some(({ outcome }) => outcome?.error?.startsWith('FENCED'));

describe('between distant nodes', () => {
  it('common requests wait for the round trips and syncs that the benchmark page lists', async () => {
    const roundTrips = await countsOf({}, ROUND_TRIP_MS);
    const syncs = await countsOf({ roundTripMs: 0, syncMs: 40 }, 40);
    const rows = Object.keys(REQUESTS).map((name, i) => `| ${name} | ${roundTrips[i]} | ${syncs[i]} |`);
    assert.ok(readFileSync('docs/reference/benchmarks.md', 'utf8').includes(rows.join('\n')), rows.join('\n'));
  });

  it('a command of several rounds succeeds if each of them ends within the command timeout', async () => {
    const { cluster, machine } = await startDistant({ roundTripMs: 150, settings: () => ({ 'command-timeout': 800 }) });
    assert.ok((await cluster.timed(machine, ['KAHUNA.HOLD', 'ACQUIRE', 'me', 0, 'PX', 60_000])) > 800);
    assert.ok((await cluster.timed(machine, ['KAHUNA.TX', 'BEGIN', 'SNAPSHOT'])) > 800);
  });

  it('no lock or read waits for the round trip of an earlier one', async () => {
    const { cluster, machine } = await startDistant({ roundTripMs: 150 });
    const sent = [];
    for (let ms = 0; ms < 400; ms++) {
      // A small batch must not wait behind a larger one either.
      const locks = Array.from({ length: ms === 0 ? 50 : 1 }, (_, i) => ACQUIRE.with(2, `${LOCK}${ms}:${i}`));
      const requests = [['GET', HERE], ...locks];
      if (ms < 100) sent.push(requests.map((one) => cluster.send(machine, one)));
      for (const { outcome } of sent[ms - 155] ?? []) assert.equal(outcome?.kind, 'ok', `at ${ms} ms`);
      await cluster.pass(1);
    }
  });

  for (const [name, distances, nearestMs] of [
    ['40 ms', {}, 40],
    ['150 ms and slow syncs', { roundTripMs: 150, syncMs: 10 }, 150],
    ['one node much farther', { roundTripMs: (names) => (names.includes('n3') ? 150 : 20) }, 20],
  ]) {
    it(`500 clients cause no election, no sickness and no wait for admission: ${name}`, async () => {
      const { cluster, machine } = await startDistant({ ...distances, partitions: 1 });
      const { ghost, machines } = cluster.world;
      const { leaderCount } = ghost;
      const kinds = cluster.keepBusy(
        500,
        () => machine,
        (i) => [['SET', i, 1]],
      );
      await cluster.until('0.7 of the bound is reached', () => kinds.length >= 14 * 500, 20 * nearestMs);
      const states = machines.map((one) => cluster.world.running(one).cluster.health.state);
      assert.deepEqual([ghost.leaderCount, ...new Set([...kinds, ...states])], [leaderCount, 'ok']);
    });
  }

  it('writes wait only for the nearest follower, although the other one collects its entries', async () => {
    let far = '';
    const { cluster, machine } = await startDistant({ roundTripMs: (names) => (names.includes(far) ? 4 : 1) });
    const kinds = cluster.keepBusy(
      1,
      () => machine,
      () => [['INCR', HERE]],
    );
    for (far of ['n2', 'n3']) {
      const wanted = kinds.length + 200;
      await cluster.until(`${far} is not waited for`, () => kinds.length >= wanted, 400);
    }
  });

  it('an idle node knows its round trips', async () => {
    const { cluster, machine } = await startDistant({ roundTripMs: (names) => (names.includes('n3') ? 150 : 20) });
    assert.match(await cluster.call(machine, 'INFO', 'kahuna'), /round_trip_ms:n2=20\.\d,n3=150\.\d/);
  });

  it('KAHUNA.ONCE finds the record that it has assumed absent, for as long as its TTL', async () => {
    const { cluster, machine } = await startDistant();
    const replies = [];
    for (const pauseMs of [0, 2_000, 1_000]) {
      await cluster.pass(pauseMs);
      replies.push(await cluster.call(machine, ...once(THERE, 'INCR', HERE)));
    }
    await cluster.mustCall(machine, 'CONFIG', 'SET', 'min-replicas-to-write', 3);
    replies.push(await cluster.call(machine, ...once(THERE, 'INCR', HERE)));
    assert.deepEqual(replies, [1, 1, 2, 2]);
  });

  it('thirty writers under one lock make five writes in each round trip', async () => {
    const { cluster, machine } = await startDistant();
    const token = await cluster.mustCall(machine, ...ACQUIRE);
    const kinds = cluster.keepBusy(
      30,
      (i) => cluster.world.machines[i % 3],
      (i) => fenced(keyIn(2 + (i % 7)) + i, token),
    );
    await cluster.until('500 are answered', () => kinds.length >= 500, 100 * ROUND_TRIP_MS);
    assert.deepEqual([...new Set(kinds)], ['ok']);
  });

  it('fenced writes with TTLs share large batches at a busy node', async () => {
    const { cluster, machine } = await startDistant({ roundTripMs: 2 });
    const fence = ['KAHUNA.FENCE', LOCK, await cluster.mustCall(machine, ...ACQUIRE)];
    const kinds = cluster.keepBusy(
      100,
      () => machine,
      (i) => multi(fence, ['SET', THERE + i, 1, 'EX', 60]),
    );
    await cluster.until('300 are answered', () => kinds.length >= 300, 100);
    assert.deepEqual([...new Set(kinds)], ['ok']);
  });

  it('a busy partition moves to a distant node, and so does its leadership', async () => {
    const roundTripMs = (names) => (names.includes('n4') ? 150 : 0.2);
    const { cluster, machine } = await startDistant({ roundTripMs, nodeCount: 4, partitions: 1 });
    cluster.keepBusy(
      1,
      () => machine,
      () => [['INCR', 'count']],
    );
    cluster.send(machine, ['KAHUNA.CLUSTER', 'MOVE', 1, 'FROM', 'n1', 'TO', 'n4']);
    await cluster.until('it leads', () => cluster.world.leaderOf(1)?.machine.name === 'n4', 6_000);
  });

  it('two partitions are merged while transactions keep using them', async () => {
    const { cluster, machine } = await startDistant({ roundTripMs: 150 });
    let count = 0;
    const kinds = cluster.keepBusy(
      24,
      (i) => cluster.world.machines[i % 3],
      (i) => multi(['INCR', keyIn(i < 12 ? 1 : 2) + count++], ['INCR', keyIn(3 + (i % 4)) + count++]),
    );
    await cluster.pass(2_000);
    await cluster.mustCall(machine, 'KAHUNA.CLUSTER', 'MERGE', 1, 2);
    await cluster.until('one is gone', () => cluster.world.running(machine).cluster.partitions().length === 7, 10_000);
    assert.deepEqual([...new Set(kinds)], ['ok']);
  });

  it('the fences of optimistic transactions do not starve a renewal', async () => {
    const { cluster, machine } = await startDistant();
    const token = await cluster.mustCall(machine, ...ACQUIRE);
    let renewal;
    for (let i = 0; renewal?.outcome?.kind !== 'ok'; i++) {
      assert.ok(i < 40);
      const commands = fenced(THERE + i, token).slice(1, -1);
      cluster.send(machine, ['KAHUNA.TX', 'BEGIN', 'OPTIMISTIC'], ...commands, ['KAHUNA.TX', 'COMMIT']);
      if (i === 20) renewal = cluster.send(machine, ACQUIRE.with(1, 'EXTEND'));
      await cluster.pass(30);
    }
  });

  for (const [kind, acquire, renew, end] of [
    ['a lock', 'KAHUNA.LOCK ACQUIRE $ o PX 600000', 'KAHUNA.LOCK EXTEND $ o PX 600000', 'KAHUNA.LOCK RELEASE $ o'],
    ['a key', 'SET $ o NX PX 600000', 'PEXPIRE $ 600000', 'KAHUNA.LOCK BREAK $'],
  ]) {
    it(`the fences of ${kind} starve neither its renewal nor its end`, async () => {
      const { cluster, machine } = await startDistant();
      const send = (text: string) => cluster.send(machine, text.replace('$', LOCK).split(' '));
      await cluster.answerTo(send(acquire));
      for (const text of [renew, end]) {
        await fenceUntil(cluster, ['OWNER', 'o'], (sent) => sent.length === 20, 1_000);
        const request = send(text);
        await fenceUntil(cluster, ['OWNER', 'o'], () => request.outcome?.kind === 'ok', 10 * ROUND_TRIP_MS);
      }
      await fenceUntil(cluster, ['OWNER', 'o'], isFenced, 20 * ROUND_TRIP_MS);
    });
  }

  it('a local fence can read the members of a large collection', async () => {
    const { cluster, machine } = await startDistant();
    await cluster.mustCall(machine, 'HSET', LOCK, ...Array.from({ length: 2_000 }, (_, i) => i));
    assert.deepEqual(await cluster.answerTo(cluster.send(machine, ...fenced(keyIn(2), 'OWNER', 10))), ['OK', 'OK']);
  });

  it('overlapping fences do not prolong a lease, nor keep its successor waiting', async () => {
    for (const isByToken of [false, true]) {
      const { cluster, machine } = await startDistant();
      const token = await cluster.mustCall(machine, 'KAHUNA.LOCK', 'ACQUIRE', LOCK, 'o', 'PX', 2_000);
      if (isByToken) cluster.send(machine, ['KAHUNA.LOCK', 'ACQUIRE', LOCK, 'next', 'PX', 60_000, 'WAIT', 60_000]);
      await fenceUntil(cluster, isByToken ? [token] : ['OWNER', 'o'], isFenced, 2_000 + 20 * ROUND_TRIP_MS);
    }
  });
});
