/**
 * Keeps dates that timestamps cannot hold (base/hlc.ts) out of the node. The time of a partition never goes back, so one
 * such reading in its log would end every later leader.
 */
import { WALL_LIMIT_MS } from '../../base/hlc.ts';
import type { Logger } from '../../base/log.ts';
import type { Platform } from '../../base/platform.ts';

/** A running node counts on instead of exiting, because one time server can mislead all nodes at once. */
export function withBoundedClock(platform: Platform, log: Logger): Platform {
  const { clock, process } = platform;
  let validMs = clock.wallMs();
  let originMs = validMs - clock.monotonicMs();
  let isIgnored = false;
  const substitute = (shownMs: number): number => {
    const countedMs = Math.floor(originMs + clock.monotonicMs());
    if (countedMs >= WALL_LIMIT_MS) process.fatal('configuration', describe(shownMs));
    if (!isIgnored) log.error('the wall clock is ignored', { reason: describe(shownMs) });
    isIgnored = true;
    return countedMs;
  };
  const wallMs = (): number => {
    const shownMs = clock.wallMs();
    if (shownMs >= WALL_LIMIT_MS) return substitute(shownMs);
    if (shownMs !== validMs) originMs = shownMs - clock.monotonicMs();
    validMs = shownMs;
    isIgnored = false;
    return shownMs;
  };
  // A node that starts with such a clock exits here, before it opens its directory.
  wallMs();
  return { ...platform, clock: { ...clock, wallMs } };
}

function describe(shownMs: number): string {
  const dateOf = (ms: number): string => new Date(ms).toISOString().slice(0, 10);
  return (
    `the clock of this machine shows ${dateOf(shownMs)}, and this release works only before ` +
    `${dateOf(WALL_LIMIT_MS)}: set the clock, or upgrade`
  );
}
