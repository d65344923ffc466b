/** Bugs in the ephemeral class. */
import { VoterProbe } from '../../../src/cluster/ephemeral/voter-probe.ts';
import { EphemeralClass } from '../../../src/cluster/ephemeral/ephemeral-class.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const ephemeral = { workloads: ['ephemeral'] as const, clientCount: 4, thinkMs: 20, partitions: 1, faultGapMs: 1_500 };

export const EPHEMERAL_BUGS: readonly PlantedBug[] = [
  {
    name: 'the fencing tokens of ephemeral locks start over after a loss',
    plant: () => method(EphemeralClass.prototype, 'tokenAfter', () => (last) => last + 1),
    options: aimed({ ...ephemeral, faults: ['killAll'] }),
    caughtBy: 'ephemeral',
  },
  {
    name: 'the ephemeral class is given up whenever its leader dies',
    plant: () =>
      method(VoterProbe.prototype, 'ask', (ask) => {
        return async function (this: VoterProbe, nodes) {
          return (await ask.call(this, nodes)).map((one) => ({ ...one, hasMemory: false, hasLeader: false }));
        };
      }),
    options: aimed({
      ...ephemeral,
      faults: ['kill'],
      faultGapMs: 3_000,
      electionTimeoutMs: 1_000,
      readConsistency: 'lease',
    }),
    caughtBy: 'ephemeral',
  },
  {
    name: 'a restarted node founds the ephemeral class a second time',
    plant: () =>
      method(EphemeralClass.prototype, 'open', (open) => {
        return function (this: EphemeralClass, generation) {
          open.call(this, generation, true);
        };
      }),
    options: aimed({ ...ephemeral, faults: ['killAll'] }),
    caughtBy: 'ephemeral',
  },
];
