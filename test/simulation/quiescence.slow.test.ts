/**
 * Each way in which a group quiesces or wakes (cluster/members/quiescer.ts), with complete nodes on simulated machines.
 */
import { strict as assert } from 'node:assert';
import { slotOfKey, tagOfSlot } from '../../src/base/slots.ts';
import { mustExist } from '../../src/base/assert.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import { watched } from './planted/patch.ts';
import type { Profile } from './profile.ts';
import { ScriptedCluster } from './scripted-cluster.ts';

const ELECTION_MS = 1_000;
const TICK_MS = 100;
const PULSE_MS = 300;
/** Longer than a message takes. */
const SOON_MS = 20;
const GROUP = 1;
const KEY = `{${tagOfSlot(0)}}k`;

class Scene extends ScriptedCluster {
  static async started(change: Partial<Profile> = {}): Promise<Scene> {
    const scene = await Scene.start(change);
    // Leaderships go to the preferred nodes.
    await scene.pass(5_000);
    return scene;
  }

  static async asleep(change: Partial<Profile> = {}): Promise<Scene> {
    const scene = await Scene.started(change);
    await scene.untilAsleep();
    return scene;
  }

  replicasOn(machines = this.world.machines): readonly Replica[] {
    return machines.flatMap((machine) => [
      ...(this.world.running(machine)?.cluster.engine.durable.replicas.values() ?? []),
    ]);
  }

  get awakeGroups(): readonly number[] {
    return [...new Set(this.replicasOn().flatMap(({ quiescence, group }) => (quiescence.isQuiesced ? [] : [group])))];
  }

  /** The leader of GROUP, and the other machines. */
  get roles(): ReturnType<ScriptedCluster['rolesOf']> {
    return this.rolesOf(GROUP);
  }

  membersOn(machines: readonly SimMachine[]): readonly Replica[] {
    return this.replicasOn(machines).filter(({ group }) => group === GROUP);
  }

  override until(what: string, holds: () => boolean, withinMs = 10_000): Promise<number> {
    return super.until(what, holds, withinMs);
  }

  async untilAsleep(): Promise<void> {
    await this.until('all groups sleep', () => this.awakeGroups.length === 0);
  }
}

