/** Runs one seed, from the start to the result. */
import { setImmediate as yieldTick } from 'node:timers/promises';
import { RECOVERY_MS_MAX } from '../../src/cluster/members/health/diagnosis.ts';
import { partitionRange } from '../../src/partition/records/ranges.ts';
import { createScriptHost, type ScriptHost } from '../../src/scripting/host.ts';
import { ProcessEnded } from '../doubles/memory-process.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import { hashRange } from '../storage/data/support.ts';
import { checkChangeIndexes } from './change-index.ts';
import type { Checker } from './checkers/names.ts';
import { drawProfile, planOf } from './draw-profile.ts';
import { areAllHealthy } from './faults/sickness.ts';
import { checkIndexes } from './indexes.ts';
import { leftoversOf } from './leftovers.ts';
import { checkRenamedValues } from './renamed-values.ts';
import { startNemesis } from './nemesis.ts';
import { watchPoints } from './points.ts';
import type { Plan, Profile } from './profile.ts';
import { movesReplicas } from './topology.ts';
import { createSimStage } from './sim-stage.ts';
import { watchSleepers } from './quiescence.ts';
import type { Workload } from './workload.ts';
import { createWorkload } from './workloads/index.ts';
import { World, type WorldOptions } from './world.ts';
import { loadHashes } from '../../src/base/hashes.ts';

export interface Report {
  readonly seed: number;
  readonly profile: Profile;
  readonly violations: readonly string[];
  /** The checkers that found the violations. */
  readonly failedCheckers: ReadonlySet<Checker>;
  readonly marks: ReadonlyMap<string, number>;
  readonly traceHash: string;
  readonly events: number;
  readonly simulatedMs: number;
  readonly plan: Plan;
  /** All events up to the end. Formatted at each call. */
  readonly lines: readonly string[];
  /** The last events of each node. */
  readonly nodeLines: ReadonlyMap<string, readonly string[]>;
}

export interface RunOptions extends Omit<Partial<WorldOptions>, 'scriptHost'> {
  readonly adjust?: (profile: Profile) => Profile;
  /** Called after the checks; the nodes still run, without requests. */
  readonly onEnd?: (world: World) => Promise<void>;
}

/**
 * Time limit for anything after the end of the faults, in addition to a few election timeouts and command timeouts, ms.
 */
const RECOVERY_MS = 8_000;
/** Replicas may have to be sent everything, over slow disks: a snapshot is written twice, and hashed. */
const RECOVERY_MS_PER_RECORD = 0.3;
const RECOVERY_MS_PER_BYTE = 300 / 1024 / 1024;
const CALM_MS = 1_500;
/** Nodes notice only by its silence that a connection to a machine that was switched off is dead. */
const RELINK_MS = 5_000;
/** Nodes join during the first part of the faults. */
const JOIN_SHARE = 0.7;
/**
 * Time limit for restoring a node that lost its disks, ms. With a slow store and a short log, it may need a second
 * snapshot, because the log has moved on while it installed the first one.
 */
const REBUILDING_MS = 180_000;
/** Each search for leftovers reads all records, so the time until the next one grows with the number that it finds. */
const LEFTOVERS_POLL = { ms: 1_000, perCount: 10_000 };
/** Long, because some workloads read a hundred keys, one after the other. */
const FINAL_READS_MS = 60_000;
const COMPARISONS_MAX = 50;
/**
 * Short buffers share blocks of this size. With Node's default of 8 KiB, a simulated cluster would need new blocks all
 * the time.
 */
const POOL_BYTES = 128 * 1024;

export async function runSeed(seed: number, options: RunOptions = {}): Promise<Report> {
  const drawn = drawProfile(seed);
  const profile = options.adjust?.(drawn) ?? drawn;
  const world = new World(profile, { ...options, scriptHost: await newScriptHost() });
  const onRejection = (reason: unknown): void => {
    if (reason instanceof Error && reason.name === 'ProcessEnded') return;
    world.violation(
      'process',
      `a rejection was not handled: ${reason instanceof Error ? (reason.stack ?? '') : String(reason)}`,
    );
  };
  const others = process.listeners('unhandledRejection');
  process.removeAllListeners('unhandledRejection');
  process.on('unhandledRejection', onRejection);
  const points = planOf(profile).some(({ fault }) => fault === 'atPoint') ? profile.points : [];
  const unwatch = watchPoints(points, (point) => {
    const { machine, isPromise } = world.turn;
    const boot = machine?.boot ?? null;
    if (machine === null || boot === null) return;
    world.points.passed(point, machine);
    // The process was killed, so this call must not continue. The rest of its promises has no effect, as after any
    // other kill.
    if (!boot.isAlive && !isPromise) throw new ProcessEnded('invariant', `the process died when ${point}`, undefined);
  });
  const { poolSize } = Buffer;
  Buffer.poolSize = POOL_BYTES;
  try {
    // An error of the simulation itself; report it as a violation, because the seed is needed too.
    await new Run(world).play().catch((error: unknown) => {
      world.violation(
        'simulator',
        `the run broke off: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`,
      );
    });
    await options.onEnd?.(world);
  } finally {
    // A process that ended last has rejected promises, which Node.js reports at the end of its tick.
    await yieldTick();
    Buffer.poolSize = poolSize;
    unwatch();
    process.off('unhandledRejection', onRejection);
    for (const other of others) process.on('unhandledRejection', other);
  }
  return {
    seed,
    profile,
    violations: world.violations,
    failedCheckers: world.failedCheckers,
    marks: world.marks,
    traceHash: world.traceHash,
    events: world.scheduler.count,
    simulatedMs: world.scheduler.nowMs,
    plan: planOf(profile),
    get lines() {
      return world.lines;
    },
    nodeLines: world.nodeLines,
  };
}

