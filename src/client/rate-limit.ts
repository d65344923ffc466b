/**
 * A sliding window: no span of `windowMs` has more than `limit` allowed units.
 *
 * Each allowed unit is a field of the hash `units` that expires after the window, so the hash's length is the current
 * usage. Units are numbered in order, so the one that a refused call must wait for is found without a search. The hash
 * `calls` has the last number, and the id of each allowed call for as long as its units count: a repeated call gets its
 * first answer. Timestamps in a sorted set would not do, because TIME is the wall clock, which can be set.
 *
 * Clients of earlier releases count their units in the same hashes, so their names and their content must not change.
 */
import { randomUUID } from 'node:crypto';
import { COST_MAX, LIMIT_MAX, mustBeInteger, mustBeText, WINDOW_MS_MAX } from './limits.ts';
import { ask, type Route } from './route.ts';

/** Returns the remaining units, and the time to wait: 0 if the call is allowed. */
const TAKE = `
local units, calls = KEYS[1], KEYS[2]
local id, window, limit, cost = ARGV[1], ARGV[2], tonumber(ARGV[3]), tonumber(ARGV[4])
local known = redis.call('HMGET', calls, id, 'last')
if known[1] then return {tonumber(known[1]), 0} end
local last = tonumber(known[2] or 0)
local free = limit - redis.call('HLEN', units)
if cost > free then
  local wait = redis.call('HPTTL', units, 'FIELDS', 1, last + cost - limit)[1]
  return {math.max(free, 0), math.max(wait, 1)}
end
local fields = {}
for i = 1, cost do fields[2 * i - 1], fields[2 * i] = last + i, '' end
redis.call('HSETEX', units, 'PX', window, 'FIELDS', cost, unpack(fields))
redis.call('HSETEX', calls, 'PX', window, 'FIELDS', 2, id, free - cost, 'last', last + cost)
return {free - cost, 0}`;

export interface RateLimitOptions {
  readonly limit: number;
  readonly windowMs: number;
}

export interface RateDecision {
  readonly isAllowed: boolean;
  /** Units that were free after this call. */
  readonly remaining: number;
  /** Time until enough units are free, unless others take them; 0 if the call is allowed. */
  readonly retryAfterMs: number;
}

export class RateLimit {
  readonly #route: Route;
  readonly #keys: readonly string[];
  readonly #limit: number;
  readonly #windowMs: number;

  constructor(route: Route, name: string, { limit, windowMs }: RateLimitOptions) {
    this.#route = route;
    this.#limit = mustBeInteger('limit', limit, { min: 1, max: LIMIT_MAX });
    this.#windowMs = mustBeInteger('windowMs', windowMs, { min: 1, max: WINDOW_MS_MAX });
    // The tag puts both keys under one partition's clock. With one window per key, units expire in order.
    const stem = `kahuna:rate:{${windowMs}:${mustBeText('name', name)}}`;
    this.#keys = [`${stem}:units`, `${stem}:calls`];
  }

  /** Takes `cost` units, or none. If it rejects, the units may have been taken. */
  async take(cost = 1): Promise<RateDecision> {
    mustBeInteger('cost', cost, { min: 1, max: Math.min(this.#limit, COST_MAX) });
    const words = [...this.#keys, randomUUID(), this.#windowMs, this.#limit, cost];
    const [remaining, waitMs] = (await ask(this.#route, (redis) =>
      redis.eval(TAKE, 2, ...words),
    )) as readonly unknown[];
    return { isAllowed: Number(waitMs) === 0, remaining: Number(remaining), retryAfterMs: Number(waitMs) };
  }
}
