/**
 * Checks a rate limit from both sides. The calls that were allowed within any period took no more than the capacity
 * and what flowed in meanwhile. And a call is limited only if earlier calls can have emptied the bucket.
 *
 * Time may stand still for a partition without a leader, so the second rule counts on no refill.
 */
import { when } from './history.ts';

export interface RateLimit {
  readonly key: string;
  readonly capacity: number;
  /** The most units that can flow in from one time of the clients' clock to another. */
  readonly refillBetween: (startMs: number, endMs: number) => number;
}

export interface Take {
  readonly quantity: number;
  readonly result: 'allowed' | 'limited' | 'unknown';
  readonly startMs: number;
  readonly endMs: number;
}

export function checkThrottle(limit: RateLimit, takes: readonly Take[]): readonly string[] {
  return [...checkExcess(limit, takes), ...checkRefusals(limit, takes)];
}

function checkExcess({ key, capacity, refillBetween }: RateLimit, takes: readonly Take[]): readonly string[] {
  const allowed = takes.filter(({ result }) => result === 'allowed').sort((a, b) => a.endMs - b.endMs);
  for (const { startMs } of allowed) {
    let units = 0;
    for (const take of allowed) {
      if (take.startMs < startMs) continue;
      units += take.quantity;
      const most = capacity + refillBetween(startMs, take.endMs);
      if (units <= most) continue;
      return [`rate limit ${key}: ${units} units of at most ${most.toFixed(2)} (${when({ ...take, startMs })})`];
    }
  }
  return [];
}

function checkRefusals({ key, capacity }: RateLimit, takes: readonly Take[]): readonly string[] {
  return takes.flatMap((take) => {
    if (take.result !== 'limited') return [];
    const earlier = takes.filter(({ result, startMs }) => result !== 'limited' && startMs <= take.endMs);
    const units = earlier.reduce((sum, { quantity }) => sum + quantity, 0);
    if (units + take.quantity > capacity) return [];
    return [`rate limit ${key}: ${take.quantity} units were refused after ${units} of ${capacity} (${when(take)})`];
  });
}
