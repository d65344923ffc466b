/**
 * Counters of the server (hot path: `recordCall` runs once per command; plain fields and one typed array, no allocation
 * after the first call of a command).
 *
 * Times are microseconds between dispatch and answer, so for a write they contain its replication; Redis counts only
 * the execution. Histograms have power-of-two bounds like those of LATENCY HISTOGRAM.
 */
import type { ErrorReply } from '../../resp/reply.ts';
import { ERROR_PREFIXES_MAX } from '../limits.ts';

/** Bucket i counts calls of at most 2^i µs (and more than 2^(i-1)); the last one everything above. 2^30 µs = 18 min. */
export const HISTOGRAM_BUCKETS = 31;

/**
 * The prefix under which an error is counted: its first word, or ERR if that word is long (networking.c
 * afterErrorReply). Errors of scripts may hold line breaks.
 */
const PREFIX = /^([^ \r\n]{0,30})[ \r\n]/;

/** One command's counters; CONFIG RESETSTAT zeroes them, and leaves the histogram there for metrics. */
export class CommandStats {
  calls = 0;
  usec = 0;
  rejected = 0;
  failed = 0;
  histogram: Uint32Array | null = null;

  /** Some call since the last reset has a time of its own; those inside EXEC have none. */
  get isTimed(): boolean {
    return this.histogram?.some((count) => count > 0) ?? false;
  }

  recordCall(usec: number, isFailed: boolean): void {
    this.calls++;
    this.usec += usec;
    if (isFailed) this.failed++;
    const histogram = (this.histogram ??= new Uint32Array(HISTOGRAM_BUCKETS));
    // 32 - clz32(n - 1) is the smallest i with 2^i >= n, for n >= 1.
    const whole = usec <= 1 ? 1 : usec >= 1_073_741_824 ? 1_073_741_824 : Math.ceil(usec);
    const bucket = 32 - Math.clz32(whole - 1);
    histogram[bucket] = (histogram[bucket] ?? 0) + 1;
  }

  /** Adds the counts of `other`, all of whose calls have a time, and resets it. */
  takeFrom(other: CommandStats): void {
    this.calls += other.calls;
    this.usec += other.usec;
    this.rejected += other.rejected;
    this.failed += other.failed;
    const taken = other.histogram;
    if (taken !== null) {
      const histogram = (this.histogram ??= new Uint32Array(HISTOGRAM_BUCKETS));
      // Most calls are in the first few buckets.
      for (let i = 0, left = other.calls; left > 0 && i < HISTOGRAM_BUCKETS; i++) {
        const count = taken[i] ?? 0;
        histogram[i] = (histogram[i] ?? 0) + count;
        taken[i] = 0;
        left -= count;
      }
    }
    other.#resetTotals();
  }

  reset(): void {
    this.#resetTotals();
    this.histogram?.fill(0);
  }

  #resetTotals(): void {
    this.calls = 0;
    this.usec = 0;
    this.rejected = 0;
    this.failed = 0;
  }
}

/** Upper bound in µs of the bucket in which the given share (0 … 1) of the calls is reached; null without calls. */
export function quantileUsec(histogram: Iterable<number>, share: number): number | null {
  const counts = [...histogram];
  let left = share * counts.reduce((sum, count) => sum + count, 0);
  for (const [bucket, count] of counts.entries()) {
    if (count > 0 && left <= count) return 2 ** bucket;
    left -= count;
  }
  return null;
}

export interface Rates {
  readonly opsPerSecond: number;
  readonly inputKbps: number;
  readonly outputKbps: number;
}

/** Counters of the whole node. */
export class ServerStats {
  commandsProcessed = 0;
  connectionsReceived = 0;
  connectionsRejected = 0;
  inputBytes = 0;
  outputBytes = 0;
  errorReplies = 0;
  protocolErrors = 0;
  outputLimitDisconnects = 0;
  idleDisconnects = 0;
  /** Closed because all clients together took too much memory. */
  clientsClosedForMemory = 0;
  sessionFailures = 0;
  authFailures = 0;
  /** Requests that KAHUNA.FENCE has aborted. */
  fencedRequests = 0;
  /** Commands that users had no right to, by what was missing. */
  accessDenied = { command: 0, key: 0, channel: 0 };
  /** Highest number of clients at once. */
  clientsPeak = 0;
  readonly errorsByPrefix = new Map<string, number>();

  #rates: Rates = { opsPerSecond: 0, inputKbps: 0, outputKbps: 0 };
  #sampledAtMs = 0;
  #sampledCommands = 0;
  #sampledInput = 0;
  #sampledOutput = 0;

  recordError(reply: ErrorReply): void {
    this.errorReplies++;
    const prefix = PREFIX.exec(reply.text)?.[1] ?? 'ERR';
    if (prefix === 'FENCED') this.fencedRequests++;
    const known = this.errorsByPrefix.get(prefix);
    if (known !== undefined) this.errorsByPrefix.set(prefix, known + 1);
    else if (this.errorsByPrefix.size < ERROR_PREFIXES_MAX) this.errorsByPrefix.set(copyOf(prefix), 1);
    else this.errorsByPrefix.set('OTHER', (this.errorsByPrefix.get('OTHER') ?? 0) + 1);
  }

  /** Called by the housekeeping; the rates hold until the next call. */
  sample(nowMs: number): void {
    const seconds = (nowMs - this.#sampledAtMs) / 1000;
    if (this.#sampledAtMs > 0 && seconds > 0) {
      this.#rates = {
        opsPerSecond: Math.round((this.commandsProcessed - this.#sampledCommands) / seconds),
        inputKbps: (this.inputBytes - this.#sampledInput) / 1024 / seconds,
        outputKbps: (this.outputBytes - this.#sampledOutput) / 1024 / seconds,
      };
    }
    this.#sampledAtMs = nowMs;
    this.#sampledCommands = this.commandsProcessed;
    this.#sampledInput = this.inputBytes;
    this.#sampledOutput = this.outputBytes;
  }

  rates(): Rates {
    return this.#rates;
  }

  /** CONFIG RESETSTAT: all public fields but the peak of clients get their first values. */
  reset(): void {
    Object.assign(this, new ServerStats(), { clientsPeak: this.clientsPeak });
    this.#sampledAtMs = 0;
    this.#rates = { opsPerSecond: 0, inputKbps: 0, outputKbps: 0 };
  }
}

/** A substring keeps its entire parent string in memory; a copy does not. */
function copyOf(text: string): string {
  return Buffer.from(text, 'latin1').toString('latin1');
}
