/** Bugs of KAHUNA.ONCE. */
import { TransactionView } from '../../../src/txn/evaluation/transaction-view.ts';
import { ONCE_NAMESPACE } from '../../../src/values/value.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

export const ONCE_BUGS: readonly PlantedBug[] = [
  {
    name: 'a cross-partition transaction commits without its record of KAHUNA.ONCE',
    plant: () =>
      method(
        TransactionView.prototype,
        'keyWrites',
        (keyWrites) =>
          function (this: TransactionView) {
            return keyWrites.call(this).filter(({ namespace }) => namespace !== ONCE_NAMESPACE);
          },
      ),
    options: aimed({
      workloads: ['once'],
      partitions: 4,
      clientCount: 2,
      thinkMs: 60,
      faultTimeMs: 3_000,
      faults: ['kill'],
    }),
    caughtBy: 'once',
  },
];
