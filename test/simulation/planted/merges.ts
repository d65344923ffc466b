/** Bugs in how two partitions are merged. */
import { NodeReplicas } from '../../../src/cluster/node/node-replicas.ts';
import { LeaderState } from '../../../src/partition/leader/leader-state.ts';
import { NO_ANSWERS } from '../../../src/partition/records/carried-answers.ts';
import { Engine } from '../../../src/partition/replica/engine.ts';
import { LogWindow } from '../../../src/partition/replica/log-window.ts';
import { aimed, counting, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const merging = {
  ...counting,
  faults: ['merge'] as const,
  partitions: 4,
  faultTimeMs: 5_000,
  faultGapMs: 200,
  commandTimeoutMs: 5_000,
  drift: 0,
  wallOffsetMs: 0,
  latencyMs: { min: 1, max: 5 },
  diskMs: { min: 0.1, max: 2 },
  storeMs: { min: 0, max: 2 },
};

export const MERGE_BUGS: readonly PlantedBug[] = [
  {
    name: 'the next leader of a frozen partition serves',
    plant: () =>
      method(NodeReplicas.prototype, 'isListed', (original) => {
        return function (this: NodeReplicas, { group, slots, appliedState }) {
          return original.call(this, { group, slots, appliedState: { ...appliedState, frozen: null } });
        };
      }),
    options: aimed({ ...merging, thinkMs: 5 }),
    caughtBy: 'counter',
  },
  {
    name: 'a merged partition does not know what its parts have answered',
    plant: () => method(LogWindow.prototype, 'answersUpTo', () => () => NO_ANSWERS),
    options: aimed({
      ...merging,
      workloads: ['counter'],
      faults: ['merge', 'reset', 'reset'],
      faultGapMs: 60,
      clientCount: 8,
      thinkMs: 5,
      readChance: 0,
    }),
    caughtBy: 'counter',
  },
  {
    name: 'partitions are frozen with open transactions',
    plant: () =>
      method(LeaderState.prototype, 'admitTransactions', () => {
        return function (this: LeaderState) {
          this.decisions.clear();
          Object.defineProperty(this.locks, 'preparedCount', { value: 0 });
        };
      }),
    options: aimed({ ...merging, workloads: ['transaction'], thinkMs: 5 }),
    caughtBy: 'transaction',
  },
  {
    name: 'a node says that it has prepared a merge before the records are durable',
    plant: () =>
      method(Engine.prototype, 'checkpointAll', () => {
        return async function (this: Engine) {
          for (const replica of this.durable.replicas.values())
            if (replica.appliedIndex > replica.window.checkpointIndex)
              replica.window.checkpointed(replica.checkpointCandidate());
        };
      }),
    options: aimed({
      ...merging,
      nodeCount: 1,
      partitions: 8,
      faults: ['merge', 'breakMerge'],
      checkpointIntervalMs: 10_000,
    }),
    caughtBy: 'process',
  },
];
