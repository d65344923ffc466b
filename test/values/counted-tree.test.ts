/** The counted tree against a sorted array, through random changes. */
import assert from 'node:assert/strict';
import { CountedTree } from '../../src/values/collections/counted-tree.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';

type Entry = readonly [number: number, text: string];

const isBefore = ([a, s]: Entry, [b, t]: Entry): boolean => a < b || (a === b && s < t);
const placeIn = (twin: readonly Entry[], entry: Entry): number => {
  const place = twin.findIndex((other) => !isBefore(other, entry));
  return place === -1 ? twin.length : place;
};

function assertEqual(tree: CountedTree, twin: readonly Entry[]): void {
  assert.equal(tree.size, twin.length);
  assert.deepEqual(
    twin.map((_, place) => [tree.numberAt(place), tree.textAt(place)]),
    twin,
  );
}

/** Checks all lookups of each entry. */
function assertPlaces(tree: CountedTree, twin: readonly Entry[], entry: Entry): void {
  const place = placeIn(twin, entry);
  const isThere = place < twin.length && !isBefore(entry, twin[place] as Entry);
  if (isThere) assert.equal(tree.countBefore(...entry), place);
  assert.equal(
    tree.countWhile((number, text) => isBefore([number, text], entry)),
    place,
  );
  assert.equal(
    tree.countWhile((number) => number <= entry[0]),
    twin.filter(([number]) => number <= entry[0]).length,
  );
  const end = Math.min(twin.length, place + 100);
  assert.deepEqual(
    tree.texts(place, end),
    twin.slice(place, end).map(([, text]) => text),
  );
  if (place < twin.length) assert.deepEqual([tree.numberAt(place), tree.textAt(place)], twin[place]);
}

describe('the counted tree', () => {
  for (const { title, numbers } of [
    { title: 'with many equal numbers', numbers: 3 },
    { title: 'with few equal numbers', numbers: 100_000 },
  ]) {
    it(`holds what a sorted array holds, ${title} @slow`, () => {
      for (let seed = 1; seed <= 2; seed++) {
        const random = new SeededRandom(seed);
        const tree = new CountedTree();
        const twin: Entry[] = [];
        // It grows to three levels, then shrinks to nothing, at random ranks and at its ends.
        for (let i = 0; i < 16_000; i++) {
          const entry: Entry = [(random.u32() % numbers) - 1, String(random.u32() % 9_000)];
          const place = placeIn(twin, entry);
          const isThere = place < twin.length && !isBefore(entry, twin[place] as Entry);
          const grows = i < 7_000 ? random.u32() % 8 > 0 : random.u32() % 8 === 0;
          if (grows && !isThere) {
            tree.add(...entry);
            twin.splice(place, 0, entry);
          } else if (!grows && twin.length > 0) {
            const victim = [0, twin.length - 1, Math.min(place, twin.length - 1)][random.u32() % 3] as number;
            tree.remove(...(twin[victim] as Entry));
            twin.splice(victim, 1);
          }
          if (i % 16 === 0) assertPlaces(tree, twin, entry);
          if (i % 1_000 === 0) assertEqual(tree, twin);
        }
        while (twin.length > 0) tree.remove(...(twin.pop() as Entry));
        assertEqual(tree, twin);
      }
    });
  }

  it('is a queue in both directions', () => {
    for (const step of [1, -1]) {
      const tree = new CountedTree();
      const twin: Entry[] = [];
      for (let i = 0; i < 20_000; i++) {
        const entry: Entry = [i * step, ''];
        tree.add(...entry);
        twin.push(entry);
        if (i % 3 === 0 || i > 15_000) tree.remove(...(twin.shift() as Entry));
      }
      assertEqual(tree, step === 1 ? twin : twin.reverse());
    }
  });

  it('refuses to hold an entry twice, and to remove an absent one', () => {
    const tree = new CountedTree();
    tree.add(1, 'a');
    assert.throws(() => {
      tree.add(1, 'a');
    });
    assert.throws(() => {
      tree.remove(1, 'b');
    });
    assertEqual(tree, [[1, 'a']]);
  });
});
