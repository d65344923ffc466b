/** Snapshots that take so long that the leader keeps entries on its disk. Only runs of `withSlowSnapshots` (topology.ts) have this fault. */
import type { Fault } from './fault.ts';
import { countsAfter } from './topology.ts';

export const BACKLOG_SENT = 'log: sends the entries that follow a snapshot';

export const SNAPSHOT_FAULTS = [
  {
    // The store of the receiver stalls for longer than the log keeps entries by their age.
    name: 'slowInstall',
    strike: (strike) => {
      const { world, random } = strike;
      world.onceSnapshotSent((_from, to) => {
        if (world.isHealed) return;
        world.scheduler.after(6_000 + random.below(2_000), to.device.stall());
        countsAfter(strike, BACKLOG_SENT)();
      });
    },
  },
] as const satisfies readonly Fault[];
