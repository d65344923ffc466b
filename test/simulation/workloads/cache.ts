/**
 * Clients with caches at any nodes, and others that write. A key has one writer, whose values rise. A cache may be stale
 * only if one of its connections has ended.
 */
import type { SeededRandom } from '../../doubles/seeded-random.ts';
import { type CacheWrite, staleness } from '../checkers/cache.ts';
import { Actor, actors, mustRead, type Workload } from '../workload.ts';
import { type CachingConnection, plain, type Request, type Stage } from './stage.ts';

const CACHES = 3;
const KEYS_PER_WRITER = 8;
const READ_MS = 40;
/** Connections that no data comes over are given up sooner than that. */
const SETTLED_MS = 6_000;
const MODES: readonly Request[] = [[], ['BCAST'], ['BCAST', 'PREFIX', 'cache:']];
/** Sets all its keys. */
const SCRIPT = "for i = 1, #KEYS do redis.call('SET', KEYS[i], ARGV[1]) end return #KEYS";

export class CacheWorkload implements Workload {
  readonly name = 'cache';
  okCount = 0;
  readonly #stage: Stage;
  readonly #writes: CacheWrite[] = [];
  readonly #keys: string[] = [];
  readonly #caches = new Map<string, CachingConnection>();
  readonly #broken: string[] = [];
  #lastNumber = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    const caches = Array.from({ length: CACHES }, (_, i) => this.#cache(`cache${i}`));
    return [...actors(this.#stage, { name: 'cache-writer', most: 3 }, (actor) => this.#write(actor)), ...caches];
  }

  async #cache(name: string): Promise<void> {
    const stage = this.#stage;
    const random = stage.random.fork(name);
    for (let i = 0; !stage.isStopping; i++) {
      const mode = { options: random.pick(MODES), isRedirected: random.chance(0.5) };
      const cache = await stage.openCache?.(`${name}.${i}`, mode);
      if (cache === null || cache === undefined) {
        await stage.sleep(READ_MS);
        continue;
      }
      this.#caches.set(name, cache);
      while (!stage.isStopping && !random.chance(0.0005)) {
        const key = random.pick(this.#keys);
        if (cache.values.has(key)) {
          const broken = this.#staleness(name, cache, key);
          // A machine that has lost its power closes no connection: only a request shows that this one is dead.
          if (broken !== null && (await cache.ping())) this.#broken.push(broken);
        } else if (!(await cache.read(key))) break;
        await stage.sleep(random.below(READ_MS));
      }
      if (!stage.isStopping) cache.disconnect();
    }
  }

  #staleness(client: string, cache: CachingConnection, key: string): string | null {
    this.#stage.mark('reads from a cache');
    const value = plain(cache.values.get(key));
    const number = value === null ? null : Number(value);
    const { nowMs, lastApartMs = Number.POSITIVE_INFINITY } = this.#stage;
    const settledMs = nowMs - SETTLED_MS;
    if (lastApartMs >= settledMs) return null;
    return staleness({ client, key, number, atMs: nowMs }, this.#writes, settledMs);
  }

  async #write(actor: Actor): Promise<void> {
    const keys = Array.from({ length: KEYS_PER_WRITER }, (_, i) => `cache:${actor.name}:${i}`);
    this.#keys.push(...keys);
    while (await actor.think()) await this.#once(actor, keys);
  }

  async #once(actor: Actor, own: readonly string[]): Promise<void> {
    const { random } = actor;
    const number = ++this.#lastNumber;
    const first = unevenly(random, own);
    const second = unevenly(
      random,
      own.filter((key) => key !== first),
    );
    const ways: readonly (readonly [readonly string[], Request])[] = [
      [[first], ['SET', first, number]],
      [[first], ['SET', first, number, 'PX', 1 + random.below(200)]],
      [
        [first, second],
        ['MSET', first, number, second, number],
      ],
      [
        [first, second],
        ['EVAL', SCRIPT, 2, first, second, number],
      ],
    ];
    const [keys, request] = random.pick(ways);
    const written = keys.map((key): CacheWrite => {
      return { key, number, endMs: Number.POSITIVE_INFINITY, outcome: 'unknown' };
    });
    this.#writes.push(...written);
    const { outcome, endMs } = await actor.call(...request);
    for (const write of written) Object.assign(write, { outcome: outcome.kind, endMs });
    if (outcome.kind === 'ok') this.okCount++;
  }

  /** In the end, every cached value is the stored one; and again after further reads and writes, without faults. */
  async finish(): Promise<void> {
    const actor = new Actor(this.#stage, 'last-writer');
    await this.#compare(actor);
    for (const cache of this.#caches.values()) for (const key of this.#keys) await cache.read(key);
    for (const key of this.#keys) if (actor.random.chance(0.3)) await actor.call('DEL', key);
    await this.#compare(actor);
  }

  async #compare(actor: Actor): Promise<void> {
    const stage = this.#stage;
    // Whoever reads a key that has expired out of memory deletes it, and then the caches hear of it.
    const stored = new Map<string, unknown>();
    for (const key of this.#keys) stored.set(key, plain((await mustRead(actor, 'GET', key)).reply));
    await stage.sleep(SETTLED_MS);
    for (const [name, cache] of this.#caches) {
      if (!(await cache.ping())) continue;
      for (const [key, value] of cache.values) {
        stage.mark('cached values that were compared');
        if (stored.get(key) === plain(value)) continue;
        this.#broken.push(`${name} still has ${String(plain(value))} for ${key}, which is ${String(stored.get(key))}`);
      }
    }
  }

  check(): readonly string[] {
    return this.#broken.slice(0, 10);
  }
}

/** Some keys are written all the time, and some hardly ever: their values stay in the caches. */
function unevenly(random: SeededRandom, keys: readonly string[]): string {
  let i = 0;
  while (i < keys.length - 1 && random.chance(0.5)) i++;
  return keys[i] ?? '';
}
