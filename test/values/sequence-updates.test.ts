/** Updates of sequences, between allocations, restores and round trips through the stored form. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { assembleValue, changedPages, decodeKeyRecord } from '../../src/values/codec.ts';
import { sequenceDescriptor } from '../../src/values/sequences/descriptor.ts';
import { ANSWERS_PER_PAGE } from '../../src/values/sequences/idempotency.ts';
import {
  allocate,
  createSequence,
  Sequence,
  type SequenceChange,
  update,
} from '../../src/values/sequences/sequence.ts';
import { encodeKeyRecord } from '../support/key-records.ts';

const NOW_MS = 1000;

function stored(sequence: Sequence): Sequence {
  const pages = changedPages(undefined, sequence).map(({ payload }) => payload ?? assert.fail('a page is deleted'));
  const decoded = decodeKeyRecord(encodeKeyRecord(sequence, 0));
  const value = decoded.value ?? assembleValue(decoded, pages);
  assert.ok(value instanceof Sequence);
  return value;
}

function updated(sequence: Sequence, change: SequenceChange): Sequence {
  const result = update(sequence, change, NOW_MS);
  assert.ok(typeof result !== 'string');
  return result;
}

function reserved(sequence: Sequence, count: bigint, id: string | null): Exclude<ReturnType<typeof allocate>, string> {
  const allocation = allocate(sequence, { count, id, nowMs: NOW_MS });
  assert.ok(typeof allocation !== 'string');
  return allocation;
}

describe('an updated sequence', () => {
  it('repeats no value, except in the same answer to the same id', async () => {
    const number = fc.bigInt({ min: -60n, max: 60n });
    const increment = fc.constantFrom(-3n, -1n, 1n, 2n, 5n);
    const change = fc.record({ increment, max: fc.option(number), after: number }, { requiredKeys: [] });
    const steps = fc.array(fc.tuple(change, fc.constantFrom(null, 'a', 'bb', 'ccc')), { maxLength: 20, size: 'max' });
    await fc.assert(
      fc.property(increment, steps, (direction, calls) => {
        let sequence = createSequence({ start: 0n, increment: direction, max: null }, NOW_MS);
        let latest = 0n;
        const answers = new Map<string | null, readonly bigint[]>();
        for (const [wanted, id] of calls) {
          const changed = update(sequence, wanted, NOW_MS);
          if (typeof changed !== 'string') sequence = stored(changed);
          const allocation = allocate(sequence, { count: BigInt(id?.length ?? 2), id, nowMs: NOW_MS });
          if (answers.has(id) && typeof allocation === 'string') assert.fail(`the id ${id} is refused`);
          if (typeof allocation === 'string') continue;
          const { first, last } = allocation;
          sequence = stored(allocation.sequence);
          if (answers.has(id)) {
            assert.deepEqual([first, last], answers.get(id));
            continue;
          }
          assert.ok((first - latest) * direction > 0n && last <= (sequence.max ?? last));
          latest = last;
          if (id !== null) answers.set(id, [first, last]);
        }
      }),
    );
  });

  it('keeps the increments of ranges in closed pages', () => {
    let sequence = createSequence({ start: 0n, increment: 1n, max: null }, NOW_MS);
    const firsts = Array.from({ length: ANSWERS_PER_PAGE + 1 }, (_, i) => {
      const allocation = reserved(updated(sequence, { increment: BigInt(1 + (i % 3)) }), 4n, `id-${i}`);
      sequence = allocation.sequence;
      return allocation.first;
    });
    const read = stored(sequence);
    assert.deepEqual(
      firsts.map((_, i) => reserved(read, 4n, `id-${i}`).first),
      firsts,
    );
  });

  it('repeats no value after a restore, if its maximum was raised after the backup and is raised again', () => {
    const backup = createSequence({ start: 0n, increment: 1n, max: 10n }, NOW_MS);
    const { last } = reserved(updated(backup, { max: 1000n }), 50n, null);
    const restored = sequenceDescriptor.advanced?.(backup, 100, 0) ?? backup;
    assert.equal(allocate(restored, { count: null, id: null, nowMs: NOW_MS }), 'exhausted');
    assert.ok(reserved(updated(restored, { max: 1000n }), 1n, null).first > last);
  });

  it('has these bytes', () => {
    const sequence = updated(createSequence({ start: 0n, increment: 1n, max: 9n }, NOW_MS), {
      increment: 2n,
      max: 15n,
    });
    const i64 = (byte: string): string => byte.padEnd(16, '0');
    const [time, pages] = [i64('e803'), i64('')];
    assert.equal(
      Buffer.from(encodeKeyRecord(reserved(sequence, 3n, 'a').sequence, 0)).toString('hex'),
      `1100${i64('00')}${i64('02')}${i64('06')}07${i64('0f')}${i64('01')}${i64('09')}${i64('03')}${time}${time}${pages}` +
        `010161fdffffffffffffff${i64('06')}${time}${i64('02')}`,
    );
  });
});
