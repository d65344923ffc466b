/**
 * Some reads cannot be divided into pages: that of a whole value, or of a range that begins with many retained
 * deletions. With a fixed deadline they would fail on every attempt. So a read that is late reports its progress, which
 * suspends the deadlines of the partition's requests (cluster/members/work-progress.ts).
 */
import type { Clock } from '../../base/platform.ts';
import type { DataSnapshot, RecordSource } from './types.ts';

/** The share of the command timeout after which a read is late. */
const TIMEOUT_SHARE = 1 / 4;

export interface TimerHost {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly commandTimeoutMs: number;
}

/** Returns a function that is true once this share of the command timeout has passed. */
export function startTimer({ clock, commandTimeoutMs }: TimerHost, timeoutShare = TIMEOUT_SHARE): () => boolean {
  const lateMs = clock.monotonicMs() + timeoutShare * commandTimeoutMs;
  return () => clock.monotonicMs() >= lateMs;
}

interface TimedReadHost extends TimerHost {
  /** False once leadership is lost. The read may go on, but says nothing about the next leader. */
  readonly isActive: boolean;
  noteProgress(): void;
}

/** A read that begins now. */
export class TimedRead {
  /** A read that can end its page early should do so once it is late. */
  readonly isLate: () => boolean;
  readonly #host: TimedReadHost;

  constructor(host: TimedReadHost) {
    this.#host = host;
    this.isLate = startTimer(host);
  }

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

  /** A reader asks for more only when its earlier steps have ended, so a stuck disk reports nothing. */
  noteStep(): void {
    if (this.isLate() && this.#host.isActive) this.#host.noteProgress();
  }

  #step<T>(reading: Promise<T>): Promise<T> {
    this.noteStep();
    return reading;
  }
}
