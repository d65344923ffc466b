/**
 * A whole cluster in one thread with virtual time: the real node (startNode) on simulated machines, clients that send
 * bytes, and faults by seed. One number determines everything.
 *
 * A run: start, faults under load, end of the faults, load without faults, quiet. Then the workloads check the results
 * of their clients, and all replicas must hold the same state.
 */
import type { Logger } from '../../src/base/log.ts';
import { Settings } from '../../src/config/live.ts';
import { defaultValues } from '../../src/config/live.ts';
import { type NodeOptions, type RunningNode, startNode } from '../../src/node/compose.ts';
import { MISCOUNT_ADVICE } from '../../src/partition/records/split-scan.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import type { ScriptHost } from '../../src/scripting/host.ts';
import { growWithStores } from '../doubles/limited-space.ts';
import type { CrashMode } from '../doubles/memory-disk.ts';
import { ProcessEnded } from '../doubles/memory-process.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { SIM_EVENTS, type SimBoot, SimMachine, WALL_START_MS } from '../doubles/sim-platform.ts';
import { SimScheduler } from '../doubles/sim-scheduler.ts';
import { tellingLogger } from '../doubles/telling-logger.ts';
import { unknownProcess } from '../doubles/unknown-process.ts';
import type { Checker } from './checkers/names.ts';
import { CLIENT_PORT } from './client.ts';
import { EphemeralLosses, LOST } from './ephemeral-losses.ts';
import { type Expectation, Expectations } from './expectations.ts';
import { Ghost } from './ghost.ts';
import { Links } from './links.ts';
import { PointWaits } from './points.ts';
import type { Profile } from './profile.ts';
import { rebuild } from './rebuild.ts';
import { INDEX_JOURNAL_BYTES } from './indexes.ts';
import { Punctuality } from './punctuality.ts';
import { Recounts } from './recount.ts';
import { evictionSettings } from './eviction.ts';
import { lockCollectionSettings } from './lock-collection.ts';
import { balancerSettings, isAtRest, movesReplicas } from './topology.ts';
import { SimNetwork } from './sim-network.ts';
import { Strays } from './strays.ts';
import { Turn } from './turn.ts';
import { Upgrades } from './upgrades.ts';

const CLUSTER_PORT = 7101;
const DIRECTORY = '/data';
const SEGMENT_BYTES = 256 * 1024;
/** Number of lines that are kept for the report of a failure: in total, and per node. */
const LINES_KEPT = 50_000;
const NODE_LINES_KEPT = 50;
/** Probability that a process finds the end of its store's write-ahead file torn. */
const TORN_CHANCE = 0.1;
const SUPERVISOR_MS = 200;
/** A failure from before the end of the faults may end its process up to this much later. */
const AFTERMATH_MS = 300;
const VIOLATIONS_MAX = 20;
/** Leaders trust a clock with a smaller error. */
const CLOCK_WRONG_MS = 1_000;
const CLOCK_SETTLED_MS = 2_000;
/** Comparing replicas takes no time here; bytes per second. */
const SCRUB_RATE = 2 ** 30;
/** Log events of a node that always indicate an error. */
const FAILURES = new Set(['evaluation failed', 'a session failed and was closed', 'the scrub could not read a range']);
/** A leader's log event if replicas of its partition differ, which may only be caused by a fault. */
const DIFFERENCE = 'replicas hold different data; they are compared once more';

/** An event of the run. */
interface Told {
  readonly atMs: number;
  readonly line: string | (() => string);
}

export interface WorldOptions {
  /** Lua for all nodes. It loads in real time, so it is created before the run. */
  readonly scriptHost: ScriptHost;
  /** Receives every line at once. */
  readonly onTrace?: (line: string) => void;
  /** These replace what the profile says. The latency is one way, between two hosts. */
  readonly latencyMs?: (from: string, to: string) => number;
  readonly settings?: (name: string) => Partial<Settings['values']>;
  /** Planted faults. */
  readonly isDiskLying?: boolean;
  readonly isStoreLying?: boolean;
  readonly hasOnlyWallClock?: boolean;
  readonly hasOneBootId?: boolean;
  readonly hasOneBootRandom?: boolean;
  readonly onBoot?: (node: RunningNode) => void;
}

