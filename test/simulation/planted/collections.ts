/** Bugs in collections whose elements are records of their own. */
import { List } from '../../../src/commands/lists/list.ts';
import { Elements } from '../../../src/commands/collections/elements.ts';
import { ConsumerGroup } from '../../../src/commands/streams/consumer-group.ts';
import { CopyChanges } from '../../../src/partition/evaluate/overlay/copy-changes.ts';
import { EvaluationView } from '../../../src/partition/evaluate/evaluation-view.ts';
import { KeyChanges } from '../../../src/partition/evaluate/key-changes.ts';
import { MovedCollections } from '../../../src/partition/evaluate/moved-collections.ts';
import { ResidentTable } from '../../../src/partition/evaluate/cache/resident.ts';
import { LocalParticipants } from '../../../src/partition/evaluate/local-participants.ts';
import { KeyWaits } from '../../../src/partition/leader/waiting/key-waits.ts';
import { RequestRunner } from '../../../src/partition/leader/request-runner.ts';
import { SweptKeys } from '../../../src/partition/leader/swept-keys.ts';
import type { Participant } from '../../../src/partition/records/key-locks.ts';
import { ElementTable, ORDER_END } from '../../../src/values/collections/element-table.ts';
import { LargeCollection } from '../../../src/values/collections/large.ts';
import { NAMES_END } from '../../../src/values/collections/name-ranges.ts';
import { ScoreIndex } from '../../../src/values/collections/score-index.ts';
import { FIRST_ORDER_KEY, OrderCounts } from '../../../src/values/collections/order-counts.ts';
import { PartialOrder } from '../../../src/values/collections/stored-order.ts';
import { PendingIndex } from '../../../src/values/streams/pending-index.ts';
import { PendingCounts } from '../../../src/values/streams/pending-order.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { all, getter, method, type Undo } from './patch.ts';

/** Hashes that are often not in memory, and leaders that change. */
const hashing = {
  workloads: ['hash'] as const,
  clientCount: 4,
  thinkMs: 20,
  partitions: 1,
  residentBytes: 1,
  faults: ['transfer', 'killLeader'] as const,
};

function keepsUndoneElements(): Undo {
  let isUndoing = false;
  return all(
    method(KeyChanges.prototype, 'undoAll', (undoAll) => {
      return function (this: KeyChanges) {
        isUndoing = true;
        undoAll.call(this);
        isUndoing = false;
      };
    }),
    method(LargeCollection.prototype, 'set', (set) => {
      return function (this: LargeCollection, name, payload) {
        return isUndoing ? undefined : set.call(this, name, payload);
      };
    }),
  );
}

function overlooksChanges(): Undo {
  let isLong = false;
  return all(
    method(CopyChanges.prototype, 'makeIn', (makeIn) => {
      return function (this: CopyChanges, view) {
        isLong = true;
        const isMade = makeIn.call(this, view);
        isLong = false;
        return isMade;
      };
    }),
    method(EvaluationView.prototype, 'isUnchanged', (isUnchanged) => {
      return function (this: EvaluationView, namespace, key, version) {
        return isLong || isUnchanged.call(this, namespace, key, version);
      };
    }),
  );
}

/** The copy of a collection counts only the bytes that were added or removed since it was made. */
function copiesCountNothing(): Undo {
  const missing = new WeakMap<object, number>();
  return all(
    method(LargeCollection.prototype, 'copy', (copy) => {
      return function (this: LargeCollection) {
        const made = copy.call(this);
        missing.set(made, this.bytes);
        return made;
      };
    }),
    getter(LargeCollection.prototype, 'memoryBytes', (memoryBytes) => {
      return function (this: object) {
        return Number(memoryBytes.call(this)) - (missing.get(this) ?? 0);
      };
    }),
  );
}

function sweepsMovedElements(): Undo {
  let isMoving = false;
  return all(
    method(KeyChanges.prototype, 'move', (move) => {
      return function (this: KeyChanges, collection, from, to) {
        isMoving = true;
        move.call(this, collection, from, to);
        isMoving = false;
      };
    }),
    method(MovedCollections.prototype, 'has', () => () => isMoving),
  );
}

