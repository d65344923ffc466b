/** Requests that need a later cluster version than the present one. */
import type { Session } from './session/session.ts';
import { STALL } from './session/stall.ts';

const VERSION_CHECK_MS = 10;

/**
 * A new cluster begins with the oldest version that its build knows, and raises it a moment after it is ready. Parks
 * the request meanwhile, for at most the command timeout, and returns true if it has.
 */
export function holdsForVersion(session: Session, argv: readonly Buffer[]): boolean {
  const { cluster, platform } = session.context;
  if (!cluster.isVersionRising) return false;
  if (platform.clock.monotonicMs() - session.lastActiveMs >= session.commandTimeoutMs) return false;
  session.park(argv, STALL.version);
  platform.timers.after(VERSION_CHECK_MS, () => session.unstall(STALL.version));
  return true;
}
