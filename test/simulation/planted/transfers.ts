/** Bugs in how a leader transfers its leadership. */
import { Leadership } from '../../../src/partition/leader/leadership.ts';
import { aimed, counting, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

export const TRANSFER_BUGS: readonly PlantedBug[] = [
  {
    name: 'a leader whose successor has not come does not serve again',
    plant: () => method(Leadership.prototype, 'tick', () => () => undefined),
    options: aimed({ ...counting, faults: ['transfer', 'transfer', 'kill'], faultTimeMs: 4_000, faultGapMs: 300 }),
    caughtBy: 'progress',
  },
  {
    name: 'a leader that hands over forgets the requests that it has not answered',
    plant: () =>
      method(Leadership.prototype, 'transfer', (transferLeadership) => {
        return function (this: Leadership, to) {
          const leaderState = this.activeLeaderState();
          if (leaderState === null || !transferLeadership.call(this, to)) return false;
          const end = leaderState.end.bind(leaderState);
          leaderState.end = () => end().slice(0, 0);
          return true;
        };
      }),
    options: aimed({
      ...counting,
      workloads: ['queue', 'lock'],
      faults: ['transfer'],
      faultTimeMs: 4_000,
      faultGapMs: 300,
    }),
    caughtBy: 'progress',
  },
];
