/**
 * One client that makes a resource grow to so many holders that they are stored in pages, and shrink again. No other
 * client uses the resource, so it knows the holders exactly, apart from those of requests with an unknown outcome.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import type { Actor } from '../workload.ts';
import type { Request } from './stage.ts';

const LEASE_MS = 100_000_000;
/** A leader reads this many in the background. */
const HOLDERS_MAX = 180;
const UNCERTAIN_MAX = 600;
const CHANGES_MAX = 50;
const PAUSE_MS = 300;

export class ManyHolders {
  readonly #actor: Actor;
  readonly #command: string;
  readonly #options: Request;
  readonly #tokens = new Map<string, Reply>();
  /** Owners that may or may not hold the resource, now or later. */
  readonly #uncertain = new Set<string>();
  #owners = 0;
  #isGrowing = true;

  constructor(actor: Actor, command: string, options: Request) {
    this.#actor = actor;
    this.#command = command;
    this.#options = options;
  }

  async run(): Promise<void> {
    const actor = this.#actor;
    while (await actor.think()) {
      if (this.#tokens.size === 0 || this.#tokens.size >= HOLDERS_MAX) this.#isGrowing = this.#tokens.size === 0;
      if (this.#uncertain.size < UNCERTAIN_MAX) await this.#change(1 + actor.random.below(CHANGES_MAX));
      await this.#renew();
      await this.#compare();
      await actor.stage.sleep(PAUSE_MS);
    }
  }

  async #change(count: number): Promise<void> {
    const { name, random } = this.#actor;
    const owners = this.#isGrowing
      ? Array.from({ length: count }, () => `o${this.#owners++}`)
      : [...this.#tokens.keys()].slice(0, count);
    const requests = owners.map((owner): Request => {
      if (!this.#isGrowing) return [this.#command, 'RELEASE', name, owner];
      return [this.#command, 'ACQUIRE', name, owner, 'PX', LEASE_MS, ...this.#options];
    });
    // The other key may be in another partition.
    if (random.chance(0.3)) requests.push(['GET', `${name}:data`]);
    const { outcome } = await this.#actor.exec(requests, [
      'EXEC',
      name,
      this.#isGrowing ? 'ACQUIRE' : 'RELEASE',
      ...owners,
    ]);
    if (outcome.kind === 'failed') return;
    for (const [i, owner] of owners.entries()) {
      const reply: unknown = outcome.kind === 'ok' && Array.isArray(outcome.reply) ? outcome.reply[i] : null;
      this.#tokens.delete(owner);
      if (typeof reply !== 'number') this.#uncertain.add(owner);
      else if (this.#isGrowing) this.#tokens.set(owner, reply);
    }
  }

  async #renew(): Promise<void> {
    const { name, random, stage } = this.#actor;
    if (this.#tokens.size === 0) return;
    const [owner, token] = random.pick([...this.#tokens]);
    const { outcome } = await this.#actor.call(this.#command, 'EXTEND', name, owner, 'PX', LEASE_MS);
    if (outcome.kind === 'ok' && outcome.reply !== token) stage.violation(`${name}: ${owner} has lost its token`);
  }

  async #compare(): Promise<void> {
    const { name, stage } = this.#actor;
    const { outcome } = await this.#actor.call(this.#command, 'INFO', name);
    if (outcome.kind !== 'ok') return;
    const { reply } = outcome;
    const holders = (Array.isArray(reply) ? reply[reply.indexOf('holders') + 1] : []) as readonly (readonly Reply[])[];
    const found = holders.filter(([, owner]) => !this.#uncertain.has(String(owner)));
    const isSame = found.every(([, owner, , token]) => this.#tokens.get(String(owner)) === token);
    if (!isSame || found.length !== this.#tokens.size)
      stage.violation(`${name}: ${found.length} holders are not the ${this.#tokens.size} that have acquired it`);
  }
}
