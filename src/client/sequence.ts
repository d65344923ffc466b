/**
 * Sequences, by KAHUNA.SEQ. A call without an id of the caller is sent inside KAHUNA.ONCE, which every supported server
 * takes at any rate. Where that is not available, a repeated call leaves a gap.
 */
import { mustBeInteger, mustBeText, ONCE_TTL_MS_MAX, ONCE_TTL_MS_MIN } from './limits.ts';
import { askOnce } from './once.ts';
import { ask, prefixed, type Route } from './route.ts';

/** A little below 2^53: ioredis already rounds while it reads the last digit of a number close to that. */
const VALUE_MAX = 9e15;

export interface SequenceOptions {
  /** The first value is `start + increment`. Default 0. */
  readonly start?: number | undefined;
  /** Default 1. */
  readonly increment?: number | undefined;
  readonly max?: number | undefined;
}

/** What is left out stays as it is. */
export interface SequenceChange {
  /** Its sign cannot change. */
  readonly increment?: number | undefined;
  /** Null removes the maximum. */
  readonly max?: number | null | undefined;
  /** Later values come after this one. It has no effect if the sequence is already there. */
  readonly after?: number | undefined;
}

export interface DrawOptions {
  /** Calls with the same id get the same values. */
  readonly id?: string | undefined;
  /** How long the `id` is kept. Default one hour. */
  readonly ttlMs?: number | undefined;
}

export async function openSequence(route: Route, name: string, options: SequenceOptions): Promise<Sequence> {
  const fullName = prefixed(route, name);
  const words = wordsOf({ start: options.start, increment: options.increment, max: options.max });
  await ask(route, (redis) => redis.call('KAHUNA.SEQ', 'CREATE', fullName, ...words));
  return new Sequence(route, fullName);
}

export class Sequence {
  readonly #route: Route;
  readonly #name: string;

  constructor(route: Route, name: string) {
    this.#route = route;
    this.#name = name;
  }

  /** A value that no other call gets. */
  async next(options: DrawOptions = {}): Promise<number> {
    return mustBeExact(await this.#draw(['NEXT', this.#name], options));
  }

  /** `count` values in a row, `increment` apart. */
  async reserve(count: number, options: DrawOptions = {}): Promise<{ first: number; last: number }> {
    mustBeInteger('count', count, { min: 1 });
    const [first, last] = (await this.#draw(['RESERVE', this.#name, count], options)) as readonly unknown[];
    return { first: mustBeExact(first), last: mustBeExact(last) };
  }

  /** No change can make a value repeat. */
  async update({ increment, max, after }: SequenceChange): Promise<void> {
    const words = [...wordsOf({ increment, max: max ?? undefined, after }), ...(max === null ? ['NOMAX'] : [])];
    if (words.length === 0) throw new TypeError('update needs increment, max or after');
    await ask(this.#route, (redis) => redis.call('KAHUNA.SEQ', 'UPDATE', this.#name, ...words));
  }

  #draw(words: readonly (string | number)[], { id, ttlMs }: DrawOptions): Promise<unknown> {
    if (id === undefined) return askOnce(this.#route, ['KAHUNA.SEQ', ...words], this.#name);
    mustBeText('id', id);
    const range = { min: ONCE_TTL_MS_MIN, max: ONCE_TTL_MS_MAX };
    const expiry = ttlMs === undefined ? [] : ['PX', mustBeInteger('ttlMs', ttlMs, range)];
    return ask(this.#route, (redis) => redis.call('KAHUNA.SEQ', ...words, 'IDEMPOTENCY', id, ...expiry));
  }
}

function wordsOf(options: Readonly<Record<string, number | undefined>>): readonly (string | number)[] {
  return Object.entries(options).flatMap(([option, value]) =>
    value === undefined ? [] : [option, mustBeInteger(option, value, { min: -VALUE_MAX, max: VALUE_MAX })],
  );
}

/** A rounded value could equal that of another call. */
function mustBeExact(reply: unknown): number {
  const value = Number(reply);
  if (Math.abs(value) <= VALUE_MAX) return value;
  throw new RangeError(`The sequence is past ${VALUE_MAX}, where JavaScript's numbers stop being exact`);
}