export class World {
  readonly profile: Profile;
  readonly options: WorldOptions;
  readonly scheduler = new SimScheduler();
  readonly random: SeededRandom;
  readonly network: SimNetwork;
  readonly strays = new Strays(this);
  readonly machines: readonly SimMachine[];
  readonly ghost: Ghost;
  readonly links: Links;
  readonly violations: string[] = [];
  readonly failedCheckers = new Set<Checker>();
  /** Numbers of events that are worth counting: evidence that the run did its work. */
  readonly marks = new Map<string, number>();
  readonly #told: Told[] = [];
  /** Factor for all network delays. */
  slowness = 1;
  /** Ends the sickness of a machine (faults/sickness.ts); null if none is sick. */
  cure: (() => void) | null = null;
  /** The time at which the faults ended; null before that. */
  healedMs: number | null = null;
  /** The time at which a wall clock was last set. */
  clockSetMs = Number.NEGATIVE_INFINITY;
  /** Clients must not start anything new. */
  isStopping = false;
  /** The hosts of clients, one for each. */
  readonly clientHosts = new Set<string>();
  /** Nodes that stay away even after the faults of the others have ended. */
  readonly absent = new Set<SimMachine>();
  /** Nodes that were told to leave, and may end because of that. */
  readonly removed = new Set<SimMachine>();
  /** Those that have left, and join as new nodes. */
  readonly #returned = new Set<SimMachine>();
  readonly points = new PointWaits();
  readonly turn = new Turn();
  readonly upgrades = new Upgrades(this);
  readonly recounts = new Recounts(this);
  readonly #punctuality = new Punctuality(this);
  readonly #losses = new EphemeralLosses(this);
  readonly #expectations = new Expectations();
  /** No partition was ever meant to have fewer replicas. */
  fewestReplicas: number;
  #partitions: readonly number[];
  readonly #onLogged = new Map<string, (machine: SimMachine) => void>();
  #rebuilding: Promise<void> | null = null;
  #onSnapshotSent: ((from: SimMachine, to: SimMachine) => void)[] = [];
  #onStaged: ((machine: SimMachine, directory: string) => void)[] = [];
  readonly #nodeLines = new Map<string, string[]>();
  readonly #tearing: SeededRandom;
  readonly #running = new Map<SimMachine, RunningNode>();
  readonly #closing = new WeakSet<object>();
  readonly #clientRandom: SeededRandom;
  #hash = 0x811c_9dc5;

