/**
 * A leader settles transactions whose coordinator is gone; the participants are a double that only records the names of
 * the steps.
 */
import { strict as assert } from 'node:assert';
import { silentLogger } from '../../src/base/log.ts';
import type { OpenDecision } from '../../src/partition/records/open-transactions.ts';
import { tryAgain } from '../../src/resp/errors.ts';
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

/** Each step is added to `steps`. Those of the partition `unavailable` fail. */
function recoveryOver(steps: string[], unavailable = 0): Recovery {
  const host = {
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
    commandTimeoutMs: 1_000,
    log: silentLogger,
    stats: new TransactionStats(),
    leaders: {
      newMark: () => ({ group: 0, index: 0, sessionOrder: 1, client: '', wrote: () => undefined }),
      step: (group, command) => {
        steps.push(`${group} ${command.name}`);
        return Promise.resolve(group === unavailable ? tryAgain('no leader') : 1);
      },
    },
  };
  return new Recovery(host, () => true);
}

describe('the recovery of transactions', () => {
  it('tells participants of a decision only when it has committed: the next leader might abort', async () => {
    const steps: string[] = [];
    const recovery = recoveryOver(steps);
    const partition = { group: 1, nowMs: 0, preparedParticipants: [], openDecisions: [DECISION] };
    recovery.settleDue([{ ...partition, commitIndex: 4 }]);
    await drainPromises();
    assert.deepEqual(steps, []);
    recovery.settleDue([{ ...partition, commitIndex: 5 }]);
    await drainPromises();
    assert.deepEqual(steps, ['3 %TXRESOLVE', '4 %TXRESOLVE', '1 %TXFORGET']);
  });

  it('settles a transaction however many others wait for an unavailable partition', async () => {
    const steps: string[] = [];
    const recovery = recoveryOver(steps, 5);
    const stuck = Array.from({ length: 1_000 }, (_, i) => ({
      ...DECISION,
      id: { ...DECISION.id, counter: 100 + i },
      participants: [5],
    }));
    const openDecisions = [...stuck, DECISION];
    for (let round = 0; round < 10 && !steps.includes('1 %TXFORGET'); round++) {
      recovery.settleDue([{ group: 1, nowMs: 0, commitIndex: 5, preparedParticipants: [], openDecisions }]);
      await drainPromises();
    }
    assert.deepEqual(
      steps.filter((step) => !step.startsWith('5')),
      ['3 %TXRESOLVE', '4 %TXRESOLVE', '1 %TXFORGET'],
    );
  });
});
