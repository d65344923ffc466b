/**
 * The last hour of this node's load, for the charts. It is kept in memory, in a fixed number of samples.
 *
 * A value that was not measured is null, and is never interpolated: after CONFIG RESETSTAT, after a time in which the
 * process did not run, and for latencies while there are no commands.
 */
import type { TimerHandle } from '../../base/platform.ts';
import { memoryReport } from '../observe/memory-report.ts';
import { hasServingLeader } from '../observe/partition-health.ts';
import { HISTOGRAM_BUCKETS, quantileUsec } from '../observe/stats.ts';
import type { ServerComponents } from '../server-components.ts';

const INTERVAL_MS = 2_000;
const SPAN_MS = 3_600_000;
/** A sample that is later than this follows a gap. */
const GAP_MS = 3 * INTERVAL_MS;
/** The charts leave these out, so that they do not show the console's own refreshes. */
const OWN_COMMANDS = new Set(['hello', 'info', 'kahuna.cluster|nodes', 'kahuna.cluster|partitions']);

/** Totals since the start of the node. */
export interface Counters {
  readonly atMs: number;
  readonly commands: number;
  readonly errors: number;
  /** Item i counts the commands that took up to 2^i µs. Null if the user may not know. */
  readonly latencies: readonly number[] | null;
}

export interface Sample {
  /** On the node's monotonic clock. */
  readonly atMs: number;
  /** Per second. */
  readonly commands: number | null;
  readonly errors: number | null;
  readonly medianUsec: number | null;
  readonly p99Usec: number | null;
  readonly memoryBytes: number;
  /** Partitions that had no leader, as far as this node knew. */
  readonly leaderless: number;
}

export interface HistoryPage {
  /** Identifies the run of the process. Times of different runs cannot be compared. */
  readonly run: string;
  readonly nowMs: number;
  /** Samples that are further apart have a gap between them. */
  readonly gapMs: number;
  readonly samples: readonly Sample[];
}

export class History {
  readonly #server: ServerComponents;
  /** The oldest first. */
  readonly #samples: Sample[] = [];
  #timer: TimerHandle | null = null;

  constructor(server: ServerComponents) {
    this.#server = server;
  }

  start(): void {
    this.#sampleLater(this.counters());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  counters(): Counters {
    const { table, stats, platform } = this.#server;
    const latencies = new Array<number>(HISTOGRAM_BUCKETS).fill(0);
    let commands = 0;
    for (const entry of table.all()) {
      if (OWN_COMMANDS.has(entry.fullName)) continue;
      commands += entry.stats.calls + entry.stats.rejected;
      if (entry.mayTakeLong) continue;
      for (const [i, count] of entry.stats.histogram?.entries() ?? []) latencies[i] = (latencies[i] ?? 0) + count;
    }
    return { atMs: platform.clock.monotonicMs(), commands, errors: stats.errorReplies, latencies };
  }

  /** The samples after a time of this run; all samples if the caller knows another run. */
  page(known: { readonly run: string; readonly afterMs: number }): HistoryPage {
    const run = String(this.#server.startedWallMs);
    const afterMs = known.run === run ? known.afterMs : Number.NEGATIVE_INFINITY;
    const nowMs = this.#server.platform.clock.monotonicMs();
    return { run, nowMs, gapMs: GAP_MS, samples: this.#samples.filter(({ atMs }) => atMs > afterMs) };
  }

  #sampleLater(before: Counters): void {
    this.#timer = this.#server.platform.timers.after(INTERVAL_MS, () => {
      const after = this.counters();
      const nodes = this.#server.cluster.nodes();
      this.#samples.push({
        atMs: Math.round(after.atMs),
        ...loadBetween(before, after),
        memoryBytes: memoryReport(this.#server).processBytes,
        leaderless: this.#server.cluster.partitions().filter((partition) => !hasServingLeader(partition, nodes)).length,
      });
      const firstKept = this.#samples.findIndex(({ atMs }) => atMs > after.atMs - SPAN_MS);
      this.#samples.splice(0, firstKept);
      this.#sampleLater(after);
    });
  }
}

function loadBetween(before: Counters, after: Counters): Omit<Sample, 'atMs' | 'memoryBytes' | 'leaderless'> {
  const tookMs = after.atMs - before.atMs;
  const counts = (after.latencies ?? []).map((count, i) => count - (before.latencies?.[i] ?? 0));
  const [commands, errors] = [after.commands - before.commands, after.errors - before.errors];
  if (tookMs > GAP_MS || Math.min(commands, errors, ...counts) < 0)
    return { commands: null, errors: null, medianUsec: null, p99Usec: null };
  const perSecond = (count: number): number => Math.round((count * 10_000) / tookMs) / 10;
  return {
    commands: perSecond(commands),
    errors: perSecond(errors),
    medianUsec: quantileUsec(counts, 0.5),
    p99Usec: quantileUsec(counts, 0.99),
  };
}
