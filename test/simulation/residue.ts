/**
 * One long run in a process of its own. Prints its result as JSON, with the objects that should not be in the heap any
 * more. After other tests in the same process, their objects would be counted too, and counting would take longer.
 */
import { queryObjects } from 'node:v8';
import { Alarm } from '../../src/base/alarm.ts';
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
import { Attempt } from '../../src/txn/attempt.ts';
import { TransactionView } from '../../src/txn/transaction-view.ts';
import type { Profile } from './profile.ts';
import { runSeed } from './run.ts';
import { SIZES } from './sizes.ts';

const NODES = 3;
const GROUPS = 5;
const SEED = 5;

const LONG: Partial<Profile> = {
  ...SIZES['dense'],
  nodeCount: NODES,
  initialMemberCount: 0,
  partitions: GROUPS - 1,
  faultTimeMs: 18_000,
  faults: ['killLeader', 'transfer', 'isolateLeader', 'reset', 'resetClients', 'cutClients', 'pauseLeader', 'absent'],
  workloads: ['counter', 'lock', 'append', 'watch', 'script', 'wait'],
  faultGapMs: 700,
  commandTimeoutMs: 500,
  logMemoryBytes: 60_000,
  checkpointIntervalMs: 1_000,
  clientCount: 3,
  isPinned: false,
};

export interface Residue {
  readonly violations: readonly string[];
  /** Kinds with more objects than expected. */
  readonly left: readonly string[];
  readonly groups: number;
  readonly leaderships: number;
  /** Number of successful requests. */
  readonly ok: number;
}

type Kind = abstract new (...parameters: never[]) => object;

const LINKS = NODES * (NODES - 1);

/** Maximum number of objects, by kind, for this number of connected clients. */
function bounds(clients: number): readonly (readonly [kind: Kind, most: number])[] {
  return [
    [ClusterNode, NODES],
    [Replica, NODES * GROUPS],
    // One for each present leadership.
    [LeaderState, GROUPS],
    [RequestLedger, GROUPS],
    // The engine's, the node's, the data bound's, and one for each of the nine kinds of calls to peers.
    [Alarm, NODES * 12],
    [Channel, LINKS],
    [KeepAlive, 0],
    [SnapshotReception, 0],
    // A leader state may keep the last job that it checked, with its session.
    [Session, clients + GROUPS],
    // Each session has one for its next request.
    [WriteMark, clients + GROUPS],
    [Job, GROUPS],
    [ReplySlot, clients],
    [KeyLock, 0],
    [Participant, 0],
    [Attempt, 0],
    [TransactionView, NODES],
  ];
}

// Prototypes of subclasses are counted as objects of the class.
const before = new Map(bounds(0).map(([kind]) => [kind, queryObjects(kind, { format: 'count' })]));
const countOf = (kind: Kind): number => queryObjects(kind, { format: 'count' }) - (before.get(kind) ?? 0);
const left: string[] = [];
const { violations, marks } = await runSeed(SEED, {
  adjust: (profile) => ({ ...profile, ...LONG }),
  onEnd: ({ network }) => {
    // A connection has two ends. Between nodes each end has a channel, and one link may be down at the moment.
    const clients = (network.size - countOf(Channel)) / 2;
    for (const [kind, most] of bounds(clients)) {
      const count = countOf(kind);
      if (count > most) left.push(`${count} of ${kind.name}, at most ${most} have a reason`);
    }
  },
});
const seen: Residue = {
  violations,
  left,
  groups: GROUPS,
  leaderships: marks.get('leaderships') ?? 0,
  ok: marks.get('ok') ?? 0,
};
console.log(JSON.stringify(seen));
