/**
 * Resident keys: the keys that may leave memory, their order, and their size.
 */
import { strict as assert } from 'node:assert';
import { MemoryBudget, ResidentTable } from '../../src/partition/evaluate/cache/resident.ts';
import type { ResidentKey } from '../../src/partition/evaluate/cache/resident-key.ts';
import { KeyLocks } from '../../src/partition/records/key-locks.ts';
import { APPLY_EARLY_BYTES } from '../../src/partition/limits.ts';
import { LargeCollection } from '../../src/values/collections/large.ts';

function add(table: ResidentTable, key: string, fields: Partial<ResidentKey> = {}): ResidentKey {
  const resident = table.add(0, key);
  Object.assign(resident, { value: 'v'.repeat(100), ...fields });
  table.charge(resident);
  return resident;
}

function names(table: ResidentTable): string[] {
  return [...table.keysOf(0)].map(({ key }) => key).sort();
}

describe('resident keys', () => {
  it('are all keys of their namespace from the time when it was empty until one leaves memory', () => {
    const table = new ResidentTable(new MemoryBudget(0), new KeyLocks(), 7);
    // Asking changes nothing, even if the table is empty.
    assert.deepEqual([table.isFullyLoaded(0), table.isFullyLoaded(0)], [false, false]);
    table.noteEmpty(0);
    table.drop(add(table, 'deleted', { value: undefined }));
    const resident = add(table, 'k');
    assert.deepEqual([table.isFullyLoaded(0), table.isFullyLoaded(1)], [true, false]);
    table.drop(resident);
    assert.equal(table.isFullyLoaded(0), false);
  });

  it('are charged nothing once they have left memory, even if their value still grows', () => {
    const budget = new MemoryBudget(0);
    const table = new ResidentTable(budget, new KeyLocks(), 7);
    const resident = add(table, 'k');
    table.drop(resident);
    resident.value = 'v'.repeat(1_000);
    table.charge(resident);
    assert.deepEqual([budget.usedBytes, table.usedBytes], [0, 0]);
  });

  it('leave memory until the budget is met, those that were not used first', () => {
    const budget = new MemoryBudget(0);
    const table = new ResidentTable(budget, new KeyLocks(), 7);
    for (let i = 0; i < 10; i++) add(table, `k${i}`, { isReferenced: i % 2 === 0 });
    budget.limitBytes = budget.usedBytes / 2;
    assert.equal(table.unload(0, 1_000).droppedCount, 5);
    assert.deepEqual(names(table), ['k0', 'k2', 'k4', 'k6', 'k8']);
    assert.ok(!budget.isExceeded);
  });

  it('that were all used are passed in several ticks, unless memory is far above its limit', () => {
    const ticksToMeet = (share) => {
      const budget = new MemoryBudget(0);
      const table = new ResidentTable(budget, new KeyLocks(), 7);
      for (let i = 0; i < 10_000; i++) add(table, `k${i}`, { isReferenced: true });
      budget.limitBytes = share * budget.usedBytes;
      let ticks = 0;
      for (; budget.isExceeded; ticks++) budget.reduce();
      return ticks;
    };
    assert.ok(ticksToMeet(0.99) >= 5);
    assert.equal(ticksToMeet(0.8), 1);
  });

  it('stay while their last change is not in LevelDB, absent ones too', () => {
    const budget = new MemoryBudget(0);
    const table = new ResidentTable(budget, new KeyLocks(), 7);
    add(table, 'applied', { changedIndex: 5 });
    add(table, 'pending', { changedIndex: 6 });
    add(table, 'deleted', { changedIndex: 6, value: undefined });
    budget.limitBytes = 1;
    const dropped = (index) => table.unload(index, 1_000).droppedCount + table.unload(index, 1_000).droppedCount;
    assert.equal(dropped(5), 1);
    assert.deepEqual(names(table), ['deleted', 'pending']);
    assert.equal(dropped(6), 2);
  });

  it('are looked at no more than twice, however much too much there is', () => {
    const budget = new MemoryBudget(1);
    const table = new ResidentTable(budget, new KeyLocks(), 7);
    let looks = 0;
    for (let i = 0; i < 10; i++) {
      const resident = add(table, `k${i}`);
      Object.defineProperty(resident, 'changedIndex', {
        get: () => {
          looks++;
          return 9;
        },
      });
    }
    budget.reduce();
    assert.equal(looks, 20);
  });

  it('count their memory correctly after any changes', () => {
    const budget = new MemoryBudget(0);
    const table = new ResidentTable(budget, new KeyLocks(), 7);
    const other = new ResidentTable(budget, new KeyLocks(), 7);
    add(other, 'other');
    const rest = budget.usedBytes;
    const one = add(table, 'one');
    add(table, 'two');
    assert.equal(budget.usedBytes, rest + table.usedBytes);
    Object.assign(one, { value: 'longer'.repeat(100) });
    table.charge(one);
    assert.equal(budget.usedBytes, rest + table.usedBytes);
    const taken = table.takeOut(0);
    assert.deepEqual([table.usedBytes, table.keyCount, budget.usedBytes], [0, 0, rest]);
    add(table, 'three');
    table.restore(0, taken);
    assert.deepEqual([names(table), budget.usedBytes], [['one', 'two'], rest + table.usedBytes]);
    table.drop(one);
    table.drop(one);
    assert.equal(budget.usedBytes, rest + table.usedBytes);
    const late = add(table, 'late');
    table.close();
    table.charge(Object.assign(late, { value: 'longer'.repeat(100) }));
    table.drop(late);
    assert.deepEqual([table.keyCount, budget.usedBytes], [0, rest]);
  });

  it('leave memory by their use, whichever partition they belong to', () => {
    const budget = new MemoryBudget(0);
    const [hot, cold] = [1, 2].map((seed) => new ResidentTable(budget, new KeyLocks(), seed));
    const used = Array.from({ length: 50 }, (_, i) => add(hot, `h${i}`));
    for (let i = 0; i < 500; i++) add(cold, `c${i}`, { isReferenced: false });
    budget.limitBytes = budget.usedBytes;
    for (let i = 0; i < 2_000; i++) {
      for (const resident of used) resident.isReferenced = true;
      add(cold, `n${i}`, { isReferenced: true });
      budget.reduce();
      assert.ok(!budget.isExceeded);
    }
    assert.equal(hot.keyCount, 50);
  });

  it('include a collection that is always in use only until it takes half of the memory', () => {
    const budget = new MemoryBudget(0);
    const table = new ResidentTable(budget, new KeyLocks(), 7);
    const value = new LargeCollection('list', { id: 'id', seed: 1, count: 1, bytes: 1, state: '' });
    const list = add(table, 'list', { value, changedIndex: 9 });
    budget.usedBytes = 10 * APPLY_EARLY_BYTES;
    budget.limitBytes = 8 * APPLY_EARLY_BYTES;
    const shrinks = (share) => {
      Object.assign(list, { memoryBytes: share * budget.limitBytes, isReferenced: true });
      table.unload(0, 100);
      return value.changedNames !== null;
    };
    assert.deepEqual([shrinks(0.4), shrinks(0.6)], [false, true]);
  });

  it('tell how new an absence may be that was forgotten', () => {
    const table = new ResidentTable(new MemoryBudget(0), new KeyLocks(), 7);
    assert.equal(table.forgottenVersion, 0);
    table.drop(add(table, 'present', { version: 9 }));
    assert.equal(table.forgottenVersion, 0);
    table.drop(add(table, 'absent', { version: 7, value: undefined }));
    assert.equal(table.forgottenVersion, 7);
    table.forgetUpTo(3);
    assert.equal(table.forgottenVersion, 7);
  });
});
