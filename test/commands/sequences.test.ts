import assert from 'node:assert/strict';
import { ONCE_NAMESPACE, SEQUENCE_NAMESPACE } from '../../src/values/value.ts';
import { decodeKeyRecord } from '../../src/values/codec.ts';
import { encodeKeyRecord } from '../support/key-records.ts';
import { Client } from './client.ts';
import { goldenSuite } from './golden-suite.ts';

describe('sequences commands', () => {
  goldenSuite('sequences');

  it('store an id and an incarnation in these bytes', () => {
    const client = new Client();
    const { view } = client;
    view.random.u32 = () => 9;
    client.line('KAHUNA.SEQ CREATE {0}s');
    client.line('KAHUNA.SEQ RESERVE {0}s 3 IDEMPOTENCY id');
    assert.equal(view.find(ONCE_NAMESPACE, '{0}2  s4 {0}sid').value, '9 3 1 3');
    const { value } = view.find(SEQUENCE_NAMESPACE, '{0}s');
    const bytes = Buffer.from(encodeKeyRecord(value, 0));
    assert.equal(bytes.toString('hex', 26, 43), '0809000000000000000200000000000000');
    assert.deepEqual(decodeKeyRecord(bytes).value, value);
  });
});
