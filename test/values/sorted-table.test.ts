/** Elements in the order of their names against a sorted array, through random changes. */
import assert from 'node:assert/strict';
import { SortedTable } from '../../src/values/collections/sorted-table.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';

const nameOf = (number: number): string => String(number).padStart(7, '0');

/** How names are chosen: the twin's elements stay in their order. */
const PLACES: Readonly<Record<string, (twin: readonly number[], random: SeededRandom) => number>> = {
  'at its ends': (twin, random) =>
    random.u32() % 2 === 0 ? (twin[0] ?? 500_000) - 1 : (twin[twin.length - 1] ?? 500_000) + 1,
  'in its middle': (_, random) => 400_000 + (random.u32() % 3_000),
  anywhere: (twin, random) => PLACES[random.u32() % 2 === 0 ? 'at its ends' : 'in its middle']?.(twin, random) ?? 0,
};

describe('the sorted table', () => {
  for (const [title, choose] of Object.entries(PLACES)) {
    it(`holds what a sorted array holds while it grows and shrinks ${title}`, () => {
      for (let seed = 1; seed <= 3; seed++) {
        const random = new SeededRandom(seed);
        const table = new SortedTable();
        const twin: number[] = [];
        const payloads = new Map<number, string>();
        for (let step = 0; step < 9_000; step++) {
          const isGrowing = random.u32() % 10 < (Math.floor(step / 2_000) % 2 === 0 ? 9 : 1);
          let number = choose(twin, random);
          if (!isGrowing && twin.length > 0 && random.u32() % 4 > 0) {
            number = [twin[0], twin.at(-1), twin[random.u32() % twin.length]][random.u32() % 3] ?? 0;
          }
          const place = twin.findIndex((other) => other >= number) >>> 0;
          const isThere = twin[place] === number;
          assert.equal(table.countBelow(nameOf(number)), Math.min(place, twin.length));
          if (isGrowing) {
            table.set(nameOf(number), String(step));
            payloads.set(number, String(step));
            if (!isThere) twin.splice(place, 0, number);
          } else {
            table.delete(nameOf(number));
            payloads.delete(number);
            if (isThere) twin.splice(place, 1);
          }
          assert.equal(table.get(nameOf(number)), payloads.get(number));
          assert.equal(table.size, twin.length);
          const at = random.u32() % Math.max(1, twin.length);
          if (twin.length > 0) assert.equal(table.nameAt(at), nameOf(twin[at] ?? 0));
          const end = at + (random.u32() % (twin.length - at + 1));
          if (step % 10 === 0) {
            assert.deepEqual(
              table.payloads(at, end),
              twin.slice(at, end).map((other) => payloads.get(other)),
            );
          }
          if (step % 1_000 !== 999) continue;
          assert.deepEqual(
            twin.map((_, i) => [table.nameAt(i), table.payloadAt(i)]),
            twin.map((other) => [nameOf(other), payloads.get(other)]),
          );
        }
      }
    });
  }

  it('can be emptied from either end and filled again', () => {
    const table = new SortedTable();
    for (const takesFirst of [true, false, true]) {
      for (let i = 0; i < 1_000; i++) table.set(nameOf(5_000 + i), '');
      for (; table.size > 0;) table.delete(table.nameAt(takesFirst ? 0 : table.size - 1));
      assert.equal(table.get(nameOf(5_000)), undefined);
      assert.equal(table.countBelow(nameOf(9_000)), 0);
    }
  });
});
