/** Checksums that follow from known ones, against computing them; and that known bytes are not read again. */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { crc32 } from '../../src/base/checksum.ts';
import { noteSum, sumOf } from '../../src/base/known-sums.ts';

const BYTES = 400;

function memory(): Buffer {
  const bytes = Buffer.allocUnsafeSlow(BYTES);
  for (let at = 0; at < BYTES; at++) bytes[at] = (at * 31) >>> 3;
  return bytes;
}

const range = fc.tuple(fc.nat(BYTES), fc.nat(BYTES)).map(([a, b]) => [Math.min(a, b), Math.max(a, b)] as const);

describe('known checksums', () => {
  it('give that of any range, whatever was told and asked before', async () => {
    await fc.assert(
      fc.property(fc.array(range, { maxLength: 8 }), fc.array(range, { maxLength: 12 }), (told, asked) => {
        const bytes = memory();
        for (const [from, to] of told) noteSum(bytes, from, to, crc32(bytes.subarray(from, to)));
        for (const [from, to] of asked) {
          const part = bytes.subarray(from, to);
          assert.equal(sumOf(part), crc32(part));
        }
      }),
    );
  });

  it('are not computed again', () => {
    const bytes = memory();
    const sums = [bytes.subarray(0, 100), bytes.subarray(100, 300)].map((part) => crc32(part));
    noteSum(bytes, 0, 100, sums[0] ?? 0);
    noteSum(bytes, 100, 300, sums[1] ?? 0);
    const whole = crc32(bytes.subarray(0, 300));
    const cut = crc32(bytes.subarray(150, 300));
    bytes.fill(0, 0, 100);
    bytes.fill(0, 150, 300);
    assert.equal(sumOf(bytes.subarray(150, 300)), cut);
    assert.equal(sumOf(bytes.subarray(0, 300)), whole);
  });
});
