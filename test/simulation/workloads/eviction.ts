/** Clients that fill a bounded cache, unevenly over its partitions, and hold locks among its keys. */
import { storedSize } from '../../../src/values/stored-size.ts';
import { checkEviction } from '../checkers/eviction.ts';
import { FLOOD_PREFIX } from '../faults/flood.ts';
import { Actor, actors, mustRead, type Workload } from '../workload.ts';
import { STRING_LOCK } from './library-lock.ts';
import type { Request, Stage } from './stage.ts';

export const DATA_BYTES_MAX = 24_000;
export const EVICTED = 'keys that were evicted';
/** Far longer than a run, so that only eviction removes keys. Locks expire first, which `volatile-ttl` prefers. */
const ENTRY_TTL_S = 10_000_000;
const LOCK_TTL_S = 5_000_000;
const LOCKS_MAX = 24;
/** Time for the last evictions, counts and reports, in ms. */
const SETTLE_MS = 3_000;

/** The value follows from the name, so every read can be checked. Some are too long to be packed in memory. */
function valueOf(key: string): string {
  if (key.startsWith('scripted:')) return key;
  return key.padEnd(key.endsWith('0') ? 700 : 200, '.');
}

export class EvictionWorkload implements Workload {
  readonly name = 'eviction';
  okCount = 0;
  readonly #stage: Stage;
  readonly #entries: string[] = [];
  readonly #locks: string[] = [];
  #nextKey = 0;
  #lockCount = 0;
  #broken: readonly string[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return actors(this.#stage, { name: 'cacher' }, async (actor) => {
      while (await actor.think()) {
        const draw = actor.random.float();
        if (draw < 0.1 && this.#lockCount < LOCKS_MAX) await this.#lock(actor);
        else if (draw < 0.15 && this.#locks.length > 0) await this.#renew(actor);
        else if (draw < 0.3 && this.#entries.length > 0) await this.#read(actor);
        else await this.#fill(actor);
      }
    });
  }

  #newKey(actor: Actor): string {
    return `${actor.random.chance(0.5) ? '{hot}' : ''}entry:${this.#nextKey++}`;
  }

  async #fill(actor: Actor): Promise<void> {
    const keys = Array.from({ length: actor.random.pick([1, 1, 3]) }, () => this.#newKey(actor));
    const pairs = keys.flatMap((key) => [key, valueOf(key)]);
    const { outcome } = await actor.call('MSETEX', keys.length, ...pairs, 'EX', ENTRY_TTL_S);
    if (outcome.kind !== 'ok') return;
    this.okCount++;
    this.#entries.push(...keys);
  }

  async #read(actor: Actor): Promise<void> {
    const key = actor.random.pick(this.#entries.slice(-100));
    const { outcome } = await actor.call('GET', key);
    if (outcome.kind === 'ok' && outcome.reply !== null && outcome.reply !== valueOf(key))
      this.#stage.violation(`${key} has another value than was written`);
  }

  /** Half of the locks are taken in a transaction with a key of another partition. */
  async #lock(actor: Actor): Promise<void> {
    if (actor.random.chance(0.3)) return this.#lockByScript(actor);
    const key = `lock:${this.#lockCount++}`;
    const requests: Request[] = actor.random.chance(0.5)
      ? [['SET', key, valueOf(key), 'NX', 'EX', LOCK_TTL_S]]
      : [
          ['SETNX', key, valueOf(key)],
          ['EXPIRE', key, LOCK_TTL_S],
        ];
    if (actor.random.chance(0.5)) requests.push(['EXISTS', '{hot}']);
    if ((await actor.exec(requests)).outcome.kind === 'ok') this.#locks.push(key);
  }

  async #lockByScript(actor: Actor): Promise<void> {
    const key = `scripted:${this.#lockCount++}`;
    const { outcome } = await actor.exec([
      ['EVAL', STRING_LOCK, 1, key, valueOf(key), LOCK_TTL_S * 1_000],
      ['KAHUNA.LOCK', 'TOKEN', key, 'OWNER', valueOf(key)],
      ...(actor.random.chance(0.5) ? [['EXISTS', '{hot}']] : []),
    ]);
    if (outcome.kind === 'ok' && Array.isArray(outcome.reply) && typeof outcome.reply[1] === 'number')
      this.#locks.push(key);
  }

  async #renew(actor: Actor): Promise<void> {
    const key = actor.random.pick(this.#locks);
    const renewal = actor.random.pick<Request>([
      ['PEXPIRE', key, LOCK_TTL_S * 1_000],
      ['SET', key, valueOf(key), 'XX', 'EX', LOCK_TTL_S],
    ]);
    await actor.exec(actor.random.chance(0.5) ? [renewal] : [renewal, ['EXISTS', '{hot}']]);
  }

  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'eviction-final');
    // The ids of sequences count as data, and no client can list them.
    await mustRead(actor, 'KAHUNA.FORGET', 'SEQUENCES');
    await this.#stage.sleep(SETTLE_MS);
    const { reply: keys } = await mustRead(actor, 'KEYS', '*');
    const held = new Set(Array.isArray(keys) ? keys.map(String) : []);
    const { reply: info } = await mustRead(actor, 'INFO', 'memory');
    const counters = new Map<string, string>();
    for (const key of [...held].filter((name) => name.startsWith(FLOOD_PREFIX))) {
      const { reply } = await mustRead(actor, 'GET', key);
      if (typeof reply === 'string') counters.set(key, reply);
    }
    const bytesOf = (names: Iterable<string>): number =>
      [...names].reduce((sum, key) => sum + storedSize(key, counters.get(key) ?? valueOf(key)), 0);
    this.#stage.mark(EVICTED, this.#entries.filter((key) => !held.has(key)).length);
    this.#broken = checkEviction({
      limitBytes: DATA_BYTES_MAX,
      heldBytes: bytesOf(held),
      reportedBytes: Number(/^data_size:(\d+)/m.exec(typeof info === 'string' ? info : '')?.[1]),
      writtenBytes: bytesOf([...this.#entries, ...this.#locks]),
      lostLocks: this.#locks.filter((key) => !held.has(key)),
    });
  }

  check(): readonly string[] {
    return this.#broken;
  }
}
