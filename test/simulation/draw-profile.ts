/**
 * Derives the parameters of a run from its seed. Each seed selects a subset of the faults and its own sizes ("swarm
 * testing"), because faults that always occur hide each other; one seed in ten has no faults. Every choice has its own
 * random stream, so that a new fault or setting does not change the others.
 */
import { SeededRandom } from '../doubles/seeded-random.ts';
import { FAULTS } from './faults/index.ts';
import { SICKNESS_NAMES } from './faults/sickness.ts';
import { POINT_NAMES } from './points.ts';
import { CLOCK_OFFSET_MAX_MS, type Plan, type PlannedStrike, type Profile } from './profile.ts';
import { WORKLOADS } from './workloads/names.ts';

/** Probability of each workload in a run. A new workload leaves the others of a seed as they are. */
const WORKLOAD_CHANCE = 3.2 / 34;

export function drawProfile(seed: number): Profile {
  const draw = new Draw(new SeededRandom(seed).fork('profile'));
  const mixed = drawMixed(seed, draw);
  if (draw.chance('aims at clocks', 0.05)) return withClocks(mixed);
  if (draw.chance('aims at sickness', 0.04)) return withSickness(mixed);
  const aimed = draw.chance('aims at snapshots', 0.2) ? withSnapshots(mixed, draw) : mixed;
  const shaped = draw.chance('aims at shapes', 0.15) ? withShapes(aimed, draw) : aimed;
  const pointed = draw.chance('aims at points', 0.25) ? withPoints(shaped) : shaped;
  const grown = { ...pointed, initialMemberCount: draw.chance('grows', 0.12) ? drawInitialMembers(draw, pointed) : 0 };
  return grown.faults.includes('atPoint') ? { ...grown, points: drawPoints(draw) } : grown;
}

/** The strikes of a run: the given ones, or some at exponential intervals. */
export function planOf(profile: Profile): Plan {
  if (profile.plan !== undefined) return profile.plan;
  const random = new SeededRandom(profile.seed).fork('plan');
  const plan: PlannedStrike[] = [];
  if (profile.faults.length === 0) return plan;
  for (let atMs = 0; ;) {
    atMs += -Math.log(1 - random.float()) * profile.faultGapMs;
    if (atMs >= profile.faultTimeMs) return plan;
    plan.push({ atMs: Math.round(atMs), fault: random.pick(profile.faults), seed: random.u32() });
  }
}

class Draw {
  readonly #random: SeededRandom;

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  pick<T>(name: string, choices: readonly T[]): T {
    return this.#random.fork(name).pick(choices);
  }

  chance(name: string, probability: number): boolean {
    return this.#random.fork(name).chance(probability);
  }
}

/** Nodes are away until the others have dropped the entries that they need, and are killed while they catch up. */
function withSnapshots(profile: Profile, draw: Draw): Profile {
  const nodeCount = Math.max(3, profile.nodeCount);
  const faults = profile.faults.filter((fault) => draw.chance(`snapshots and ${fault}`, 0.3) && fault !== 'stepClock');
  const canBeDamaged = profile.replicationFactor >= 3 && draw.chance('snapshots are damaged', 0.3);
  return {
    ...profile,
    nodeCount,
    commandTimeoutMs: 500,
    logMemoryBytes: 1_500,
    checkpointIntervalMs: 200,
    faultTimeMs: 30_000,
    faultGapMs: 4_000,
    faults: [...new Set<string>(['absent', 'killInstalling', ...(canBeDamaged ? ['flipStage'] : []), ...faults])],
  };
}

/**
 * Wall clocks are set while leaders change. Ordinary runs rarely combine these, because no process may end in them
 * (drawFaults).
 */
function withClocks(profile: Profile): Profile {
  const others = profile.faults.filter((name) => !ENDING.has(name));
  return {
    ...profile,
    faults: [...new Set([...others, 'stepClock', 'driftClock', 'transfer', 'isolateLeader'])],
    workloads: [...new Set([...profile.workloads, 'expiry', 'lock'] as const)],
  };
}

/** Only without other faults can a strike check that the healthy nodes take over in time. */
function withSickness(profile: Profile): Profile {
  const timing = { electionTimeoutMs: 1_000, heartbeatMs: 100, faultGapMs: 1_000 };
  return { ...profile, ...timing, nodeCount: Math.max(3, profile.nodeCount), faults: SICKNESS_NAMES };
}

/** Half of all strikes change the topology of a cluster that has more nodes than a partition has replicas. */
function withShapes(profile: Profile, draw: Draw): Profile {
  const others = profile.faults.filter((name) => name !== 'stepClock');
  const changes = ['move', 'move', 'move', 'split', 'split', 'drain', 'replicate', 'balance', 'leave', 'chooseLeader'];
  const drawn = Array.from({ length: Math.max(4, others.length) }, (_, i) => draw.pick(`change ${i}`, changes));
  return {
    ...profile,
    nodeCount: Math.max(4, profile.nodeCount),
    replicationFactor: Math.min(3, profile.replicationFactor),
    partitions: Math.min(4, profile.partitions),
    faultGapMs: Math.min(1_000, profile.faultGapMs),
    faults: [...others, ...drawn],
  };
}

