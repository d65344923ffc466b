/** Bugs in the batches of transactions that contend for keys. */
import { ForwardedTransactions } from '../../../src/cluster/requests/transactions/forwarded-transactions.ts';
import { LocalParticipants } from '../../../src/partition/evaluate/local-participants.ts';
import { Attempt } from '../../../src/txn/commit/attempt.ts';
import { Committer } from '../../../src/txn/commit/committer.ts';
import { TransactionView } from '../../../src/txn/evaluation/transaction-view.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const jobs = {
  workloads: ['jobs'] as const,
  partitions: 8,
  clientCount: 4,
  thinkMs: 20,
  faultTimeMs: 3_000,
};
const crowded = aimed({ ...jobs, faults: ['transfer'] });
/** Links break while commits wait for slow disks, so forwarded requests are repeated. */
const resets = aimed({ ...jobs, faults: ['reset'], faultGapMs: 300, diskMs: { min: 20, max: 60 } });

export const TRANSACTION_BATCH_BUGS: readonly PlantedBug[] = [
  {
    name: 'a member of a batch does not see the changes of those before it',
    plant: () =>
      method(TransactionView.prototype, 'next', (next) => {
        return function (this: TransactionView, protocol) {
          next.call(this, protocol);
          if (this.isShared) this.writes.clear();
        };
      }),
    options: crowded,
    caughtBy: 'jobs',
  },
  {
    name: 'the answer to a forwarded request is not logged with the decision',
    plant: () => method(LocalParticipants.prototype, 'record', () => () => undefined),
    options: resets,
    caughtBy: 'jobs',
  },
  {
    name: 'the anchor commits a forwarded request in a later term',
    plant: () =>
      method(Committer.prototype, 'commit', (commit) => {
        return function (this: Committer, attempt, { forwarded, ...changes }) {
          if (forwarded === undefined) return commit.call(this, attempt, changes);
          attempt.participant(forwarded.group).term = 0;
          return commit.call(this, attempt, { ...changes, forwarded: { ...forwarded, term: 0 } });
        };
      }),
    options: aimed({ ...jobs, faults: ['transfer'], faultGapMs: 100 }),
    caughtBy: 'jobs',
  },
  {
    name: 'a transaction commits at another timestamp than the revision that it has returned',
    plant: () =>
      method(Committer.prototype, 'commit', (commit) => {
        return function (this: Committer, attempt, changes) {
          return commit.call(this, attempt, { ...changes, at: undefined });
        };
      }),
    options: aimed({ ...jobs, workloads: ['past'], faults: ['transfer'], retentionMs: 3_000 }),
    caughtBy: 'past',
  },
  {
    name: 'the repetition of a forwarded request does not wait for the first copy',
    plant: () =>
      method(ForwardedTransactions.prototype, 'take', (take) => {
        return function (this: ForwardedTransactions, job, ...rest) {
          return !job.isRetry && take.call(this, job, ...rest);
        };
      }),
    options: resets,
    caughtBy: 'jobs',
  },
  {
    name: 'a batch of independent requests commits after it was abandoned',
    plant: () => method(Attempt.prototype, 'conclude', () => () => true),
    options: aimed({
      ...jobs,
      workloads: ['ownKeys'],
      faults: ['transfer'],
      commandTimeoutMs: 200,
      diskMs: { min: 1, max: 30 },
    }),
    caughtBy: 'ownKeys',
  },
];
