import { strict as assert } from 'node:assert';
import { WriteSet } from '../../src/partition/evaluate/overlay/write-set.ts';
import { HeldWrites } from '../../src/txn/evaluation/held-writes.ts';

const NAME = { namespace: 0, key: 'k' };
const object = (value) => ({ value, expiresAtMs: 0 });

describe('the memory of the writes of a request over several partitions', () => {
  it('omits only the largest change, which may be staged', () => {
    const writes = new WriteSet();
    const held = new HeldWrites(writes);
    const kilobytes = [100, 900, 200, 900].map((size) => {
      writes.set(0, 'k', { object: object('x'.repeat(1_000 * size)), forgetsPast: false, elements: null });
      return Math.floor(held.bytesSoFar() / 1_000);
    });
    assert.deepEqual(kilobytes, [0, 100, 300, 1_200]);
  });

  it('is not measured again for a change that shares the elements of the previous one', () => {
    const writes = new WriteSet();
    const elements = new Map([['field', 'value']]);
    writes.extend(NAME, { object: object(''), forgetsPast: false, elements });
    elements[Symbol.iterator] = () => assert.fail('the elements were visited');
    writes.extend(NAME, { object: object(''), forgetsPast: false, elements });
    assert.equal(writes.bytes, 'fieldvalue'.length);
  });
});
