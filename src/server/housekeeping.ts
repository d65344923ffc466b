/** Runs the server's periodic checks, once a second. */
import { HOUSEKEEPING_INTERVAL_MS } from './limits.ts';
import { seeMemory } from './observe/memory-report.ts';
import type { ServerComponents } from './server-components.ts';

/** Returns the function that stops them. */
export function startHousekeeping(server: ServerComponents): () => void {
  const { clients, gate, platform, stats, tracking } = server;
  const run = (): void => {
    const nowMs = platform.clock.monotonicMs();
    gate.maybeEndLoading();
    stats.sample(nowMs);
    clients.sweep(nowMs);
    tracking.tick();
    seeMemory(server);
    timer = platform.timers.after(HOUSEKEEPING_INTERVAL_MS, run);
  };
  let timer = platform.timers.after(HOUSEKEEPING_INTERVAL_MS, run);
  return () => timer.cancel();
}
