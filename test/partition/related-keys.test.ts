import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { slotOfKey, tagOfSlot } from '../../src/base/slots.ts';
import { spanAcross } from '../../src/cluster/rebalancing/relation-table.ts';
import { RelatedKeys } from '../../src/partition/evaluate/relations/related-keys.ts';
import { TRANSACTION_NAMESPACE } from '../../src/values/value.ts';

const SLOT_MAX = 30;
const ALL = { slots: { first: 0, last: 16_383 } };

function spansOf(...requests: readonly (readonly string[])[]) {
  const related = new RelatedKeys(ALL);
  for (const keys of requests) {
    related.begin(true);
    for (const key of keys) related.note(0, key);
  }
  return related.take();
}

describe('the keys that requests use together', () => {
  it('forbid exactly the splits that would separate the keys of a request within the partition', async () => {
    const slots = fc.array(fc.nat(SLOT_MAX + 5), { maxLength: 7 });
    await fc.assert(
      fc.property(fc.array(fc.record({ slots, isRecording: fc.boolean() }), { maxLength: 5 }), (requests) => {
        const related = new RelatedKeys({ slots: { first: 0, last: SLOT_MAX } });
        for (const [i, request] of requests.entries()) {
          related.begin(request.isRecording);
          for (const slot of request.slots) related.note(0, `${'abcde'[i]}:{${tagOfSlot(slot)}}`);
          related.note(TRANSACTION_NAMESPACE, tagOfSlot(0));
        }
        const spans = related.take();
        const recorded = requests
          .filter(({ isRecording }) => isRecording)
          .map((one) => one.slots.filter((slot) => slot <= SLOT_MAX));
        const separates = (at) => recorded.some((slots) => Math.min(...slots) < at && at <= Math.max(...slots));
        for (let at = 1; at <= SLOT_MAX; at++) {
          let [first, last] = [at - 1, at];
          while (separates(first)) first--;
          while (separates(last + 1)) last++;
          assert.deepEqual(spanAcross(spans, at), separates(at) ? { first, last } : null);
        }
        assert.deepEqual(related.take(), []);
      }),
    );
  });

  it('are named by their common prefixes, unless they share a hash tag', () => {
    const spans = spansOf(['bull:mail:wait', 'bull:mail:17'], ['k1', 'k2', 'queues'], ['{a}:1', '{a}:2']);
    assert.deepEqual(
      spans.map(({ prefix }) => prefix),
      ['bull:mail:', 'k', 'queues'],
    );
  });

  it('take bounded memory, and lose no request to the bound', () => {
    const stems = Array.from({ length: 500 }, (_, i) => String(i).replace(/\d/g, (digit) => 'abcdefghij'[digit]));
    const requests = stems.map((stem) => [1, 2].map((n) => `${stem.padEnd(200, 'x')}${n}`));
    const spans = spansOf(...requests);
    assert.ok(JSON.stringify(spans).length < 5_000);
    for (const keys of requests)
      assert.ok(spans.some(({ first, last }) => keys.map(slotOfKey).every((slot) => first <= slot && slot <= last)));
  });
});
