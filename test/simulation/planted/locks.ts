/** Bugs of tokens, and of semaphores, shared locks and their queues. */
import { dataCommandsByName } from '../../../src/commands/index.ts';
import { EvaluationView } from '../../../src/partition/evaluate/evaluation-view.ts';
import { StoredKeys } from '../../../src/partition/evaluate/stored/stored-keys.ts';
import { lockDescriptor } from '../../../src/values/locks/descriptor.ts';
import { Grants } from '../../../src/values/locks/grants.ts';
import { Lock } from '../../../src/values/locks/lock.ts';
import type { WorkloadName } from '../workloads/names.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

/** Loses something that only a later leader misses. */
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

const LIBRARY_LOCKS = aimed({ workloads: ['libraryLock'], thinkMs: 200, faultTimeMs: 6_000, faults: ['transfer'] });

export const LOCK_BUGS: readonly PlantedBug[] = [
  {
    name: 'the deleted record of a lock leaves no floor',
    plant: () =>
      method(
        EvaluationView.prototype,
        'put',
        (put) =>
          function (this: EvaluationView, namespace, key, ...rest) {
            if (!key.startsWith('\0floor')) put.call(this, namespace, key, ...rest);
          },
      ),
    options: LIBRARY_LOCKS,
    caughtBy: 'libraryLock',
  },
  {
    name: 'a key loses its tokens when it is loaded',
    plant: () =>
      method(
        StoredKeys.prototype,
        'admit',
        (admit) =>
          function (this: StoredKeys, namespace, key, value, fields) {
            return admit.call(this, namespace, key, value, {
              ...fields,
              lockMark: { ...fields.lockMark, tokens: null },
            });
          },
      ),
    options: LIBRARY_LOCKS,
    caughtBy: 'libraryLock',
  },
  {
    name: 'a former owner is told the token of its successor',
    plant: () =>
      method(
        dataCommandsByName.get('KAHUNA.LOCK|TOKEN'),
        'run',
        (run) => (view, args) => run(view, args.reset(args.argv.slice(0, 3), args.database)),
      ),
    options: LIBRARY_LOCKS,
    caughtBy: 'libraryLock',
  },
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
