/** Random changes of few keys in few slots, compared with the rule itself. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { encodeRecordKey } from '../../../src/storage/data/keys.ts';
import { inSlotOrder } from '../../../src/storage/data/slot-order.ts';

describe('changes in the order of slots', () => {
  it('rise by slot, and are the last change of each record', () => {
    const change = fc
      .tuple(fc.constantFrom(0, 1, 255, 256, 16_383), fc.constantFrom('a', 'b', 'c'))
      .map(([slot, key]) => ({ slot, key: encodeRecordKey(slot, 0, key), sealed: null, replaces: 0 }));
    fc.assert(
      fc.property(fc.array(change, { minLength: 32, maxLength: 200 }), (drawn) => {
        const changes = drawn.map((one, timestamp) => ({ ...one, timestamp }));
        const sorted = [...changes].sort((a, b) => a.slot - b.slot || a.timestamp - b.timestamp);
        const lastOfEach = new Map(sorted.map((one) => [one.key.toString('hex'), one]));
        assert.deepEqual(inSlotOrder(changes), [...lastOfEach.values()]);
      }),
      { numRuns: 50 },
    );
  });
});
