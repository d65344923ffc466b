/** Bugs in leaders, in nodes that send them requests, and in the partition's time. */
import { SuspendWatch } from '../../../src/base/suspend-watch.ts';
import { Forwarder } from '../../../src/cluster/requests/forwarder.ts';
import { Router } from '../../../src/cluster/requests/router.ts';
import { Route } from '../../../src/cluster/route.ts';
import { EvaluationView } from '../../../src/partition/evaluate/evaluation-view.ts';
import { Job } from '../../../src/partition/evaluate/job.ts';
import { ResidentTable } from '../../../src/partition/evaluate/cache/resident.ts';
import type { ResidentKey } from '../../../src/partition/evaluate/cache/resident-key.ts';
import { Lease } from '../../../src/partition/leader/lease.ts';
import { ReadRounds } from '../../../src/partition/leader/read-rounds.ts';
import { LeaderTime } from '../../../src/partition/leader/leader-time.ts';
import { LeaderState } from '../../../src/partition/leader/leader-state.ts';
import { RequestRunner } from '../../../src/partition/leader/request-runner.ts';
import { PartitionTime } from '../../../src/partition/partition-time.ts';
import { IndexedNames } from '../../../src/partition/records/indexed-names.ts';
import { RequestLedger } from '../../../src/partition/records/request-ledger.ts';
import { Applier } from '../../../src/partition/replica/applier.ts';
import { LeaderContext } from '../../../src/partition/replica/leader-context.ts';
import { Replica } from '../../../src/partition/replica/replica.ts';
import { RaftCore } from '../../../src/raft/core.ts';
import { NAMESPACE_COUNT } from '../../../src/values/value.ts';
import { aimed, counting, type PlantedBug, suspended, stale } from './bug.ts';
import { all, getter, method, type Undo } from './patch.ts';

/** Calls `enter` and `leave` around methods of a replica, with the replica. */
function withinReplica(enter: (replica: Replica) => void, leave: () => void, names: readonly (keyof Replica)[]): Undo {
  const undos = names.map((name) =>
    method(Replica.prototype, name, (original) => {
      const call = original as unknown as (this: Replica, ...parameters: unknown[]) => unknown;
      const wrapped = function (this: Replica, ...parameters: unknown[]): unknown {
        enter(this);
        try {
          return call.apply(this, parameters);
        } finally {
          leave();
        }
      };
      return wrapped;
    }),
  );
  return all(...undos);
}

function keepsResidents(): Undo {
  const kept = new WeakMap<Replica, ResidentKey[]>();
  let replica: Replica | null = null;
  let isEnding = false;
  return all(
    withinReplica((entered) => {
      replica = entered;
    }, () => {
      replica = null;
    }, ['handleReady', 'applied', 'runDue']),
    method(LeaderState.prototype, 'end', (end) => {
      return function (this: LeaderState) {
        isEnding = true;
        const jobs = end.call(this);
        isEnding = false;
        return jobs;
      };
    }),
    method(ResidentTable.prototype, 'clear', (clear) => {
      return function (this: ResidentTable) {
        const keys: ResidentKey[] = [];
        for (let namespace = 0; namespace < NAMESPACE_COUNT; namespace++) keys.push(...this.keysOf(namespace));
        if (isEnding && replica !== null) kept.set(replica, keys);
        clear.call(this);
      };
    }),
    method(EvaluationView.prototype, 'reset', (reset) => {
      return function (this: EvaluationView, state) {
        reset.call(this, state);
        for (const old of (replica === null ? undefined : kept.get(replica)) ?? []) {
          const { value, expiresAtMs, version } = old;
          Object.assign(this.residents.add(old.namespace, old.key), { value, expiresAtMs, version });
        }
      };
    }),
  );
}

