/** Ids of streams against pairs of big integers. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import {
  formatStreamId,
  generatedStreamId,
  ID_MAX,
  ID_MIN,
  nextStreamId,
  parseStreamId,
  previousStreamId,
  type StreamId,
} from '../../src/values/streams/stream-id.ts';

const U64_MAX = 2n ** 64n - 1n;
const u64 = fc.oneof(
  fc.bigInt({ min: 0n, max: 300n }),
  fc.bigInt({ min: 0n, max: U64_MAX }),
  fc.constantFrom(U64_MAX, U64_MAX - 1n, 2n ** 53n, 2n ** 53n - 1n, 2n ** 32n, 2n ** 32n - 1n, 255n, 256n),
);
const pair = fc.tuple(u64, u64);

function idOf([ms, sequence]: readonly [bigint, bigint]): StreamId {
  return parseStreamId(`${ms}-${sequence}`, 'first')?.id ?? assert.fail('an id');
}

const numberOf = ([ms, sequence]: readonly [bigint, bigint]): bigint => ms * (U64_MAX + 1n) + sequence;

describe('ids of streams', () => {
  it('are written as they were read, and compare as numbers do', async () => {
    await fc.assert(
      fc.property(pair, pair, (a, b) => {
        assert.equal(formatStreamId(idOf(a)), a.join('-'));
        assert.equal(idOf(a) < idOf(b), numberOf(a) < numberOf(b));
      }),
    );
  });

  it('have neighbours, except at the ends', async () => {
    await fc.assert(
      fc.property(pair, (a) => {
        const next = nextStreamId(idOf(a));
        if (next === undefined) assert.equal(idOf(a), ID_MAX);
        else {
          const [ms = '', sequence = ''] = formatStreamId(next).split('-');
          assert.equal(numberOf([BigInt(ms), BigInt(sequence)]), numberOf(a) + 1n);
          assert.equal(previousStreamId(next), idOf(a));
        }
      }),
    );
    assert.equal(nextStreamId(ID_MAX), undefined);
    assert.equal(previousStreamId(ID_MIN), undefined);
  });

  it('of new entries rise when the clock does not', () => {
    assert.equal(formatStreamId(generatedStreamId(idOf([5n, 3n]), 9) ?? ''), '9-0');
    assert.equal(formatStreamId(generatedStreamId(idOf([5n, 3n]), 5) ?? ''), '5-4');
    assert.equal(formatStreamId(generatedStreamId(idOf([5n, U64_MAX]), 1) ?? ''), '6-0');
    assert.equal(generatedStreamId(ID_MAX, 1), undefined);
  });

  it('may leave their sequence number open', () => {
    assert.deepEqual(parseStreamId('7', 'first'), { id: idOf([7n, 0n]), hasSequence: true });
    assert.deepEqual(parseStreamId('7', 'last'), { id: idOf([7n, U64_MAX]), hasSequence: true });
    assert.deepEqual(parseStreamId('7-*', 'first'), { id: idOf([7n, 0n]), hasSequence: false });
    for (const text of ['', '-', '1-', '-1', '1-1-1', 'x', ' 1', '1-+', `${U64_MAX + 1n}`]) {
      assert.equal(parseStreamId(text, 'first'), undefined, text);
    }
  });
});
