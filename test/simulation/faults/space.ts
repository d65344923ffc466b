/**
 * Another program fills a disk, or all disks. No node may end or refuse to start because of that, and all must catch up when
 * the space is back. Only runs of `withSmallDisks` have this fault.
 */
import { fillDisk } from '../../doubles/limited-space.ts';
import { SeededRandom } from '../../doubles/seeded-random.ts';
import type { Profile } from '../profile.ts';
import type { Fault } from './fault.ts';

const DISK_BYTES = 64 * 1024 * 1024;
/** The free space that is left, as a share of the disk: none, critical, low. */
const LEFT_SHARES = [0, 0, 0.15, 0.3];

export const DISK_LOW = 'log: free disk space is below disk-reserve: delete keys or add space';

export const SPACE_FAULTS = [
  {
    name: 'fillDisk',
    strike: (strike) => {
      const { world, random } = strike;
      const machines = random.chance(0.3) ? world.machines : [random.chance(0.5) ? strike.leader() : strike.any()];
      const leftBytes = random.pick(LEFT_SHARES) * DISK_BYTES;
      for (const machine of machines) {
        const { disk } = machine;
        // Without its ballast, as at its first start, a node cannot survive a disk without a free byte.
        const hasBallast = disk.fileBytes('/data/ballast-1') > 0 && disk.fileBytes('/data/ballast-2') > 0;
        if (disk.foreignBytes > 0 || !hasBallast) continue;
        fillDisk(machine, leftBytes);
        strike.did();
        if (random.chance(0.3)) strike.later(0, 1_000, () => strike.kill(machine));
        strike.later(500, 5_000, () => {
          disk.foreignBytes = 0;
        });
      }
    },
  },
] as const satisfies readonly Fault[];

/** The disks have a capacity, and fill up. Steps of clocks cannot be combined with restarts (draw-profile.ts). */
export function withSmallDisks(profile: Profile): Profile {
  const others = profile.faults.filter((name) => name !== 'stepClock');
  const fills = Array.from({ length: Math.max(1, others.length >> 1) }, () => 'fillDisk');
  return { ...profile, diskBytes: DISK_BYTES, faults: [...others, ...fills] };
}

export function withSomeSmallDisks(profile: Profile): Profile {
  const isDrawn = new SeededRandom(profile.seed).fork('has small disks').chance(0.5);
  return isDrawn && profile.faults.includes('fullDisk') ? withSmallDisks(profile) : profile;
}
