/**
 * Clients that hold a lock with KEEPALIVE for longer than its lease, and only send PING meanwhile. One that loses its
 * connection repeats ACQUIRE over another one. Some close their connection instead of releasing the lock.
 */
import { checkKeptLock, type Repetition } from '../checkers/keepalive.ts';
import type { Grant } from '../checkers/lock.ts';
import { Actor, actors, type Operation, type Workload } from '../workload.ts';
import type { Request, Stage } from './stage.ts';

const RESOURCE = 'kept';
const WAIT_MS = 1_500;
const PING_PAUSE_MS = 100;
/** The share of PX for which a reply proves the lock, counted from the sending of its request. */
const PROVEN_SHARE = 1 / 4;
const REPETITIONS_MAX = 3;
/** Together, these waits are many times as long as any lease. */
const FINAL_WAITS_MAX = 20;

interface Holding {
  readonly owner: string;
  readonly ttlMs: number;
  readonly untilMs: number;
}

/** Unlike `Actor.call`, it never changes the connection first. */
export async function sendOnSameConnection(actor: Actor, request: Request): Promise<Operation> {
  const { nowMs: startMs, clientName: client } = actor;
  const [outcome] = await actor.client.pipeline([request]);
  const operation = { client, startMs, endMs: actor.nowMs, outcome };
  actor.noted(request, operation);
  return operation;
}

export class KeepAliveWorkload implements Workload {
  readonly name = 'keepAlive';
  okCount = 0;
  readonly #stage: Stage;
  readonly #grants: Grant[] = [];
  readonly #repetitions: Repetition[] = [];
  #owners = 0;
  #isFreeAtEnd = false;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'keeper' }, async (actor) => {
      while (await actor.think()) await this.#takeTurn(actor);
      actor.client.disconnect();
    });
  }

  async #takeTurn(actor: Actor): Promise<void> {
    const owner = `o${this.#owners++}`;
    const ttlMs = 500 + actor.random.below(1_500);
    const request = ['KAHUNA.LOCK', 'ACQUIRE', RESOURCE, owner, 'PX', ttlMs, 'KEEPALIVE'];
    const acquired = await this.#send(actor, [...request, 'WAIT', WAIT_MS]);
    const holding = { owner, ttlMs, untilMs: actor.nowMs + actor.random.below(3 * ttlMs) };
    let grant = await this.#hold(actor, holding, acquired);
    for (let i = 0; i < REPETITIONS_MAX && grant?.releaseMs === Number.POSITIVE_INFINITY; i++) {
      actor.reconnect();
      const again = await this.#send(actor, request);
      if (again.outcome.kind !== 'ok') continue;
      const { reply } = again.outcome;
      this.#repetitions.push({ ...again, grant, token: typeof reply === 'number' ? reply : null });
      if (reply === grant.token) this.#stage.mark('keepAlive: a token was kept over a new connection');
      grant = await this.#hold(actor, holding, again);
    }
    if (grant === null) return;
    if (!actor.client.isConnected || actor.random.chance(0.3)) {
      actor.reconnect();
      return;
    }
    // The release also ends what was proven over earlier connections.
    for (const [i, one] of this.#grants.entries()) {
      if (one.owner === owner) this.#grants[i] = { ...one, releaseMs: Math.min(one.releaseMs, actor.nowMs) };
    }
    const { outcome } = await this.#send(actor, ['KAHUNA.LOCK', 'RELEASE', RESOURCE, owner]);
    // A node that refuses the command may still renew the lease.
    if (outcome.kind !== 'ok') actor.reconnect();
  }

  /** Null if the lock was not granted. The grant has no time of release if the connection has ended too early. */
  async #hold(actor: Actor, { owner, ttlMs, untilMs }: Holding, acquired: Operation): Promise<Grant | null> {
    const { startMs, endMs, outcome } = acquired;
    if (outcome.kind !== 'ok' || typeof outcome.reply !== 'number') return null;
    const stage = this.#stage;
    let provenMs = startMs;
    const isDone = (): boolean => actor.nowMs >= untilMs || stage.isStopping;
    while (!isDone() && actor.client.isConnected) {
      const ping = await this.#send(actor, ['PING']);
      if (ping.outcome.kind === 'ok' && stage.mayHidePauses !== true) provenMs = ping.startMs;
      await stage.sleep(PING_PAUSE_MS);
      if (actor.random.chance(0.03)) actor.client.disconnect();
    }
    if (provenMs > endMs + ttlMs) stage.mark('keepAlive: a lock was held for longer than its lease');
    const leaseEndMs = stage.surelyUntil(provenMs, ttlMs * PROVEN_SHARE);
    const releaseMs = isDone() ? actor.nowMs : Number.POSITIVE_INFINITY;
    const grant = { owner, token: outcome.reply, startMs, endMs, leaseEndMs, releaseMs };
    this.#grants.push(grant);
    return grant;
  }

  async #send(actor: Actor, request: Request): Promise<Operation> {
    const operation = await sendOnSameConnection(actor, request);
    if (operation.outcome.kind === 'ok') this.okCount++;
    return operation;
  }

  /** All connections are closed, so nothing may renew the lock any more. */
  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'keeper-final');
    for (let i = 0; i < FINAL_WAITS_MAX && !this.#isFreeAtEnd; i++) {
      const { outcome } = await actor.call('KAHUNA.LOCK', 'ACQUIRE', RESOURCE, 'final', 'PX', 1, 'WAIT', WAIT_MS);
      if (outcome.kind === 'ok') this.#isFreeAtEnd = outcome.reply !== null;
      else await this.#stage.sleep(WAIT_MS);
    }
  }

  check(): readonly string[] {
    const stuck = this.#isFreeAtEnd ? [] : [`lock ${RESOURCE}: it stays held although all its clients have left`];
    return [...checkKeptLock(RESOURCE, this.#grants, this.#repetitions), ...stuck];
  }
}
