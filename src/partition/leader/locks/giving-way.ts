/**
 * When the place that a MACQUIRE keeps at one lock lets later requests pass.
 *
 * The holder of the lock that the MACQUIRE waits for may be queued behind that place, under any owner name, so a leader
 * cannot detect the deadlock. Instead, a place gives way during the first part of each period, and stays in its queue.
 *
 * - The period doubles whenever the wait has doubled. It soon exceeds any holding time, so the MACQUIRE does not starve.
 * - Periods begin at multiples of their length in partition time. When a place begins to give way, younger ones do so
 *   too, in all queues. Otherwise two places could take turns at blocking a request.
 */
import { PLACE_KEPT_MS } from '../../limits.ts';

/** A share rather than a fixed time, so that it outgrows round trips and the offsets between the partitions' clocks. */
const GIVING_WAY_SHARE = 1 / 8;

export function givesWay(sinceMs: number, nowMs: number): boolean {
  if (nowMs < sinceMs + PLACE_KEPT_MS) return false;
  const periodMs = periodAfter(nowMs - sinceMs);
  return nowMs % periodMs < periodMs * GIVING_WAY_SHARE;
}

/** The next partition time at which the result of `givesWay` may change. */
export function nextChangeMs(sinceMs: number, nowMs: number): number {
  if (nowMs < sinceMs + PLACE_KEPT_MS) return sinceMs + PLACE_KEPT_MS;
  const periodMs = periodAfter(nowMs - sinceMs);
  const offsetMs = givesWay(sinceMs, nowMs) ? periodMs * GIVING_WAY_SHARE : periodMs;
  return Math.min(nowMs - (nowMs % periodMs) + offsetMs, sinceMs + 2 * periodMs);
}

function periodAfter(waitedMs: number): number {
  let periodMs = PLACE_KEPT_MS;
  while (2 * periodMs <= waitedMs) periodMs *= 2;
  return periodMs;
}
