/** Bugs between memory and disk. */
import type { RunningNode } from '../../../src/node/compose.ts';
import { Replica } from '../../../src/partition/replica/replica.ts';
import { RaftState } from '../../../src/raft/state.ts';
import { StoredIndex } from '../../../src/storage/data/indexes/stored-index.ts';
import type { BatchChanges, RecordChange } from '../../../src/storage/data/types.ts';
import { SegmentedLog } from '../../../src/storage/log/segmented-log.ts';
import { aimed, counting, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

/** With slow disks, a node's memory is often ahead of its disk. */
const slowDisks = { ...counting, diskMs: { min: 0.1, max: 20 }, electionTimeoutMs: 400, heartbeatMs: 40 };

/** Changes the input of one node's store. */
function atOneNode(
  change: (data: RunningNode['cluster']['engine']['durable']['data']) => void,
): (node: RunningNode) => void {
  return (node) => {
    if (node.cluster.self.id === 2) change(node.cluster.engine.durable.data);
  };
}

const SELDOM = 20;

export const STORAGE_BUGS: readonly PlantedBug[] = [
  {
    name: 'the disk acknowledges before it has written',
    options: { ...aimed({ ...counting, faults: ['powerOffAll'] }), isDiskLying: true },
    caughtBy: ['process', 'raft'],
  },
  {
    name: 'a checkpoint does not wait for the data',
    options: {
      ...aimed({ ...counting, faults: ['powerOff', 'powerOffAll', 'checkpoint'], checkpointIntervalMs: 200 }),
      isStoreLying: true,
    },
    caughtBy: 'progress',
  },
  {
    name: 'terms and votes are not written',
    plant: () => method(SegmentedLog.prototype, 'stageHardState', () => () => undefined),
    options: aimed({ ...counting, faults: ['kill', 'killAll'], faultGapMs: 500 }),
    caughtBy: 'process',
  },
  {
    name: 'a follower acknowledges what it has not written',
    plant: () =>
      method(RaftState.prototype, 'sendDurable', () => {
        return function (this: RaftState, message) {
          this.send(message);
        };
      }),
    options: aimed({ ...slowDisks, faults: ['powerOffAll'], faultGapMs: 300, faultTimeMs: 20_000, thinkMs: 5 }),
    caughtBy: 'raft',
  },
  {
    name: 'a loss of power is taken for a kill',
    // A loss in the middle is noticed where the data is not written again.
    options: {
      ...aimed({
        ...counting,
        workloads: ['scan', 'expiry', 'fence', 'sequence'],
        clientCount: 6,
        thinkMs: 4,
        faults: ['powerOff', 'powerOffAll'],
        faultGapMs: 700,
        faultTimeMs: 6_000,
        checkpointIntervalMs: 10_000,
      }),
      hasOneBootId: true,
    },
    caughtBy: 'replicas',
  },
  {
    name: 'a checkpoint says more than the store holds',
    plant: () =>
      method(Replica.prototype, 'checkpointCandidate', (candidate) => {
        return function (this: Replica) {
          return { ...candidate.call(this), index: this.commitIndex, term: this.core.termAt(this.commitIndex) };
        };
      }),
    options: aimed({
      ...counting,
      faults: ['powerOff', 'powerOffAll', 'checkpoint'],
      checkpointIntervalMs: 200,
      faultGapMs: 700,
      storeMs: { min: 0, max: 40 },
    }),
    caughtBy: 'raft',
  },
  {
    name: 'a record is lost on its way into the store',
    options: {
      ...aimed({ ...counting, faults: ['transfer'] }),
      onBoot: atOneNode((data) => {
        const apply = data.apply.bind(data);
        let count = 0;
        data.apply = (group, changes, applied, done) => {
          const isHit = ++count % SELDOM === 0;
          apply(group, isHit ? listOf(changes).slice(1) : changes, applied, done);
        };
      }),
    },
    caughtBy: 'replicas',
  },
  {
    name: 'the changes of an entry are applied in another order',
    options: {
      ...aimed({ ...counting, faults: ['killLeader'], residentBytes: 1 }),
      onBoot: ({ cluster }) => {
        const { data } = cluster.engine.durable;
        const apply = data.apply.bind(data);
        data.apply = (group, changes, applied, done) => {
          apply(group, listOf(changes).toReversed(), applied, done);
        };
      },
    },
    caughtBy: ['counter', 'register'],
  },
  {
    name: 'entries are applied in pieces: the records, and later how far they go',
    options: {
      ...aimed({ ...counting, faults: ['kill', 'killAll'], faultGapMs: 500, storeMs: { min: 0, max: 40 } }),
      onBoot: ({ cluster }) => {
        const { data } = cluster.engine.durable;
        const apply = data.apply.bind(data);
        data.apply = (group, changes, applied, done) => {
          apply(group, [], applied, () => {
            apply(group, changes, applied, done);
          });
        };
      },
    },
    caughtBy: 'replicas',
  },
  {
    name: 'a long entry is applied in two parts, and counts as applied after the first',
    options: {
      ...aimed({
        workloads: ['large'],
        partitions: 1,
        clientCount: 3,
        thinkMs: 20,
        faults: ['kill', 'killAll'],
        faultGapMs: 400,
        faultTimeMs: 4_000,
        electionTimeoutMs: 200,
        heartbeatMs: 40,
        // A kill must fall between the two parts.
        storeMs: { min: 50, max: 150 },
      }),
      onBoot: ({ cluster }) => {
        const { data } = cluster.engine.durable;
        const applyLong = data.applyLong.bind(data);
        data.applyLong = (group, { pieces, ...entry }, applied, done) => {
          const all = [...{ [Symbol.iterator]: () => pieces }].flat();
          const part = (from: number, to: number) => ({ ...entry, pieces: [all.slice(from, to)][Symbol.iterator]() });
          applyLong(group, part(0, all.length / 2), applied, () => {
            applyLong(group, part(all.length / 2, all.length), applied, done);
          });
        };
      },
    },
    caughtBy: 'progress',
  },
  {
    name: 'a checkpoint does not save the journal of an index',
    plant: () => method(StoredIndex.prototype, 'save', () => () => undefined),
    options: aimed({ ...counting, faults: ['kill'], checkpointIntervalMs: 200 }),
    caughtBy: 'indexes',
  },
  {
    name: 'a snapshot leaves out its last record',
    options: {
      ...aimed({
        ...counting,
        faults: ['absent'],
        faultGapMs: 4_000,
        faultTimeMs: 25_000,
        commandTimeoutMs: 500,
        logMemoryBytes: 1_500,
        checkpointIntervalMs: 200,
      }),
      onBoot: ({ cluster }) => {
        const { data } = cluster.engine.durable;
        const iterate = data.iterate.bind(data);
        data.iterate = (range, options) => {
          const iterator = iterate(range, options);
          // Only the sender of a snapshot passes no options.
          if (options !== undefined) return iterator;
          const next = iterator.next.bind(iterator);
          iterator.next = async (countMax, bytesMax) => {
            const records = await next(countMax, bytesMax);
            return records.length > 1 ? records.slice(0, -1) : records;
          };
          return iterator;
        };
      },
    },
    caughtBy: 'replicas',
  },
];

function listOf(changes: BatchChanges): readonly RecordChange[] {
  return 'all' in changes ? changes.all() : changes;
}
