/** CRC-32 against its check value, and in pieces. */
import { strict as assert } from 'node:assert';
import { crc32 as zlibCrc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { crc32, joinedCrc32 } from '../../src/base/checksum.ts';

describe('crc32', () => {
  it('is that of IEEE 802.3', () => {
    assert.equal(crc32(Buffer.from('123456789')), 0xcbf43926);
    assert.equal(crc32(new Uint8Array(0)), 0);
  });

  it('is the same in one piece and in several, empty ones included', async () => {
    await fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 8 }), { maxLength: 6 }), (pieces) => {
        const chained = pieces.reduce((seed, piece) => crc32(piece, seed), 0);
        assert.equal(chained, crc32(Buffer.concat(pieces)));
      }),
    );
  });

  it('is that of zlib, however long the bytes are', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), fc.nat(), (bytes, seed) => {
        assert.equal(crc32(bytes, seed), bytes.length === 0 ? seed : zlibCrc32(bytes, seed));
      }),
    );
  });

  it('does not depend on whether an empty array has memory', () => {
    const bare = new Uint8Array(new ArrayBuffer(0));
    const inHeap = new Uint8Array(0);
    assert.deepEqual([crc32(bare, 7), crc32(inHeap, 7)], [7, 7]);
  });

  it('of two byte strings follows from those of both, and that of the second from the rest', async () => {
    const bytes = fc.uint8Array({ maxLength: 300 });
    await fc.assert(
      fc.property(bytes, bytes, (first, second) => {
        const [a, b, both] = [crc32(first), crc32(second), crc32(Buffer.concat([first, second]))];
        assert.equal(joinedCrc32(a, b, second.length), both);
        assert.equal(joinedCrc32(a, both, second.length), b);
      }),
    );
    const long = Buffer.alloc(3_000_001, 7);
    assert.equal(joinedCrc32(crc32(long), crc32(long), long.length), crc32(Buffer.concat([long, long])));
  });
});