  constructor(profile: Profile, options: WorldOptions) {
    this.profile = profile;
    this.#partitions = Array.from({ length: profile.partitions }, (_, i) => i + 1);
    this.fewestReplicas = Math.min(profile.replicationFactor, profile.nodeCount);
    this.options = options;
    this.random = new SeededRandom(profile.seed);
    this.#clientRandom = this.random.fork('clients');
    this.#tearing = this.random.fork('tearing');
    this.ghost = new Ghost((text) => this.violation('raft', text));
    this.links = new Links(profile.nodeCount, () => this.scheduler.nowMs);
    const latency = this.random.fork('latency');
    const { min, max } = profile.latencyMs;
    this.network = new SimNetwork({
      timers: this.scheduler,
      random: this.random.fork('network'),
      cutChance: profile.cutChance,
      latencyMs: (from, to) => {
        const ms = (options.latencyMs?.(from, to) ?? min + latency.float() * (max - min)) * this.slowness;
        return profile.lateChance > 0 && latency.chance(profile.lateChance) ? ms * 10 : ms;
      },
    });
    this.machines = Array.from({ length: profile.nodeCount }, (_, i) => this.#machine(i));
  }

  #machine(i: number): SimMachine {
    const { profile, scheduler } = this;
    const name = `n${i + 1}`;
    const random = this.random.fork(`machine ${name}`);
    const turn = random.fork('turn');
    const within = ({ min, max }: { readonly min: number; readonly max: number }): (() => number) => {
      const draw = random.fork(`delay ${max}`);
      return () => min + draw.float() * (max - min);
    };
    return new SimMachine({
      name,
      scheduler,
      network: this.network,
      random,
      storeDirectory: `${DIRECTORY}/data`,
      diskBytes: profile.diskBytes,
      diskMs: within(profile.diskMs),
      storeMs: within(profile.storeMs),
      hasSlowReads: profile.hasSlowReads,
      turnMs: () => turn.float() * 0.1,
      clockRate: 1 + (random.float() * 2 - 1) * profile.drift,
      wallOffsetMs: Math.round((random.float() * 2 - 1) * profile.wallOffsetMs),
      isDiskLying: this.options.isDiskLying === true,
      isStoreLying: this.options.isStoreLying === true,
      hasOnlyWallClock: this.options.hasOnlyWallClock === true,
      hasOneBootId: this.options.hasOneBootId === true,
      hasOneBootRandom: this.options.hasOneBootRandom === true,
      onFile: (machine, path) => {
        const staged = /^(.*\/snapshots\/\d+\/)whole$/.exec(path);
        if (staged !== null) for (const told of this.#onStaged.splice(0)) told(machine, staged[1] ?? '');
      },
      onEvent: (machine, kind, payload) => {
        this.#note(kind, machine.name.charCodeAt(1), payload);
      },
      onEnter: (machine) => {
        this.turn.enter(machine, scheduler.count);
      },
      onLeave: () => {
        this.turn.leave();
      },
      onStep: (machine) => {
        const running = this.#running.get(machine);
        if (running === undefined) return;
        this.ghost.look(machine.name, running.cluster);
        this.upgrades.look(machine, running.cluster);
        this.recounts.afterStep();
        this.#punctuality.afterStep(machine);
        if (profile.workloads.includes('ephemeral'))
          this.#losses.look(machine, running.cluster.ephemeral, running.cluster.self.id);
      },
      onEnded: (machine, end) => {
        if (end.reason === 'removed' && this.removed.has(machine)) {
          this.#comesBack(machine);
          return;
        }
        const expected = this.#expectations.take(machine, end.reason);
        if (!this.upgrades.wasRefused(machine, end) && expected === undefined) {
          this.violation('process', `${machine.name} ended itself: ${end.reason}: ${end.message}${causeOf(end)}`);
        }
        this.trace(`${machine.name} ends itself: ${end.reason}: ${end.message}`);
        this.mark(`ended: ${end.reason}`);
        this.#running.delete(machine);
        scheduler.after(0, () => {
          if (machine.boot !== null) machine.kill();
          expected?.onEnd();
        });
      },
      onThrown: (machine, error) => {
        this.violation(
          'process',
          `${machine.name} threw: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`,
        );
        this.kill(machine);
      },
    });
  }

  // -------------------------------------------------------------------------------------------------------------
  // Nodes

  start(machine: SimMachine): void {
    const boot = machine.start();
    this.trace(`${machine.name} starts`);
    this.links.started(machine);
    const isTailTorn = this.#tearing.chance(TORN_CHANCE);
    if (isTailTorn && machine.bootCount > 1) this.mark('a torn end of a write-ahead file');
    const settings = new Settings(this.#settings(machine));
    const options: NodeOptions = {
      platform: boot,
      settings,
      log: this.#logger(machine, boot),
      version: '0.0.0',
      versions: this.upgrades.buildOf(machine),
      facts: unknownProcess,
      configPath: '',
      openStore: async () => ({ store: boot.openStore(), isTailTorn }),
      indexJournalBytes: INDEX_JOURNAL_BYTES,
      createScriptHost: () => Promise.resolve(this.options.scriptHost),
      onShutdown: () => undefined,
    };
    boot.enter(() => {
      startNode(options).then(
        (running) => {
          if (!boot.isAlive) return;
          running.cluster.budget.limitBytes = this.profile.residentBytes;
          this.options.onBoot?.(running);
          this.#running.set(machine, running);
          this.#expectations.started(machine);
          if (this.isHealed) this.#stopBalancer(machine);
          if (!this.#expectations.has(machine)) forgetFailures(machine);
        },
        (error: unknown) => {
          // A real process does not return from its end, so it cannot wrap that in another error.
          if (error instanceof ProcessEnded || (error instanceof Error && error.cause instanceof ProcessEnded)) return;
          const expected = this.#expectations.take(machine, null);
          const told = error instanceof Error ? (error.stack ?? error.message) : String(error);
          if (expected === undefined) this.violation('process', `${machine.name} does not start: ${told}`);
          else this.mark('refused to start');
          this.kill(machine);
          expected?.onEnd();
        },
      );
    });
  }

  running(machine: SimMachine): RunningNode | undefined {
    return this.#running.get(machine);
  }

  /** True while the process runs and has not been told to shut down. */
  isUp(machine: SimMachine): boolean {
    return this.#running.has(machine) && machine.boot !== null && !this.#closing.has(machine.boot);
  }

  kill(machine: SimMachine): void {
    this.#running.delete(machine);
    if (machine.boot !== null) machine.kill();
    this.trace(`${machine.name} is killed`);
  }

  powerOff(machine: SimMachine, mode?: CrashMode): void {
    this.#running.delete(machine);
    const lost = machine.powerOff(mode);
    this.trace(`${machine.name} loses its power`);
    if (lost !== 'nothing') this.mark('a store lost its last writes');
    if (lost === 'earlier') this.mark('a store lost a write, and kept a later one');
  }

  /** SIGTERM: the process shuts down by itself. False if it does not run, or is shutting down already. */
  shutDown(machine: SimMachine, handOverMs: number): boolean {
    const { boot } = machine;
    const running = this.#running.get(machine);
    if (boot === null || running === undefined || this.#closing.has(boot)) return false;
    this.#closing.add(boot);
    this.trace(`${machine.name} is shut down`);
    boot.enter(() => {
      running.close(handOverMs).then(
        () => {
          if (machine.boot === boot) this.kill(machine);
        },
        (error: unknown) => {
          if (error instanceof ProcessEnded) return;
          const told = error instanceof Error ? (error.stack ?? '') : String(error);
          if (this.#expectations.take(machine, null) === undefined) {
            this.violation('process', `${machine.name}: the shutdown failed: ${told}`);
          }
          if (machine.boot === boot) this.kill(machine);
        },
      );
    });
    return true;
  }

  /**
   * See Stage.wallMs. One clock out of three may be wrong while all nodes are connected: of two that differ, a leader
   * cannot know the right one. After a change, leaders need time to notice it.
   */
  get wallMs(): number | undefined {
    const wrong = this.machines.filter(({ wallOffsetMs }) => Math.abs(wallOffsetMs) > CLOCK_WRONG_MS).length;
    const { nowMs } = this.scheduler;
    const areTogether = nowMs - this.links.lastApartMs > CLOCK_SETTLED_MS;
    const mayBeWrong = areTogether && this.fewestReplicas >= 3 ? 1 : 0;
    const haveSettled = nowMs - this.clockSetMs > CLOCK_SETTLED_MS;
    return wrong <= mayBeWrong && haveSettled ? WALL_START_MS + nowMs : undefined;
  }

  get isHealed(): boolean {
    return this.healedMs !== null;
  }

  // -------------------------------------------------------------------------------------------------------------
  // For faults

  /** Announces that a fault will end this node's process. */
  expectEnd(machine: SimMachine, expectation: Expectation): void {
    this.#expectations.set(machine, expectation);
  }

  expectNothing(machine: SimMachine): void {
    this.#expectations.forget(machine);
  }

  /** A fault of its disks is under way. */
  isInTrouble(machine: SimMachine): boolean {
    return this.#expectations.has(machine);
  }

  /** True if the other replicas can restore lost data of this one, and none of them is damaged. */
  mayBeDamaged(machine: SimMachine): boolean {
    if (this.isHealed || this.isRebuilding || this.isInTrouble(machine)) return false;
    if (this.isGrowing && !this.isGrown) return false;
    // A node that is restored opens a new group only when it has removed the partitions that had its slots.
    if (this.profile.faults.includes('merge') && !this.areAllVoting) return false;
    return !this.hasDamage;
  }

  /** True if some replica has damaged or stray records, whether or not it has found them. */
  get hasDamage(): boolean {
    return this.#expectations.hasDamage || this.hasQuarantine || this.strays.areLeft;
  }

  /** True if some replica knows that its data is damaged and waits for a copy; its disk has a mark, or will get one. */
  get hasQuarantine(): boolean {
    return this.machines.some((machine) => {
      const replicas = [...(this.running(machine)?.cluster.engine.durable.replicas.values() ?? [])];
      const isMarked = machine.disk.paths().some((path) => path.includes('/quarantine/'));
      return isMarked || replicas.some((replica) => replica.isQuarantined);
    });
  }

  onceSnapshotSent(told: (from: SimMachine, to: SimMachine) => void): void {
    this.#onSnapshotSent.push(told);
  }

  /** Calls back when a snapshot is complete in a directory of a node. */
  onceStaged(told: (machine: SimMachine, directory: string) => void): void {
    this.#onStaged.push(told);
  }

  /** Calls back when a node logs this event next. A later call for the same event replaces this one. */
  onceLogged(event: string, told: (machine: SimMachine) => void): void {
    this.#onLogged.set(event, told);
  }

  get isRebuilding(): boolean {
    return this.#rebuilding !== null;
  }

  /** The node's data is lost or cannot be trusted: starts it with empty disks. One node at a time. */
  rebuild(machine: SimMachine, afterMs = 0): void {
    this.#rebuilding = rebuild(this, machine, afterMs).then(() => {
      this.#rebuilding = null;
    });
  }

  /** The machine dies, and after this time a new one joins under its name. */
  replace(machine: SimMachine, afterMs: number): void {
    this.#returned.add(machine);
    this.rebuild(machine, afterMs);
  }

  /** Does the work after this time, ms, but not before the disks have completed all operations. */
  whenTold(ms: number, work: () => void): void {
    this.scheduler.after(ms, () => {
      const areSilent = this.machines.some(
        ({ disk, device, extraSyncMs }) => disk.isHolding || extraSyncMs > 0 || device.isStalled,
      );
      if (areSilent) this.whenTold(ms, work);
      else work();
    });
  }

  /** Ends all faults; a supervisor restarts nodes that are down. Damage that was not found stays. */
  heal(): void {
    this.healedMs = this.scheduler.nowMs;
    this.slowness = 1;
    this.cure?.();
    this.network.healAll();
    for (const machine of this.machines) {
      machine.wakeUp();
      if (machine.boot?.isPaused === true) machine.boot.resume();
      this.#stopBalancer(machine);
      forgetFailures(machine);
      machine.atOperation(0, null);
      machine.disk.isFull = false;
      machine.disk.foreignBytes = 0;
      machine.device.isFull = false;
    }
    this.#onSnapshotSent = [];
    this.#onStaged = [];
    this.points.end();
    this.whenTold(AFTERMATH_MS, this.#expectations.visible());
    this.#keepUp();
  }

  #keepUp(): void {
    if (growWithStores(this.machines)) this.mark('disks were enlarged');
    for (const machine of this.machines) {
      if (machine.boot === null && !this.absent.has(machine)) this.start(machine);
    }
    this.scheduler.after(SUPERVISOR_MS, () => {
      this.#keepUp();
    });
  }

  /** Nodes that may have damage that was not found yet. */
  get suspects(): readonly SimMachine[] {
    return this.#expectations.latent;
  }

  /** The replica that leads a group, if a live node has one that serves. */
  leaderOf(group: number): { readonly machine: SimMachine; readonly replica: Replica } | undefined {
    for (const machine of this.machines) {
      if (machine.boot?.isPaused === true) continue;
      const replica = this.running(machine)?.cluster.engine.replicas.get(group);
      if (replica?.isServing === true) return { machine, replica };
    }
    return undefined;
  }

  replicaOn(machine: SimMachine, group: number): Replica | undefined {
    return this.running(machine)?.cluster.engine.replicas.get(group);
  }

  /** All groups; each split or merge makes one with a greater number. */
  get groups(): readonly number[] {
    for (const { cluster } of this.#running.values()) {
      const groups = cluster.partitions().map(({ id }) => id);
      if (Math.max(...groups) > Math.max(...this.#partitions)) this.#partitions = groups.toSorted((a, b) => a - b);
    }
    return [0, ...this.#partitions];
  }

  pickNode(): string {
    return this.#clientRandom.pick(this.machines).name;
  }

  #stopBalancer(machine: SimMachine): void {
    const { boot } = machine;
    const running = this.#running.get(machine);
    if (running === undefined || running.server.context.settings.values['balance-interval'] === 0) return;
    const again = (): void => void this.scheduler.after(100, () => this.#stopBalancer(machine));
    boot?.enter(() => void running.cluster.settings.set(new Map([['balance-interval', '0']])).catch(again));
  }

  #settings(machine: SimMachine): Settings['values'] {
    const { profile } = this;
    return {
      ...defaultValues(),
      'node-id': machine.name,
      port: CLIENT_PORT,
      bind: [machine.name],
      dir: DIRECTORY,
      'protected-mode': false,
      'initial-cluster': this.#membersFor(machine).map(({ name }) => ({ name, host: name, port: CLUSTER_PORT })),
      'cluster-port': this.isGrowing ? CLUSTER_PORT : 0,
      'cluster-host': machine.name,
      'finalize-upgrades': !this.upgrades.isHeld,
      join: this.#contactsOf(machine).map(({ name }) => ({ host: name, port: CLUSTER_PORT })),
      'cluster-secret': 'simulated',
      partitions: profile.partitions,
      'replication-factor': profile.replicationFactor,
      'read-consistency': profile.readConsistency,
      'command-timeout': profile.commandTimeoutMs,
      'election-timeout': profile.electionTimeoutMs,
      'heartbeat-interval': profile.heartbeatMs,
      // HSCAN returns smaller hashes in one page.
      'hash-max-listpack-entries': 128,
      // Stores the order of sorted sets from 128 members on.
      'zset-max-listpack-entries': 1,
      // Stores the order of pending entries from 80 on.
      'stream-node-max-entries': 2,
      'log-segment-size': SEGMENT_BYTES,
      'log-memory-size': profile.logMemoryBytes,
      'checkpoint-interval': profile.checkpointIntervalMs,
      'version-retention': profile.retentionMs,
      'notify-keyspace-events': profile.workloads.includes('pubsub') ? '$E' : '',
      'version-retention-count': profile.retentionCount,
      'scrub-rate': profile.scrubIntervalMs === 0 ? 0 : SCRUB_RATE,
      'scrub-interval': profile.scrubIntervalMs,
      ...balancerSettings(this, machine),
      ...evictionSettings(profile),
      ...lockCollectionSettings(profile),
      ...this.options.settings?.(machine.name),
    };
  }

  /** The node has left, and its machine joins as a new one. */
  #comesBack(machine: SimMachine): void {
    this.trace(`${machine.name} has left`);
    this.mark('nodes that left');
    this.#returned.add(machine);
    this.#running.delete(machine);
    this.scheduler.after(0, () => {
      if (machine.boot !== null) machine.kill();
      machine.wipe();
      this.ghost.forget(machine.name);
      this.start(machine);
    });
  }

  get initialMembers(): readonly SimMachine[] {
    const { initialMemberCount } = this.profile;
    return initialMemberCount === 0 ? this.machines : this.machines.slice(0, initialMemberCount);
  }

  /** Nodes join, or replicas move, during the run. */
  get isGrowing(): boolean {
    return this.initialMembers.length < this.machines.length || movesReplicas(this.profile);
  }

  #membersFor(machine: SimMachine): readonly SimMachine[] {
    const { initialMembers } = this;
    const isAlone = initialMembers.length === 1 || !initialMembers.includes(machine) || this.#returned.has(machine);
    return this.isGrowing && isAlone ? [] : initialMembers;
  }

  /** As docs/operations/topology.md says: also the first node gets contacts, once there are others. */
  #contactsOf(machine: SimMachine): readonly SimMachine[] {
    const { initialMembers } = this;
    const isInitialMember =
      initialMembers.includes(machine) && initialMembers.length > 1 && !this.#returned.has(machine);
    if (!this.isGrowing || isInitialMember) return [];
    return this.machines.filter((other) => other !== machine && other.bootCount > 0);
  }

  /** The machine of a member, by its number in the cluster. */
  machineOf(node: number): SimMachine | undefined {
    const names = [...this.#running.values()].flatMap(({ cluster }) =>
      cluster.nodes().flatMap(({ id, name }) => (id === node ? [name] : [])),
    );
    return this.machines.find(({ name }) => name === names[0]);
  }

  /** Each group has all its voters. */
  get isGrown(): boolean {
    return isAtRest(this);
  }

  /**
   * Each voter of each group votes. One that was away while a split made the group may have to be restored by the group's
   * leader first (raft/amnesia.ts), which needs a majority of the others.
   */
  get areAllVoting(): boolean {
    return this.groups.every((group) => {
      const leader = this.leaderOf(group);
      return leader?.replica.core.confState.voters.every((node) => {
        const machine = this.machineOf(node);
        const replica = machine === undefined ? undefined : this.replicaOn(machine, group);
        return replica?.core.isAmnesiac === false;
      });
    });
  }

  /** Every running node is connected to all members that it knows. */
  get areAllLinked(): boolean {
    return [...this.#running.values()].every(({ cluster }) => cluster.nodes().every(({ isConnected }) => isConnected));
  }

  // -------------------------------------------------------------------------------------------------------------
  // Reports

  violation(checker: Checker, text: string): void {
    this.trace(`VIOLATION ${text}`);
    this.failedCheckers.add(checker);
    if (this.violations.length < VIOLATIONS_MAX)
      this.violations.push(`at ${this.scheduler.nowMs.toFixed(1)} ms, checker ${checker}: ${text}`);
  }

  mark(name: string, times = 1): void {
    this.marks.set(name, (this.marks.get(name) ?? 0) + times);
  }

  trace(line: string): void {
    this.#tell({ atMs: this.scheduler.nowMs, line });
    if (/^n\d /.test(line)) this.#keepNodeLine(line.slice(0, 2), timed(this.scheduler.nowMs, line));
  }

  /** As `trace`, for frequent events: the text is built only if it is needed. */
  traceLater(line: () => string): void {
    this.#tell({ atMs: this.scheduler.nowMs, line });
  }

  #tell(told: Told): void {
    this.options.onTrace?.(wordsOf(told));
    this.#told.push(told);
    if (this.#told.length > LINES_KEPT * 2) this.#told.splice(0, LINES_KEPT);
  }

  /** All events up to now. */
  get lines(): readonly string[] {
    return this.#told.map(wordsOf);
  }

  #keepNodeLine(node: string, line: string): void {
    const lines = this.#nodeLines.get(node) ?? [];
    lines.push(line);
    if (lines.length > NODE_LINES_KEPT * 2) lines.splice(0, NODE_LINES_KEPT);
    this.#nodeLines.set(node, lines);
  }

  /** The last lines about each node. */
  get nodeLines(): ReadonlyMap<string, readonly string[]> {
    return new Map([...this.#nodeLines].map(([node, lines]) => [node, lines.slice(-NODE_LINES_KEPT)]));
  }

  /** Log lines of a dead process are ignored. */
  #logger(machine: SimMachine, boot: SimBoot): Logger {
    return tellingLogger((level, event, fields) => {
      if (!boot.isAlive) return;
      this.mark(`log: ${event}`);
      this.#onLogged.get(event)?.(machine);
      this.#onLogged.delete(event);
      this.links.told(machine, event, fields?.['node']);
      if (event === 'sending a snapshot') this.#snapshotSent(machine, fields?.['to']);
      if (event === LOST) this.#losses.lost(Number(fields?.['generation']));
      const error = fields?.['error'];
      const cause = error instanceof Error ? ` ${error.stack ?? error.message}` : '';
      this.trace(`${machine.name} ${level} ${event} ${fields === undefined ? '' : JSON.stringify(fields)}${cause}`);
      const told = `${machine.name}: ${event}: ${JSON.stringify(fields)}${cause}`;
      // Where a real process would have ended, the double throws an exception; code that catches it may log it as a
      // failure.
      if ((event === DIFFERENCE || told.includes(MISCOUNT_ADVICE)) && this.strays.count === 0)
        this.violation('replicas', told);
      if (FAILURES.has(event) && !told.includes('ProcessEnded')) this.violation('process', told);
    });
  }

  #snapshotSent(machine: SimMachine, to: unknown): void {
    const receiver = typeof to === 'number' ? this.machineOf(to) : undefined;
    if (receiver !== undefined) for (const told of this.#onSnapshotSent.splice(0)) told(machine, receiver);
  }

  /** Adds an event, with its time, to the hash of the run: equal hashes mean equal runs. */
  #note(kind: number, where: number, payload: number): void {
    let hash = Math.imul(this.#hash ^ kind, 0x0100_0193);
    hash = Math.imul(hash ^ where, 0x0100_0193);
    hash = Math.imul(hash ^ payload, 0x0100_0193);
    this.#hash = Math.imul(hash ^ Math.floor(this.scheduler.nowMs * 1_000), 0x0100_0193);
  }

  noteClient(payload: number): void {
    this.#note(SIM_EVENTS.client, 0, payload);
  }

  get traceHash(): string {
    return [this.#hash, this.scheduler.timeHash].map((hash) => (hash >>> 0).toString(16).padStart(8, '0')).join('');
  }
}

function wordsOf({ atMs, line }: Told): string {
  return timed(atMs, typeof line === 'string' ? line : line());
}

function timed(atMs: number, line: string): string {
  return `${atMs.toFixed(2).padStart(10)} ${line}`;
}

function forgetFailures({ disk, device }: SimMachine): void {
  disk.forgetFailures();
  device.forgetFailures();
}

function causeOf(end: ProcessEnded): string {
  const { cause } = end;
  return cause instanceof Error ? `\n${cause.stack ?? cause.message}` : '';
}
