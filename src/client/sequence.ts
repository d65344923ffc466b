/**
 * Sequences, by KAHUNA.SEQ. A sequence remembers only about 18 new ids a second, so a call without an id of the caller
 * is sent inside KAHUNA.ONCE instead. Where that is not available, a repeated call leaves a gap.
 */
import { mustBeInteger, mustBeText } from './limits.ts';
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

export interface DrawOptions {
  /** Calls with the same id get the same values, for at least an hour. */
  readonly id?: string | undefined;
}

export async function openSequence(route: Route, name: string, options: SequenceOptions): Promise<Sequence> {
  const fullName = prefixed(route, name);
  const words = (['start', 'increment', 'max'] as const).flatMap((option) => {
    const value = options[option];
    return value === undefined ? [] : [option, mustBeInteger(option, value, { min: -VALUE_MAX, max: VALUE_MAX })];
  });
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

  #draw(words: readonly (string | number)[], { id }: DrawOptions): Promise<unknown> {
    if (id === undefined) return askOnce(this.#route, ['KAHUNA.SEQ', ...words], this.#name);
    mustBeText('id', id);
    return ask(this.#route, (redis) => redis.call('KAHUNA.SEQ', ...words, 'IDEMPOTENCY', id));
  }
}

/** A rounded value could equal that of another call. */
function mustBeExact(reply: unknown): number {
  const value = Number(reply);
  if (Math.abs(value) <= VALUE_MAX) return value;
  throw new RangeError(`The sequence is past ${VALUE_MAX}, where JavaScript's numbers stop being exact`);
}
