/** Bugs of cluster settings. */
import { SettingsRecord } from '../../../src/config/settings-record.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

export const SETTING_BUGS: readonly PlantedBug[] = [
  {
    name: 'a node that restarts keeps the cluster settings that it has recorded',
    plant: () =>
      method(SettingsRecord.prototype, 'get', (get) => {
        return function (this: SettingsRecord, name) {
          const section = get.call(this, name);
          return name === 'cluster' && section !== undefined ? new Map([...section, ['revision', '1e9']]) : section;
        };
      }),
    options: aimed({ workloads: ['settings'], clientCount: 3, thinkMs: 50, faults: ['killLeader'] }),
    caughtBy: 'settings',
  },
];
