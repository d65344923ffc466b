/**
 * Notices that this process was frozen for so long that its clients may have moved to another node. Their sockets still
 * hold the requests that they gave up on, followed by the end of the connection. If the node passed these requests on
 * to the new leader, an old SET would overwrite a later one, and a BRPOP would take a job that nobody receives.
 *
 * So after a freeze the node reads its sockets for a moment without running or repeating any request. A connection that
 * has ended by then, or has too much input to tell, is dropped with its unanswered requests. The others continue.
 *
 * Hot path: sessions call `isThawing` for each chunk of input (bench: compat/bench, GET and SET).
 */
import type { Logger } from '../../base/log.ts';
import type { Platform, TimerHandle } from '../../base/platform.ts';
import type { Cluster } from '../../cluster/api.ts';
import type { Settings } from '../../config/live.ts';
import { FREEZE_CHECK_MS, THAW_MS } from '../limits.ts';

/** A thaw takes this many timers, so that even a slow event loop reads each socket several times. */
const THAW_STEPS = 10;

type State = 'off' | 'watching' | 'thawing';

export interface FreezeWatchHost {
  readonly platform: Pick<Platform, 'clock' | 'timers'>;
  readonly settings: Settings;
  readonly cluster: Pick<Cluster, 'nodes' | 'delayRetries'>;
  readonly log: Logger;
  readonly clients: { all(): Iterable<{ holdForThaw(): void }>; resume(reason: 'thawing'): void };
  /** The freeze was longer than `command-timeout`, so the requests from before it can only fail. */
  readonly outlasted: () => void;
}

export class FreezeWatch {
  readonly #host: FreezeWatchHost;
  #state: State = 'off';
  /** If the clock has passed this time, in monotonic ms, the process was frozen. */
  #dueMs = Number.POSITIVE_INFINITY;
  /** When the process was last known to run, in monotonic ms. */
  #ranMs = 0;
  #timer: TimerHandle | null = null;

  constructor(host: FreezeWatchHost) {
    this.#host = host;
  }

  start(): void {
    if (this.#state === 'off') this.#watch();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#enter('off');
    this.#dueMs = Number.POSITIVE_INFINITY;
  }

  /**
   * Begins a thaw if the process was frozen. Input may be handled before the late timer, so whatever could run or
   * cancel a request calls this first.
   */
  check(nowMs = this.#host.platform.clock.monotonicMs()): void {
    if (nowMs >= this.#dueMs) this.#thaw(nowMs - this.#ranMs);
  }

  /** Calls `check` first. */
  isThawing(nowMs: number): boolean {
    this.check(nowMs);
    return this.#state === 'thawing';
  }

  #enter(state: State): void {
    this.#state = state;
    this.#host.cluster.delayRetries(state === 'thawing');
  }

  #watch(): void {
    this.#enter('watching');
    this.#unlessFrozen(FREEZE_CHECK_MS, () => this.#watch());
  }

  #thaw(frozenMs: number): void {
    const { settings, log, clients, outlasted } = this.#host;
    log.warn('the process was frozen; requests of clients that have left are dropped', {
      frozenMs: Math.round(frozenMs),
    });
    this.#enter('thawing');
    this.#continueThaw(THAW_STEPS);
    for (const session of [...clients.all()]) session.holdForThaw();
    if (frozenMs >= settings.values['command-timeout']) outlasted();
  }

  #continueThaw(stepsLeft: number): void {
    if (stepsLeft > 0) return this.#unlessFrozen(THAW_MS / THAW_STEPS, () => this.#continueThaw(stepsLeft - 1));
    this.#watch();
    this.#host.clients.resume('thawing');
  }

  /** Calls `next` after the delay. If the process is frozen meanwhile, a thaw begins instead, even within a thaw. */
  #unlessFrozen(delayMs: number, next: () => void): void {
    const { platform, settings, cluster } = this.#host;
    const { clock, timers } = platform;
    // The clients of a single node have nowhere else to go.
    const limitMs = cluster.nodes().length > 1 ? settings.values['election-timeout'] : Number.POSITIVE_INFINITY;
    this.#ranMs = clock.monotonicMs();
    this.#dueMs = this.#ranMs + FREEZE_CHECK_MS + limitMs;
    this.#timer?.cancel();
    this.#timer = timers.after(delayMs, () => {
      const nowMs = clock.monotonicMs();
      if (nowMs < this.#dueMs) next();
      else this.#thaw(nowMs - this.#ranMs);
    });
  }
}