function keepsTurns(): Undo {
  const kept = new WeakSet<Participant>();
  return method(LocalParticipants.prototype, 'close', (close) => {
    return function (this: LocalParticipants, participant) {
      if (participant.reservation === null || kept.has(participant)) close.call(this, participant);
      else kept.add(participant);
    };
  });
}

/** Clients that wait for elements while leaders change. */
const queueing = {
  workloads: ['queue'] as const,
  clientCount: 8,
  thinkMs: 5,
  partitions: 1,
  faults: ['transfer', 'killLeader'] as const,
  faultGapMs: 500,
};

export const COLLECTION_BUGS: readonly PlantedBug[] = [
  {
    name: 'waiters that were skipped once are skipped at later changes too',
    plant: () =>
      method(KeyWaits.prototype, 'mayServe', (mayServe) => {
        const skipped = new WeakSet<object>();
        return function (this: KeyWaits, queue, condition) {
          if (!mayServe.call(this, queue, condition)) skipped.add(queue);
          return !skipped.has(queue);
        };
      }),
    options: aimed({ ...queueing, partitions: 4, clientCount: 6, thinkMs: 30, faults: [] }),
    caughtBy: 'queue',
  },
  {
    name: 'a client that waits in several partitions keeps each turn for a second',
    plant: keepsTurns,
    options: aimed({ ...queueing, partitions: 4, clientCount: 6, thinkMs: 30, faults: [] }),
    caughtBy: 'queue',
  },
  {
    name: 'a consumer group forgets now and then what it has delivered',
    plant: () =>
      method(ConsumerGroup.prototype, 'save', (save) => {
        return function (this: ConsumerGroup) {
          if (Number(this.entriesRead) % 20 !== 19) save.call(this);
        };
      }),
    options: aimed({ ...queueing, workloads: ['stream'] }),
    caughtBy: 'stream',
  },
  {
    name: 'fields that have expired stay',
    plant: () => method(KeyChanges.prototype, 'dropEnded', () => () => undefined),
    options: aimed({ ...hashing, workloads: ['fieldExpiry'] }),
    caughtBy: 'punctuality',
  },
  {
    name: 'a request that has waited is not looked up in the log when it is repeated',
    plant: () =>
      method(RequestRunner.prototype, 'answerRecorded', (answerRecorded) => {
        return function (this: RequestRunner, job) {
          return job.waitedMs === 0 && answerRecorded.call(this, job);
        };
      }),
    options: aimed(queueing),
    caughtBy: 'raft',
  },
  {
    name: 'a pop takes the other end of a list now and then',
    plant: () =>
      method(List.prototype, 'pop', (pop) => {
        return function (this: List, side) {
          return pop.call(this, side === 'LEFT' && this.count % 50 === 49 ? 'RIGHT' : side);
        };
      }),
    options: aimed(queueing),
    caughtBy: 'queue',
  },
  {
    name: 'the end of a list that is in memory is taken for the whole list',
    plant: () =>
      method(Elements.prototype, 'noteOnly', (noteOnly) => {
        return function (this: Elements, name) {
          noteOnly.call(this, name, { from: '', to: NAMES_END });
        };
      }),
    options: aimed({ ...hashing, workloads: ['backlog'] }),
    caughtBy: 'backlog',
  },
  {
    name: 'the index of pending entries does not follow a claim',
    plant: () =>
      method(PendingIndex.prototype, 'change', (change) => {
        return function (this: PendingIndex, id, before, after) {
          change.call(this, id, before, before === undefined ? after : undefined);
        };
      }),
    options: aimed({ ...hashing, workloads: ['backlog'], residentBytes: 0 }),
    caughtBy: 'backlog',
  },
  {
    name: 'the counts of pending entries are not stored again after a change',
    plant: () =>
      method(PendingCounts.prototype, 'takeChanges', (takeChanges) => {
        return function (this: PendingCounts) {
          return takeChanges.call(this).filter(([name]) => this.read(name) === undefined);
        };
      }),
    options: aimed({ ...hashing, workloads: ['backlog'] }),
    caughtBy: 'backlog',
  },
  {
    name: 'the counts of a sorted set miss the members that leave a score',
    plant: () =>
      method(OrderCounts.prototype, 'changed', (changed) => {
        return function (this: OrderCounts, orderKey, payload, change) {
          if (change === 1) changed.call(this, orderKey, payload, change);
        };
      }),
    options: aimed({ ...hashing, workloads: ['sortedSet'], readChance: 0.7 }),
    caughtBy: 'process',
  },
  {
    name: 'the order of a sorted set does not follow a new score',
    plant: () =>
      method(ScoreIndex.prototype, 'changed', (changed) => {
        return function (this: ScoreIndex, name, before, after) {
          if (before === undefined || after === undefined) changed.call(this, name, before, after);
        };
      }),
    options: aimed({ ...hashing, workloads: ['sortedSet'], residentBytes: 0 }),
    caughtBy: 'sortedSet',
  },
  {
    name: 'the stored order of a sorted set is read as if it held the members in memory',
    plant: () =>
      method(PartialOrder.prototype, 'complete', (complete) => {
        return function (this: PartialOrder) {
          complete.call(this, { from: FIRST_ORDER_KEY, to: NAMES_END });
        };
      }),
    options: aimed({ ...hashing, workloads: ['sortedSet'], readChance: 0.7 }),
    caughtBy: 'sortedSet',
  },
  {
    name: 'elements stay as an evaluation has left them that was taken back',
    plant: keepsUndoneElements,
    options: aimed(hashing),
    caughtBy: 'progress',
  },
  {
    name: 'what is read from the store hides newer changes of elements',
    plant: () =>
      method(LargeCollection.prototype, 'admit', (admit) => {
        return function (this: LargeCollection, name, payload) {
          if (this.isFullyLoaded || this.find(name) === null) admit.call(this, name, payload);
          else this.set(name, payload);
        };
      }),
    options: aimed(hashing),
    caughtBy: 'hash',
  },
  {
    name: 'a scan takes the fields that are in memory for all of them',
    plant: () =>
      method(LargeCollection.prototype, 'completeRange', (completeRange) => {
        return function (this: LargeCollection, { start }) {
          completeRange.call(this, { start, end: ORDER_END });
        };
      }),
    options: aimed({ ...hashing, readChance: 0.7 }),
    caughtBy: 'hash',
  },
  {
    name: 'the element that takes the place of a removed one is lost',
    plant: () =>
      method(ElementTable.prototype, 'delete', (remove) => {
        return function (this: ElementTable, name) {
          const last = this.nameAt(this.size - 1);
          remove.call(this, name);
          if (last !== name) remove.call(this, last);
        };
      }),
    options: aimed({ ...hashing, workloads: ['members'] }),
    caughtBy: 'memory',
  },
  {
    name: 'the sweeper deletes the elements of a collection that has just been renamed',
    plant: sweepsMovedElements,
    options: aimed({ ...hashing, workloads: ['pool'], faults: ['transfer'], faultGapMs: 500, faultTimeMs: 4_000 }),
    caughtBy: 'progress',
  },
  {
    name: 'the sweeper leaves the elements of deleted collections',
    plant: () =>
      method(SweptKeys.prototype, 'sweep', () => () => ({ count: 0, mayHoldExpired: false, areLasting: true })),
    options: aimed({ ...hashing, workloads: ['members'], faults: [], faultTimeMs: 4_000 }),
    caughtBy: 'progress',
  },
  {
    name: 'a long write overlooks that its keys have changed',
    plant: overlooksChanges,
    options: aimed({ ...hashing, workloads: ['members'], clientCount: 16, thinkMs: 1, faultTimeMs: 2_000 }),
    caughtBy: 'members',
  },
  {
    name: 'a long write loses count of the memory of its collection',
    plant: copiesCountNothing,
    options: aimed({ ...hashing, workloads: ['trim'], residentBytes: 0, faults: [], faultTimeMs: 4_000 }),
    caughtBy: 'memory',
  },
  {
    name: 'the keys of a former leader stay in the memory budget',
    plant: () => method(ResidentTable.prototype, 'clear', () => () => undefined),
    options: aimed({ ...hashing, residentBytes: 0, faults: ['transfer'], faultGapMs: 500, faultTimeMs: 4_000 }),
    caughtBy: 'memory',
  },
];
