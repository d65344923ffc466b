/**
 * Clients that count and take locks in the ephemeral class. It may lose everything at once, so each reply tells its
 * generation, by a fencing token. Within one, counter and locks must be as exact as durable ones. Generations follow each
 * other in real time, and tokens rise across them. ephemeral-losses.ts checks that each loss had a cause.
 */
import { TOKEN_BLOCK } from '../../../src/cluster/ephemeral/generation.ts';
import type { Reply } from '../../../src/resp/reply.ts';
import { type CounterOperation, checkCounter } from '../checkers/counter.ts';
import { afterWhatEnded, when } from '../checkers/history.ts';
import { checkLock, type Grant } from '../checkers/lock.ts';
import { Actor, actors, type Operation, type Workload } from '../workload.ts';
import type { Outcome, Request, Stage } from './stage.ts';

/** The list grows large, so that copies carry elements too. The durable key of the same name must stay absent. */
const COUNT = `
  local born = redis.call('GET', 'born')
  if not born then
    born = redis.call('KAHUNA.LOCK', 'ACQUIRE', 'born', 'first', 'PX', 1, 'EPHEMERAL')
    redis.call('SET', 'born', string.format('%.0f', born))
  end
  local count = redis.call('INCR', 'count')
  if redis.call('RPUSH', 'counted', string.rep('x', 40)) ~= count then return redis.error_reply('ERR the list differs') end
  return {tonumber(born), count}`;
const RESOURCE = 'lock:a';
const FINAL_TRIES = 300;

const generationOf = (token: number): number => Math.floor((token - 1) / TOKEN_BLOCK);

interface Counted extends CounterOperation {
  /** The first token that the counter's generation has granted to it; 0 if the outcome is unknown. */
  readonly born: number;
}

export class EphemeralWorkload implements Workload {
  readonly name = 'ephemeral';
  okCount = 0;
  readonly #stage: Stage;
  readonly #counted: Counted[] = [];
  readonly #grants: Grant[] = [];
  #owners = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'ephemeral' }, async (actor) => {
      while (await actor.think()) {
        if (actor.random.chance(0.3)) await this.#lock(actor);
        else if (actor.random.chance(0.3)) this.#note('read', await selected(actor, ['MGET', 'born', 'count']));
        else this.#note('increment', await selected(actor, ['EVAL', COUNT, 0]));
      }
    });
  }

  #note(kind: Counted['kind'], { startMs, endMs, outcome }: Operation): void {
    if (outcome.kind === 'unknown' && kind === 'increment')
      this.#counted.push({ kind, startMs, endMs, value: null, born: 0 });
    if (outcome.kind !== 'ok' || !Array.isArray(outcome.reply)) return;
    this.okCount++;
    const [born = null, count] = outcome.reply as readonly Reply[];
    if (born !== null) this.#counted.push({ kind, startMs, endMs, value: Number(count), born: Number(born) });
  }

  async #lock(actor: Actor): Promise<void> {
    const owner = `e${this.#owners++}`;
    const ttlMs = 200 + actor.random.below(1_000);
    const acquisition = [RESOURCE, owner, 'PX', ttlMs, 'WAIT', actor.random.pick([0, 300]), 'EPHEMERAL'];
    const { startMs, endMs, outcome } = await actor.call('KAHUNA.LOCK', 'ACQUIRE', ...acquisition);
    if (outcome.kind !== 'ok' || typeof outcome.reply !== 'number') return;
    this.okCount++;
    await actor.stage.sleep(actor.random.below(ttlMs / 2));
    const leaseEndMs = this.#stage.surelyUntil(startMs, ttlMs);
    const releaseMs = actor.random.chance(0.9) ? actor.nowMs : Number.POSITIVE_INFINITY;
    this.#grants.push({ owner, token: outcome.reply, startMs, endMs, leaseEndMs, releaseMs });
    if (Number.isFinite(releaseMs)) await actor.call('KAHUNA.LOCK', 'RELEASE', RESOURCE, owner, 'EPHEMERAL');
  }

  /** After the faults the class must serve again, with its data or without. */
  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'ephemeral-final');
    for (let tries = 0; tries < FINAL_TRIES; tries++) {
      const operation = await selected(actor, ['EVAL', COUNT, 0]);
      this.#note('increment', operation);
      if (operation.outcome.kind !== 'ok') {
        await this.#stage.sleep(50);
        continue;
      }
      actor.reconnect();
      const { outcome } = await actor.call('EXISTS', 'born', 'counted');
      if (outcome.kind === 'ok' && outcome.reply !== 0) this.#stage.violation('ephemeral keys are in database 0');
      return;
    }
    this.#stage.violation('the ephemeral class never answers again');
  }

  check(): readonly string[] {
    const answered = this.#counted.filter(({ born }) => born !== 0);
    const births = [...new Set(answered.map(({ born }) => born))];
    const broken = births.flatMap((born) => this.#checkLife(born));
    if (new Set(births.map(generationOf)).size < births.length)
      broken.push(`ephemeral: keys were lost within a generation: ${births.join(' ')}`);
    if (births.length > 1 && !this.#stage.hasFaults) broken.push('ephemeral: keys were lost without a fault');
    this.#stage.mark('losses of the ephemeral class', Math.max(0, births.length - 1));
    const told = [...answered.map((one) => ({ ...one, token: one.born })), ...this.#grants];
    afterWhatEnded(
      told,
      (one, other) => one.token > other.token,
      (later, highest) => {
        if (generationOf(later.token) < generationOf(highest.token))
          broken.push(`ephemeral: an ended generation answered (${when(later)}) after a later one (${when(highest)})`);
      },
    );
    for (const generation of new Set(this.#grants.map(({ token }) => generationOf(token)))) {
      const grants = this.#grants.filter(({ token }) => generationOf(token) === generation);
      broken.push(...checkLock(`${RESOURCE} (ephemeral)`, grants));
    }
    return broken;
  }

  /** A request that a later generation has answered may have been applied by this one, too. */
  #checkLife(born: number): readonly string[] {
    const own = this.#counted.filter((one) => one.born === born);
    const unknown = this.#counted
      .filter((one) => one.kind === 'increment' && (one.born === 0 || one.born > born))
      .map((one) => ({ ...one, value: null }));
    return checkCounter('count (ephemeral)', [...own, ...unknown], Math.max(...own.map(({ value }) => value ?? 0)));
  }
}

/** Sends a request to the ephemeral database: the connection may be a new one. */
async function selected(actor: Actor, request: Request): Promise<Operation> {
  actor.maybeReconnect();
  const { nowMs: startMs, clientName: client } = actor;
  const outcomes = await actor.client.pipeline([['SELECT', 255], request]);
  const operation = { client, startMs, endMs: actor.nowMs, outcome: outcomes[1] as Outcome };
  actor.noted(request[0] === 'EVAL' ? ['EVAL', 'count'] : request, operation);
  return operation;
}
