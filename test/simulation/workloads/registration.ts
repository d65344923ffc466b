/**
 * Clients that keep keys with KEEPALIVE, and others that observe a lock.
 *
 * - A key is there while its connection answers, and gone some time after that has closed.
 * - A key that a rival has stored without a TTL stays, although it has the same value.
 * - An observer gets no outdated holder, and gets the one that it knows only at its timeout.
 */
import { Actor, actors, mustRead, type Workload } from '../workload.ts';
import { sendOnSameConnection } from './keepalive.ts';
import type { Stage } from './stage.ts';

const RESOURCE = 'observed';
const BLOCK_MS = 1_000;
const PAUSE_MS = 150;
/** The share of PX for which a reply proves the key, counted from the sending of its request. */
const PROVEN_SHARE = 1 / 4;
/** Together, these pauses are many times as long as any lease. */
const FINAL_PAUSES_MAX = 200;

export class RegistrationWorkload implements Workload {
  readonly name = 'registration';
  okCount = 0;
  readonly #stage: Stage;
  /** The reply of PTTL that each key must have in the end. */
  readonly #finalTtls = new Map<string, -1 | -2>();
  readonly #violations: string[] = [];
  #count = 0;
  #highestToken = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return [
      ...actors(this.#stage, { name: 'registrant' }, async (actor) => {
        const rival = new Actor(this.#stage, `rival-${actor.name}`);
        while (await actor.think()) await this.#register(actor, rival);
      }),
      ...actors(this.#stage, { name: 'observer', most: 3 }, (actor) => this.#observe(actor)),
    ];
  }

  async #register(actor: Actor, rival: Actor): Promise<void> {
    const stage = this.#stage;
    const key = `registered:${this.#count++}`;
    const ttlMs = 500 + actor.random.below(1_500);
    this.#finalTtls.set(key, -2);
    const set = await sendOnSameConnection(actor, ['KAHUNA.SET', key, 'v', 'PX', ttlMs, 'KEEPALIVE']);
    if (set.outcome.kind === 'ok') this.okCount++;
    const untilMs = actor.nowMs + actor.random.below(3 * ttlMs);
    while (set.outcome.kind === 'ok' && actor.client.isConnected && actor.nowMs < untilMs && !stage.isStopping) {
      const { outcome, startMs, endMs } = await sendOnSameConnection(actor, ['GET', key]);
      const isProven = stage.mayHidePauses !== true && endMs < stage.surelyUntil(startMs, ttlMs * PROVEN_SHARE);
      if (outcome.kind === 'ok' && outcome.reply !== 'v' && isProven)
        this.#violations.push(`${key} is gone at ${endMs} ms, although its connection is open`);
      await stage.sleep(PAUSE_MS);
    }
    if (set.outcome.kind === 'ok' && actor.random.chance(0.3)) {
      const { outcome } = await rival.call('SET', key, 'v');
      if (outcome.kind === 'ok') this.#finalTtls.set(key, -1);
      else this.#finalTtls.delete(key);
      await stage.sleep(actor.random.below(ttlMs));
    }
    actor.reconnect();
  }

  async #observe(actor: Actor): Promise<void> {
    let known = 0;
    while (await actor.think()) {
      if (actor.random.chance(0.5))
        await actor.call(
          'KAHUNA.LOCK',
          'ACQUIRE',
          RESOURCE,
          actor.name,
          'PX',
          1 + actor.random.below(BLOCK_MS),
          'WAIT',
          PAUSE_MS,
        );
      const highest = this.#highestToken;
      const { outcome, startMs, endMs } = await actor.call(
        'KAHUNA.LOCK',
        'OBSERVE',
        RESOURCE,
        known,
        'BLOCK',
        BLOCK_MS,
      );
      if (outcome.kind !== 'ok') continue;
      const token = Array.isArray(outcome.reply) ? Number(outcome.reply[3]) : 0;
      if (token !== 0 && token < highest)
        this.#violations.push(`token ${token} was observed after ${highest}, at ${endMs} ms`);
      if (token === known && endMs < this.#stage.surelyUntil(startMs, BLOCK_MS / 2))
        this.#violations.push(`an observer of token ${known} woke without a change, at ${endMs} ms`);
      this.#highestToken = Math.max(this.#highestToken, token);
      known = token;
    }
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'registrant-final');
    let pauses = 0;
    for (const [key, expected] of this.#finalTtls) {
      const ttlOf = async (): Promise<number> => Number((await mustRead(actor, 'PTTL', key)).reply);
      let ttl = await ttlOf();
      for (; ttl >= 0 && pauses++ < FINAL_PAUSES_MAX; ttl = await ttlOf()) await this.#stage.sleep(PAUSE_MS);
      if (ttl !== expected) this.#violations.push(`${key} has the TTL ${ttl} in the end, instead of ${expected}`);
    }
  }

  check(): readonly string[] {
    return this.#violations;
  }
}
