/** Bugs in how a partition is split. */
import { LocalParticipants } from '../../../src/partition/evaluate/local-participants.ts';
import { NO_ANSWERS } from '../../../src/partition/records/carried-answers.ts';
import { Leadership } from '../../../src/partition/leader/leadership.ts';
import { Relocations } from '../../../src/partition/leader/relocations.ts';
import { LogWindow } from '../../../src/partition/replica/log-window.ts';
import { aimed, counting, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const splitting = { ...counting, faults: ['split'] as const, faultTimeMs: 6_000, faultGapMs: 500 };

export const SPLIT_BUGS: readonly PlantedBug[] = [
  {
    name: 'a leader goes on with all its keys after it has split the partition',
    plant: () =>
      method(Leadership.prototype, 'split', () => {
        return function (this: Leadership, split) {
          return this.activeLeaderState()?.split(split) === true;
        };
      }),
    options: aimed(splitting),
    caughtBy: ['register', 'replicas'],
  },
  {
    name: 'a step of a transaction changes keys that have left the partition',
    plant: () => method(LocalParticipants.prototype, 'mustBeHere', () => () => undefined),
    options: aimed({
      ...splitting,
      workloads: ['counter', 'pair'],
      partitions: 2,
      clientCount: 6,
      thinkMs: 2,
      commandTimeoutMs: 5_000,
      faultTimeMs: 3_000,
      faultGapMs: 200,
      latencyMs: { min: 1, max: 10 },
    }),
    caughtBy: 'pair',
  },
  {
    name: 'a split leaves the elements of a renamed key in the other partition',
    plant: () => method(Relocations.prototype, 'start', () => (names) => void (names as unknown[]).splice(0)),
    options: aimed({
      ...splitting,
      workloads: ['pool'],
      partitions: 1,
      thinkMs: 100,
      faultTimeMs: 8_000,
      faultGapMs: 1_500,
    }),
    caughtBy: 'progress',
  },
  {
    name: 'a new partition does not know what was answered before',
    plant: () => method(LogWindow.prototype, 'answersUpTo', () => () => NO_ANSWERS),
    options: aimed({
      ...splitting,
      workloads: ['counter'],
      faults: ['split', 'reset', 'reset'],
      faultGapMs: 100,
      clientCount: 8,
      thinkMs: 5,
      readChance: 0,
      commandTimeoutMs: 5_000,
      latencyMs: { min: 5, max: 15 },
    }),
    caughtBy: 'counter',
  },
];