describe('quiesced groups', () => {
  for (const readConsistency of ['quorum', 'lease'] as const) {
    it(`get no ticks, keep their leaders, and wake one by one for requests (${readConsistency})`, async () => {
      const scene = await Scene.asleep({ readConsistency, partitions: 4 });
      const { machine, replica, others } = scene.roles;
      const leaderships = scene.world.ghost.leaderCount;
      let ticks = 0;
      const undo = watched(Object.getPrototypeOf(replica) as Replica, 'tickRaft', { before: () => void ticks++ });
      await scene.pass(70_000).finally(undo);
      assert.equal(ticks, 0);
      assert.equal(replica.leadership.isLeaseValid, false);
      const requests = [
        [machine, ['SET', KEY, 'v'], 'OK'],
        [machine, ['GET', KEY], 'v'],
        [mustExist(others[0], 'a follower'), ['GET', KEY], 'v'],
      ] as const;
      for (const [at, request, reply] of requests) {
        const beganMs = scene.world.scheduler.nowMs;
        assert.equal(await scene.call(at, ...request), reply);
        assert.ok(scene.world.scheduler.nowMs - beganMs < 2 * SOON_MS, 'no request waits for a tick');
        assert.deepEqual(scene.awakeGroups, [GROUP]);
        await scene.untilAsleep();
      }
      assert.equal(scene.world.ghost.leaderCount, leaderships);
    });

    it(`replace a leader that is cut off as soon as groups that are awake, and no sooner (${readConsistency})`, async () => {
      const scene = await Scene.asleep({ readConsistency, partitions: 48 });
      const { machine, replica, others } = scene.roles;
      const followers = scene.replicasOn(others).filter(({ leader }) => leader === replica.node);
      const hasLeft = ({ core }: Replica): boolean => core.leader !== replica.node;
      const sent = scene.world.network.latencyCount;
      await scene.until('pulses leave', () => scene.world.network.latencyCount > sent);
      scene.cut([machine], others);
      scene.cut(others, [machine]);
      const firstMs = await scene.until('one stands', () => followers.some(hasLeft), ELECTION_MS + TICK_MS);
      assert.ok(firstMs >= ELECTION_MS - TICK_MS - PULSE_MS, `one stands after ${firstMs} ms`);
      await scene.until('all have left', () => followers.every(hasLeft), 2 * ELECTION_MS - firstMs);
      await scene.until('the leader steps down', () => replica.core.role !== 'leader', SOON_MS);
    });

    it(`give no old value after a pause of their leader (${readConsistency})`, async () => {
      const scene = await Scene.started({ readConsistency });
      const { machine, others } = scene.roles;
      await scene.call(machine, 'SET', KEY, 'old');
      await scene.untilAsleep();
      machine.suspend();
      scene.cut(others, [machine]);
      await scene.until('another node leads', () => scene.world.leaderOf(GROUP) !== undefined, 3 * ELECTION_MS);
      assert.equal(await scene.call(scene.roles.machine, 'SET', KEY, 'new'), 'OK');
      machine.wakeUp();
      assert.equal(await scene.call(machine, 'GET', KEY), 'failed');
    });
  }

  it('keep the lease of a leader that only gets reads', async () => {
    const scene = await Scene.asleep({ readConsistency: 'lease' });
    const { machine, replica } = scene.roles;
    for (let i = 0; i < 10; i++) {
      await scene.call(machine, 'GET', KEY);
      await scene.pass(ELECTION_MS / 2);
      assert.ok(replica.leadership.isLeaseValid);
    }
  });

  it('elect at once when the connection to their leader ends', async () => {
    const scene = await Scene.asleep();
    const { machine, others } = scene.roles;
    scene.world.kill(machine);
    const stands = (): boolean => scene.membersOn(others).some(({ core }) => core.role !== 'follower');
    await scene.until('one stands', stands, ELECTION_MS / 2 + SOON_MS);
    await scene.until('another node leads', () => scene.world.leaderOf(GROUP) !== undefined);
    await scene.pass(5 * ELECTION_MS);
    assert.equal(scene.awakeGroups.length, scene.world.groups.length, 'none sleeps while a member is away');
    scene.world.start(machine);
    await scene.untilAsleep();
  });

  it('lose a leader that hears nobody, although they hear it', async () => {
    const scene = await Scene.asleep();
    const { machine, replica, others } = scene.roles;
    scene.cut(others, [machine]);
    await scene.until('it steps down', () => replica.core.role !== 'leader', 1.5 * ELECTION_MS + TICK_MS);
    await scene.until('another node leads', () => scene.world.leaderOf(GROUP) !== undefined, 3 * ELECTION_MS);
  });

  it('keep a leader that only one follower does not hear', async () => {
    const scene = await Scene.asleep();
    const { machine, replica, others } = scene.roles;
    const { term } = replica;
    scene.cut([machine], others.slice(0, 1));
    await scene.pass(3 * ELECTION_MS);
    scene.world.network.healAll();
    await scene.untilAsleep();
    assert.deepEqual([replica.isServing, replica.term], [true, term]);
  });

  it('wake when their leader resigns without a word of Raft', async () => {
    const scene = await Scene.asleep();
    const { machine, replica, others } = scene.roles;
    machine.boot?.enter(() => {
      replica.core.resign();
      replica.runDue();
    });
    await scene.until(
      'all wake',
      () => scene.membersOn(others).every(({ quiescence }) => !quiescence.isQuiesced),
      SOON_MS,
    );
    await scene.until('one leads', () => scene.world.leaderOf(GROUP) !== undefined, 3 * ELECTION_MS);
  });

  it('wake with the next coalesced heartbeat if the core was changed behind their back', async () => {
    const scene = await Scene.asleep();
    scene.roles.replica.core.resign();
    await scene.until('it wakes', () => scene.awakeGroups.includes(GROUP), PULSE_MS + SOON_MS);
  });

  it('wake their leader when a follower wakes', async () => {
    const scene = await Scene.asleep();
    const { replica, others } = scene.roles;
    others[0]?.boot?.enter(() => scene.membersOn(others)[0]?.quiescence.end());
    await scene.until('the leader wakes', () => !replica.quiescence.isQuiesced, SOON_MS);
  });

  it('hand over at once if the leader finds damage', async () => {
    const scene = await Scene.asleep();
    const { machine, replica, others } = scene.roles;
    machine.boot?.enter(() => {
      replica.quiescence.used();
      replica.replacement.quarantine('a test says so');
    });
    await scene.until('another serves', () => scene.membersOn(others).some(({ isServing }) => isServing), TICK_MS);
  });

  it('restore a member that comes back with empty disks', async () => {
    const scene = await Scene.started();
    const { machine, replica, others } = scene.roles;
    await scene.call(machine, 'SET', KEY, 'v');
    await scene.untilAsleep();
    scene.world.rebuild(mustExist(others[0], 'a follower'));
    await scene.until('it is restored', () => !scene.world.isRebuilding);
    await scene.untilAsleep();
    for (const { appliedIndex } of scene.membersOn(others)) assert.equal(appliedIndex, replica.lastIndex);
  });

  it('are transferred, split, merged and moved, and quiesce again', async () => {
    const scene = await Scene.asleep({ nodeCount: 4 });
    const { world } = scene;
    const [n1] = world.machines as [SimMachine];
    const holdsGroup = (name: string): boolean =>
      scene.membersOn(world.machines.filter((m) => m.name === name)).length > 0;
    const changes: readonly (readonly [Request, () => boolean])[] = [
      [['TRANSFER', GROUP, 'n2'], () => world.leaderOf(GROUP)?.machine.name === 'n2'],
      [['MOVE', GROUP, 'FROM', 'n3', 'TO', 'n4'], () => holdsGroup('n4') && !holdsGroup('n3')],
      [['SPLIT', GROUP], () => world.groups.length === 4],
      [['MERGE', GROUP, 3], () => world.groups.length === 3],
    ];
    await scene.call(n1, 'SET', KEY, 'v');
    for (const [request, isDone] of changes) {
      await scene.untilAsleep();
      const reply = await scene.call(n1, 'KAHUNA.CLUSTER', ...request);
      await scene.until(`${request.join(' ')}: ${JSON.stringify(reply)}`, isDone);
    }
    await scene.untilAsleep();
    assert.equal(await scene.call(n1, 'GET', KEY), 'v');
  });

  it('delete a key when it expires', async () => {
    const scene = await Scene.started();
    const { machine, replica, others } = scene.roles;
    assert.ok(slotOfKey(KEY) <= replica.slots.last);
    await scene.call(machine, 'SET', KEY, 'v', 'PX', 5_000);
    await scene.pass(4_900);
    assert.deepEqual(scene.awakeGroups, []);
    const { lastIndex } = replica;
    const isApplied = (): boolean => scene.membersOn(others).every(({ appliedIndex }) => appliedIndex > lastIndex);
    await scene.until('the deletion is applied', isApplied, 5 * TICK_MS);
  });

  it('keep the partition time of a leader whose clock runs slower', async () => {
    const scene = await Scene.asleep({ partitions: 120 });
    const { machine, replica, others } = scene.roles;
    // The partition time then loses a thousandth against the leader's monotonic clock, too.
    machine.wallOffsetMs -= 1_000;
    machine.setClockRate(0.9995);
    await scene.pass(120_000);
    for (const { group, time, leader } of scene.replicasOn(others)) {
      if (leader !== replica.node) continue;
      const aheadMs = time.estimateMs - mustExist(scene.world.replicaOn(machine, group), 'its leader').time.now();
      assert.ok(Math.abs(aheadMs) < SOON_MS, `group ${group} is ${aheadMs} ms ahead`);
    }
  });

  it('know after one coalesced heartbeat that the time of their leader has stood still', async () => {
    const scene = await Scene.asleep({ partitions: 300 });
    const { machine, replica, others } = scene.roles;
    machine.suspend();
    await scene.pass(ELECTION_MS / 2);
    machine.wakeUp();
    await scene.pass(PULSE_MS + SOON_MS);
    const followers = scene.replicasOn(others.slice(0, 1)).filter(({ leader }) => leader === replica.node);
    assert.ok(followers.every(({ quiescence }) => quiescence.isQuiesced));
    others[0]?.boot?.enter(() => {
      for (const { quiescence } of followers) quiescence.end();
    });
    for (const { group, time } of followers) {
      const aheadMs = time.estimateMs - mustExist(scene.world.replicaOn(machine, group), 'its leader').time.now();
      assert.ok(Math.abs(aheadMs) < SOON_MS, `group ${group} is ${aheadMs} ms ahead`);
    }
  });

  it('know that the wall clock of their leader was set wrong meanwhile', async () => {
    const scene = await Scene.asleep();
    const { machine } = scene.roles;
    const rightMs = machine.wallMs();
    machine.wallOffsetMs += 3_600_000;
    await scene.pass(2 * PULSE_MS);
    assert.equal(await scene.call(machine, 'SET', KEY, 'v', 'PXAT', rightMs + 60_000), 'OK');
    assert.equal(await scene.call(machine, 'TTL', KEY), 59);
  });

  it('are on a single node, too', async () => {
    const scene = await Scene.asleep({ nodeCount: 1 });
    assert.equal(await scene.call(scene.roles.machine, 'INCR', KEY), 1);
    await scene.untilAsleep();
  });
});
