/**
 * A coordinator receives answers that no partition would send: the client gets an error, and the node never ends.
 */
import { strict as assert } from 'node:assert';
import { encode } from '../../src/base/schema.ts';
import { FETCHED } from '../../src/partition/records/transaction-messages.ts';
import { ReplyError } from '../../src/resp/reply.ts';
import { fetchedOf } from '../../src/txn/step-replies.ts';

const objects = [{ version: 1, object: null }];
const granted = encode(FETCHED, { hasObjects: true, term: 1, closed: 0, settled: 0, nowMs: 1, wallMs: 1, objects });
const refused = encode(FETCHED, {
  hasObjects: false,
  term: 1,
  closed: 0,
  settled: 0,
  nowMs: 1,
  wallMs: 1,
  objects: [],
});

describe('the answer of a partition', () => {
  it('is an object for each key', () => {
    assert.deepEqual(fetchedOf(granted, 1, false).objects, objects);
    assert.throws(() => fetchedOf(granted, 2, false), ReplyError);
    assert.throws(() => fetchedOf(granted.subarray(1), 1, false), ReplyError);
    assert.throws(() => fetchedOf(null, 1, false), ReplyError);
  });

  it('can be refused only where a key can be taken', () => {
    assert.equal(fetchedOf(refused, 1, true).hasObjects, false);
    assert.throws(() => fetchedOf(refused, 1, false), ReplyError);
  });
});
