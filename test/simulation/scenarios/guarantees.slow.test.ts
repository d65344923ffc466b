/** The guarantees on which a lock depends, each in the situation that would break it. */
import { strict as assert } from 'node:assert';
import { tagOfSlot } from '../../../src/base/slots.ts';
import type { SimMachine } from '../../doubles/sim-platform.ts';
import { watchPoints } from '../points.ts';
import type { ScriptedCluster } from '../scripted-cluster.ts';
import { mustHold, testScenario } from './scenario.ts';

const GROUP = 1;
const HOUR_MS = 3_600_000;
/** Several election timeouts. */
const ELECTIONS_MS = 5_000;

async function mustBeKept(cluster: ScriptedCluster, machine: SimMachine, answer: unknown): Promise<void> {
  const value = await cluster.mustCall(machine, 'GET', 'key');
  mustHold(answer !== 'OK' || value === 'written', `the acknowledged write is read as ${String(value)}`);
}

describe('an acknowledged write', () => {
  testScenario({
    rule: 'survives a leader that was cut off',
    reveals: ['a write is answered before it has committed', 'what one voter holds counts as committed'],
    async play(cluster) {
      const { machine: leader, others } = cluster.rolesOf(GROUP);
      await cluster.mustCall(leader, 'SET', 'key', 'earlier');
      cluster.isolate(leader);
      const answer = await cluster.call(leader, 'SET', 'key', 'written');
      cluster.world.kill(leader);
      await mustBeKept(cluster, others[0], answer);
    },
  });

  testScenario({
    rule: 'survives a power failure of all nodes',
    reveals: ['the disk acknowledges before it has written', 'terms and votes are not written'],
    async play(cluster) {
      const { world } = cluster;
      const answer = await cluster.mustCall(cluster.rolesOf(GROUP).machine, 'SET', 'key', 'written');
      for (const machine of world.machines) world.powerOff(machine, 'none');
      for (const machine of world.machines) world.start(machine);
      await mustBeKept(cluster, world.machines[0], answer);
    },
  });

  testScenario({
    rule: 'survives a power failure while the disks of the followers are stalled',
    reveals: ['a follower acknowledges what it has not written'],
    async play(cluster) {
      const { world } = cluster;
      const { machine: leader, others } = cluster.rolesOf(GROUP);
      await cluster.mustCall(leader, 'SET', 'key', 'earlier');
      await cluster.until('the disks are idle', () => others.every((other) => isSynced(cluster, other)));
      const releases = others.map(({ disk }) => disk.holdNext({ kind: 'writeAndSync' }));
      const answer = await cluster.call(leader, 'SET', 'key', 'written');
      for (const machine of world.machines) world.powerOff(machine, 'none');
      for (const release of releases) release();
      for (const machine of others) world.start(machine);
      await mustBeKept(cluster, others[0], answer);
    },
  });

  testScenario({
    rule: 'survives an election in which a follower without it stands first',
    reveals: ["a voter does not ask how far the candidate's log reaches"],
    async play(cluster) {
      const { answer, holder, behind } = await loseLeaderAfterWrite(cluster);
      cluster.world.kill(holder);
      holder.setClockRate(0.1);
      cluster.world.start(holder);
      cluster.world.start(behind);
      await cluster.pass(ELECTIONS_MS);
      holder.setClockRate(1);
      await mustBeKept(cluster, behind, answer);
    },
  });

  testScenario({
    rule: "survives the loss of a follower's disk while the leader is down",
    reveals: ['a node that lost its disks votes at once'],
    async play(cluster) {
      const { answer, leader, holder, behind } = await loseLeaderAfterWrite(cluster);
      cluster.world.rebuild(holder);
      cluster.world.start(behind);
      await cluster.pass(2 * ELECTIONS_MS);
      cluster.world.start(leader);
      await mustBeKept(cluster, behind, answer);
    },
  });
});

function isSynced(cluster: ScriptedCluster, follower: SimMachine): boolean {
  return cluster.world.replicaOn(follower, GROUP).core.durableIndex === cluster.rolesOf(GROUP).replica.lastIndex;
}

/** Writes while one follower is down, and kills the leader. Only the holder still runs, and has the write. */
async function loseLeaderAfterWrite(cluster: ScriptedCluster) {
  const { machine: leader, others } = cluster.rolesOf(GROUP);
  const [holder, behind] = others;
  await cluster.mustCall(leader, 'SET', 'key', 'earlier');
  await cluster.until('all have voted and written', () => cluster.world.areAllVoting && isSynced(cluster, behind));
  cluster.world.kill(behind);
  const answer = await cluster.mustCall(leader, 'SET', 'key', 'written');
  cluster.world.kill(leader);
  return { answer, leader, holder, behind };
}

