/**
 * A simulated cluster without workloads or planned faults. A test sends each request and causes each fault itself, and
 * waits for conditions. So it reaches the same situation with any seed, and after any change of the code.
 */
import { strict as assert } from 'node:assert';
import { mustExist } from '../../src/base/assert.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import { TEST_SEED } from '../support/seed.ts';
import { SimClient } from './client.ts';
import { drawProfile } from './draw-profile.ts';
import type { Profile } from './profile.ts';
import { newScriptHost } from './run.ts';
import { SIZES } from './sizes.ts';
import { type Outcome, plain, type Request } from './workloads/stage.ts';
import { World, type WorldOptions } from './world.ts';

/** Long enough for anything that needs only a few elections, ms. */
const WAIT_MAX_MS = 60_000;
const LINES_SHOWN = 30;

/** Requests that were sent. */
export interface Sent {
  /** The outcome of the last request; null while there is none. */
  readonly outcome: Outcome | null;
}

export class ScriptedCluster {
  readonly world: World;
  #clientCount = 0;

  constructor(world: World) {
    this.world = world;
  }

  /** Starts three nodes with two partitions, unless the changes say otherwise, and waits until they are ready. */
  static async start<Cluster extends ScriptedCluster>(
    this: new (
      world: World,
    ) => Cluster,
    changes: Partial<Profile> = {},
    options: Partial<WorldOptions> = {},
  ): Promise<Cluster> {
    const profile = { ...drawProfile(TEST_SEED), ...SIZES['quiet'], plan: [], workloads: [], ...changes };
    const cluster = new this(new World(profile, { ...options, scriptHost: await newScriptHost() }));
    const { world } = cluster;
    for (const machine of world.machines) world.start(machine);
    await cluster.until('all groups are led', () => world.groups.every((group) => world.leaderOf(group)));
    await cluster.until('all nodes are ready', () => cluster.isReady);
    return cluster;
  }

  get isReady(): boolean {
    return this.world.machines.every((machine) => this.world.running(machine)?.cluster.isReady === true);
  }

  /** The leader of a group, and the other machines. */
  rolesOf(group: number): { machine: SimMachine; replica: Replica; others: readonly SimMachine[] } {
    const leader = mustExist(this.world.leaderOf(group), `group ${group} has a leader`);
    return { ...leader, others: this.world.machines.filter((machine) => machine !== leader.machine) };
  }

  /** Drops what the first machines send to the second ones. */
  cut(from: readonly SimMachine[], to: readonly SimMachine[]): void {
    for (const a of from) for (const b of to) this.world.network.cut(a.name, b.name);
  }

  /** Cuts a machine off from the other nodes, but not from clients. */
  isolate(machine: SimMachine): void {
    const others = this.world.machines.filter((other) => other !== machine);
    this.cut([machine], others);
    this.cut(others, [machine]);
  }

  async pass(ms: number): Promise<void> {
    await this.world.scheduler.run(ms);
    assert.deepEqual(this.world.violations, []);
  }

  /** Resolves with the time that has passed, ms. */
  async until(what: string, holds: () => boolean, withinMs = WAIT_MAX_MS): Promise<number> {
    const { world } = this;
    const fromMs = world.scheduler.nowMs;
    const isTrue = await world.scheduler.run(withinMs, () => world.violations.length > 0 || holds());
    assert.deepEqual(world.violations, []);
    if (!isTrue) this.#fail(`not within ${withinMs} ms: ${what}`);
    return world.scheduler.nowMs - fromMs;
  }

  /** Sends a pipeline to a node over a new connection. The caller has to let time pass. */
  send(machine: SimMachine, ...requests: readonly Request[]): Sent {
    const client = new SimClient(this.world, `client${++this.#clientCount}`, machine.name);
    const sent: { outcome: Outcome | null } = { outcome: null };
    void client.pipeline(requests).then((outcomes) => {
      sent.outcome = outcomes.at(-1);
      client.disconnect();
    });
    return sent;
  }

  /** The reply in plain form, or else `failed` or `unknown`. */
  async answerTo(sent: Sent, withinMs = WAIT_MAX_MS): Promise<unknown> {
    await this.until('a request is answered', () => sent.outcome !== null, withinMs);
    return sent.outcome.kind === 'ok' ? plain(sent.outcome.reply) : sent.outcome.kind;
  }

  call(machine: SimMachine, ...request: Request): Promise<unknown> {
    return this.answerTo(this.send(machine, request));
  }

  /** As `call`, but repeats the request until it succeeds. */
  async mustCall(machine: SimMachine, ...request: Request): Promise<unknown> {
    const untilMs = this.world.scheduler.nowMs + WAIT_MAX_MS;
    for (;;) {
      const sent = this.send(machine, request);
      const answer = await this.answerTo(sent);
      if (sent.outcome.kind === 'ok') return answer;
      if (this.world.scheduler.nowMs > untilMs) this.#fail(`${request.join(' ')}: ${sent.outcome.error}`);
    }
  }

  /** Transfers the leadership of a group, and waits until the machine serves it. */
  async lead(machine: SimMachine, group: number): Promise<void> {
    const { world } = this;
    const leads = (): boolean => world.leaderOf(group)?.machine === machine;
    const untilMs = world.scheduler.nowMs + WAIT_MAX_MS;
    while (!leads()) {
      if (world.scheduler.nowMs > untilMs) this.#fail(`${machine.name} does not take over group ${group}`);
      const leader = world.leaderOf(group);
      const successor = world.replicaOn(machine, group);
      if (successor !== undefined) leader?.machine.boot.enter(() => leader.replica.leadership.transfer(successor.node));
      await world.scheduler.run(world.profile.electionTimeoutMs, leads);
    }
  }

  #fail(text: string): never {
    assert.fail([text, ...this.world.lines.slice(-LINES_SHOWN)].join('\n'));
  }
}
