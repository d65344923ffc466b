/**
 * The generic cell rate algorithm (GCRA), in exact arithmetic.
 *
 * A limit is a bucket of `capacity` units that refills at `count` units per `periodMs`. Its whole state is the time at
 * which it is full again, which the algorithm calls the theoretical arrival time. Taking a unit moves that time forward
 * by `periodMs / count`, and is allowed unless the time would then be further ahead than an empty bucket needs to fill.
 *
 * `periodMs / count` is rarely a whole number, and rounding it would add an error with every call. So times are counted
 * in ticks of `1 / count` ms, in which a unit takes exactly `periodMs`. Only the times in a reply are rounded, upwards.
 *
 * Invariant: between two readings of the clock that are `t` ms apart, calls with the same rate take at most
 * `capacity + t * count / periodMs` units. Hot path (benchmark: KAHUNA.THROTTLE in compat/bench).
 */

export interface Rate {
  /** At least 0. */
  readonly capacity: bigint;
  /** Both at least 1. */
  readonly count: bigint;
  readonly periodMs: bigint;
}

/** The partition time `ms + ticks / ticksPerMs`, where `ticks` is less than `ticksPerMs`. */
export interface ExactTime {
  readonly ms: number;
  readonly ticks: bigint;
  readonly ticksPerMs: bigint;
}

export interface Decision {
  readonly isAllowed: boolean;
  /** Whole units in the bucket after the call. */
  readonly remaining: number;
  /** Time until the same call would be allowed; null if it is allowed now, or never will be. */
  readonly retryAfterMs: number | null;
  /** Time until the bucket is full. */
  readonly resetAfterMs: number;
  /** The new state; null if the call has taken nothing. */
  readonly fullAt: ExactTime | null;
}

/** Takes `quantity` units, or none. `fullAt` is null for a bucket that has no state. */
export function decide(rate: Rate, fullAt: ExactTime | null, quantity: bigint, nowMs: number): Decision {
  const { capacity, count, periodMs } = rate;
  const before = fullAt === null || fullAt.ms < nowMs ? 0n : ticksUntil(fullAt, nowMs, count);
  const wanted = before + quantity * periodMs;
  const most = capacity * periodMs;
  const isAllowed = wanted <= most;
  const after = isAllowed ? wanted : before;
  return {
    isAllowed,
    remaining: after < most ? Number((most - after) / periodMs) : 0,
    retryAfterMs: isAllowed || quantity > capacity ? null : Number(divideUp(wanted - most, count)),
    resetAfterMs: Number(divideUp(after, count)),
    fullAt: after === before ? null : { ms: nowMs + Number(after / count), ticks: after % count, ticksPerMs: count },
  };
}

/** A time that was stored under another rate is rounded up to a whole tick, so that a change of rate frees nothing. */
function ticksUntil({ ms, ticks, ticksPerMs }: ExactTime, nowMs: number, count: bigint): bigint {
  return BigInt(ms - nowMs) * count + (ticksPerMs === count ? ticks : divideUp(ticks * count, ticksPerMs));
}

function divideUp(dividend: bigint, divisor: bigint): bigint {
  return (dividend + divisor - 1n) / divisor;
}
