/**
 * Keeps the stalls of this node. The totals, for the metrics and LATENCY DOCTOR, need no configuration. The samples of
 * the latency monitor follow `latency-monitor-threshold`, as in Redis.
 */
import { mustExist } from '../../base/assert.ts';
import type { Clock } from '../../base/platform.ts';
import type { StallEvent, StallSink } from '../../base/stalls.ts';
import type { LiveSettings } from '../live-settings.ts';
import type { LatencyMonitor } from './latency.ts';

/** The totals count stalls from this length on. It is twice a slice of long work (base/pause.ts). */
export const STALL_MS = 20;

/** What each event means, and what the operator can do. */
export const STALL_ADVICE: Readonly<Record<string, string>> = {
  'pause-gc':
    'The garbage collector of V8 stopped the node. Use the newest Node.js, give the node a second core, or lower ' +
    'maxmemory to keep the heap small.',
  'pause-apply': 'The node was applying committed writes to LevelDB. Write smaller values, or fewer keys at once.',
  'pause-snapshot':
    'The node was sending or installing a snapshot. This ends when the replica has caught up. To spread the ' +
    'work, lower snapshot-rate.',
  'pause-script':
    'A script ran without a pause. Find it with SLOWLOG GET, and move long work out of coroutines, metamethods and ' +
    'the callbacks of table.sort and string.gsub.',
  'pause-indexing': 'The node was sorting or merging its indexes of keys. Spread bulk loads and deletions over time.',
  'pause-disk':
    'The node waited for a sync of the log on a disk that is usually fast. Look for other users of the disk.',
  'pause-cpu':
    'The node got no CPU time. Look for busy processes on the machine, a CPU limit of the container, or a stopped ' +
    'process or virtual machine.',
  'pause-blocked':
    'The node waited in the operating system, or was stopped during its work. Turn off swap, check the steal time ' +
    'of the machine, and raise maxmemory if keys are read from the disk.',
  'pause-other':
    'No single cause took half of the time. Usually the node was serving large requests, or many at once. Look at ' +
    'SLOWLOG GET, and shorten pipelines.',
  'sync-compaction': 'A sync of the log was slow while LevelDB was compacting. Use a disk with more throughput.',
  'sync-snapshot':
    'A sync of the log was slow during a snapshot. Lower snapshot-rate, or use a disk with more throughput.',
  'sync-disk':
    'A sync of the log was slow without a compaction or a snapshot. Look for other users of the disk and for a ' +
    'limit on its IOPS, or use a local SSD.',
} satisfies Record<StallEvent, string>;

export interface StallTotal {
  readonly event: string;
  count: number;
  sumMs: number;
  maxMs: number;
  /** Monotonic ms at which the latest stall ended. */
  endedMs: number;
}

export class StallRecorder implements StallSink {
  /** One for each event, since the start of the node. */
  readonly totals: readonly StallTotal[] = Object.keys(STALL_ADVICE).map((event) => ({
    event,
    count: 0,
    sumMs: 0,
    maxMs: 0,
    endedMs: 0,
  }));
  readonly #clock: Clock;
  readonly #live: Pick<LiveSettings, 'latencyThresholdMs'>;
  readonly #latency: LatencyMonitor;

  constructor(clock: Clock, live: Pick<LiveSettings, 'latencyThresholdMs'>, latency: LatencyMonitor) {
    this.#clock = clock;
    this.#live = live;
    this.#latency = latency;
  }

  get thresholdMs(): number {
    const { latencyThresholdMs } = this.#live;
    return latencyThresholdMs > 0 ? Math.min(latencyThresholdMs, STALL_MS) : STALL_MS;
  }

  record(event: StallEvent, durationMs: number): void {
    const { latencyThresholdMs } = this.#live;
    if (latencyThresholdMs > 0 && durationMs >= latencyThresholdMs) {
      this.#latency.record(event, durationMs, Math.floor(this.#clock.wallMs() / 1000));
    }
    if (durationMs < STALL_MS) return;
    const total = mustExist(
      this.totals.find((one) => one.event === event),
      'each event has a total',
    );
    total.count++;
    total.sumMs += durationMs;
    total.maxMs = Math.max(total.maxMs, durationMs);
    total.endedMs = this.#clock.monotonicMs();
  }
}
