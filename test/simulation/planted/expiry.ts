/** Bugs in the expiry of keys and fields that are not in memory. */
import { ExpiredRecords } from '../../../src/partition/leader/expiry/expired-records.ts';
import { Expiries } from '../../../src/partition/leader/expiry/expiries.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const expiring = { workloads: ['expiry', 'fieldExpiry'] as const, clientCount: 3, thinkMs: 30, faultTimeMs: 4_000 };
const changingLeaders = { ...expiring, faults: ['transfer', 'killLeader'] as const, faultGapMs: 800, residentBytes: 0 };

export const EXPIRY_BUGS: readonly PlantedBug[] = [
  {
    name: 'a new leader does not read the expiry index',
    plant: () => method(Expiries.prototype, 'takeUpStored', () => () => undefined),
    options: aimed(changingLeaders),
    caughtBy: 'punctuality',
  },
  {
    name: 'the expiry of an unloaded key is forgotten',
    plant: () => method(Expiries.prototype, 'expectStored', () => () => undefined),
    options: aimed({ ...expiring, faults: [], residentBytes: 1 }),
    caughtBy: 'punctuality',
  },
  {
    name: 'expired fields of a large hash are left on disk',
    plant: () =>
      method(ExpiredRecords.prototype, 'load', (load) => {
        return function (this: ExpiredRecords, record, nowMs) {
          return record.kind === 'element' || load.call(this, record, nowMs);
        };
      }),
    options: aimed({ ...expiring, faults: [], residentBytes: 1 }),
    caughtBy: 'punctuality',
  },
];