/** Half of all strikes are at points, chosen with the same probability as all other faults together. */
function withPoints(profile: Profile): Profile {
  const others = profile.faults.filter((name) => name !== 'stepClock' && name !== 'atPoint');
  return { ...profile, faults: [...others, ...Array.from({ length: Math.max(1, others.length) }, () => 'atPoint')] };
}

function drawInitialMembers(draw: Draw, { nodeCount }: Profile): number {
  return nodeCount === 1 ? 0 : draw.pick('founders', [1, 1, 2, nodeCount - 1]);
}

/** Some of the points, or all. */
function drawPoints(draw: Draw): Profile['points'] {
  const share = draw.pick('share of points', [0.1, 0.3, 1]);
  const drawn = POINT_NAMES.filter((name) => draw.chance(`point ${name}`, share));
  return drawn.length === 0 ? POINT_NAMES : drawn;
}

const DAMAGING: ReadonlySet<string> = new Set(FAULTS.filter(({ damages }) => damages).map(({ name }) => name));
const ENDING: ReadonlySet<string> = new Set(
  FAULTS.filter(({ endsProcesses }) => endsProcesses).map(({ name }) => name),
);

function drawFaults(draw: Draw, canBeDamaged: boolean): readonly string[] {
  if (draw.chance('is quiet', 0.1)) return [];
  const share = draw.pick('share of faults', [0.1, 0.2, 0.35]);
  const drawn = FAULTS.map(({ name }): string => name)
    .filter((name) => draw.chance(`fault ${name}`, share))
    .filter((name) => canBeDamaged || !DAMAGING.has(name));
  // A node that has heard from no leader since its start trusts its wall clock, so clock steps and restarts cannot be
  // combined.
  const hasRestarts = drawn.some((name) => ENDING.has(name));
  return drawn.filter((name) => name !== 'stepClock' || !hasRestarts);
}

function drawMixed(seed: number, draw: Draw): Profile {
  const nodeCount = draw.pick('nodes', [1, 3, 3, 3, 3, 3, 3, 3, 4, 5]);
  const replicationFactor = draw.pick('replicas', [3, 3, 3, nodeCount >= 5 ? 5 : 3, nodeCount === 4 ? 2 : 3]);
  const electionTimeoutMs = draw.pick('election', [200, 400, 1_000]);
  const scrubIntervalMs = draw.pick('scrub', [0, 300, 1_000, 5_000]);
  const faults = drawFaults(draw, nodeCount >= 3 && replicationFactor >= 3).filter(
    (name) => (name !== 'strayRecord' || scrubIntervalMs > 0) && (name !== 'leave' || nodeCount >= 3),
  );
  // Without faults, other workloads require prompt answers, and a census takes the global lock.
  const workloads = WORKLOADS.filter((name) => name !== 'census' || faults.length > 0).filter((name) =>
    draw.chance(`workload ${name}`, WORKLOAD_CHANCE),
  );
  return {
    seed,
    nodeCount,
    initialMemberCount: 0,
    partitions: draw.pick('partitions', [1, 1, 4, 8]),
    replicationFactor,
    readConsistency: draw.pick('reads', ['quorum', 'quorum', 'lease']),
    electionTimeoutMs,
    heartbeatMs: Math.floor(electionTimeoutMs / draw.pick('heartbeats', [5, 10])),
    commandTimeoutMs: draw.pick('command time-out', [500, 500, 2_000, 5_000]),
    checkpointIntervalMs: draw.pick('checkpoints', [200, 1_000, 10_000]),
    scrubIntervalMs,
    logMemoryBytes: draw.pick('log memory', [1_500, 1_500, 60_000, 1_000_000]),
    retentionMs: draw.pick('retention', [0, 0, 500, 3_000]),
    retentionCount: draw.pick('versions', [0, 0, 1, 4]),
    residentBytes: draw.pick('memory', [0, 0, 1, 3_000]),
    latencyMs: { min: draw.pick('least latency', [0.05, 0.5, 2]), max: draw.pick('latency', [3, 3, 10, 30]) },
    lateChance: draw.pick('late pieces', [0, 0, 0.002, 0.02]),
    cutChance: draw.pick('cut pieces', [0, 0.02, 0.2]),
    diskMs: { min: 0.1, max: draw.pick('disk', [0.5, 2, 20]) },
    storeMs: { min: 0, max: draw.pick('store', [0.2, 2, 40]) },
    hasSlowReads: draw.chance('slow reads', 0.5),
    drift: draw.pick('drift', [0, 0.001, 0.03]),
    wallOffsetMs: draw.pick('wall clocks', [0, 5, CLOCK_OFFSET_MAX_MS / 2]),
    faults,
    points: [],
    faultGapMs: draw.pick('gap', [500, 1_500, 4_000]),
    faultTimeMs: draw.pick('fault time', [8_000, 12_000, 20_000]),
    isCoreFirst: draw.chance('core first', 0.5),
    workloads: workloads.length === 0 ? ['counter'] : workloads,
    clientCount: draw.pick('clients', [2, 3, 4]),
    thinkMs: draw.pick('thinking', [20, 60, 150]),
    isPinned: draw.chance('pinned', 0.5),
    readChance: draw.pick('reading', [0.1, 0.3, 0.7]),
  };
}
