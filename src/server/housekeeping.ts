/** Runs the server's periodic checks, once a second. */
import type { TimerHandle } from '../base/platform.ts';
import { HOUSEKEEPING_INTERVAL_MS } from './limits.ts';
import { seeMemory } from './observe/memory-report.ts';
import type { ServerComponents } from './server-components.ts';

export class Housekeeping {
  readonly #server: ServerComponents;
  #timer: TimerHandle | null = null;

  constructor(server: ServerComponents) {
    this.#server = server;
  }

  start(): void {
    this.#timer = this.#server.platform.timers.after(HOUSEKEEPING_INTERVAL_MS, () => {
      this.#run();
      this.start();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #run(): void {
    const { clients, gate, platform, stats, tracking } = this.#server;
    const nowMs = platform.clock.monotonicMs();
    gate.maybeEndLoading();
    stats.sample(nowMs);
    clients.sweep(nowMs);
    tracking.tick();
    seeMemory(this.#server);
  }
}
