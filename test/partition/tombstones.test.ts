/**
 * Deleted keys: the time for which the leader remembers the version of each of them, and the version that it uses
 * afterwards.
 */
import { strict as assert } from 'node:assert';
import { MemoryBudget, ResidentTable } from '../../src/partition/evaluate/cache/resident.ts';
import type { ResidentKey } from '../../src/partition/evaluate/cache/resident-key.ts';
import { BYTES_PER_TOMBSTONE, TOMBSTONES_MAX } from '../../src/partition/limits.ts';
import { KeyLocks } from '../../src/partition/records/key-locks.ts';
import { TRANSACTION_NAMESPACE } from '../../src/values/value.ts';
import { TestLeader } from './leader.ts';
import { World } from './transaction-world.ts';

/** A table from which keys are removed, each with a version and an entry of its own. */
class Removing {
  readonly budget: MemoryBudget;
  readonly table: ResidentTable;
  index = 0;

  constructor(budget = new MemoryBudget(0)) {
    this.budget = budget;
    this.table = new ResidentTable(budget, new KeyLocks(), 7);
  }

  remove(resident: ResidentKey): void {
    this.index++;
    Object.assign(resident, { value: undefined, version: this.index, changedIndex: this.index });
    this.table.charge(resident);
    this.table.tombstones.add(resident);
  }

  removeNew(count: number): void {
    for (let i = 0; i < count; i++) this.remove(this.table.add(0, `k${this.index}`));
  }
}

describe('tombstones', () => {
  it('of the latest keys are kept, of earlier ones the version of the last', () => {
    const world = new Removing();
    world.removeNew(TOMBSTONES_MAX + 3);
    world.table.tombstones.applied(world.index);
    assert.deepEqual([world.table.keyCount, world.table.forgottenVersion], [TOMBSTONES_MAX, 3]);
  });

  it('are fewer if there is little memory', () => {
    const world = new Removing();
    world.budget.limitBytes = 5 * BYTES_PER_TOMBSTONE;
    world.removeNew(9);
    world.table.tombstones.applied(world.index);
    assert.equal(world.table.keyCount, 5);
  });

  it('of all leaders share that memory, and a leader may use what the others leave', () => {
    const budget = new MemoryBudget(12 * BYTES_PER_TOMBSTONE);
    const [first, second, third] = [1, 2, 3].map(() => new Removing(budget));
    const keptBy = (world: Removing): number => {
      world.removeNew(20);
      world.table.tombstones.applied(world.index);
      return world.table.keyCount;
    };
    assert.deepEqual([first, second, third, first].map(keptBy), [12, 4, 4, 4]);
    second.table.close();
    assert.equal(keptBy(first), 8);
  });

  it('stay until LevelDB has seen the keys go, and are not unloaded', () => {
    const world = new Removing();
    world.removeNew(TOMBSTONES_MAX + 3);
    world.table.tombstones.applied(1);
    world.budget.limitBytes = 1;
    for (let round = 0; round < 2; round++) world.table.unload(world.index, 100_000);
    assert.deepEqual([world.table.keyCount, world.table.forgottenVersion], [TOMBSTONES_MAX + 2, 1]);
  });

  it('of records of transactions go at once, and leave no trace', () => {
    const world = new Removing();
    world.remove(world.table.add(TRANSACTION_NAMESPACE, 'record'));
    world.table.tombstones.applied(1);
    assert.deepEqual([world.table.keyCount, world.table.forgottenVersion], [0, 0]);
  });

  it('are none of keys that were set again, and young of keys that were removed again', () => {
    const world = new Removing();
    const back = world.table.add(0, 'back');
    const again = world.table.add(0, 'again');
    world.remove(back);
    world.remove(again);
    Object.assign(back, { value: 'v' });
    Object.assign(again, { value: 'v' });
    world.removeNew(TOMBSTONES_MAX - 1);
    world.remove(again);
    world.table.tombstones.applied(world.index);
    assert.deepEqual([world.table.get(0, 'back'), world.table.get(0, 'again')], [back, again]);
  });

  it('do not take a key along that has come back with its whole database', () => {
    const world = new Removing();
    const key = world.table.add(0, 'k');
    Object.assign(key, { value: 'v' });
    const taken = world.table.takeOut(0);
    world.remove(world.table.add(0, 'k'));
    world.table.restore(0, taken);
    world.removeNew(TOMBSTONES_MAX);
    world.table.tombstones.applied(world.index);
    assert.equal(world.table.get(0, 'k'), key);
  });
});

describe('a check of an absent key', () => {
  it('fails if the key came and went since it was read, not if many others went', async () => {
    const world = await World.create();
    const others = Array.from({ length: TOMBSTONES_MAX + 10 }, (_, i) => `other ${i}`);
    await world.ask('MSET', ...others.flatMap((name) => [name, 'v']));
    await world.ask('DEL', ...others.slice(0, 10));
    const checks = await world.checksOf('k');
    await world.ask('DEL', ...others.slice(10));
    assert.equal(await world.check(0, checks)(), 1);
    await world.ask('SET', 'k', 'v');
    assert.equal(await world.check(0, checks)(), 0);
    await world.ask('DEL', 'k');
    assert.equal(await world.check(0, checks)(), 0);
  });
});

describe('a watch on an absent key', () => {
  async function removeOthers(leader: TestLeader, count: number): Promise<void> {
    const names = Array.from({ length: count }, (_, i) => `other ${leader.entries.length} ${i}`);
    await leader.ask('MSET', ...names.flatMap((name) => [name, 'v']));
    await leader.ask('DEL', ...names);
  }

  async function watch(leader: TestLeader, key: string): Promise<number> {
    return Number((await leader.ask('%WATCH', key)).replace(/^\*1 :/, ''));
  }

  async function exec(leader: TestLeader, key: string, version: number): Promise<string> {
    leader.submitTransaction('exec', [['SET', key, 'v']], [{ key, version }]);
    await leader.settle();
    return leader.answers.pop() ?? '';
  }

  it('does not notice that many other keys went, before it and since', async () => {
    const leader = await TestLeader.create();
    await removeOthers(leader, 2 * TOMBSTONES_MAX);
    const version = await watch(leader, 'k');
    await removeOthers(leader, TOMBSTONES_MAX);
    assert.equal(await exec(leader, 'k', version), 'exec: *1 +OK');
  });

  it('notices that its own key came and went, however many others did since', async () => {
    const leader = await TestLeader.create();
    await removeOthers(leader, 10);
    const version = await watch(leader, 'k');
    await removeOthers(leader, 1);
    await leader.ask('SET', 'k', 'v');
    await leader.ask('DEL', 'k');
    assert.equal(await exec(leader, 'k', version), 'exec: *-1');
    await removeOthers(leader, 2 * TOMBSTONES_MAX);
    assert.equal(await exec(leader, 'k', version), 'exec: *-1');
  });

  it('notices changes made under the previous leader', async () => {
    const leader = await TestLeader.create();
    await leader.ask('SET', 'other', 'v');
    const version = await watch(leader, 'k');
    await leader.ask('SET', 'k', 'v');
    await leader.ask('DEL', 'k');
    await leader.takeOver();
    assert.equal(await exec(leader, 'k', version), 'exec: *-1');
  });
});
