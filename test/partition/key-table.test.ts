/**
 * The table of resident keys, against a Map.
 */
import { strict as assert } from 'node:assert';
import { KeyTable } from '../../src/partition/evaluate/cache/key-table.ts';
import { ResidentKey } from '../../src/partition/evaluate/cache/resident-key.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';

function filled(count: number): { readonly table: KeyTable; readonly keys: ResidentKey[] } {
  const table = new KeyTable(5);
  const keys = Array.from({ length: count }, (_, index) => new ResidentKey(0, `key:${index}`));
  for (const key of keys) table.add(key);
  return { table, keys };
}

function walk(table: KeyTable): ResidentKey[] {
  const met: ResidentKey[] = [];
  for (let key = table.next(); key !== undefined; key = table.next()) met.push(key);
  return met;
}

describe('the table of keys', () => {
  it('holds what a Map would, while it grows, shrinks and grows again', () => {
    const random = new SeededRandom(1);
    const table = new KeyTable(random.u32());
    const model = new Map<string, ResidentKey>();
    const names = Array.from({ length: 9_000 }, (_, index) => String(index).repeat(1 + (index % 3)));
    for (const share of [0.9, 0.1, 0.6, 0]) {
      for (let step = 0; step < 20_000; step++) {
        const name = names[random.below(names.length)] as string;
        const present = model.get(name);
        assert.equal(table.get(name), present);
        if (random.float() < share && present === undefined) {
          const added = new ResidentKey(0, name);
          table.add(added);
          model.set(name, added);
        } else if (random.float() >= share && present !== undefined) {
          table.remove(present);
          model.delete(name);
        }
      }
      assert.equal(table.size, model.size);
      assert.deepEqual(new Set(table.values()), new Set(model.values()));
      for (const [name, resident] of model) assert.equal(table.get(name), resident);
    }
  });

  it('is walked from one end to the other, and again', () => {
    const { table, keys } = filled(3_000);
    for (let round = 0; round < 2; round++) {
      const met = walk(table);
      assert.equal(met.length, keys.length);
      assert.equal(new Set(met).size, keys.length);
    }
    assert.deepEqual(walk(new KeyTable(5)), []);
  });

  it('walks past a key that goes when it would come next, to those behind it in its bucket', () => {
    const { table, keys } = filled(1_000);
    const gone = new Set<ResidentKey>();
    const met: ResidentKey[] = [];
    for (let key = table.next(); key !== undefined; key = table.next()) {
      met.push(key);
      const { next } = key;
      if (next?.next === undefined || gone.size === 20) continue;
      table.remove(next);
      gone.add(next);
    }
    assert.equal(gone.size, 20, 'there are buckets with three keys');
    assert.deepEqual(new Set(met), new Set(keys.filter((key) => !gone.has(key))));
  });

  it('goes on with its walk when the key that it has shown goes', () => {
    const { table, keys } = filled(100);
    const met = new Set<ResidentKey>();
    while (table.size > 0) {
      const key = table.next();
      if (key === undefined) continue;
      assert.ok(!met.has(key));
      met.add(key);
      table.remove(key);
    }
    assert.equal(met.size, keys.length);
  });

  it('does not lead from a key that has gone to others', () => {
    const { table, keys } = filled(1_000);
    for (const key of keys) {
      table.remove(key);
      assert.equal(key.next, undefined);
    }
  });

  it('refuses to add a present name, and to remove an absent one', () => {
    const { table, keys } = filled(10);
    assert.throws(() => table.add(new ResidentKey(0, 'key:3')), /twice/);
    const [first] = keys;
    assert.ok(first !== undefined);
    table.remove(first);
    assert.equal(table.remove(first), false);
    assert.equal(table.remove(Object.assign(new ResidentKey(0, 'key:3'), { hash: table.hashOf('key:3') })), false);
    assert.equal(table.size, 9);
  });

  it('spreads names that differ little, and differently for another seed', () => {
    const longest = (seed: number): number => {
      const table = new KeyTable(seed);
      for (let index = 0; index < 20_000; index++) table.add(new ResidentKey(0, `user:${index}:name`));
      let most = 0;
      for (const key of table.values()) {
        let length = 0;
        for (let at: ResidentKey | undefined = key; at !== undefined; at = at.next) length++;
        most = Math.max(most, length);
      }
      return most;
    };
    for (const seed of [0, 1, 0xffff_ffff]) assert.ok(longest(seed) <= 12, `a bucket holds ${longest(seed)}`);
    const hashes = [0, 1].map((seed) => {
      const key = new ResidentKey(0, 'name');
      new KeyTable(seed).add(key);
      return key.hash;
    });
    assert.notEqual(hashes[0], hashes[1]);
  });
});
