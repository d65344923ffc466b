/** Bugs of semaphores, shared locks and their queues. Each loses something that only a later leader misses. */
import { lockDescriptor } from '../../../src/values/locks/descriptor.ts';
import { Grants } from '../../../src/values/locks/grants.ts';
import { Lock } from '../../../src/values/locks/lock.ts';
import type { WorkloadName } from '../workloads/names.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

function misread(name: string, workload: WorkloadName, change: (lock: Lock) => Lock): Omit<PlantedBug, 'caughtBy'> {
  return {
    name,
    plant: () => method(lockDescriptor, 'read', (read) => (reader, flags) => change(read(reader, flags))),
    options: aimed({
      workloads: [workload],
      partitions: 1,
      clientCount: 8,
      thinkMs: 20,
      faultTimeMs: 4_000,
      faultGapMs: 300,
      faults: ['transfer'],
    }),
  };
}

export const LOCK_BUGS: readonly PlantedBug[] = [
  {
    ...misread(
      'a stored semaphore loses the weights of its holders',
      'semaphore',
      ({ highestToken, grants, queue }) => {
        const light = grants.map((grant) => ({ ...grant, terms: { ...grant.terms, permits: 1 } }));
        return new Lock(highestToken, light, queue);
      },
    ),
    caughtBy: 'semaphore',
  },
  {
    ...misread(
      'a stored shared lock keeps only its last reader',
      'sharedLock',
      ({ highestToken, grants, queue }) => new Lock(highestToken, Grants.from(grants.inOrder().slice(-1)), queue),
    ),
    caughtBy: 'sharedLock',
  },
  {
    ...misread(
      'a new leader does not know who has waited for a lock',
      'sharedLock',
      ({ highestToken, grants }) => new Lock(highestToken, grants),
    ),
    caughtBy: 'sharedLock',
  },
];
