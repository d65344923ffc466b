/**
 * Disks that fail, stall, fill up, or return wrong bits. A node must stop, or refuse to start, rather than serve data
 * that it cannot trust. Only one replica is damaged at a time, and only where the others can restore the lost data. So
 * the cluster must survive every damage, and a failed run never means "too many faults".
 */
import type { DiskOperation } from '../../doubles/memory-disk.ts';
import type { SimMachine } from '../../doubles/sim-platform.ts';
import type { Fault, Strike } from './fault.ts';

const LOG_DIRECTORY = '/data/log/';
/** Maximum number of successful operations before the one that fails. */
const GRACE = 20;
/** Time until the process must have noticed a failure, if nothing delays it, ms. */
const AFTERMATH_MS = 200;
/** Long enough for the log to need a new segment. */
const FULL_MS = 4_000;
const STALL_MIN_MS = 100;
const STALL_MS = 3_000;

function onRunning(strike: Strike, work: (machine: SimMachine) => void): void {
  const machine = strike.random.chance(0.5) ? strike.leader() : strike.any();
  if (machine.boot !== null && !strike.world.isInTrouble(machine)) work(machine);
}

/** File operations for which no flush waits: those of a running node, and those of a starting one. */
const FILE_OPERATIONS: readonly DiskOperation[] = ['writeFileAtomically', 'remove', 'openForWriting', 'syncDirectory'];
const START_OPERATIONS: readonly DiskOperation[] = [...FILE_OPERATIONS, 'readFile', 'list', 'makeDirectory'];

/**
 * Kills a node, damages its files, and starts it. Either it refuses to start and is rebuilt, or the damaged part did
 * not matter.
 */
function damageAtRest(strike: Strike, damage: (machine: SimMachine) => boolean): void {
  const { world } = strike;
  const machine = strike.any();
  if (!world.mayBeDamaged(machine)) return;
  world.kill(machine);
  if (damage(machine)) {
    world.expectEnd(machine, {
      reasons: ['logDamaged', 'wrongDirectory', 'dataDamaged'],
      isDamage: true,
      onEnd: () => {
        strike.did();
        world.mark('damage refused');
        world.rebuild(machine);
      },
    });
  }
  strike.later(0, 500, () => {
    if (machine.boot === null) world.start(machine);
  });
}

/** Flips a bit in the written part of a file; false if the file contains nothing. */
function flipWithin(strike: Strike, machine: SimMachine, path: string): boolean {
  const content = machine.disk.content(path);
  let end = content.length;
  while (end > 0 && content[end - 1] === 0) end--;
  if (end === 0) return false;
  const at = strike.random.below(end);
  machine.disk.flip(path, at, 1 << strike.random.below(8));
  strike.world.trace(`${machine.name}: a bit of ${path}:${at} flips`);
  return true;
}

/** The next flush of the log takes up to three seconds longer. */
export function stallDisk(strike: Strike, { disk }: SimMachine): void {
  const before = disk.heldCount;
  const release = disk.holdNext({ kind: 'writeAndSync' });
  strike.world.scheduler.after(STALL_MIN_MS + strike.random.float() * STALL_MS, () => {
    if (disk.heldCount > before) strike.did();
    release();
  });
}

/** The store completes no write for up to three seconds. */
export function stallStore(strike: Strike, { device }: SimMachine): void {
  const before = device.writeCount;
  const release = device.stall();
  strike.world.scheduler.after(STALL_MIN_MS + strike.random.float() * STALL_MS, () => {
    if (device.writeCount > before) strike.did();
    release();
  });
}

