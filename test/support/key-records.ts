/** The product encodes key records into the open batch. Tests need them on their own. */
import assert from 'node:assert/strict';
import { encodedSize, encodeKeyRecordInto } from '../../src/values/codec.ts';
import { NO_MARK } from '../../src/values/lock-marks.ts';

export function encodeKeyRecord(value, expiresAtMs, lockMark = NO_MARK) {
  const bytes = new Uint8Array(encodedSize(value, expiresAtMs, lockMark));
  assert.equal(encodeKeyRecordInto(bytes, 0, { value, expiresAtMs, lockMark }), bytes.length);
  return bytes;
}
