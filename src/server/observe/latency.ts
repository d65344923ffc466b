/**
 * The latency monitor (latency.c of Redis): spikes of named events that took at least `latency-monitor-threshold` ms.
 * There is one sample per second and event; the worse of two in one second is kept.
 */
import { LATENCY_SAMPLES_MAX } from '../limits.ts';

export interface LatencySample {
  readonly wallSeconds: number;
  readonly latencyMs: number;
}

export interface LatencyEvent {
  readonly name: string;
  /** Oldest first. */
  readonly samples: LatencySample[];
  maxMs: number;
}

export class LatencyMonitor {
  readonly #series = new Map<string, LatencyEvent>();

  /** The caller has checked the threshold. */
  record(event: string, latencyMs: number, wallSeconds: number): void {
    const series = this.#series.getOrInsertComputed(event, () => ({ name: event, samples: [], maxMs: 0 }));
    const rounded = Math.round(latencyMs);
    series.maxMs = Math.max(series.maxMs, rounded);
    const last = series.samples.at(-1);
    if (last !== undefined && last.wallSeconds === wallSeconds) {
      if (rounded > last.latencyMs) series.samples[series.samples.length - 1] = { wallSeconds, latencyMs: rounded };
      return;
    }
    series.samples.push({ wallSeconds, latencyMs: rounded });
    if (series.samples.length > LATENCY_SAMPLES_MAX) series.samples.shift();
  }

  events(): LatencyEvent[] {
    return [...this.#series.values()];
  }

  event(name: string): LatencyEvent | undefined {
    return this.#series.get(name);
  }

  /** Number of events that were forgotten; without names all are. */
  reset(names: readonly string[]): number {
    const chosen = names.length === 0 ? [...this.#series.keys()] : names;
    return chosen.filter((name) => this.#series.delete(name)).length;
  }
}