export const DISK_FAULTS = [
  {
    name: 'stallDisk',
    strike: (strike) => stallDisk(strike, strike.any()),
  },
  {
    name: 'stallStore',
    strike: (strike) => stallStore(strike, strike.any()),
  },
  {
    // A write of the log fails, or the sync after it: whether the data is on the disk is unknown.
    name: 'failLog',
    endsProcesses: true,
    strike: (strike) =>
      onRunning(strike, (machine) => {
        const code = strike.random.pick(['EIO', 'ENOSPC'] as const);
        machine.disk.failNext({ kind: 'writeAndSync', after: strike.random.below(GRACE), code });
        strike.world.expectEnd(machine, {
          reasons: ['logWrite'],
          onEnd: () => {
            strike.did();
            strike.startLater(machine);
          },
        });
      }),
  },
  {
    name: 'failStore',
    endsProcesses: true,
    strike: (strike) =>
      onRunning(strike, (machine) => {
        const n = 1 + strike.random.below(GRACE);
        const drawn = strike.random.pick(['write', 'sync', 'read'] as const);
        // Unreadable data is lost: its replica is put into quarantine.
        const kind = drawn === 'read' && !strike.world.mayBeDamaged(machine) ? 'write' : drawn;
        if (kind === 'write') machine.device.failWrite(n);
        else if (kind === 'sync') machine.device.failSync(1 + strike.random.below(3));
        else machine.device.failRead(n);
        strike.world.expectEnd(machine, {
          reasons: [kind === 'read' ? 'dataDamaged' : 'dataWrite'],
          ...(kind === 'read' ? { isDamage: true as const } : {}),
          // Other faults may restart the node before it has written that much.
          ...(kind === 'write' ? { mayRefuse: true as const } : {}),
          onEnd: () => {
            strike.did();
            strike.world.mark(`the store failed to ${kind}`);
            strike.startLater(machine);
          },
        });
      }),
  },
  {
    // Operations on whole files: segments, staged snapshots, directories. Also while the node starts.
    name: 'failFile',
    endsProcesses: true,
    strike: (strike) => {
      const { world } = strike;
      const machine = strike.any();
      if (machine.boot === null || world.isInTrouble(machine)) return;
      const isAtStart = strike.random.chance(0.7);
      if (isAtStart) world.kill(machine);
      const before = machine.disk.failureCount;
      const kind = strike.random.pick(isAtStart ? START_OPERATIONS : FILE_OPERATIONS);
      const after = strike.random.below(isAtStart ? 3 : 1);
      machine.disk.failNext({ kind, after, code: strike.random.pick(['EIO', 'ENOSPC']) });
      world.expectEnd(machine, {
        reasons: ['logWrite', 'dataWrite', 'logDamaged', 'dataDamaged'],
        mayRefuse: true,
        onEnd: () => strike.startLater(machine),
      });
      strike.later(3_000, 3_000, () => {
        if (machine.disk.failureCount > before) {
          strike.did();
          world.mark(`a ${kind} failed`);
        }
      });
      if (!isAtStart) return;
      strike.later(10, 500, () => {
        if (machine.boot === null) world.start(machine);
      });
    },
  },
  {
    name: 'fullDisk',
    endsProcesses: true,
    strike: (strike) => {
      const { world } = strike;
      const machine = strike.any();
      if (world.isInTrouble(machine)) return;
      const { disk, device } = machine;
      const before = disk.failureCount + device.failureCount;
      disk.isFull = true;
      device.isFull = true;
      world.expectEnd(machine, {
        reasons: ['logWrite', 'dataWrite'],
        mayRefuse: true,
        isLasting: true,
        onEnd: () => {
          strike.later(50, 500, () => {
            if (machine.boot === null) world.start(machine);
          });
        },
      });
      strike.later(500, FULL_MS, () => {
        disk.isFull = false;
        device.isFull = false;
        if (disk.failureCount + device.failureCount > before) strike.did();
        // An earlier failure may not have been noticed yet.
        world.whenTold(AFTERMATH_MS, () => {
          world.expectNothing(machine);
        });
      });
    },
  },
  {
    name: 'flipLog',
    endsProcesses: true,
    damages: true,
    strike: (strike) =>
      damageAtRest(strike, (machine) => {
        const paths = machine.disk.paths().filter((path) => path.startsWith(LOG_DIRECTORY));
        return paths.length > 0 && flipWithin(strike, machine, strike.random.pick(paths));
      }),
  },
  {
    // The damage is found by whatever reads it first: a command, a scan, a stream to another node, the next start, or a
    // scrub.
    name: 'flipData',
    endsProcesses: true,
    damages: true,
    strike: (strike) => {
      const { world } = strike;
      const machine = strike.random.chance(0.6) ? strike.leader() : strike.any();
      if (!world.mayBeDamaged(machine)) return;
      const keys = machine.device.keys();
      if (keys.length === 0) return;
      machine.device.flipBit(strike.random.pick(keys), strike.random.u32());
      world.trace(`${machine.name}: a bit in its store flips`);
      world.expectEnd(machine, {
        reasons: ['dataDamaged', 'wrongDirectory'],
        isLasting: true,
        isLatent: true,
        isDamage: true,
        onEnd: () => {
          world.expectNothing(machine);
          strike.did();
          world.mark('damage refused');
          world.rebuild(machine);
        },
      });
      // If a running node finds it, the node takes only that replica out of service.
      const look = (): void => {
        if (world.hasQuarantine) strike.did();
        else if (world.isInTrouble(machine)) strike.later(200, 200, look);
      };
      look();
    },
  },
  {
    // The record has a valid seal, so only the comparison of replicas finds it.
    name: 'strayRecord',
    damages: true,
    strike: (strike) => {
      const { world } = strike;
      const machine = strike.any();
      if (!world.mayBeDamaged(machine) || !world.strays.plant(machine, Math.max(1, strike.group()))) return;
      const look = (): void => {
        if (!world.strays.areLeft) strike.did();
        else strike.later(200, 200, look);
      };
      look();
    },
  },
  {
    // A power failure after which the store has lost synced data. Its log shows that: entries are replayed, or replicas
    // are put into quarantine.
    name: 'loseSynced',
    endsProcesses: true,
    damages: true,
    strike: (strike) => {
      const { world } = strike;
      const machine = strike.random.chance(0.5) ? strike.leader() : strike.any();
      if (machine.boot === null || !world.mayBeDamaged(machine)) return;
      world.powerOff(machine);
      const lost = machine.device.loseTail();
      world.trace(`${machine.name}: its store has lost ${lost} batches`);
      if (lost > 0) strike.did();
      world.expectEnd(machine, {
        reasons: ['dataDamaged', 'wrongDirectory'],
        mayRefuse: true,
        isDamage: true,
        onEnd: () => {
          world.mark('damage refused');
          world.rebuild(machine);
        },
      });
      strike.later(0, 1_500, () => {
        if (machine.boot === null) world.start(machine);
      });
    },
  },
  {
    // Strikes when a snapshot is complete, before it is installed.
    name: 'flipStage',
    endsProcesses: true,
    damages: true,
    strike: (strike) => {
      const { world } = strike;
      world.onceStaged((machine, directory) => {
        if (!world.mayBeDamaged(machine)) return;
        const paths = machine.disk.paths().filter((path) => path.startsWith(directory));
        if (!flipWithin(strike, machine, strike.random.pick(paths))) return;
        world.expectEnd(machine, {
          reasons: ['dataDamaged', 'dataWrite'],
          isDamage: true,
          onEnd: () => {
            strike.did();
            world.mark('damage refused');
            // If its data was deleted to free space for the snapshot, the node has nothing to start with.
            world.expectEnd(machine, { reasons: ['dataDamaged'], isDamage: true, onEnd: () => world.rebuild(machine) });
            strike.startLater(machine);
          },
        });
      });
    },
  },
  {
    name: 'wipe',
    endsProcesses: true,
    damages: true,
    strike: (strike) => {
      const machine = strike.any();
      if (!strike.world.mayBeDamaged(machine)) return;
      strike.world.kill(machine);
      strike.did();
      strike.world.rebuild(machine);
    },
  },
] as const satisfies readonly Fault[];