function readsTheMiddle(): Undo {
  const states = new WeakMap<RequestRunner, LeaderState>();
  return all(
    method(LeaderState.prototype, 'nextSlice', (nextSlice) => {
      return function (this: LeaderState) {
        states.set(this.requests, this);
        nextSlice.call(this);
      };
    }),
    method(RequestRunner.prototype, 'submit', (submit) => {
      return function (this: RequestRunner, job) {
        const state = states.get(this);
        const key = job.call?.command.name === 'GET' ? job.call.argv[1]?.toString('latin1') : undefined;
        const value = state?.isOpen === true && key !== undefined ? state.view.residents.get(0, key)?.value : undefined;
        if (typeof value === 'string') job.owner.complete(job, value, 0);
        else submit.call(this, job);
      };
    }),
  );
}

function keepsTheMiddle(): Undo {
  let isInterrupted = false;
  return all(
    method(LeaderState.prototype, 'interrupt', (interrupt) => {
      return function (this: LeaderState) {
        isInterrupted = true;
        interrupt.call(this);
        isInterrupted = false;
      };
    }),
    method(EvaluationView.prototype, 'undoAll', (undoAll) => {
      return function (this: EvaluationView) {
        if (!isInterrupted) undoAll.call(this);
      };
    }),
  );
}

function servesTooEarly(): Undo {
  let isInTurn = false;
  return all(
    withinReplica(() => {
      isInTurn = true;
    }, () => {
      isInTurn = false;
    }, ['handleReady']),
    getter(Applier.prototype, 'index', (index) => {
      return function (this: object) {
        return isInTurn ? Number.MAX_SAFE_INTEGER : index.call(this);
      };
    }),
  );
}

