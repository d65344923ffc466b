import assert from 'node:assert/strict';
import { dataCommandsByName } from '../../src/commands/index.ts';
import { Member } from '../../src/txn/batch/member.ts';

describe('a cross-partition request whose time is up', () => {
  it('goes on waiting while any partition makes progress, but only if it needs all keys', () => {
    const deadlineOf = (name: string, retry: string): number => {
      let nowMs = 0;
      const host = {
        clock: { monotonicMs: () => nowMs },
        commandTimeoutMs: 5_000,
        distances: { nearestMs: 0 },
        partitions: { groups: [1, 2], groupOf: () => 1, lastProgressMs: (group) => (group === 2 ? 4_000 : 0) },
      };
      const call = { command: dataCommandsByName.get(name), argv: [] };
      const member = new Member({ call, transaction: null, deadlineMs: 5_000 }, [{ namespace: 0, key: 'a' }], host);
      member.retry(retry);
      nowMs = 5_000;
      member.allowForProgress(host);
      return member.request.deadlineMs;
    };
    const deadlines = [
      deadlineOf('MSET', 'conflict'),
      deadlineOf('MSET', 'all keys'),
      deadlineOf('FLUSHDB', 'conflict'),
    ];
    assert.deepEqual(deadlines, [5_000, 9_000, 9_000]);
  });
});
