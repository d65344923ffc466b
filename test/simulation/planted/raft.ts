/** Bugs that were made in Raft implementations, planted in the core of the whole node. */
import { FORGOTTEN } from '../../../src/base/ids.ts';
import { RaftCore } from '../../../src/raft/core.ts';
import { CoreLog } from '../../../src/raft/log.ts';
import type { Progress } from '../../../src/raft/progress.ts';
import { RaftState } from '../../../src/raft/state.ts';
import { Tracker } from '../../../src/raft/tracker.ts';
import { MESSAGE_TYPES } from '../../../src/raft/types.ts';
import { aimed, counting, type PlantedBug } from './bug.ts';
import { all, getter, method } from './patch.ts';

function stateOf(core: RaftCore): RaftState {
  return (core as unknown as { readonly state: RaftState }).state;
}

function votersOf(tracker: Tracker): readonly Progress[] {
  return (tracker as unknown as { readonly voters: readonly Progress[] }).voters;
}

/** Leaders change often, and few nodes know the leader of a term. */
const elections = {
  ...counting,
  faults: ['killLeader', 'isolateLeader', 'halves', 'oneWay', 'pauseLeader'] as const,
  faultGapMs: 500,
  electionTimeoutMs: 200,
  heartbeatMs: 20,
  commandTimeoutMs: 500,
};

export const RAFT_BUGS: readonly PlantedBug[] = [
  {
    name: 'what one voter holds counts as committed',
    plant: () =>
      method(Tracker.prototype, 'committedIndex', () => {
        return function (this: Tracker) {
          return Math.max(...votersOf(this).map(({ match }) => match));
        };
      }),
    options: aimed({ ...elections, faults: ['isolateLeader', 'killLeader'] }),
    caughtBy: 'raft',
  },
  {
    name: 'a node that lost its disks votes at once',
    plant: () =>
      all(
        getter(RaftState.prototype, 'isAmnesiac', () => () => false),
        method(RaftCore.prototype, 'step', (step) => {
          return function (this: RaftCore, m) {
            if (stateOf(this).vote === FORGOTTEN && m.type === MESSAGE_TYPES.vote) stateOf(this).vote = 0;
            step.call(this, m);
          };
        }),
      ),
    options: aimed({ ...elections, faults: ['wipe', 'killLeader', 'isolateLeader', 'halves'] }),
    caughtBy: 'raft',
  },
  {
    name: 'a voter votes twice in a term',
    plant: () =>
      method(RaftCore.prototype, 'step', (step) => {
        return function (this: RaftCore, m) {
          const s = stateOf(this);
          if (m.type === MESSAGE_TYPES.vote && m.term === s.term && this.role === 'follower') {
            s.vote = 0;
            s.leader = 0;
          }
          step.call(this, m);
        };
      }),
    options: aimed({ ...elections, nodeCount: 5, replicationFactor: 5, lateChance: 0.02 }),
    caughtBy: 'process',
  },
  {
    name: "a voter does not ask how far the candidate's log reaches",
    plant: () => method(CoreLog.prototype, 'isUpToDate', () => () => true),
    options: aimed(elections),
    caughtBy: 'raft',
  },
  {
    name: 'a follower does not check what comes before the entries that it takes',
    plant: () =>
      method(CoreLog.prototype, 'matches', () => {
        return function (this: CoreLog, index) {
          return this.hasTerm(index);
        };
      }),
    options: aimed(elections),
    caughtBy: 'raft',
  },
];
