import { strict as assert } from 'node:assert';
import calculateSlot from 'cluster-key-slot';
import * as fc from 'fast-check';
import { slotOfKey } from '../../src/base/slots.ts';

describe('hash slots', () => {
  it('are those of Redis Cluster', () => {
    assert.equal(slotOfKey('123456789'), 12_739);
    assert.equal(slotOfKey('{user1000}.following'), slotOfKey('{user1000}.followers'));
    // The specification's own example: an empty tag means that the whole key counts.
    assert.equal(slotOfKey('foo{}{bar}'), 8_363);
    assert.equal(slotOfKey('foo{{bar}}zap'), slotOfKey('{bar'));
  });

  it('equal those of the library that clients use, for any bytes without an empty tag', async () => {
    const keys = fc.oneof(
      fc.uint8Array({ maxLength: 40 }),
      fc.string({ maxLength: 20 }).map((text) => Buffer.from(`a{${text}}b`)),
    );
    await fc.assert(
      fc.property(keys, (bytes) => {
        const key = Buffer.from(bytes);
        fc.pre(!key.includes('{}'));
        assert.equal(slotOfKey(key.toString('latin1')), calculateSlot(key));
      }),
    );
  });
});

describe('the slot of a long key', () => {
  it('is the same as if it were computed bit by bit', () => {
    for (const length of [65_535, 65_536, 65_537, 200_001]) {
      const bytes = Buffer.from(Array.from({ length }, (_, i) => 128 + ((i * i) % 127)));
      let crc = 0;
      for (const byte of bytes) {
        crc ^= byte << 8;
        for (let bit = 0; bit < 8; bit++) crc = crc & 0x8000 ? (crc << 1) ^ 0x11021 : crc << 1;
      }
      const text = bytes.toString('latin1');
      for (const key of [text, `a{${text}}b`]) assert.equal(slotOfKey(key), crc % 16_384);
    }
  });
});
