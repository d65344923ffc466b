/** Nodes with damaged data or directories: the cluster serves nothing wrong, and rebuilds them without help. */
import { strict as assert } from 'node:assert';
import { slotOfKey } from '../../src/base/slots.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import { encodeRecordKey } from '../../src/storage/data/keys.ts';
import { replacementKey } from '../../src/storage/data/metadata.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import type { Profile } from './profile.ts';
import { ScriptedCluster } from './scripted-cluster.ts';

const GROUP = 1;
const KEYS = 40;

/** Three nodes without other load, with some keys in their data stores. */
class Cluster extends ScriptedCluster {
  static async filled(changes: Partial<Profile> = {}): Promise<Cluster> {
    const cluster = await Cluster.start({ partitions: 1, checkpointIntervalMs: 1_000, ...changes });
    for (let i = 0; i < KEYS; i++) await cluster.ask('SET', `k${i}`, `v${i}`);
    await cluster.until('applied everywhere', () => cluster.isApplied);
    return cluster;
  }

  /** Repeats a request at some running node until it succeeds. */
  ask(...request: string[]): Promise<unknown> {
    const { world } = this;
    return this.mustCall(
      world.leaderOf(GROUP)?.machine ?? world.machines.find(({ boot }) => boot !== null),
      ...request,
    );
  }

  replica(machine: SimMachine): Replica {
    const replica = this.world.running(machine)?.cluster.engine.replicas.get(GROUP);
    assert.ok(replica !== undefined);
    return replica;
  }

  get isApplied(): boolean {
    const indexes = this.world.machines.map((machine) => this.replica(machine).applier.index);
    return indexes.every((index) => index === this.replica(this.leader).commitIndex);
  }

  get leader(): SimMachine {
    const found = this.world.leaderOf(GROUP);
    assert.ok(found !== undefined);
    return found.machine;
  }

  get follower(): SimMachine {
    const found = this.world.machines.find((machine) => machine !== this.leader);
    assert.ok(found !== undefined);
    return found;
  }

  async expectEverything(): Promise<void> {
    for (let i = 0; i < KEYS; i++) assert.equal(await this.ask('GET', `k${i}`), `v${i}`);
  }

  isHealed(machine: SimMachine): boolean {
    return !this.replica(machine).isQuarantined && this.isApplied;
  }
}

function text(reply: unknown): unknown {
  return reply instanceof Uint8Array ? Buffer.from(reply).toString() : reply;
}

