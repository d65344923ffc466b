/**
 * Counts of the members in a stored order against a sorted array. Members come and go while blocks are split, for which
 * a snapshot is read that has any of the changes since the split began.
 */
import assert from 'node:assert/strict';
import { BLOCK_MEMBERS_MAX, OrderCounts } from '../../src/values/collections/order-counts.ts';
import { PendingCounts, pendingKeyOf, pendingNameOf } from '../../src/values/streams/pending-order.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';

const keyOf = (number: number): string => String(number).padStart(7, '0');
const hex = (text = ''): string => Buffer.from(text, 'latin1').toString('hex');

class Model {
  readonly present: Set<string>;
  readonly stored = new Map<string, string>();
  readCount = 0;
  writeCount = 0;
  counts: OrderCounts;

  constructor(size: number) {
    this.present = new Set(Array.from({ length: size }, (_, i) => keyOf(10 * i)));
    this.counts = this.#open();
  }

  #open(): OrderCounts {
    const read = (name: string): string | undefined => {
      this.readCount++;
      return this.stored.get(name);
    };
    return new OrderCounts(read, this.present.size);
  }

  toggle(key: string): void {
    const isRemoved = this.present.delete(key);
    if (!isRemoved) this.present.add(key);
    this.counts.changed(key, '', isRemoved ? -1 : 1);
  }

  save(): void {
    for (const [name, payload] of this.counts.takeChanges()) {
      this.writeCount++;
      if (payload === undefined) this.stored.delete(name);
      else this.stored.set(name, payload);
    }
  }

  reopen(): void {
    this.save();
    this.counts = this.#open();
  }

  split(meanwhile: () => void = () => undefined): void {
    const blocks = this.counts.beginSplits();
    meanwhile();
    const snapshot = [...this.present].sort();
    for (const { from, to, recount } of blocks) {
      const left = snapshot.filter((key) => key >= from && key <= to);
      for (let isDone = false; !isDone;) {
        const read = left.splice(0, 300);
        isDone = read.length === 0;
        recount.read({ length: read.length, at: (index) => read[index] ?? '' });
        meanwhile();
      }
    }
    this.counts.checkSplits();
    this.counts.endSplits();
  }

  check(random: SeededRandom, context: string): void {
    const sorted = [...this.present].sort();
    const below = (place: string): number => sorted.filter((other) => other < place).length;
    const rank = random.below(Math.max(1, sorted.length));
    const places = [keyOf(random.below(300_000)), '\0', '\u0100'];
    const blocks = places.map((place) => this.counts.blockAt(place));
    if (sorted.length > 0) blocks.push(this.counts.blockWith(rank));
    for (const [i, { from, to, count, before }] of blocks.entries()) {
      const place = places[i] ?? sorted[rank] ?? '';
      assert.ok(from <= place && place <= to, `${context}: ${place} is between ${from} and ${to}`);
      assert.equal(before, below(from), context);
      assert.equal(count, below(`${to}\0`) - before, context);
    }
  }
}

describe('the counts of a stored order', () => {
  it('are those of all members, whatever changes while blocks are split, merged, stored and read again', () => {
    for (let seed = 1; seed <= 4; seed++) {
      const random = new SeededRandom(seed);
      const model = new Model(random.below(6_000));
      const change = (): void => {
        // Runs of keys fill some blocks and empty others.
        const first = random.below(70_000);
        const step = random.pick([1, 10]);
        for (let i = random.below(random.pick([5, 5, 900])); i > 0; i--)
          model.toggle(keyOf(first - (first % step) + i * step));
        if (random.chance(0.3)) model.save();
      };
      for (let round = 0; round < 12; round++) {
        change();
        if (random.chance(0.6)) model.split(() => random.chance(0.3) && change());
        if (random.chance(0.5)) model.reopen();
        model.check(random, `seed ${seed}, round ${round}`);
      }
    }
  });

  it('lead to a small block through a few records, and a change writes only the root', () => {
    const model = new Model(30_000);
    model.split();
    model.reopen();
    model.readCount = 0;
    assert.ok(model.counts.blockWith(15_000).count <= BLOCK_MEMBERS_MAX);
    assert.equal(model.readCount, 2);
    model.toggle(keyOf(5));
    assert.equal(model.counts.takeChanges().length, 1);
  });

  it('write fewer records than there are changes, wherever those are', () => {
    const random = new SeededRandom(1);
    const model = new Model(30_000);
    model.split();
    model.save();
    const first = model.writeCount;
    for (let i = 1; i <= 3_000; i++) {
      model.toggle(keyOf(random.below(300_000)));
      if (i % 20 === 0) model.reopen();
      if (i % 500 === 0) model.check(random, `change ${i}`);
    }
    assert.ok(model.writeCount - first < 600, `${model.writeCount - first} records`);
  });

  it('keep few records for a queue', () => {
    const model = new Model(0);
    for (let i = 0; i < 30_000; i++) {
      model.toggle(keyOf(i));
      if (i >= 3_000) model.toggle(keyOf(i - 3_000));
      if (model.counts.hasLargeBlock) model.split();
      if (i % 100 === 0) model.reopen();
    }
    model.check(new SeededRandom(1), 'queue');
    assert.ok(model.stored.size <= 6, `${model.stored.size} records`);
  });

  it('have golden bytes for a journal', () => {
    const model = new Model(17 * 128);
    model.split();
    model.save();
    model.toggle(keyOf(1285));
    model.toggle(keyOf(21_750));
    model.save();
    assert.equal(hex(model.stored.get('\0\0\0\0')), `030207${hex(keyOf(11_510))}810901${'00ff0702'}${'0103020e'}`);
  });

  it('have golden bytes', () => {
    const model = new Model(513);
    model.split();
    model.save();
    const blocks = [1270, 2550, 3830, 5110].map((end) => `07${hex(keyOf(end))}800100`).join('');
    assert.deepEqual(
      [...model.stored].map((record) => record.map(hex)),
      [['00000000', `0105${blocks}000100`]],
    );
  });
});

describe('the stored order of pending entries', () => {
  it('has golden bytes', () => {
    const id = 'i'.repeat(16);
    const [name, payload] = [`\x03\x01g${id}`, '5 1 me'];
    const orderKey = pendingKeyOf(name, payload) ?? '';
    assert.equal(hex(orderKey), `030167026d65${hex(id)}`);
    assert.equal(pendingNameOf(orderKey, payload), name);
    const counts = new PendingCounts(() => '11');
    counts.changed(orderKey, payload, 1);
    assert.deepEqual(
      counts.takeChanges().map((record) => record.map(hex)),
      [
        ['030167', '3132'],
        ['030167026d65', '3132'],
      ],
    );
  });
});
