/** Runs in which all clients pause together for so long that groups quiesce, and a rule for quiesced groups. */
import { SeededRandom } from '../doubles/seeded-random.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import type { Profile } from './profile.ts';
import type { World } from './world.ts';

export const STRUCK_ASLEEP = 'strikes while a partition slept';
/** Time between two idle phases, ms. */
const BUSY_MS = 600;
const SHARE_OF_SEEDS = 0.15;
/** By how much `slow` and late chunks multiply the latency, at most. */
const SLOWNESS_MAX = 20;
export const LATENESS_MAX = 10;

export function withIdlePhases(profile: Profile): Profile {
  const random = new SeededRandom(profile.seed).fork('idle phases');
  const { electionTimeoutMs, retentionMs, faultGapMs } = profile;
  return {
    ...profile,
    idlePhaseMs: electionTimeoutMs * random.pick([2, 4, 8]),
    // Leaders that keep versions write their time each second.
    retentionMs: electionTimeoutMs > 400 ? 0 : retentionMs,
    faultGapMs: Math.max(faultGapMs, 2 * electionTimeoutMs),
  };
}

export function withSomeIdlePhases(profile: Profile): Profile {
  return new SeededRandom(profile.seed).fork('idles').chance(SHARE_OF_SEEDS) ? withIdlePhases(profile) : profile;
}

/** Time until clients go on, ms; 0 outside of idle phases. */
export function idleLeftMs({ profile: { idlePhaseMs = 0 }, scheduler, isHealed }: World): number {
  const sinceMs = scheduler.nowMs % (BUSY_MS + idlePhaseMs);
  return isHealed || sinceMs < BUSY_MS ? 0 : BUSY_MS + idlePhaseMs - sinceMs;
}

export function hasSleepingPartition(world: World): boolean {
  return world.groups.slice(1).some((group) => world.leaderOf(group)?.replica.quiescence.isQuiesced === true);
}

/**
 * The rule: a follower does not stay quiesced when its leader is awake. Only messages that are under way may delay it.
 */
export function watchSleepers(world: World): void {
  const { electionTimeoutMs, latencyMs, lateChance, faults, idlePhaseMs = 0 } = world.profile;
  if (idlePhaseMs === 0) return;
  const gapMs = electionTimeoutMs / 4;
  const delayMs = latencyMs.max * (faults.includes('slow') ? SLOWNESS_MAX : 1) * (lateChance > 0 ? LATENESS_MAX : 1);
  const aloneMsMax = 2 * electionTimeoutMs + delayMs;
  let aloneMs = new Map<Replica, number>();
  const look = (): void => {
    const before = aloneMs;
    aloneMs = new Map();
    for (const machine of world.machines) {
      if (machine.boot?.isPaused !== false) continue;
      for (const replica of world.running(machine)?.cluster.engine.durable.replicas.values() ?? []) {
        if (!sleepsAlone(world, replica)) continue;
        const ms = (before.get(replica) ?? 0) + gapMs;
        aloneMs.set(replica, ms);
        if (ms > aloneMsMax)
          world.violation('quiescence', `${machine.name}, group ${replica.group}: sleeps without its leader`);
      }
    }
    world.scheduler.after(gapMs, look);
  };
  look();
}

function sleepsAlone(world: World, { quiescence, core, group }: Replica): boolean {
  if (!quiescence.isQuiesced || core.role === 'leader') return false;
  return !world.machines.some((machine) => {
    const other = world.replicaOn(machine, group);
    return other?.node === core.leader && other.core.role === 'leader' && other.quiescence.isQuiesced;
  });
}
