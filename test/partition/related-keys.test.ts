import { strict as assert } from 'node:assert';
import fc from 'fast-check';
import { slotOfKey, tagOfSlot } from '../../src/base/slots.ts';
import { RelatedKeys } from '../../src/partition/evaluate/related-keys.ts';

const SLOT_MAX = 30;

describe('the keys that requests use together', () => {
  it('forbid exactly the splits that would separate the keys of a request', () => {
    const keys = fc.array(fc.nat(SLOT_MAX).map(tagOfSlot), { maxLength: 3 });
    fc.assert(
      fc.property(fc.array(fc.record({ keys, isRecording: fc.boolean() }), { maxLength: 5 }), (requests) => {
        const related = new RelatedKeys();
        for (const request of requests) {
          related.begin(request.isRecording);
          for (const key of request.keys) related.note(key);
        }
        const recorded = requests.filter(({ isRecording }) => isRecording).map((one) => one.keys.map(slotOfKey));
        const separates = (at) => recorded.some((slots) => Math.min(...slots) < at && at <= Math.max(...slots));
        for (let at = 1; at <= SLOT_MAX; at++) {
          let [first, last] = [at - 1, at];
          while (separates(first)) first--;
          while (separates(last + 1)) last++;
          assert.deepEqual(related.spanAcross(at), separates(at) ? { first, last } : null);
        }
      }),
    );
  });
});