export const PARTITION_BUGS: readonly PlantedBug[] = [
  {
    name: 'a write is answered before it has committed',
    plant: () =>
      method(LeaderState.prototype, 'closeBatch', (closeBatch) => {
        return function (this: LeaderState) {
          const { index } = this.batch;
          closeBatch.call(this);
          if (index > 0) this.answers.committed(index);
        };
      }),
    options: aimed({ ...counting, faults: ['killLeader', 'isolateLeader'] }),
    caughtBy: ['counter', 'register'],
  },
  {
    name: 'a repeated request is not looked for in the log',
    plant: () => method(LeaderContext.prototype, 'fillLedger', () => () => undefined),
    options: aimed({ ...counting, faults: ['killLeader', 'transfer', 'isolateLeader', 'reset'], faultGapMs: 500 }),
    caughtBy: 'raft',
  },
  {
    name: 'a leader keeps its resident objects when it steps down',
    plant: keepsResidents,
    options: aimed({ ...counting, faults: ['transfer', 'isolateLeader'], residentBytes: 0 }),
    caughtBy: 'memory',
  },
  {
    name: 'a leader serves before an entry of its own term is applied',
    plant: servesTooEarly,
    options: aimed({ ...counting, faults: ['killLeader', 'transfer'], storeMs: { min: 0, max: 40 } }),
    caughtBy: ['counter', 'register'],
  },
  {
    name: 'a lease never ends',
    plant: () =>
      getter(LeaderContext.prototype, 'isLeaseValid', () => {
        return function (this: object) {
          return this instanceof LeaderContext && this.core.role === 'leader';
        };
      }),
    options: aimed({ ...stale, readConsistency: 'lease' }),
    caughtBy: 'counter',
  },
  {
    name: 'reads are answered without a confirmation of leadership',
    plant: () => method(ReadRounds.prototype, 'add', () => ReadRounds.prototype.addConfirmed),
    options: aimed({ ...stale, readConsistency: 'quorum' }),
    caughtBy: 'counter',
  },
  {
    name: 'the support of one voter is enough in a partition of five',
    plant: () => method(RaftCore.prototype, 'isQuorumWith', () => () => true),
    options: aimed({
      ...stale,
      readConsistency: 'quorum',
      nodeCount: 5,
      replicationFactor: 5,
      readChance: 0.9,
      isPinned: true,
    }),
    caughtBy: 'counter',
  },
  {
    name: 'reads are answered before what they saw has committed',
    plant: () =>
      method(ReadRounds.prototype, 'release', (release) => {
        return function (this: ReadRounds, _commitIndex, complete) {
          release.call(this, Number.MAX_SAFE_INTEGER, complete);
        };
      }),
    options: aimed({
      ...counting,
      readConsistency: 'lease',
      faults: ['isolateLeader'],
      faultGapMs: 3_000,
      faultTimeMs: 12_000,
      electionTimeoutMs: 1_000,
      heartbeatMs: 100,
      commandTimeoutMs: 5_000,
      latencyMs: { min: 0.5, max: 3 },
      lateChance: 0,
      diskMs: { min: 0.1, max: 2 },
      workloads: ['counter'],
      isPinned: true,
      clientCount: 8,
      thinkMs: 5,
      readChance: 0.8,
    }),
    caughtBy: 'counter',
  },
  {
    name: 'a write whose outcome is unknown is said to have failed',
    plant: () => getter(Job.prototype, 'mayWrite', () => () => false),
    options: aimed({ ...counting, faults: ['isolateLeader', 'killLeader', 'pauseLeader'], commandTimeoutMs: 500 }),
    caughtBy: 'register',
  },
  {
    name: 'requests that are sent again lose their order',
    plant: () =>
      method(Route.prototype, 'takeHeld', () => {
        return function (this: Route) {
          return this.held.splice(0).reverse();
        };
      }),
    options: aimed({ ...counting, workloads: ['counter'], faults: ['killLeader', 'transfer'], faultGapMs: 500 }),
    caughtBy: 'counter',
  },
  {
    name: 'time is taken from the wall clock',
    options: {
      ...aimed({ workloads: ['lock', 'expiry'], faults: ['stepClock'], clientCount: 4, thinkMs: 20, wallOffsetMs: 0 }),
      hasOnlyWallClock: true,
    },
    caughtBy: 'punctuality',
  },
  {
    name: 'a lease does not end while its leader is suspended',
    plant: () =>
      method(Lease.prototype, 'isValid', () => {
        return function (this: Lease, clock) {
          return clock.monotonicMs() < this.untilMs;
        };
      }),
    options: aimed({ ...suspended, readConsistency: 'lease', workloads: ['register', 'counter'] }),
    caughtBy: 'counter',
  },
  {
    name: 'a node that was suspended repeats what leaders have forgotten',
    plant: () => method(SuspendWatch.prototype, 'wasSuspended', () => () => false),
    options: aimed({ ...suspended, workloads: ['counter'] }),
    caughtBy: 'raft',
  },
  {
    name: 'times of the wall clock are taken for those of the partition',
    plant: () => getter(LeaderTime.prototype, 'wallAheadMs', () => () => 0),
    options: aimed({ ...suspended, nodeCount: 1, replicationFactor: 1, workloads: ['expiry'] }),
    caughtBy: 'expiry',
  },
  {
    name: 'a clock runs too fast for those who wait for its end',
    plant: () => {
      const starts = new WeakMap<PartitionTime, number>();
      return method(PartitionTime.prototype, 'now', (now) => {
        return function (this: PartitionTime) {
          const reading = now.call(this);
          const start = starts.get(this) ?? reading;
          starts.set(this, start);
          return start + Math.floor((reading - start) * 1.4);
        };
      });
    },
    options: aimed({ workloads: ['expiry', 'lock'], faults: ['transfer'], clientCount: 4, thinkMs: 20, drift: 0 }),
    caughtBy: 'lock',
  },
  {
    name: "a new leader does not take over its predecessor's time",
    plant: () =>
      all(
        method(PartitionTime.prototype, 'heard', () => () => undefined),
        method(PartitionTime.prototype, 'logged', () => () => undefined),
      ),
    options: aimed({
      workloads: ['expiry', 'lock'],
      faults: ['transfer', 'isolateLeader'],
      faultGapMs: 700,
      clientCount: 4,
      thinkMs: 20,
      drift: 0,
      wallOffsetMs: 4_000,
    }),
    caughtBy: ['expiry', 'lock'],
  },
  {
    name: 'memory lets go what the store does not hold yet',
    plant: () =>
      method(ResidentTable.prototype, 'unload', (unload) => {
        return function (this: ResidentTable, _appliedIndex, stepsMax) {
          return unload.call(this, Number.MAX_SAFE_INTEGER, stepsMax);
        };
      }),
    options: aimed({ ...counting, faults: ['transfer'], residentBytes: 1, storeMs: { min: 0, max: 40 } }),
    caughtBy: 'counter',
  },
  {
    name: 'a watched key is taken for unchanged',
    plant: () => method(EvaluationView.prototype, 'isUnchanged', () => () => true),
    options: aimed({ workloads: ['transaction'], faults: ['transfer'], clientCount: 4, thinkMs: 20 }),
    caughtBy: 'transaction',
  },
  {
    name: 'request ids are used again after a restart',
    options: {
      ...aimed({ ...counting, faults: ['kill', 'killLeader'], faultGapMs: 500 }),
      hasOneBootRandom: true,
    },
    caughtBy: 'raft',
  },
  {
    name: 'a repeated request gets the answer of another',
    plant: () =>
      method(RequestLedger.prototype, 'find', (find) => {
        return function (this: RequestLedger, id) {
          return find.call(this, id) ?? find.call(this, { ...id, counter: id.counter - 1 });
        };
      }),
    options: aimed({ ...counting, faults: ['killLeader', 'transfer', 'isolateLeader', 'reset'], faultGapMs: 500 }),
    caughtBy: ['counter', 'register'],
  },
  {
    name: 'a forwarded request is taken twice',
    plant: () =>
      method(Forwarder.prototype, 'received', (received) => {
        return function (this: Forwarder, from, payload) {
          const copy = Buffer.from(payload);
          received.call(this, from, payload);
          received.call(this, from, copy);
        };
      }),
    options: aimed({ ...counting, faults: ['transfer'] }),
    caughtBy: 'raft',
  },
  {
    name: 'nobody is told who leads',
    plant: () => method(Router.prototype, 'leaderServes', () => () => undefined),
    options: aimed({ ...counting, faults: ['transfer'] }),
    caughtBy: 'progress',
  },
  {
    name: 'a request that a former leader gives back is forgotten',
    plant: () => method(Router.prototype, 'retry', () => () => undefined),
    options: aimed({ ...counting, faults: ['transfer', 'isolateLeader'], faultGapMs: 500, commandTimeoutMs: 5_000 }),
    caughtBy: 'progress',
  },
  {
    name: 'a request sees what an evaluation that spans turns has changed so far',
    plant: readsTheMiddle,
    options: aimed({ workloads: ['long'], faults: ['transfer'], clientCount: 4, thinkMs: 5, partitions: 1 }),
    caughtBy: 'long',
  },
  {
    name: 'what an evaluation that spans turns has changed stays when leadership is handed over in its middle',
    plant: keepsTheMiddle,
    options: aimed({
      workloads: ['long'],
      faults: ['transfer'],
      faultGapMs: 300,
      clientCount: 4,
      thinkMs: 5,
      partitions: 1,
    }),
    caughtBy: 'long',
  },
  {
    name: 'a list of names misses the keys that are created later',
    plant: () =>
      method(IndexedNames.prototype, 'of', (of) => {
        const lists = new WeakMap<IndexedNames, Map<string, readonly string[] | null>>();
        return function* (this: IndexedNames, query) {
          const known = lists.get(this) ?? new Map<string, readonly string[] | null>();
          const name = JSON.stringify(query);
          lists.set(this, known.set(name, known.get(name) ?? (yield* of.call(this, query))));
          return known.get(name) ?? null;
        };
      }),
    options: aimed({ workloads: ['scan'], faults: ['transfer'], faultTimeMs: 3_000, thinkMs: 20 }),
    caughtBy: 'scan',
  },
];
