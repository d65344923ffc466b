import { strict as assert } from 'node:assert';
import { KeyRelations } from '../../src/cluster/rebalancing/key-relations.ts';
import { spanAcross } from '../../src/cluster/rebalancing/relation-table.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const SPAN = { prefix: 'bull:', first: 10, last: 90 };

describe('the table of related keys', () => {
  let nowMs: number;
  let text: { text: string; revision: number; isCurrent: boolean };
  let relations: KeyRelations;

  function start(): void {
    const clock = { wallMs: () => nowMs, monotonicMs: () => nowMs };
    const settings = { values: { 'balance-interval': 10_000 } };
    relations = new KeyRelations({ clock, settings, text } as never);
  }

  beforeEach(() => {
    nowMs = 1_000;
    const replace = async (revision: number, next: string) =>
      Object.assign(text, { text: next, revision: revision + 1 });
    const refresh = async () => Object.assign(text, { isCurrent: true });
    text = Object.assign({ text: '', revision: 0, isCurrent: true }, { replace, refresh });
    start();
  });

  async function use(forMs = MINUTE, spans = [SPAN]): Promise<void> {
    for (const endMs = nowMs + forMs; nowMs < endMs; nowMs += MINUTE) {
      relations.add(spans);
      relations.store();
      await new Promise(setImmediate);
    }
  }

  function isKeptAfter(ms: number): boolean {
    nowMs += ms;
    return relations.active().length > 0;
  }

  it('keeps the keys of a single request together for minutes, in a format that stays readable', async () => {
    await use();
    assert.equal(text.text, '[{"prefix":"bull:","first":10,"last":90,"firstUseMs":1000,"lastUseMs":1000}]');
    assert.deepEqual([isKeptAfter(3 * MINUTE), isKeptAfter(2 * MINUTE)], [true, false]);
  });

  it('keeps those of an application through an idle week, with few writes', async () => {
    await use(2 * DAY);
    assert.ok(text.revision < 60, `${text.revision} writes`);
    assert.deepEqual([isKeptAfter(7.5 * DAY), isKeptAfter(2 * DAY)], [true, false]);
    await use();
    assert.equal(isKeptAfter(HOUR), false);
  });

  it('recognizes a nightly job at its second run', async () => {
    await use();
    assert.equal(isKeptAfter(DAY), false);
    await use();
    assert.equal(isKeptAfter(DAY), true);
  });

  it('gives applications time to return after a long outage', async () => {
    await use(HOUR);
    nowMs += 30 * DAY;
    text.isCurrent = false;
    start();
    assert.equal(relations.active(), null);
    assert.deepEqual([isKeptAfter(4 * MINUTE), isKeptAfter(2 * MINUTE)], [true, false]);
  });

  it('is seldom written for keys with random names, and still learns of a new application', async () => {
    let count = 0;
    const randomSpan = () => ({ ...SPAN, prefix: String(count++).replace(/\d/g, (digit) => 'abcdefghij'[digit]) });
    for (let i = 0; i < 300; i++) await use(MINUTE, Array.from({ length: 100 }, randomSpan));
    assert.ok(text.revision < 60, `${text.revision} writes`);
    await use(10 * HOUR);
    start();
    assert.equal(isKeptAfter(7 * DAY), true);
  });

  it('is bounded, and loses neither a span nor the name of an established application', async () => {
    await use(HOUR);
    const stems = Array.from({ length: 2_000 }, (_, i) => String(i).replace(/\d/g, (digit) => 'abcdefghij'[digit]));
    await use(
      MINUTE,
      stems.map((prefix, i) => ({ prefix, first: 100 + i, last: 101 + i })),
    );
    assert.ok(text.text.length < 20_000);
    assert.equal(relations.active()[0].prefix, 'bull:');
    assert.deepEqual(spanAcross(relations.active(), 500), { first: 100, last: 2_100 });
  });
});
