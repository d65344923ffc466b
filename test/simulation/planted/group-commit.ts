/** Bugs in the group commit of transactions that contend for keys. */
import { CallBatch } from '../../../src/txn/group-commit/call-batch.ts';
import { GroupView } from '../../../src/txn/group-commit/group-evaluation.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const crowded = aimed({
  workloads: ['jobs'],
  partitions: 8,
  clientCount: 4,
  thinkMs: 20,
  faultTimeMs: 3_000,
  faults: ['transfer'],
});

export const GROUP_COMMIT_BUGS: readonly PlantedBug[] = [
  {
    name: 'a member of a group does not see the changes of those before it',
    plant: () =>
      method(GroupView.prototype, 'next', (next) => {
        return function (this: GroupView, protocol) {
          next.call(this, protocol);
          this.writes.clear();
        };
      }),
    options: crowded,
    firstSeed: 1,
  },
  {
    name: 'the changes of remote calls that a group sends together are lost',
    plant: () => method(CallBatch.prototype, 'apply', () => () => undefined),
    options: crowded,
    firstSeed: 1,
  },
];