describe('healing', function () {
  this.timeout(600_000);

  it('a leader that finds a damaged record transfers leadership and is rebuilt; the read gets its answer', async () => {
    const cluster = await Cluster.filled();
    const { world, follower } = cluster;
    follower.device.flipBit(encodeRecordKey(slotOfKey('k7'), 0, 'k7'), 70);
    await cluster.lead(follower, GROUP);
    await cluster.expectEverything();
    assert.ok(
      (world.marks.get(
        'log: the data of this replica is damaged: it serves nothing until it was rebuilt from another',
      ) ?? 0) > 0,
    );
    await cluster.until('rebuilt', () => cluster.isHealed(follower));
    await cluster.ask('SET', 'after', 'x');
    await cluster.until('applied everywhere', () => cluster.isApplied);
    const healed = cluster.replica(follower);
    assert.equal(
      text(healed.data.get(encodeRecordKey(slotOfKey('k7'), 0, 'k7'))?.payload)
        ?.toString()
        .includes('v7'),
      true,
    );
    await cluster.expectEverything();
    assert.deepEqual(world.violations, []);
  });

  it('a damaged replica with the longest log hands it on, if the only other one that runs cannot be elected', async () => {
    const cluster = await Cluster.filled();
    const { world, leader, follower: behind } = cluster;
    const third = world.machines.find((machine) => machine !== leader && machine !== behind);
    world.kill(behind);
    await cluster.ask('SET', 'last', 'acknowledged');
    world.kill(third);
    leader.boot?.enter(() => cluster.replica(leader).replacement.quarantine('a test'));
    await cluster.until('nobody leads', () => cluster.replica(leader).role !== 'leader');
    world.start(behind);
    await cluster.until('the intact one leads', () => world.leaderOf(GROUP)?.machine === behind);
    await cluster.until('rebuilt', () => !cluster.replica(leader).isQuarantined);
    assert.equal(String(await cluster.ask('GET', 'last')), 'acknowledged');
  });

  it('the quarantine outlives the process, and entries committed meanwhile are applied after the rebuild', async () => {
    const cluster = await Cluster.filled();
    const { world, follower } = cluster;
    const others = world.machines.filter((machine) => machine !== follower);
    for (const other of others) world.network.cut(follower.name, other.name);
    follower.boot?.enter(() => {
      cluster.replica(follower).replacement.quarantine('a test');
    });
    await world.scheduler.run(500, () => false);
    world.kill(follower);
    for (const other of others) world.network.heal(follower.name, other.name);
    for (let i = 0; i < KEYS; i++) await cluster.ask('SET', `k${i}`, `v${i}`);
    world.start(follower);
    await cluster.until('it runs', () => world.running(follower) !== undefined);
    assert.ok(cluster.replica(follower).isQuarantined);
    await cluster.until('rebuilt', () => cluster.isHealed(follower));
    const states = world.machines.map((machine) => cluster.replica(machine).applier.state.rollingHash);
    assert.equal(new Set(states).size, 1);
    // Otherwise the log could not be compacted up to the data's index: the copy may be beyond everything that was ever
    // applied here.
    const rebuilt = cluster.replica(follower);
    assert.equal(rebuilt.core.appliedIndex, rebuilt.applier.index);
    await cluster.expectEverything();
  });

  it('the quarantine ends with an installation that a crash interrupted and the next start completes', async () => {
    const cluster = await Cluster.filled({ logMemoryBytes: 1_500, checkpointIntervalMs: 200, commandTimeoutMs: 500 });
    const { world, follower } = cluster;
    world.kill(follower);
    // Write until the others' logs have dropped the entries that it needs, and their files would be too large.
    await cluster.ask('SET', 'k0', 'x'.repeat(30_000));
    for (let i = 0; i < KEYS; i++) await cluster.ask('SET', `k${i}`, `v${i}`);
    await world.scheduler.run(20_000, () => false);
    world.start(follower);
    // As if its data had been damaged before.
    const mark = `/data/quarantine/${GROUP}`;
    const isMarked = (): boolean => follower.disk.paths().includes(mark);
    for (let ms = 0; ms < 1_000 && world.running(follower) === undefined; ms++)
      await world.scheduler.run(1, () => false);
    void follower.disk
      .makeDirectory('/data/quarantine')
      .then(() => follower.disk.writeFileAtomically(mark, Buffer.from('a test')));
    const isReplacing = (): boolean => follower.device.has(replacementKey(GROUP));
    for (let ms = 0; ms < 5_000 && !(isReplacing() && isMarked()); ms++) await world.scheduler.run(1, () => false);
    assert.ok(isReplacing() && isMarked());
    world.kill(follower);
    world.start(follower);
    await cluster.until('it runs', () => world.running(follower) !== undefined);
    assert.ok((world.marks.get('log: finished the installation of a snapshot') ?? 0) > 0);
    await cluster.until('healed', () => cluster.isHealed(follower));
    await cluster.until('the mark is gone', () => !isMarked());
    await cluster.expectEverything();
  });

  it('a damaged old version that is collected takes its replica out of service, not the node', async () => {
    const cluster = await Cluster.filled({ retentionMs: 500, scrubIntervalMs: 0 });
    const { world, follower } = cluster;
    const boot = follower.boot;
    await cluster.ask('DEL', 'k7');
    await cluster.until('applied everywhere', () => cluster.isApplied);
    const recordKey = Buffer.from(encodeRecordKey(slotOfKey('k7'), 0, 'k7'));
    const versions = follower.device.keys().filter((key) => recordKey.equals(key.subarray(0, recordKey.length)));
    const tombstone = versions.sort(Buffer.compare)[0];
    assert.ok(tombstone !== undefined && tombstone.length > recordKey.length, 'the newest version: deleted');
    follower.device.flipBit(tombstone, 5);
    await cluster.until('it is known', () => cluster.replica(follower).isQuarantined);
    await cluster.until('rebuilt', () => cluster.isHealed(follower));
    assert.equal(follower.boot, boot);
    assert.equal(await cluster.ask('EXISTS', 'k7'), 0);
    assert.deepEqual(world.violations, []);
  });

  it('unreadable old versions take their replica out of service, not the node', async () => {
    const cluster = await Cluster.filled({ retentionMs: 500, scrubIntervalMs: 0 });
    const { world, follower } = cluster;
    world.kill(follower);
    const recordKey = encodeRecordKey(slotOfKey('k7'), 0, 'k7');
    const version = follower.device.keys().find((key) => key.length > recordKey.length && key.includes('k7'));
    assert.ok(version !== undefined);
    const repair = follower.device.makeUnreadable(version);
    // After a restart the collector's lists are empty, so it scans all records.
    world.start(follower);
    await cluster.until('it runs', () => world.running(follower) !== undefined);
    const boot = follower.boot;
    await cluster.until('it is known', () => cluster.replica(follower).isQuarantined);
    repair();
    assert.equal(world.running(follower)?.cluster.engine.replicas.get(0)?.isQuarantined, false);
    await cluster.until('rebuilt', () => cluster.isHealed(follower));
    assert.equal(follower.boot, boot);
    await cluster.expectEverything();
  });

  it('a held timestamp survives a power failure, although the log is replayed from an earlier index', async () => {
    const cluster = await Cluster.filled({ retentionMs: 0, retentionCount: 0, checkpointIntervalMs: 600_000 });
    const { world, follower } = cluster;
    const hold = async (holder: string): Promise<readonly unknown[]> => {
      const reply = await cluster.ask('KAHUNA.HOLD', 'ACQUIRE', holder, '0', 'PX', '100000');
      assert.ok(Array.isArray(reply), String(reply));
      return reply as unknown[];
    };
    const [, first] = await hold('first');
    await cluster.ask('KAHUNA.HOLD', 'RELEASE', String(first));
    // The partitions learn of a release later.
    await world.scheduler.run(5_000, () => false);
    const [, , , moment] = await hold('second');
    for (let i = 0; i < KEYS; i++) await cluster.ask('SET', `k${i}`, `v${i}`);
    await cluster.until('applied everywhere', () => cluster.isApplied);
    await world.scheduler.run(1_000, () => false);
    world.powerOff(follower);
    world.start(follower);
    await cluster.until('it runs', () => world.running(follower) !== undefined);
    await cluster.until('applied everywhere', () => cluster.isApplied);
    const { data } = cluster.replica(follower);
    assert.ok(data.keepsHistory);
    assert.ok(data.historyFloor <= Number(moment), `${data.historyFloor} is gone, ${String(moment)} is held`);
  });

  it('a node that lost its data directory, but not its log, is rebuilt', async () => {
    const cluster = await Cluster.filled();
    const { world, follower } = cluster;
    await world.scheduler.run(3_000, () => false);
    world.kill(follower);
    const { disk } = follower;
    follower.wipe();
    follower.disk = disk;
    world.start(follower);
    await cluster.until('it runs', () => world.running(follower) !== undefined);
    await cluster.until('rebuilt', () => cluster.isHealed(follower));
    await cluster.expectEverything();
  });
});