describe('a read', () => {
  for (const [readConsistency, reveals] of [
    ['quorum', ['reads are answered without a confirmation of leadership']],
    ['lease', ['a lease never ends', 'a lease does not end while its leader is suspended']],
  ] as const) {
    testScenario({
      rule: `is not stale at a former leader whose machine was suspended (${readConsistency})`,
      reveals,
      profile: { readConsistency },
      async play(cluster) {
        const { machine: leader, others } = cluster.rolesOf(GROUP);
        await cluster.mustCall(leader, 'SET', 'key', 'old');
        await cluster.mustCall(leader, 'GET', 'key');
        leader.suspend();
        cluster.isolate(leader);
        await cluster.mustCall(others[0], 'SET', 'key', 'new');
        leader.wakeUp();
        mustHold((await cluster.call(leader, 'GET', 'key')) !== 'old', 'the overwritten value is read');
      },
    });
  }
});

describe('a request', () => {
  testScenario({
    rule: 'is applied once if its leader dies before it answers the entry node',
    reveals: ['a repeated request is not looked for in the log'],
    async play(cluster) {
      const { machine: leader, replica, others } = cluster.rolesOf(GROUP);
      const [entry] = others;
      await cluster.mustCall(entry, 'SET', 'counter', 0);
      const { commitIndex } = replica;
      cluster.cut([leader], [entry]);
      const sent = cluster.send(entry, ['INCR', 'counter']);
      await cluster.until('the increment is committed', () => replica.commitIndex > commitIndex);
      cluster.world.kill(leader);
      const answer = await cluster.answerTo(sent);
      const value = await cluster.mustCall(entry, 'GET', 'counter');
      mustHold(value === '1', `one increment has made ${String(value)}`);
      assert.equal(answer, 1);
    },
  });
});

describe('a lock', () => {
  const acquire = (cluster: ScriptedCluster, machine: SimMachine, owner: string): Promise<unknown> =>
    cluster.mustCall(machine, 'KAHUNA.LOCK', 'ACQUIRE', 'printer', owner, 'PX', 600_000);

  testScenario({
    rule: 'stays held when the wall clocks jump forward',
    reveals: ['time is taken from the wall clock'],
    async play(cluster) {
      const { machine: leader } = cluster.rolesOf(GROUP);
      assert.equal(typeof (await acquire(cluster, leader, 'first')), 'number');
      for (const machine of cluster.world.machines) machine.wallOffsetMs += HOUR_MS;
      await cluster.pass(1_000);
      mustHold((await acquire(cluster, leader, 'second')) === null, 'it has two holders');
    },
  });

  testScenario({
    rule: 'stays held under a new leader whose wall clock is ahead',
    reveals: ["a new leader does not take over its predecessor's time"],
    async play(cluster) {
      const { machine: leader, others } = cluster.rolesOf(GROUP);
      assert.equal(typeof (await acquire(cluster, leader, 'first')), 'number');
      for (const machine of others) machine.wallOffsetMs += HOUR_MS;
      await cluster.pass(1_000);
      cluster.world.kill(leader);
      mustHold((await acquire(cluster, others[0], 'second')) === null, 'it has two holders');
    },
  });
});

describe('a transaction across partitions', () => {
  /** The partition of the first key is the anchor. */
  const KEYS = [0, 16_383].map((slot) => `{${tagOfSlot(slot)}}key`);

  for (const [role, reveals] of [
    ['participant', ['a new leader forgets what was prepared']],
    ['coordinator', ['a transaction that nobody decided is taken for committed']],
  ] as const) {
    testScenario({
      rule: `is atomic if its ${role} is lost between the preparation and the commit`,
      reveals,
      profile: { partitions: 2 },
      async play(cluster) {
        const { world } = cluster;
        const [anchor, participant, coordinator] = world.machines;
        const victim = { participant, coordinator }[role];
        await cluster.lead(anchor, 1);
        await cluster.lead(participant, 2);
        await cluster.mustCall(coordinator, 'MSET', KEYS[0], 0, KEYS[1], 0);
        await cluster.pass(1_000);
        let isStruck = false;
        const unwatch = watchPoints(['a commit is sent'], () => {
          cluster.isolate(victim);
          isStruck = true;
        });
        const sent = cluster.send(coordinator, ['MULTI'], ['INCR', KEYS[0]], ['INCR', KEYS[1]], ['EXEC']);
        await cluster.until('the commit is about to be sent', () => isStruck).finally(unwatch);
        world.kill(victim);
        await cluster.answerTo(sent);
        const values = String(await cluster.mustCall(anchor, 'MGET', ...KEYS));
        const allowed = { ok: ['1,1'], failed: ['0,0'], unknown: ['0,0', '1,1'] }[sent.outcome.kind];
        mustHold(allowed.includes(values), `the outcome is ${sent.outcome.kind}, and the values are ${values}`);
      },
    });
  }
});
