/** Runs that aim at situations which few ordinary seeds reach. None of them breaks a rule. */
import { withEviction } from './eviction.ts';
import type { FaultName } from './faults/index.ts';
import { MERGED } from './faults/merges.ts';
import { BACKLOG_SENT } from './faults/snapshots.ts';
import { DISK_LOW, withSmallDisks } from './faults/space.ts';
import { aimed } from './planted/bug.ts';
import type { Profile } from './profile.ts';
import { EXPIRING_UNLOADED } from './punctuality.ts';
import { STRUCK_ASLEEP, withIdlePhases } from './quiescence.ts';
import { runUntilMarked } from './seeds.ts';
import { withMerges, withSlowSnapshots } from './topology.ts';
import { REFUSED, RISEN, withUpgrades } from './upgrades.ts';
import { EVICTED } from './workloads/eviction.ts';
import { LATE_OWNER } from './workloads/library-lock.ts';

/** Three nodes under a light load, for situations that do not depend on the load. */
const LIGHT: Partial<Profile> = {
  nodeCount: 3,
  initialMemberCount: 0,
  clientCount: 2,
  thinkMs: 150,
  faultTimeMs: 8_000,
};
const FAULTS_WHILE_IDLE: readonly FaultName[] = [
  'killLeader',
  'powerOff',
  'isolateLeader',
  'oneWay',
  'bridge',
  'reset',
  'pauseLeader',
  'freezeAlone',
  'suspend',
  'transfer',
  'split',
];

describe('a simulated cluster breaks no rule', function () {
  this.timeout(600_000);

  it('while it evicts keys', () =>
    runUntilMarked({ [EVICTED]: 100 }, (drawn) => ({ ...withEviction(drawn), faultTimeMs: 6_000 })));

  it('while it evicts keys and merges partitions', () =>
    runUntilMarked({ [EVICTED]: 1, [`log: ${MERGED}`]: 1 }, (drawn) => ({
      ...withEviction(withMerges(drawn)),
      faultTimeMs: 6_000,
    })));

  it('while it deletes the records of free locks, and their owners pause', () =>
    runUntilMarked({ [LATE_OWNER]: 1, fenced: 1 }, (drawn) => ({
      ...drawn,
      workloads: ['libraryLock'],
      faultTimeMs: 6_000,
    })));

  it('while it merges and splits partitions', () => runUntilMarked({ [`log: ${MERGED}`]: 2 }, withMerges));

  it('while snapshots take longer than the log keeps entries', () =>
    runUntilMarked({ [BACKLOG_SENT]: 1 }, withSlowSnapshots));

  it('while replicas turn out damaged around splits', () =>
    runUntilMarked({ 'fault: damageSplit': 40 }, (drawn) => ({
      ...drawn,
      ...LIGHT,
      replicationFactor: 3,
      faults: ['split', 'damageSplit'],
      faultGapMs: 500,
      // Only a key that is never written again stays missing at a replica that has lost it.
      workloads: ['scan', 'transaction'],
    })));

  it('while its disks fill up', () => runUntilMarked({ [DISK_LOW]: 1 }, withSmallDisks));

  it('while its nodes are upgraded, go back, crash during a rise of the version, and are refused', () =>
    runUntilMarked(
      {
        [RISEN]: 1,
        [REFUSED]: 1,
        'fault: upgrade: back': 1,
        'fault: upgrade: finalize': 1,
        'fault: upgrade: a crash during the rise': 1,
      },
      (drawn) => withUpgrades({ ...drawn, ...LIGHT, partitions: 1, workloads: ['counter'] }),
    ));

  for (const readConsistency of ['quorum', 'lease'] as const) {
    it(`while faults strike quiesced groups (${readConsistency} reads)`, () =>
      runUntilMarked({ [STRUCK_ASLEEP]: 4 }, (drawn) =>
        withIdlePhases({
          ...drawn,
          nodeCount: Math.max(3, drawn.nodeCount),
          readConsistency,
          faults: FAULTS_WHILE_IDLE,
          faultGapMs: 2_000,
          faultTimeMs: 30_000,
          workloads: ['register', 'lock', 'expiry'],
        }),
      ));
  }

  for (const [where, residentBytes] of [
    ['', 0],
    [', although they are unloaded', 3_000],
  ] as const) {
    it(`and deletes expired keys and fields in time after failovers and restarts${where}`, () =>
      runUntilMarked(
        { [EXPIRING_UNLOADED]: 20 },
        aimed({
          workloads: ['expiry', 'fieldExpiry'],
          faults: ['killLeader', 'powerOff', 'transfer'],
          ...{ partitions: 3, clientCount: 3, thinkMs: 40, faultGapMs: 1_000, faultTimeMs: 6_000, residentBytes },
        }).adjust,
      ));
  }
});
