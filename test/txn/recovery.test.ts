/**
 * A leader settles transactions whose coordinator is gone; the participants are a double that only records the names of
 * the steps.
 */
import { strict as assert } from 'node:assert';
import { silentLogger } from '../../src/base/log.ts';
import type { OpenDecision } from '../../src/partition/records/open-transactions.ts';
import { Recovery } from '../../src/txn/commit/recovery.ts';
import { TransactionStats } from '../../src/txn/transaction-stats.ts';
import { drainPromises } from '../doubles/stepping.ts';

const DECISION: OpenDecision = {
  id: { node: 2, epoch: 1, counter: 7 },
  timestamp: 99,
  participants: [3, 4],
  sinceMs: 0,
  index: 5,
};

describe('the recovery of transactions', () => {
  it('tells participants of a decision only when it has committed: the next leader might abort', async () => {
    const steps: string[] = [];
    const host = {
      clock: { monotonicMs: () => 0, wallMs: () => 0 },
      commandTimeoutMs: 1_000,
      log: silentLogger,
      stats: new TransactionStats(),
      leaders: {
        newMark: () => ({ group: 0, index: 0, sessionOrder: 1, client: '', wrote: () => undefined }),
        step: (group, command) => {
          steps.push(`${group} ${command.name}`);
          return Promise.resolve(1);
        },
      },
    };
    const recovery = new Recovery(host, () => true);
    const partition = { group: 1, nowMs: 0, preparedParticipants: [], openDecisions: [DECISION] };
    recovery.settleDue([{ ...partition, commitIndex: 4 }]);
    await drainPromises();
    assert.deepEqual(steps, []);
    recovery.settleDue([{ ...partition, commitIndex: 5 }]);
    await drainPromises();
    assert.deepEqual(steps, ['3 %TXRESOLVE', '4 %TXRESOLVE', '1 %TXFORGET']);
  });
});
