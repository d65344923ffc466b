/**
 * CLIENT PAUSE: until a deadline, no client's command runs ('all'), or none that may write ('write'). A Sentinel master
 * that leaves pauses writes too (sentinel/switchover.ts), and neither pause ends the other.
 */
import type { Clock, TimerHandle, Timers } from '../../base/platform.ts';

export class Pause {
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #onChange: () => void;
  #mode: 'none' | 'write' | 'all' = 'none';
  #isSwitchingOver = false;
  #untilMs = 0;
  #timer: TimerHandle | null = null;

  /** `onChange` is called whenever a pause begins or ends, by time or by `end`. */
  constructor(clock: Clock, timers: Timers, onChange: () => void) {
    this.#clock = clock;
    this.#timers = timers;
    this.#onChange = onChange;
  }

  get mode(): 'none' | 'write' | 'all' {
    return this.isOnlyForSwitchover ? 'write' : this.#mode;
  }

  get isSwitchingOver(): boolean {
    return this.#isSwitchingOver;
  }

  get hasClientPause(): boolean {
    return this.#mode !== 'none';
  }

  get isOnlyForSwitchover(): boolean {
    return this.#isSwitchingOver && this.#mode === 'none';
  }

  holdForSwitchover(isSwitchingOver: boolean): void {
    this.#isSwitchingOver = isSwitchingOver;
    this.#onChange();
  }

  /** A running pause is never shortened, and 'all' is not weakened to 'write' (networking.c pauseClients). */
  begin(mode: 'write' | 'all', durationMs: number): void {
    const untilMs = this.#clock.monotonicMs() + durationMs;
    if (this.#mode === 'none' || mode === 'all') this.#mode = mode;
    this.#onChange();
    if (untilMs <= this.#untilMs) return;
    this.#untilMs = untilMs;
    this.#timer?.cancel();
    this.#timer = this.#timers.after(durationMs, () => {
      this.end();
    });
  }

  end(): void {
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#mode === 'none') return;
    this.#mode = 'none';
    this.#untilMs = 0;
    this.#onChange();
  }
}
