/**
 * Runs a cluster under faults for a time, and again for twice that time. Prints as JSON how many objects of each kind
 * each run has left. It needs a process of its own, because the objects of other tests would be counted too.
 */
import { queryObjects } from 'node:v8';
import { Alarm } from '../../src/base/time/alarm.ts';
import { WriteMark } from '../../src/cluster/work.ts';
import { KeepAlive } from '../../src/cluster/members/keep-alive.ts';
import { ClusterNode } from '../../src/cluster/node/cluster-node.ts';
import { SnapshotReception } from '../../src/cluster/snapshots/snapshot-reception.ts';
import { Job } from '../../src/partition/evaluate/job.ts';
import { LeaderState } from '../../src/partition/leader/leader-state.ts';
import { KeyLock, Participant } from '../../src/partition/records/key-locks.ts';
import { RequestLedger } from '../../src/partition/records/request-ledger.ts';
import { Replica } from '../../src/partition/replica/replica.ts';
import { ReplySlot } from '../../src/server/session/pending.ts';
import { Session } from '../../src/server/session/session.ts';
import { Channel } from '../../src/transport/channel.ts';
import { Attempt } from '../../src/txn/commit/attempt.ts';
import { TransactionView } from '../../src/txn/evaluation/transaction-view.ts';
import { TEST_SEED } from '../support/seed.ts';
import type { Plan, Profile } from './profile.ts';
import { runSeed } from './run.ts';
import { SIZES } from './sizes.ts';

const KINDS = [
  ...[ClusterNode, Replica, LeaderState, RequestLedger, Alarm, Channel, KeepAlive, SnapshotReception],
  ...[Session, WriteMark, Job, ReplySlot, KeyLock, Participant, Attempt, TransactionView],
];
const GROUPS = 3;
/** Each fault strikes once in a round, so that twice the rounds end twice as many leaderships and processes. */
const FAULTS = [
  'killLeader',
  'transfer',
  'isolateLeader',
  'reset',
  'resetClients',
  'cutClients',
  'pauseLeader',
  'absent',
];
const FAULT_GAP_MS = 600;
const ROUNDS = 2;
/** Long enough for the nodes to forget everything that they keep for a limited time, ms. */
const REST_MS = 60_000;

const PROFILE: Partial<Profile> = {
  ...SIZES['dense'],
  nodeCount: 3,
  partitions: GROUPS - 1,
  faults: FAULTS,
  workloads: ['counter', 'lock', 'append', 'watch', 'script', 'wait'],
  electionTimeoutMs: 200,
  heartbeatMs: 40,
  commandTimeoutMs: 500,
  logMemoryBytes: 60_000,
  checkpointIntervalMs: 1_000,
  clientCount: 3,
  isPinned: false,
};

export interface Residue {
  readonly violations: readonly string[];
  /** Live objects by the name of their class. */
  readonly counts: Record<string, number>;
  readonly groups: number;
}

async function residueAfter(rounds: number): Promise<Residue> {
  const plan: Plan = Array.from({ length: rounds * FAULTS.length }, (_, i) => ({
    atMs: (i + 1) * FAULT_GAP_MS,
    fault: FAULTS[i % FAULTS.length],
    seed: TEST_SEED + i,
  }));
  const counts: Record<string, number> = {};
  const { violations } = await runSeed(TEST_SEED, {
    adjust: (profile) => ({ ...profile, ...PROFILE, plan, faultTimeMs: (plan.length + 1) * FAULT_GAP_MS }),
    onEnd: async ({ network, clientHosts, scheduler }) => {
      for (const host of clientHosts) network.resetHost(host);
      await scheduler.run(REST_MS);
      for (const kind of KINDS) counts[kind.name] = queryObjects(kind, { format: 'count' });
    },
  });
  return { violations, counts, groups: GROUPS };
}

console.log(JSON.stringify([await residueAfter(ROUNDS), await residueAfter(2 * ROUNDS)]));
