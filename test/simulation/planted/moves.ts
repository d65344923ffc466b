/** Bugs in how replicas move. */
import { Members } from '../../../src/cluster/members/members.ts';
import { aimed, counting, type PlantedBug } from './bug.ts';
import { method, type Undo } from './patch.ts';

const moving = {
  ...counting,
  nodeCount: 5,
  partitions: 2,
  clientCount: 2,
  thinkMs: 100,
  faultTimeMs: 8_000,
  faultGapMs: 500,
};

function forgetMoves(): Undo {
  return method(Members.prototype, 'change', (change) => {
    return function (this: Members, next) {
      return change.call(this, (list) => {
        const changed = next(list);
        return changed === null ? null : { ...changed, moves: {} };
      });
    };
  });
}

export const MOVE_BUGS: readonly PlantedBug[] = (['move', 'drain', 'replicate', 'balance'] as const).map((fault) => ({
  name: `a node deletes its replica before its group has let it go (${fault})`,
  plant: forgetMoves,
  options: aimed({ ...moving, faults: [fault] }),
  caughtBy: 'raft',
}));
