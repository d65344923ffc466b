import { strict as assert } from 'node:assert';
import { type CacheState, checkEviction } from './eviction.ts';

const FULL: CacheState = { limitBytes: 1_000, heldBytes: 950, reportedBytes: 950, writtenBytes: 5_000, lostLocks: [] };
const holding = (bytes: number): CacheState => ({ ...FULL, heldBytes: bytes, reportedBytes: bytes });

describe('the checker of eviction', () => {
  it('accepts a full cache, and one that has kept all that was written', () => {
    assert.deepEqual(checkEviction(FULL), []);
    assert.deepEqual(checkEviction({ ...holding(100), writtenBytes: 100 }), []);
  });

  it('finds too much data, too little, a wrong size and a lost lock', () => {
    assert.match(checkEviction(holding(1_001)).join(), /more than the bound/);
    assert.match(checkEviction(holding(300)).join(), /only 300 of 5000/);
    assert.match(checkEviction({ ...FULL, reportedBytes: 900 }).join(), /INFO reports 900/);
    assert.match(checkEviction({ ...FULL, lostLocks: ['a'] }).join(), /lock a was evicted/);
  });
});
