/**
 * Rate limits of the server, by KAHUNA.THROTTLE. A call is not sent inside KAHUNA.ONCE, which would write a record for
 * every refusal. So a call that is repeated after a lost reply may count twice, which errs on the side of the limit.
 */
import { mustBeInteger, UNITS_MAX, WINDOW_MS_MAX } from './limits.ts';
import type { RateDecision } from './rate-limit.ts';
import { ask, prefixed, type Route } from './route.ts';

export interface ThrottleOptions {
  /** This many units become free in each `periodMs`, evenly. */
  readonly count: number;
  readonly periodMs: number;
  /** The most units that can be free at once. Default `count`. */
  readonly capacity?: number | undefined;
}

export class Throttle {
  readonly #route: Route;
  readonly #capacity: number;
  /** The arguments before the quantity. */
  readonly #terms: readonly (string | number)[];

  constructor(route: Route, name: string, { count, periodMs, capacity = count }: ThrottleOptions) {
    this.#route = route;
    mustBeInteger('count', count, { min: 1, max: UNITS_MAX });
    mustBeInteger('periodMs', periodMs, { min: 1, max: WINDOW_MS_MAX });
    this.#capacity = mustBeInteger('capacity', capacity, { min: 1, max: UNITS_MAX });
    this.#terms = [prefixed(route, name), capacity - 1, count, periodMs];
  }

  /** Takes `cost` units, or none. If it rejects, the units may have been taken. */
  async take(cost = 1): Promise<RateDecision> {
    mustBeInteger('cost', cost, { min: 1, max: this.#capacity });
    const [limited, , remaining, waitMs] = (await ask(this.#route, (redis) =>
      redis.call('KAHUNA.THROTTLE', ...this.#terms, cost, 'MILLISECONDS'),
    )) as readonly unknown[];
    const isAllowed = Number(limited) === 0;
    return { isAllowed, remaining: Number(remaining), retryAfterMs: isAllowed ? 0 : Number(waitMs) };
  }
}
