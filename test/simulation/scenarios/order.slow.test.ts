/** The order of revisions across partitions, in each situation that would break it. */
import { strict as assert } from 'node:assert';
import { tagOfSlot } from '../../../src/base/slots.ts';
import { ClusterOrder } from '../../../src/cluster/order/cluster-order.ts';
import { GroupCalls } from '../../../src/cluster/requests/group-calls.ts';
import { CommitGate } from '../../../src/partition/replica/commit-gate.ts';
import { OrderedWrites } from '../../../src/partition/leader/flow/ordered-writes.ts';
import { MemberWrites } from '../../../src/txn/batch/member-writes.ts';
import { method } from '../planted/patch.ts';
import { ScriptedCluster } from '../scripted-cluster.ts';
import { mustHold, testScenario } from './scenario.ts';
import { SLOT_COUNT } from '../../../src/base/ids.ts';

const HOUR_MS = 3_600_000;
const WAY_MS = 20;
const ORDERED = { partitions: 6, retentionMs: 24 * HOUR_MS, latencyMs: { min: WAY_MS, max: WAY_MS } };
/** No Raft message carries a timestamp to another node. The second node has the partitions 2 and 5. */
const UNREPLICATED = { ...ORDERED, replicationFactor: 1 };

const keyIn = (partition: number): string => tagOfSlot(Math.floor((SLOT_COUNT * partition) / ORDERED.partitions) - 1);

/** The time of the first node's partitions is ahead, and no revision shows that yet. */
async function setFirstClockAhead(cluster: ScriptedCluster) {
  const { world } = cluster;
  const [first] = world.machines;
  await cluster.pass(3_000);
  world.kill(first);
  first.wallOffsetMs += HOUR_MS / 30;
  world.start(first);
  await cluster.pass(5_000);
  return world.machines;
}

/** The second node does not hear of the write. */
async function writeAhead(cluster: ScriptedCluster) {
  const [first, second, third] = await setFirstClockAhead(cluster);
  cluster.cut([first], [second]);
  return { first, second, third, revision: await cluster.mustCall(first, 'KAHUNA.SET', keyIn(1), 'v') };
}

function mustRise(earlier: unknown, later: unknown): void {
  if (typeof earlier === 'number' && typeof later === 'number') mustHold(later > earlier, `${later} after ${earlier}`);
}

