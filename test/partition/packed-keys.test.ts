/** Keys with short strings are packed between evaluations. The table is compared with a Map of plain objects. */
import { strict as assert } from 'node:assert';
import { MemoryBudget, ResidentTable } from '../../src/partition/evaluate/cache/resident.ts';
import type { ResidentKey } from '../../src/partition/evaluate/cache/resident-key.ts';
import { ExpiryHeap } from '../../src/partition/leader/expiry/expiry-heap.ts';
import { KeyLocks } from '../../src/partition/records/key-locks.ts';
import { Lock } from '../../src/values/locks/lock.ts';
import { PACKED_BYTES_MAX } from '../../src/values/memory.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { miscounts } from './recount.ts';

const FIELDS = [
  'value',
  'version',
  'changedIndex',
  'accessedAtSeconds',
  'accessCount',
  'isReferenced',
  'expiresAtMs',
  'scheduledAtMs',
];
const fieldsOf = (resident?: ResidentKey) =>
  resident && Object.fromEntries(FIELDS.map((name) => [name, resident[name]]));

function setup() {
  const budget = new MemoryBudget(0);
  const table = new ResidentTable(budget, new KeyLocks(), 7);
  const set = (key: string, fields: Partial<ResidentKey>): ResidentKey => {
    const resident = Object.assign(table.get(0, key) ?? table.add(0, key), fields);
    table.charge(resident);
    return resident;
  };
  return { budget, table, set, packAll: () => assert.ok(table.pack(Number.POSITIVE_INFINITY)) };
}

function randomFields(random: SeededRandom, key: string): Partial<ResidentKey> {
  const longest = PACKED_BYTES_MAX - key.length;
  const length = [0, 3, 40, random.below(longest), longest, longest + 1][random.below(6)];
  const time = (): number => (random.below(3) === 0 ? 2 ** 41 + random.u32() : 0);
  return {
    value: random.below(12) === 0 ? undefined : String.fromCharCode(random.below(256)).repeat(length),
    version: Number.MAX_SAFE_INTEGER - random.u32(),
    changedIndex: random.u32() * 1_000,
    accessedAtSeconds: random.u32(),
    accessCount: random.u32(),
    isReferenced: random.below(2) === 0,
    expiresAtMs: time(),
    scheduledAtMs: time(),
  };
}

describe('packed keys', () => {
  it('hold what objects would, whenever they are packed, changed or dropped', () => {
    const random = new SeededRandom(1);
    const { budget, table, set } = setup();
    const model = new Map<string, object>();
    const names = Array.from({ length: 1_500 }, (_, i) => (i === 0 ? '' : `\0\xff${i}`.repeat(1 + (i % 7))));
    for (const share of [0.9, 0.1, 0.6, 0]) {
      for (let step = 0; step < 10_000; step++) {
        const name = names[random.below(names.length)];
        assert.deepEqual(fieldsOf(table.peek(0, name)), model.get(name));
        const present = table.get(0, name);
        assert.deepEqual(fieldsOf(present), model.get(name));
        if (random.float() < share) {
          const fields = randomFields(random, name);
          // An unchanged value is not written again, even if the record changes its size.
          if (present !== undefined && random.below(4) === 0) fields.value = present.value;
          model.set(name, fieldsOf(set(name, fields)));
        } else if (present !== undefined && random.below(4) !== 0) {
          table.drop(present);
          model.delete(name);
        }
        table.pack(random.below(3) === 0 ? 4 : 0);
      }
      assert.deepEqual(new Map([...table.keysOf(0)].map((one) => [one.key, fieldsOf(one)])), model);
      assert.deepEqual([table.keyCount, [...table.keysOf(0)].length, miscounts(budget)], [model.size, model.size, []]);
    }
  });

  it('are all found while their table grows over several pages and segments, and shrinks again', () => {
    const { table, set, packAll } = setup();
    const count = 70_000;
    for (let i = 0; i < count; i++) {
      set(`k${i}`, { value: `v${i}` });
      packAll();
    }
    for (let i = 0; i < count; i++) {
      const resident = table.get(0, `k${i}`);
      assert.equal(resident.packedValue, `v${i}`);
      table.drop(resident);
    }
    assert.deepEqual([table.keyCount, table.usedBytes, table.get(0, 'k0')], [0, 0, undefined]);
  });

  it('include locks while they are free, with all that they remember', () => {
    const { budget, table, set, packAll } = setup();
    for (const [value, isPacked] of [
      [new Lock(0), true],
      [new Lock(Number.MAX_SAFE_INTEGER, undefined, [], '10.0.0.1:5000 worker'), true],
      [new Lock(7, undefined, [42]), false],
      [new Lock(2 ** 40 + 258).withTokenSkipped(), true],
    ] as const) {
      const resident = set('lock', { value });
      packAll();
      assert.equal(table.holds(resident), !isPacked);
      assert.deepEqual([table.peek(0, 'lock').value, miscounts(budget)], [value, []]);
    }
  });

  it('leave no object behind, except a pinned one', () => {
    const { table, set, packAll } = setup();
    const [free, pinned] = [set('free', { value: 'v' }), set('pinned', { value: 'v', pinCount: 1 })];
    packAll();
    assert.deepEqual([table.holds(free), table.holds(pinned)], [false, true]);
    table.get(0, 'pinned').pinCount--;
    packAll();
    assert.deepEqual([table.holds(pinned), table.peek(0, 'pinned').value], [false, 'v']);
  });

  it('are unloaded like objects: clean ones only, and unused ones first', () => {
    const { budget, table, set, packAll } = setup();
    for (let i = 0; i < 9; i++)
      set(`k${i}`, { value: 'v', isReferenced: i % 3 === 1, changedIndex: i % 3 === 2 ? 9 : 0 });
    packAll();
    // The object of this key has a change that its record lacks.
    set('k0', { changedIndex: 9 });
    const names = () => [...table.keysOf(0)].map(({ key }) => key).sort();
    budget.limitBytes = (budget.usedBytes * 7) / 9;
    table.unload(8, 100);
    assert.deepEqual(names(), ['k0', 'k1', 'k2', 'k4', 'k5', 'k7', 'k8']);
    budget.limitBytes = 1;
    table.moveHand = (steps) => table.unload(8, steps);
    budget.reduce();
    assert.deepEqual([names(), miscounts(budget)], [['k0', 'k2', 'k5', 'k8'], []]);
  });

  it('stay packed while the expiry heap schedules them again, and expire at their new time', () => {
    const { table, set, packAll } = setup();
    const heap = new ExpiryHeap(table);
    heap.add(set('k', { value: 'v', expiresAtMs: 10 }));
    set('k', { expiresAtMs: 20 });
    packAll();
    assert.deepEqual([[...heap.takeDue(15)], table.pack(0), heap.nextMs], [[], true, 20]);
    assert.equal(heap.takeDue(20).next().value, table.get(0, 'k'));
  });

  it('do not come back after a flush, and do if it is undone', () => {
    const { table, set, packAll } = setup();
    set('packed', { value: 'v' });
    packAll();
    set('queued', { value: 'v' });
    const taken = table.takeOut(0);
    packAll();
    assert.deepEqual([table.get(0, 'packed'), table.get(0, 'queued')], [undefined, undefined]);
    table.restore(0, taken);
    assert.deepEqual([table.get(0, 'packed').value, table.get(0, 'queued').value], ['v', 'v']);
  });
});
