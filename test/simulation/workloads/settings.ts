/**
 * Clients that change a cluster setting while others read it, at any node. A value that was replaced for certain does not
 * come back, whichever nodes restart with their flags.
 */
import { checkVersions, type VersionCall, type VersionLoad } from '../checkers/versions.ts';
import { Actor, actors, mustRead, type Workload } from '../workload.ts';
import type { Stage } from './stage.ts';

/** No workload depends on it. Version n has the value FIRST_VALUE + n. */
const SETTING = 'backup-rate';
const FIRST_VALUE = 1_000;
const CHANGE_CHANCE = 0.15;
/** Unlike CONFIG GET, it is refused until the node is ready. */
const READ = ['KAHUNA.CLUSTER', 'SETTINGS', SETTING] as const;

export class SettingsWorkload implements Workload {
  readonly name = 'settings';
  okCount = 0;
  readonly #stage: Stage;
  readonly #changes: VersionLoad[] = [];
  readonly #reads: VersionCall[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'settings', most: 3 }, (actor) => this.#run(actor));
  }

  async #run(actor: Actor): Promise<void> {
    while (await actor.think()) {
      const { outcome, ...span } = await actor.call(...READ);
      if (outcome.kind !== 'ok') continue;
      // Faults may keep a new cluster from reaching the version that shares settings.
      if (this.#note(span, String(outcome.reply)) && actor.random.chance(CHANGE_CHANCE)) await this.#change(actor);
    }
  }

  /** Returns true if the node shares its settings. */
  #note(span: Omit<VersionCall, 'version'>, reply: string): boolean {
    this.okCount++;
    const [, value, scope, source] = /,value,(\d+),scope,(\w+),source,(\w+),/.exec(reply);
    this.#reads.push({ ...span, version: source === 'default' ? null : Number(value) - FIRST_VALUE });
    return scope === 'cluster';
  }

  async #change(actor: Actor): Promise<void> {
    const version = this.#changes.length;
    const { nowMs, clientName: client } = actor;
    this.#changes.push({ version, client, startMs: nowMs, endMs: nowMs, outcome: 'unknown', wasApart: false });
    const { outcome, ...span } = await actor.call('CONFIG', 'SET', SETTING, FIRST_VALUE + version);
    const wasApart = (this.#stage.lastApartMs ?? Number.NEGATIVE_INFINITY) >= span.startMs;
    this.#changes[version] = { version, ...span, outcome: outcome.kind, wasApart };
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'settings-final');
    const startMs = actor.nowMs;
    const { reply } = await mustRead(actor, ...READ);
    this.#note({ client: actor.clientName, connection: actor.name, startMs, endMs: actor.nowMs }, String(reply));
  }

  check(): readonly string[] {
    return checkVersions({ loads: this.#changes, calls: this.#reads, mayMiss: this.#stage.hasFaults }, 'settings');
  }
}
