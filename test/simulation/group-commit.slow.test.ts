/** Transactions that share commits break no rule if nodes fail in the middle of a group, or partitions change. */
import { strict as assert } from 'node:assert';
import { LocalParticipants } from '../../src/partition/evaluate/local-participants.ts';
import { GroupAttempt } from '../../src/txn/group-commit/group-attempt.ts';
import { IndependentRequests } from '../../src/txn/group-commit/independent-requests.ts';
import { describeFailure } from './failure.ts';
import { MERGED } from './faults/merges.ts';
import { aimed } from './planted/bug.ts';
import { all, watched } from './planted/patch.ts';
import type { Profile } from './profile.ts';
import { runSeed } from './run.ts';

const SEEDS_MAX = 8;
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

/** Runs seeds until the mark has appeared in one that had groups of forwarded and of independent requests. */
async function mustHold(change: Parameters<typeof aimed>[0], mark: RegExp): Promise<void> {
  for (let seed = 1; seed <= SEEDS_MAX; seed++) {
    const seen = new Set<string>();
    const undo = all(
      watched(LocalParticipants.prototype, 'record', { before: () => void seen.add('forwarded') }),
      watched(IndependentRequests.prototype, 'runForwarded', { before: () => void seen.add('common') }),
      watched(GroupAttempt.prototype, 'runIndependent', { before: () => void seen.add('independent') }),
    );
    const report = await runSeed(seed, aimed({ ...BUSY, ...change })).finally(undo);
    if (report.violations.length > 0) assert.fail(describeFailure(report));
    if (seen.size === 3 && [...report.marks.keys()].some((name) => mark.test(name))) return;
  }
  assert.fail(`no run had all kinds of groups and ${mark.source}`);
}

describe('simulated group commit', function () {
  this.timeout(600_000);

  it('survives the loss of the coordinator or of a participant', async () => {
    const ofCoordinator = ['a preparation is sent', 'a commit is sent', 'the others are told of a decision'] as const;
    const points = [...ofCoordinator, 'a part is prepared', 'a transaction is decided'] as const;
    await mustHold({ faults: ['atPoint'], faultGapMs: 250, points }, /at a point: (kill|power off)/);
  });

  it('survives leaders that follow the coordinator while nodes are killed', async () => {
    for (let seed = 3; seed <= 3 * SEEDS_MAX; seed++) {
      const report = await runSeed(seed, aimed({ ...BUSY, ...COLOCATING, faults: ['kill'] }));
      if (report.violations.length > 0) assert.fail(describeFailure(report));
      if (report.marks.has(FOLLOWED) && report.marks.has('fault: kill')) return;
    }
    assert.fail('no leader followed a coordinator in a run with a fault');
  });

  it('survives splits and merges', async () => {
    await mustHold({ faults: ['split', 'merge'] }, new RegExp(MERGED));
  });
});
