import assert from 'node:assert/strict';
import { CommittedEntries } from '../../src/partition/replica/committed-entries.ts';
import { ENTRY_TYPES } from '../../src/raft/types.ts';

describe('committed entries', () => {
  it('are applied without a pause if they begin a term or change the membership', () => {
    const prioritized = [];
    const applier = { index: 0, enqueue: () => undefined, prioritizeUpTo: (index) => prioritized.push(index) };
    const entries = new CommittedEntries(null, applier, { committed: () => undefined });
    entries.take({ index: 1, type: ENTRY_TYPES.normal, data: Buffer.alloc(0) }, null);
    entries.take({ index: 2, type: ENTRY_TYPES.normal, data: Buffer.alloc(32) }, null);
    entries.take({ index: 3, type: ENTRY_TYPES.confChange, data: Buffer.alloc(32) }, null);
    assert.deepEqual(prioritized, [1, 3]);
  });
});
