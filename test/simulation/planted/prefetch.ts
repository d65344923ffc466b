/** Bugs in the evaluation on partial collections, and in the combining of pipelined requests. */
import { WriteMark } from '../../../src/cluster/work.ts';
import { PartialCollections } from '../../../src/partition/evaluate/overlay/partial-collections.ts';
import { FetchedKeys } from '../../../src/txn/evaluation/fetched-keys.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const dispatching = aimed({
  workloads: ['dispatch'],
  partitions: 8,
  clientCount: 3,
  thinkMs: 20,
  faultTimeMs: 1_500,
  faults: ['transfer'],
});

export const PREFETCH_BUGS: readonly PlantedBug[] = [
  {
    name: 'a part of a collection brings back the elements that a remote call has removed',
    plant: () =>
      method(PartialCollections.prototype, 'of', (of) => {
        return function (this: PartialCollections, name, head, known) {
          return of.call(this, name, head, { ...known, changes: null });
        };
      }),
    options: dispatching,
    caughtBy: 'replies',
  },
  {
    name: 'a part of a collection lacks an element of the range that it covers',
    plant: () =>
      method(FetchedKeys.prototype, 'addPart', (addPart) => {
        return function (this: FetchedKeys, name, { elements, ranges }) {
          addPart.call(this, name, { elements: elements.slice(Math.sign(ranges.length)), ranges });
        };
      }),
    options: dispatching,
    caughtBy: 'replies',
  },
  {
    name: 'the last of several combined requests also runs by itself',
    plant: () =>
      method(WriteMark.prototype, 'beginCombined', (beginCombined) => {
        return function (this: WriteMark, count) {
          beginCombined.call(this, count - 1);
        };
      }),
    options: dispatching,
    caughtBy: 'process',
  },
];
