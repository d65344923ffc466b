/**
 * Clients that change keys of several partitions, and watchers that follow all changes at any nodes (KAHUNA.WATCH).
 * Some watchers begin late, so that they read the history first. A hold keeps all of it.
 */
import { ErrorReply } from '../../../src/resp/reply.ts';
import { checkFeed, type FeedChange, type FeedPage, type FeedWrite, type Watcher } from '../checkers/feed.ts';
import { Actor, actors, mustRead, type Workload } from '../workload.ts';
import { plain, type Request, type Stage } from './stage.ts';

const KEYS = Array.from({ length: 8 }, (_, i) => `feed:${i}`);
const WRITERS_MAX = 3;
const WATCHERS = 3;
const LEASE_MS = 600_000;
const DELETE_CHANCE = 0.15;
const READ_CHANCE = 0.2;

interface Following extends Watcher {
  readonly pages: FeedPage[];
}

export class FeedWorkload implements Workload {
  readonly name = 'feed';
  okCount = 0;
  readonly #stage: Stage;
  readonly #writes: Omit<FeedWrite, 'seenMs'>[] = [];
  readonly #watchers: Following[] = [];
  readonly #broken: string[] = [];
  /** When each value was first acknowledged or read. */
  readonly #readMs = new Map<unknown, number>();
  #orderedFromMs = Number.POSITIVE_INFINITY;
  #ids = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    const held = this.#hold();
    const watchers = Array.from({ length: WATCHERS }, async (_, i) => {
      const from = await held;
      if (from !== null) await this.#watch(new Actor(this.#stage, `watcher${i}`), { from, isLate: i > 0 });
    });
    const writers = actors(this.#stage, { name: 'feed', most: WRITERS_MAX }, async (actor) => {
      if ((await held) === null) return;
      while (await actor.think()) await this.#write(actor);
    });
    return [...watchers, ...writers];
  }

  /** The timestamp from which everything is kept; null if the run ends before. */
  async #hold(): Promise<number | null> {
    const actor = new Actor(this.#stage, 'feed-holder');
    while (!this.#stage.isStopping) {
      const { outcome } = await actor.call('KAHUNA.HOLD', 'ACQUIRE', 'feed', 0, 'PX', LEASE_MS);
      const at = outcome.kind === 'ok' ? timestampOf(outcome.reply) : null;
      if (at !== null) return at;
      await this.#stage.sleep(50);
    }
    return null;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Writers

  async #write(actor: Actor): Promise<void> {
    const value = `v${this.#ids++}`;
    const { random, nowMs: startMs } = actor;
    if (this.#stage.ordersRevisions === true) this.#orderedFromMs = Math.min(this.#orderedFromMs, startMs);
    const key = random.pick(KEYS);
    if (random.chance(DELETE_CHANCE)) {
      await actor.call('DEL', key);
      return;
    }
    if (random.chance(READ_CHANCE)) {
      const { outcome } = await actor.call('GET', key);
      if (outcome.kind === 'ok') this.#read(outcome.reply);
      return;
    }
    if (random.chance(0.5)) {
      const { outcome } = await actor.call('KAHUNA.SET', key, value);
      const revision = outcome.kind === 'ok' && typeof outcome.reply === 'number' ? outcome.reply : null;
      this.#wrote({ outcome: outcome.kind, revision, keys: [key], value, startMs });
      return;
    }
    const keys = [...new Set([key, random.pick(KEYS), random.pick(KEYS)])];
    const words = keys.flatMap((one) => [one, value]);
    const { outcome } = random.chance(0.5)
      ? await actor.call('MSET', ...words)
      : await actor.exec(keys.map((one): Request => ['SET', one, value]));
    this.#wrote({ outcome: outcome.kind, revision: null, keys, value, startMs });
  }

  #wrote(write: Omit<FeedWrite, 'seenMs'>): void {
    this.#writes.push(write);
    if (write.outcome !== 'ok') return;
    this.okCount++;
    this.#read(write.value);
  }

  #read(value: unknown): void {
    if (!this.#readMs.has(value)) this.#readMs.set(value, this.#stage.nowMs);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Watchers

  async #watch(actor: Actor, { from, isLate }: { readonly from: number; readonly isLate: boolean }): Promise<void> {
    const stage = this.#stage;
    const watcher: Following = { name: actor.name, from, pages: [] };
    this.#watchers.push(watcher);
    if (isLate) await stage.sleep(actor.random.below(5_000));
    while (await actor.think()) {
      const count = actor.random.pick([1, 3, 100]);
      const waitMs = actor.random.pick([1, 50, 200]);
      const { outcome } = await actor.call(...requestOf(watcher, count, waitMs));
      // A watcher that is killed loses its page, and resumes from its stored position.
      const isKilled = actor.random.chance(0.1);
      if (outcome.kind === 'ok') this.#take(isKilled ? { ...watcher, pages: [] } : watcher, outcome.reply);
      if (isKilled) actor.reconnect();
      if (actor.random.chance(0.1)) await stage.sleep(actor.random.below(1_000));
    }
  }

  #take(watcher: Following, reply: unknown): number {
    const page = pageOf(reply);
    if (page === null) {
      if (this.#broken.length < 5) {
        this.#broken.push(
          `${watcher.name} got ${JSON.stringify(plain(reply)).slice(0, 200)} after ${positionOf(watcher)}`,
        );
      }
      return 0;
    }
    watcher.pages.push(page);
    for (const { value } of page.changes) this.#read(value);
    this.okCount++;
    this.#stage.mark('changes watched', page.changes.length);
    return page.changes.length;
  }

  /** With all nodes connected, every watcher gets everything that has happened until then. */
  async finish(): Promise<void> {
    for (const watcher of this.#watchers) {
      const actor = new Actor(this.#stage, `${watcher.name}-last`);
      const now = await mustRead(actor, 'KAHUNA.TIME');
      while (positionOf(watcher) < Number(now.reply) && this.#broken.length === 0) {
        this.#take(watcher, (await mustRead(actor, ...requestOf(watcher, 1_000, 50))).reply);
      }
    }
  }

  check(): readonly string[] {
    const writes = this.#writes.map((write) => ({
      ...write,
      seenMs: this.#readMs.get(write.value) ?? Number.POSITIVE_INFINITY,
    }));
    const orderedFromMs = this.#orderedFromMs;
    return [...this.#broken, ...checkFeed({ writes, watchers: this.#watchers, orderedFromMs })];
  }
}

function positionOf({ from, pages }: Watcher): number {
  return pages.at(-1)?.upTo ?? from;
}

function requestOf(watcher: Watcher, count: number, waitMs: number): Request {
  return ['KAHUNA.WATCH', positionOf(watcher), 'PREFIX', 'feed:', 'COUNT', count, 'BLOCK', waitMs, 'VALUES'];
}

function timestampOf(reply: unknown): number | null {
  const at = Array.isArray(reply) ? (reply as readonly unknown[])[3] : null;
  return typeof at === 'number' ? at : null;
}

function pageOf(reply: unknown): FeedPage | null {
  if (reply instanceof ErrorReply || !Array.isArray(reply)) return null;
  const [upTo, told] = reply as readonly unknown[];
  if (typeof upTo !== 'number' || !Array.isArray(told)) return null;
  const changes = (told as readonly (readonly unknown[])[]).map(
    ([revision, key, type, value]): FeedChange => ({
      revision: Number(revision),
      key: String(key),
      value: type === 'none' ? null : String(value),
    }),
  );
  return { upTo, changes };
}
