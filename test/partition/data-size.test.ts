import { strict as assert } from 'node:assert';
import { anyOfPatterns } from '../../src/commands/locks/lock-keys.ts';
import { DataSize } from '../../src/partition/evaluate/data-size.ts';
import { markOf } from '../../src/values/lock-marks.ts';

describe('the size of the data', () => {
  // Each write that is counted makes eviction search again after it has found nothing.
  it('counts only the writes that leave a key which may be evicted', () => {
    const countOf = (lockKeys, key, hasHint, value = 'owner') => {
      const size = new DataSize({ lockKeys, changed: () => undefined, flushed: () => undefined });
      size.add({ namespace: 0, key, value, expiresAtMs: 1, lockMark: markOf(hasHint, null) });
      return size.writeCount;
    };
    assert.deepEqual([countOf(null, 'a', true), countOf(null, 'a', false)], [0, 1]);
    const lockKeys = anyOfPatterns('locks:*');
    assert.deepEqual([countOf(lockKeys, 'locks:a', false), countOf(lockKeys, 'a', true)], [0, 1]);
    const rateLimit = '1700000000000+0/1';
    assert.deepEqual([countOf(lockKeys, 'a', true, rateLimit), countOf(lockKeys, 'a', false, rateLimit)], [0, 1]);
  });
});
