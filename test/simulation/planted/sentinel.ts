/** Bugs of Sentinel. */
import { NodeDiscovery } from '../../../src/cluster/members/discovery.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { getter } from './patch.ts';

export const SENTINEL_BUGS: readonly PlantedBug[] = [
  {
    name: 'a node keeps the first Sentinel master that it has known',
    plant: () => {
      const first = new WeakMap<object, unknown>();
      return getter(NodeDiscovery.prototype, 'appointment', (get) => {
        return function (this: object) {
          const appointment = get.call(this) as NodeDiscovery['appointment'];
          if (appointment.node !== 0 && !first.has(this)) first.set(this, appointment);
          return first.get(this) ?? appointment;
        };
      });
    },
    options: aimed({ workloads: ['sentinel'], faults: ['killLeader'] }),
    caughtBy: 'sentinel',
  },
];
