/** Runs whose nodes change their builds (faults/upgrades.ts), and the rules for the version of the cluster. */
import type { ClusterNode } from '../../src/cluster/node/cluster-node.ts';
import { type KnownVersions, newestOf, versionNumbered } from '../../src/cluster/versions.ts';
import { BUILD_5, BUILD_6, BUILD_7, formatOn } from '../doubles/builds.ts';
import type { ProcessEnded } from '../doubles/memory-process.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import type { Profile } from './profile.ts';
import type { World } from './world.ts';

export const RISEN = 'log: the cluster has a new version';
export const REFUSED = 'outdated builds that were refused';
const BUILDS = [BUILD_5, BUILD_6, BUILD_7];
/** Share of the seeds whose clusters are upgraded. */
const UPGRADING_SHARE = 0.05;
/** They need features that the first build lacks. */
const LATE_WORKLOADS: readonly string[] = ['libraryLock', 'registration'];
/** A node that joins with an outdated build stays out, and clock steps cannot be combined with restarts. */
const UNFIT_FAULTS: readonly string[] = ['leave', 'replace', 'stepClock'];

export function withSomeUpgrades(profile: Profile): Profile {
  const isDrawn = new SeededRandom(profile.seed).fork('has upgrades').chance(UPGRADING_SHARE);
  return isDrawn ? withUpgrades(profile) : profile;
}

/** At least half of all strikes give a node another build. */
export function withUpgrades(profile: Profile): Profile {
  const random = new SeededRandom(profile.seed).fork('upgrades');
  const others = profile.faults.filter(
    (name) => random.chance(3 / profile.faults.length) && !UNFIT_FAULTS.includes(name),
  );
  const workloads = profile.workloads.filter((name) => !LATE_WORKLOADS.includes(name));
  return {
    ...profile,
    initialMemberCount: 0,
    faults: [...others, ...Array.from({ length: Math.max(1, others.length) }, () => 'upgrade')],
    faultGapMs: 600,
    workloads: workloads.length === 0 ? ['counter'] : workloads,
  };
}

export class Upgrades {
  readonly #world: World;
  /** By machine, the index in BUILDS of the installed build, and of the newest one that was ever installed. */
  readonly #installed = new Map<SimMachine, number>();
  readonly #highest = new Map<SimMachine, number>();
  /** By the device of a machine, which is replaced when the machine is wiped. */
  readonly #versions = new WeakMap<object, number>();
  /** The highest version that an operator has asked for. */
  #finalized = BUILD_5[0].number;

  constructor(world: World) {
    this.#world = world;
  }

  /** Undefined, which is the real build, in runs without upgrades. */
  buildOf(machine: SimMachine): KnownVersions | undefined {
    return this.#world.profile.faults.includes('upgrade') ? BUILDS[this.#installed.get(machine) ?? 0] : undefined;
  }

  /** In half of the runs with upgrades, only an operator may raise the version. */
  get isHeld(): boolean {
    const { faults, seed } = this.#world.profile;
    return faults.includes('upgrade') && new SeededRandom(seed).fork('held upgrades').chance(0.5);
  }

  /** True if all machines have a build whose version no node uses yet. An operator then installs no further one. */
  get awaitsFinalize(): boolean {
    const { machines } = this.#world;
    const reached = Math.max(BUILD_5[0].number, ...machines.map(({ device }) => this.#versions.get(device) ?? 0));
    return this.isHeld && machines.every((machine) => newestOf(this.buildOf(machine)).number > reached);
  }

  finalizeAt(machine: SimMachine, done: () => void): void {
    const cluster = this.#world.running(machine)?.cluster;
    if (cluster?.self.awaitsFinalize !== true) return;
    this.#finalized = Math.max(this.#finalized, cluster.self.newestVersion);
    machine.boot?.enter(() => void cluster.finalizeUpgrade(machine.monotonicMs() + 2_000).then(done, () => undefined));
  }

  /** The machines that an operator would upgrade next. */
  get oldest(): readonly SimMachine[] {
    const { machines } = this.#world;
    const lowest = Math.min(BUILDS.length - 2, ...machines.map((machine) => this.#installed.get(machine) ?? 0));
    return machines.filter((machine) => (this.#installed.get(machine) ?? 0) === lowest);
  }

  /** One machine at a time runs an earlier build than it once had. */
  mayGoBack(machine: SimMachine): boolean {
    const isBack = (one: SimMachine): boolean => this.#installed.get(one) !== this.#highest.get(one);
    return this.#installed.has(machine) && !this.#world.machines.some(isBack);
  }

  /** Installs the next or the previous build, for the next start. */
  install(machine: SimMachine, step: 1 | -1): void {
    const index = (this.#installed.get(machine) ?? 0) + step;
    this.#installed.set(machine, index);
    this.#highest.set(machine, Math.max(index, this.#highest.get(machine) ?? 0));
    this.#world.trace(`${machine.name} gets the build of version ${newestOf(BUILDS[index]).number}`);
  }

  /** True if the node has ended because it went back too late. It is then upgraded again. */
  wasRefused(machine: SimMachine, { message }: ProcessEnded): boolean {
    const named = /the cluster has version (\d+), and this build knows|has data format/.exec(message);
    if (named === null || this.buildOf(machine) === undefined) return false;
    if (Number(named[1] ?? 6) > this.#versionMax) return false;
    this.#world.mark(REFUSED);
    this.#installed.set(machine, this.#highest.get(machine) ?? 0);
    return true;
  }

  look(machine: SimMachine, { version }: ClusterNode): void {
    const before = this.#versions.get(machine.device) ?? 0;
    if (version === before || this.buildOf(machine) === undefined) return;
    this.#versions.set(machine.device, version);
    const fail = (text: string): void =>
      this.#world.violation('upgrades', `${machine.name} has version ${version}, ${text}`);
    if (version < before) fail(`after ${before}`);
    if (version > this.#versionMax) fail('which not every member has known');
    if (this.isHeld && version > this.#finalized) fail('which nobody has finalized');
    const format = formatOn(machine.device);
    if (format < versionNumbered(BUILD_7, version).dataFormat) fail(`but data format ${format}`);
    if (format > versionNumbered(BUILD_7, this.#versionMax).dataFormat) fail(`and data format ${format} too early`);
  }

  /** The newest version that every machine has known at some time. */
  get #versionMax(): number {
    const indices = this.#world.machines.map((machine) => this.#highest.get(machine) ?? 0);
    return newestOf(BUILDS[Math.min(...indices)]).number;
  }
}
