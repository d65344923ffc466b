/**
 * Some reads cannot be divided into pages: that of a whole value, or of a range that begins with many retained
 * deletions. With a fixed deadline they would fail on every attempt. So a read that is slow reports its progress, which
 * suspends the deadlines of the partition's requests (cluster/members/work-progress.ts).
 */
import type { Clock } from '../../base/platform.ts';
import type { DataSnapshot, RecordSource } from './types.ts';

/** The share of the command timeout after which a read is slow. */
const TIMEOUT_SHARE = 1 / 4;

interface TimedReadHost {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly commandTimeoutMs: number;
  /** False once leadership is lost. The read may go on, but says nothing about the next leader. */
  readonly isActive: boolean;
  noteProgress(): void;
}

/** A read that begins now. */
export class TimedRead {
  readonly #host: TimedReadHost;
  readonly #slowMs: number;

  constructor(host: TimedReadHost) {
    this.#host = host;
    this.#slowMs = host.clock.monotonicMs() + host.commandTimeoutMs * TIMEOUT_SHARE;
  }

  /** True once the read is slow. One that can end its page early should do so then. */
  readonly isLate = (): boolean => this.#host.clock.monotonicMs() >= this.#slowMs;

  /** The source through which the read reports its progress. */
  source(source: RecordSource): RecordSource {
    return {
      historyFloor: source.historyFloor,
      iterate: (range, options) => {
        const iterator = source.iterate(range, options);
        return { next: (...limits) => this.#step(iterator.next(...limits)), close: () => iterator.close() };
      },
    };
  }

  snapshot(snapshot: DataSnapshot): DataSnapshot {
    return { ...this.source(snapshot), get: (key) => this.#step(snapshot.get(key)), release: () => snapshot.release() };
  }

  /** A step begins, so an earlier one has ended. */
  #step<T>(reading: Promise<T>): Promise<T> {
    if (this.isLate() && this.#host.isActive) this.#host.noteProgress();
    return reading;
  }
}
