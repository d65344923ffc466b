/**
 * Clients that take locks as libraries do, ask for their token as the owner, and write to a protected list. They pause
 * before each step, often past their lease. One name is a KAHUNA.LOCK, whose tokens must survive the same deletions.
 */
import { checkFence, type FencedWrite } from '../checkers/fence.ts';
import { checkLock, type Grant } from '../checkers/lock.ts';
import { Actor, actors, mustRead, type Workload } from '../workload.ts';
import type { Request, Stage } from './stage.ts';

export const STRING_LOCK = `if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end
  redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2]) return 1`;
const HASH_LOCK = `if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end
  redis.call('HINCRBY', KEYS[1], ARGV[1], 1) redis.call('PEXPIRE', KEYS[1], ARGV[2]) return 1`;
export const LATE_OWNER = 'owners that asked for their token too late';
const ID_SIZE = 6;

type Take = (name: string, owner: string, ttlMs: number) => Request;

const byScript =
  (script: string): Take =>
  (name, owner, ttlMs) => ['EVAL', script, 1, name, owner, ttlMs];
const RENAMED_LOCK = `local prepared = KEYS[1] .. ':prepared' redis.call('SET', prepared, ARGV[1], 'PX', ARGV[2])
  return redis.call('RENAMENX', prepared, KEYS[1])`;
const TWO_STEP_LOCK = `if redis.call('SETNX', KEYS[1], ARGV[1]) == 0 then return 0 end
  redis.call('PSETEX', KEYS[1], ARGV[2], ARGV[1]) return 1`;
/** Release 0.4.0 gives these the token of the previous owner. */
const SINCE_0_5 = [RENAMED_LOCK, TWO_STEP_LOCK].map(byScript);
const BY_KEY: readonly Take[] = [
  byScript(STRING_LOCK),
  byScript(HASH_LOCK),
  ...SINCE_0_5,
  (name, owner, ttlMs) => ['SET', name, owner, 'NX', 'PX', ttlMs],
];
const BY_COMMAND: readonly Take[] = [(name, owner, ttlMs) => ['KAHUNA.LOCK', 'ACQUIRE', name, owner, 'PX', ttlMs]];

interface Resource {
  readonly name: string;
  readonly ways: readonly Take[];
  readonly writes: FencedWrite[];
  readonly grants: Grant[];
  ids: readonly string[];
}

export class LibraryLockWorkload implements Workload {
  readonly name = 'libraryLock';
  okCount = 0;
  readonly #stage: Stage;
  readonly #all: readonly Resource[] = [BY_KEY, BY_KEY, BY_COMMAND].map((ways, i) => ({
    name: `library:${i}`,
    ways,
    writes: [],
    grants: [],
    ids: [],
  }));
  #count = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'librarian' }, async (actor) => {
      while (await actor.think()) {
        const resource = actor.random.pick(this.#all);
        const ttlMs = 100 + actor.random.below(700);
        const grant = await this.#acquire(actor, resource, ttlMs);
        if (grant === null) continue;
        for (let writes = 1 + actor.random.below(3); writes > 0 && !this.#stage.isStopping; writes--) {
          await this.#stage.sleep(actor.random.below(ttlMs));
          await this.#write(actor, resource, grant);
        }
      }
    });
  }

  async #acquire(actor: Actor, { name, ways, grants }: Resource, ttlMs: number): Promise<Grant | null> {
    const owner = `owner-${this.#count++}`;
    const usable = this.#stage.hasLastRelease === true ? ways.filter((way) => !SINCE_0_5.includes(way)) : ways;
    const { outcome, ...span } = await actor.call(...actor.random.pick(usable)(name, owner, ttlMs));
    if (outcome.kind !== 'ok' || outcome.reply === null || outcome.reply === 0) return null;
    this.okCount++;
    if (actor.random.chance(0.3)) await this.#stage.sleep(actor.random.below(3 * ttlMs));
    const { outcome: asked } = await actor.call('KAHUNA.LOCK', 'TOKEN', name, 'OWNER', owner);
    if (asked.kind === 'ok' && asked.reply === null) this.#stage.mark(LATE_OWNER);
    if (asked.kind !== 'ok' || typeof asked.reply !== 'number') return null;
    const leaseEndMs = this.#stage.surelyUntil(span.startMs, ttlMs);
    const grant = { ...span, owner, token: asked.reply, leaseEndMs, releaseMs: Number.POSITIVE_INFINITY };
    grants.push(grant);
    return grant;
  }

  /** The list is often in another partition than the lock. */
  async #write(actor: Actor, { name, writes }: Resource, { owner, token, leaseEndMs }: Grant): Promise<void> {
    const id = String(this.#count++).padStart(ID_SIZE, '0');
    const fence = ['KAHUNA.FENCE', name, ...(actor.random.chance(0.5) ? [token] : ['OWNER', owner])];
    const requests = [fence, ['APPEND', `${name}:list`, id]];
    const { outcome, ...span } = await (actor.random.chance(0.3)
      ? actor.interact(['KAHUNA.TX', 'BEGIN'], requests)
      : actor.exec(requests));
    writes.push({ ...span, token, id, outcome: outcome.kind });
    if (outcome.kind !== 'failed' || !outcome.error.startsWith('FENCED')) return;
    this.#stage.mark('fenced');
    if (span.endMs < leaseEndMs) this.#stage.violation(`fence ${name}: ${owner} was refused during its lease`);
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'library-final');
    for (const resource of this.#all) {
      const { reply } = await mustRead(actor, 'GET', `${resource.name}:list`);
      resource.ids = typeof reply === 'string' ? (reply.match(new RegExp(`.{${ID_SIZE}}`, 'g')) ?? []) : [];
    }
  }

  check(): readonly string[] {
    return this.#all.flatMap((resource) => [
      ...checkFence(resource.name, resource),
      ...checkLock(resource.name, resource.grants),
    ]);
  }
}
