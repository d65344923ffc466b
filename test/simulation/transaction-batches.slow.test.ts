/** Transactions that share commits break no rule if nodes fail in the middle of a batch, or partitions change. */
import { LocalParticipants } from '../../src/partition/evaluate/local-participants.ts';
import { BatchScheduler } from '../../src/txn/batch/scheduler.ts';
import { MERGED } from './faults/merges.ts';
import { aimed } from './planted/bug.ts';
import { all, watched } from './planted/patch.ts';
import type { Profile } from './profile.ts';
import { runUntilMarked } from './seeds.ts';

const BUSY: Partial<Profile> = {
  workloads: ['jobs', 'ownKeys'],
  partitions: 4,
  clientCount: 2,
  thinkMs: 40,
  faultTimeMs: 5_000,
  faultGapMs: 400,
  electionTimeoutMs: 200,
  heartbeatMs: 40,
  latencyMs: { min: 0.5, max: 3 },
  diskMs: { min: 0.1, max: 2 },
};

/** A leader moves only to a node that has been connected for three seconds, so faults must be rare. */
const COLOCATING: Partial<Profile> = { colocatesLeaders: true, nodeCount: 3, faultGapMs: 2_500, thinkMs: 80 };
const FOLLOWED = 'log: hands leadership to the coordinator of its transactions';

/** Runs seeds until the mark has appeared. They must have batches of forwarded and of independent requests. */
async function mustHold(change: Parameters<typeof aimed>[0], mark: string): Promise<void> {
  const seen = new Set<string>();
  const undo = all(
    watched(LocalParticipants.prototype, 'record', { before: () => void seen.add('forwarded') }),
    watched(BatchScheduler.prototype, 'run', {
      before: ({ origin }) => void (origin?.isIndependent && seen.add('common')),
    }),
    watched(BatchScheduler.prototype, 'start', {
      before: (members, queue) => void (queue?.isIndependent && members.length > 1 && seen.add('independent')),
    }),
  );
  await runUntilMarked({ [mark]: 1 }, aimed({ ...BUSY, ...change }).adjust, () => seen.size === 3).finally(undo);
}

describe('simulated batches of transactions', function () {
  this.timeout(600_000);

  it('survive the loss of the coordinator or of a participant', async () => {
    const ofCoordinator = ['a preparation is sent', 'a commit is sent', 'the others are told of a decision'] as const;
    const points = [...ofCoordinator, 'a part is prepared', 'a transaction is decided'] as const;
    await mustHold({ faults: ['atPoint'], faultGapMs: 250, points }, 'at a point: kill');
  });

  it('survive leaders that follow the coordinator while nodes are killed', async () => {
    await runUntilMarked(
      { [FOLLOWED]: 1, 'fault: kill': 1 },
      aimed({ ...BUSY, ...COLOCATING, faults: ['kill'] }).adjust,
    );
  });

  it('survive splits and merges', async () => {
    await mustHold({ faults: ['split', 'merge'] }, `log: ${MERGED}`);
  });
});