/**
 * One Lua engine for all nodes of a run. The next run needs a new one: where a script pauses depends on how many
 * instructions the engine has done.
 */
export async function newScriptHost(): Promise<ScriptHost> {
  // These, too, load in real time, which a simulated node cannot wait for.
  await loadHashes();
  const clock = { monotonicMs: () => 0, wallMs: () => 0 };
  // Scripts here are short, and shall pause.
  return createScriptHost({ clock, redisVersion: '7.2.5', instructionsPerCheck: 5 });
}

class Run {
  readonly #world: World;
  readonly #workloads: readonly Workload[];

  constructor(world: World) {
    this.#world = world;
    this.#workloads = world.profile.workloads.map((name) => createWorkload(name, createSimStage(world, name)));
  }

  async play(): Promise<void> {
    const world = this.#world;
    const { profile, scheduler } = world;
    for (const machine of world.initialMembers) world.start(machine);
    if (!(await this.#allLed('the cluster starts'))) return;
    const clients = Promise.all(this.#workloads.flatMap((workload) => workload.start()));
    startNemesis(world, planOf(profile));
    watchSleepers(world);
    this.#growLater();
    await scheduler.run(profile.faultTimeMs, () => this.#isBroken);
    if (!(await this.#heal())) return;
    await scheduler.run(CALM_MS, () => this.#isBroken);
    world.isStopping = true;
    let isSilent = false;
    void clients.then(() => {
      isSilent = true;
    });
    if (!(await this.#within('every request ends', () => isSilent, profile.commandTimeoutMs * 3 + 12_000))) return;
    if (!(await this.#within('the replicas hold the same', () => this.#areEqual()))) this.#tellDifferences();
    await scheduler.run(RELINK_MS, () => world.areAllLinked);
    let isFinished = false;
    const finished = Promise.all(this.#workloads.map((workload) => workload.finish())).then(
      () => {
        isFinished = true;
      },
      (error: unknown) =>
        world.violation('progress', `after the run: ${error instanceof Error ? error.stack : String(error)}`),
    );
    if (!(await this.#within('the final reads are answered', () => isFinished, FINAL_READS_MS))) return;
    await finished;
    for (const [i, workload] of this.#workloads.entries()) {
      for (const text of workload.check()) world.violation(profile.workloads[i], text);
      world.mark(`acknowledged by ${workload.name}`, workload.okCount);
    }
    world.mark('leaderships', world.ghost.leaderCount);
    world.recounts.checkAll();
    await this.#compareRecords();
    checkIndexes(world);
    checkRenamedValues(world);
    await this.#within('the change indexes are read', checkChangeIndexes(world));
    await this.#awaitCleanStores();
    await this.#within('sick nodes recover', () => areAllHealthy(world), RECOVERY_MS_MAX + RECOVERY_MS);
    await this.#within('all sentinels name the same master', () => this.#isMasterAgreed());
  }

  async #awaitCleanStores(): Promise<void> {
    const world = this.#world;
    for (let waitedMs = 0; !this.#isBroken;) {
      const leftovers = leftoversOf(world);
      if (leftovers.length === 0) return;
      const gapMs = LEFTOVERS_POLL.ms * Math.ceil(leftovers.length / LEFTOVERS_POLL.perCount);
      const pauseMs = Math.min(gapMs, REBUILDING_MS - waitedMs);
      if (pauseMs > 0) await world.scheduler.run(pauseMs);
      else world.violation('progress', `no progress: still not deleted: ${leftovers.slice(0, 5).join('; ')}`);
      waitedMs += pauseMs;
    }
  }

  #isMasterAgreed(): boolean {
    const world = this.#world;
    const nodes = world.machines.flatMap((machine) => world.running(machine) ?? []);
    const named = new Set(nodes.map(({ server }) => server.context.sentinel.view().master?.id));
    return named.size === 1 && nodes.some(({ cluster }) => named.has(cluster.self.id));
  }

  /** The other nodes join while the faults go on. */
  #growLater(): void {
    const world = this.#world;
    const random = world.random.fork('joining');
    for (const machine of world.machines) {
      if (world.initialMembers.includes(machine)) continue;
      world.scheduler.after(random.float() * world.profile.faultTimeMs * JOIN_SHARE, () => {
        if (machine.bootCount === 0) world.start(machine);
      });
    }
  }

  /**
   * Ends the faults. If the profile says so, only as many nodes return at first as every partition needs, and they must
   * work without the others. Damage is found and repaired.
   */
  async #heal(): Promise<boolean> {
    const world = this.#world;
    const { scheduler } = world;
    world.heal();
    world.trace('healed');
    if (!(await this.#mended())) return false;
    if (world.isGrowing) {
      if (!(await this.#repartitioned())) {
        this.#tellDifferences();
        return false;
      }
      world.mark('nodes that joined', world.machines.length - world.initialMembers.length);
    }
    const absent = this.#outsideCore();
    if (absent.length > 0) {
      if (!(await this.#within('every voter votes', () => world.areAllVoting))) return false;
      world.trace(`only a core goes on, without ${absent.map(({ name }) => name).join(' ')}`);
      for (const machine of absent) {
        world.absent.add(machine);
        world.powerOff(machine);
      }
      if (!(await this.#allLed('every group of the core has a leader'))) return false;
      await scheduler.run(CALM_MS, () => this.#isBroken);
      world.mark('cores that went on alone');
      world.absent.clear();
    }
    return this.#allLed('every group has a leader again');
  }

  /**
   * Moves and splits wait for copies. With a slow store and a short log, clients may write faster than a replica
   * installs them. Then the clients stop, and the change gets as long as a lost disk.
   */
  async #repartitioned(): Promise<boolean> {
    const world = this.#world;
    const what = 'every node has its replicas';
    const mayCopy = movesReplicas(world.profile) || world.profile.faults.includes('split');
    if (!mayCopy) return this.#within(what, () => world.isGrown);
    const untilMs = world.scheduler.nowMs + this.#recoveryMs;
    const isDone = (): boolean => {
      if (world.scheduler.nowMs > untilMs && !world.isStopping) {
        world.isStopping = true;
        world.mark('changes of shape for which the clients stopped');
      }
      return world.isGrown;
    };
    return this.#within(what, isDone, REBUILDING_MS);
  }

  #outsideCore(): readonly SimMachine[] {
    const { profile, machines, random, fewestReplicas } = this.#world;
    const dispensable = Math.floor((fewestReplicas - 1) / 2);
    if (!profile.isCoreFirst || dispensable === 0 || machines.some(({ boot }) => boot === null)) return [];
    const draw = random.fork('core');
    const left = [...machines];
    return Array.from({ length: dispensable }, () => left.splice(draw.below(left.length), 1)).flat();
  }

  #allLed(what: string): Promise<boolean> {
    const { world } = { world: this.#world };
    return this.#within(what, () => world.groups.every((group) => world.leaderOf(group)));
  }

  /** Looks for damage that has not been found yet, and waits until damaged replicas are rebuilt. */
  async #mended(): Promise<boolean> {
    const world = this.#world;
    // A node that has not started yet has not reported its damage.
    const areUp = (): boolean =>
      world.machines.every((machine) => world.running(machine) !== undefined || world.suspects.includes(machine));
    const areWhole = (): boolean => areUp() && !world.isRebuilding && !world.hasQuarantine;
    const isBuilt = (): Promise<boolean> => this.#within('a lost replica is restored', areWhole, REBUILDING_MS);
    const isFound = (): boolean => !world.strays.areLeft;
    if (!(await this.#within('a difference between replicas is found', isFound, REBUILDING_MS))) return false;
    if (!(await isBuilt())) return false;
    for (const machine of world.suspects) {
      const isBack = (): boolean => world.isUp(machine) || !world.suspects.includes(machine);
      if (!(await this.#within(`${machine.name} starts`, isBack))) return false;
      if (world.suspects.includes(machine) && (await this.#isDamaged(machine))) {
        world.mark('damage found by a scrub');
        world.expectNothing(machine);
        world.rebuild(machine);
      } else if (world.suspects.includes(machine)) {
        // The store checks its own records when it is opened.
        world.kill(machine);
        if (!(await this.#within(`${machine.name} starts again`, isBack))) return false;
        world.expectNothing(machine);
      }
      if (!(await isBuilt())) return false;
    }
    return true;
  }

  async #isDamaged(machine: SimMachine): Promise<boolean> {
    const world = this.#world;
    for (const group of world.groups) {
      const replica = world.replicaOn(machine, group);
      const data = world.running(machine)?.cluster.engine.durable.data;
      if (replica === undefined || data === undefined) continue;
      let found: 'sound' | 'damaged' | undefined;
      machine.boot?.enter(() => {
        const snapshot = data.snapshot();
        hashRange(snapshot, partitionRange(replica.slots)).then(
          () => {
            found = 'sound';
          },
          () => {
            found = 'damaged';
          },
        );
      });
      const isOver = (): boolean => found !== undefined || world.running(machine) === undefined;
      await this.#within('a scrub ends', isOver);
      if (found === 'damaged') return true;
    }
    return false;
  }

  get #isBroken(): boolean {
    return this.#world.violations.length > 0;
  }

  async #within(what: string, holds: () => boolean, limitMs = this.#recoveryMs): Promise<boolean> {
    const { scheduler } = this.#world;
    let isTrue = false;
    await scheduler.run(limitMs, () => {
      // Not at every event, because conditions check all replicas.
      if (scheduler.count % 64 === 0) isTrue = holds();
      return isTrue || this.#isBroken;
    });
    isTrue ||= holds();
    if (!isTrue && !this.#isBroken)
      this.#world.violation('progress', `no progress: ${what} - not within ${Math.round(limitMs)} ms`);
    return isTrue && !this.#isBroken;
  }

  get #recoveryMs(): number {
    const { profile, machines } = this.#world;
    const volumes = machines.map(({ device }) => device.volume());
    const records = Math.max(...volumes.map((volume) => volume.records));
    const bytes = Math.max(...volumes.map((volume) => volume.bytes));
    return (
      RECOVERY_MS + profile.electionTimeoutMs * 10 + records * RECOVERY_MS_PER_RECORD + bytes * RECOVERY_MS_PER_BYTE
    );
  }

  /** All replicas of a group have applied the same entries. */
  #areEqual(): boolean {
    const { world } = { world: this.#world };
    return world.groups.every((group) => {
      const replicas = this.#replicasOf(group);
      const indices = replicas.map(({ replica }) => replica.applier.index);
      return (
        indices.every((index) => index === indices[0]) &&
        replicas.every(({ replica }) => replica.lastIndex === indices[0])
      );
    });
  }

  #replicasOf(group: number) {
    return this.#world.machines.flatMap((machine) => {
      const running = this.#world.running(machine);
      const replica = running?.cluster.engine.replicas.get(group);
      return running === undefined || replica === undefined ? [] : [{ machine, running, replica }];
    });
  }

  #tellDifferences(): void {
    for (const group of this.#world.groups) {
      for (const { machine, replica } of this.#replicasOf(group)) {
        const { index } = replica.applier;
        const { commitIndex, lastIndex, role, term } = replica;
        this.#world.trace(
          `${machine.name} group ${group}: ${JSON.stringify({ index, commitIndex, lastIndex, role, term, ...replica.slots, ...replica.core.confState })} ${JSON.stringify(replica.core.followers())}`,
        );
      }
    }
  }

  /** Checks that the ordered stores are equal, record by record, as read between the same two entries. */
  async #compareRecords(): Promise<void> {
    for (const group of this.#world.groups) {
      for (let tries = 0; !(await this.#haveEqualRecords(group)); tries++) {
        if (this.#isBroken) return;
        if (tries > COMPARISONS_MAX)
          this.#world.violation('progress', `group ${group}: the replicas do not come to rest`);
      }
    }
  }

  /** False if an entry was applied in between. */
  async #haveEqualRecords(group: number): Promise<boolean> {
    const world = this.#world;
    const hashes = new Map<string, string>();
    const indices = new Set<number>();
    const replicas = this.#replicasOf(group);
    const isApplying = replicas.some(({ replica }) => replica.commits.handedIndex > replica.applier.index);
    // Read all at the same instant, because leaders write the time into their logs at intervals.
    for (const { machine, running, replica } of replicas) {
      machine.boot?.enter(() => {
        const { data } = running.cluster.engine.durable;
        const snapshot = data.snapshot();
        indices.add(replica.applier.index);
        hashRange(snapshot, partitionRange(replica.slots)).then(
          ({ hash, count }) => {
            snapshot.release();
            hashes.set(machine.name, `${hash} (${count})`);
          },
          (error: unknown) =>
            world.violation('replicas', `${machine.name}: group ${group} cannot be hashed: ${String(error)}`),
        );
      });
    }
    if (!(await this.#within('hashes are made', () => hashes.size === replicas.length))) return true;
    if (indices.size > 1) return false;
    if (new Set(hashes.values()).size <= 1) return true;
    // A snapshot includes a batch that is being written, although the applier has not counted it yet.
    if (isApplying) return false;
    world.violation('replicas', `group ${group}: records differ: ${JSON.stringify([...hashes])}`);
    return true;
  }
}