describe('a revision', () => {
  testScenario({
    rule: 'is above those that its node has not heard of',
    profile: UNREPLICATED,
    reveals: [{ name: 'a write asks nobody', plant: () => method(OrderedWrites.prototype, 'hold', () => () => false) }],
    async play(cluster) {
      const { second, revision } = await writeAhead(cluster);
      mustRise(revision, await cluster.mustCall(second, 'KAHUNA.SET', keyIn(2), 'v'));
    },
  });

  testScenario({
    rule: 'of a transaction is above those that no participant has heard of',
    profile: UNREPLICATED,
    reveals: [
      {
        name: 'a coordinator asks nobody',
        plant: () => method(ClusterOrder.prototype, 'learn', () => () => Promise.resolve(0)),
      },
    ],
    async play(cluster) {
      const { second, revision } = await writeAhead(cluster);
      const sets = [2, 5].map((partition) => ['KAHUNA.SET', keyIn(partition), 'v']);
      const [own] = (await cluster.answerTo(cluster.send(second, ['MULTI'], ...sets, ['EXEC']))) as number[];
      mustHold(own > Number(revision), `${own} after ${revision}`);
    },
  });

  testScenario({
    rule: 'is not acknowledged before a majority knows it',
    profile: UNREPLICATED,
    reveals: [{ name: 'entries commit at once', plant: () => method(CommitGate.prototype, 'update', () => () => {}) }],
    async play(cluster) {
      const [first, ...others] = await setFirstClockAhead(cluster);
      const sent = cluster.send(first, ['KAHUNA.SET', keyIn(1), 'v']);
      const { waitTable } = cluster.rolesOf(1).replica.leadership.leaderState;
      await cluster.until('the write waits for its round', () => !waitTable.isEmpty);
      await cluster.pass(1.5 * WAY_MS);
      cluster.cut([first], others);
      mustRise(await cluster.answerTo(sent), await cluster.mustCall(others[0], 'KAHUNA.SET', keyIn(2), 'v'));
    },
  });

  testScenario({
    rule: 'is not forgotten in a restart',
    profile: UNREPLICATED,
    reveals: [
      {
        name: 'a node does not recover',
        plant: () => method(GroupCalls.prototype, 'highestTimestamp', () => () => Promise.resolve(0)),
      },
    ],
    async play(cluster) {
      const { first, second, third, revision } = await writeAhead(cluster);
      cluster.world.kill(first);
      cluster.world.kill(third);
      cluster.world.start(third);
      mustRise(revision, await cluster.call(second, 'KAHUNA.SET', keyIn(2), 'v'));
      cluster.world.start(first);
      mustRise(revision, await cluster.mustCall(second, 'KAHUNA.SET', keyIn(2), 'v'));
    },
  });

  it('is given while a minority is down, even if that has cost a partition its majority', async () => {
    const cluster = await ScriptedCluster.start({ ...ORDERED, nodeCount: 5 });
    const [first, second, third] = cluster.world.machines;
    await cluster.pass(3_000);
    cluster.world.kill(first);
    cluster.isolate(second);
    assert.equal(await cluster.call(third, 'SET', keyIn(3), 'v'), 'OK');
    assert.notEqual(await cluster.call(third, 'SET', keyIn(1), 'v'), 'OK');
  });

  it('is read with its value by watches, ranges and snapshots while its partition splits and merges', async () => {
    const cluster = await ScriptedCluster.start(ORDERED);
    const { machines } = cluster.world;
    const key = keyIn(1);
    const revision = Number(await cluster.mustCall(machines[0], 'KAHUNA.SET', key, 'old'));
    await cluster.mustCall(machines[0], 'SET', key, 'new');
    const entries = [[revision, key, 'string', 'old']];
    const watching = ['KAHUNA.WATCH', revision - 1, 'KEY', key, 'COUNT', 1, 'BLOCK', 0, 'VALUES'];
    for (const machine of machines) await cluster.mustCall(machine, ...watching);
    for (const step of ['SPLIT 1', 'MERGE 1 7']) {
      const reads = [];
      cluster.send(machines[0], ['KAHUNA.CLUSTER', ...step.split(' ')]);
      for (let i = 0; i < 150; i++) {
        const send = (...requests) => cluster.send(machines[i % 3], ...requests);
        reads.push([
          send(watching),
          send(['KAHUNA.RANGE', 'PREFIX', key, 'VALUES', 'ASOF', revision]),
          send(['KAHUNA.ASOF', revision], ['GET', key]),
        ]);
        await cluster.pass(WAY_MS);
      }
      const partitions = (await cluster.mustCall(machines[0], 'KAHUNA.CLUSTER', 'PARTITIONS')) as unknown[];
      assert.equal(partitions.length, step === 'SPLIT 1' ? 7 : 6);
      for (const [watch, range, get] of reads) {
        assert.deepEqual(await cluster.answerTo(watch), [revision, entries]);
        assert.deepEqual(await cluster.answerTo(range), [revision, null, entries]);
        assert.equal(await cluster.answerTo(get), 'old');
      }
    }
  });

  it('costs a write one round trip, a transaction none, and nothing with one partition or without history', async () => {
    const roundTrips = async (changes: object): Promise<number[]> => {
      const cluster = await ScriptedCluster.start({ ...ORDERED, ...changes });
      const counts = [];
      for (const request of [['PING'], ['SET', keyIn(1), 'v'], ['MSET', keyIn(1), 'v', keyIn(4), 'v']]) {
        await cluster.pass(10_000);
        const sent = cluster.send(cluster.rolesOf(1).machine, request);
        counts.push((await cluster.until('it is answered', () => sent.outcome !== null)) / (2 * WAY_MS));
      }
      return counts.slice(1).map((count) => Math.round(count - counts[0]));
    };
    assert.deepEqual(await roundTrips({}), [2, 2]);
    assert.deepEqual(await roundTrips({ retentionMs: 0 }), [1, 2]);
    assert.deepEqual(await roundTrips({ partitions: 1 }), [1, 1]);
  });

  testScenario({
    rule: 'belongs to one write, although leaders assign theirs at the same time',
    profile: UNREPLICATED,
    reveals: [
      {
        name: 'all nodes count alike',
        plant: () =>
          method(
            ClusterOrder.prototype,
            'assign',
            (assign) =>
              function (this: ClusterOrder, last, nowMs) {
                this.observe(Math.ceil(assign.call(this, last, nowMs) / 64) * 64);
                return this.highest;
              },
          ),
      },
    ],
    async play(cluster) {
      const machines = await setFirstClockAhead(cluster);
      await cluster.mustCall(machines[0], 'SET', keyIn(1), 'v');
      const sent = [2, 3].map((i) => cluster.send(machines[i - 1], ['KAHUNA.SET', keyIn(i), 'v']));
      mustHold((await cluster.answerTo(sent[0])) !== (await cluster.answerTo(sent[1])), 'two writes share a revision');
    },
  });

  testScenario({
    rule: 'belongs to one transaction, although many share a commit and their keys',
    profile: ORDERED,
    reveals: [
      {
        name: 'all members get the commit timestamp',
        plant: () =>
          method(
            MemberWrites.prototype,
            'all',
            (all) =>
              function (this: MemberWrites) {
                return all.call(this, 0);
              },
          ),
      },
    ],
    async play(cluster) {
      const [machine] = cluster.world.machines;
      const [count, small, large, growing] = [1, 2, 3, 4].map((partition) => keyIn(partition));
      const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i);
      await cluster.mustCall(machine, 'RPUSH', large, ...numbers(500));
      await cluster.mustCall(machine, 'SADD', growing, ...numbers(115));
      const from = Number(await cluster.mustCall(machine, 'KAHUNA.TIME'));
      const sent = numbers(30).map((i) => {
        const changes = [
          ['INCR', count],
          ['HSET', small, i, i],
          ['RPUSH', large, i],
          ['SADD', growing, `m${i}`],
        ];
        return cluster.send(machine, ['MULTI'], ...changes, ['LINDEX', large, i], ['EXEC']);
      });
      for (const one of sent) assert.ok(Array.isArray(await cluster.answerTo(one)));
      await cluster.pass(1_000);
      const page = await cluster.mustCall(machine, 'KAHUNA.WATCH', from, 'PREFIX', '', 'COUNT', 1_000);
      const changes = page[1] as [number, string][];
      const revisions = [...new Set(changes.map(([revision]) => revision))];
      mustHold(revisions.length === 30 && changes.length === 120, `${revisions.length} revisions`);
      for (const [i, revision] of revisions.entries()) {
        const reads = [
          ['GET', count],
          ['HLEN', small],
          ['LLEN', large],
          ['SCARD', growing],
        ];
        const read = cluster.send(machine, ['KAHUNA.ASOF', revision], ['MULTI'], ...reads, ['EXEC']);
        assert.deepEqual(await cluster.answerTo(read), [String(i + 1), i + 1, 501 + i, 116 + i]);
      }
    },
  });
});
