/**
 * Clients that fill a list, a set and a sorted set, and remove most of the elements with one long write, which the leader
 * evaluates on a copy. The count of a collection must match its elements, and no member is popped twice.
 */
import type { Reply } from '../../../src/resp/reply.ts';
import { Actor, type Workload } from '../workload.ts';
import type { Request, Stage } from './stage.ts';

/** More than a command removes in one step. */
const ADDED = 600;
/** More than stay in the record of the key. */
const KEPT = 150;
/** Rounds of each client. They are few and far apart, because each is much work for the store. */
const ROUNDS_MAX = 8;
const PAUSE_MS = 500;

interface Kind {
  readonly key: string;
  readonly add: (key: string, names: readonly string[]) => Request;
  readonly trim: (key: string) => Request;
  readonly count: string;
  readonly read: (key: string) => Request;
}

const KINDS: readonly Kind[] = [
  {
    key: 'trim:list',
    add: (key, names) => ['RPUSH', key, ...names],
    trim: (key) => ['LTRIM', key, -KEPT, -1],
    count: 'LLEN',
    read: (key) => ['LRANGE', key, 0, -1],
  },
  {
    key: 'trim:set',
    add: (key, names) => ['SADD', key, ...names],
    trim: (key) => ['SPOP', key, ADDED - KEPT / 3],
    count: 'SCARD',
    read: (key) => ['SMEMBERS', key],
  },
  {
    key: 'trim:zset',
    add: (key, names) => ['ZADD', key, ...names.flatMap((name, i) => [i, name])],
    trim: (key) => ['ZREMRANGEBYRANK', key, 0, -KEPT - 1],
    count: 'ZCARD',
    read: (key) => ['ZRANGE', key, 0, -1],
  },
];

export class TrimWorkload implements Workload {
  readonly name = 'trim';
  okCount = 0;
  readonly #stage: Stage;
  readonly #popped = new Set<string>();
  readonly #broken: string[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  start(): readonly Promise<void>[] {
    return KINDS.map((kind) => this.#run(new Actor(this.#stage, kind.key), kind));
  }

  async #run(actor: Actor, { key, add, trim, count, read }: Kind): Promise<void> {
    for (let round = 0; round < ROUNDS_MAX && (await actor.think()); round++) {
      const names = Array.from({ length: ADDED }, (_, i) => `${round}:${i}`);
      await actor.call(...add(key, names));
      const trimmed = (await actor.call(...trim(key))).outcome;
      if (trimmed.kind === 'ok' && Array.isArray(trimmed.reply)) this.#notePopped(trimmed.reply.map(String));
      const { outcome } = await actor.exec([[count, key], read(key)]);
      if (outcome.kind === 'ok') this.#look(key, outcome.reply as readonly Reply[]);
      await actor.stage.sleep(PAUSE_MS);
    }
  }

  #notePopped(names: readonly string[]): void {
    const again = names.find((name) => this.#popped.has(name));
    if (again !== undefined) this.#broken.push(`trim: ${again} was popped twice`);
    for (const name of names) this.#popped.add(name);
  }

  #look(key: string, [count, elements]: readonly Reply[]): void {
    this.okCount++;
    const { size } = new Set(elements as readonly Reply[]);
    if (size !== count) this.#broken.push(`${key} counts ${String(count)} elements, but has ${size} different ones`);
  }

  finish(): Promise<void> {
    return Promise.resolve();
  }

  check(): readonly string[] {
    return this.#broken;
  }
}
