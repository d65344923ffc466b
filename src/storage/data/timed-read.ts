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

/** Nobody needs the result of the read any more. */
export class ReadAbandoned extends Error {}

/** Its iterators reject with ReadAbandoned once `isOver` is true, because a long read takes much CPU time. */
export function untilOver(source: RecordSource, isOver: () => boolean, onStep?: () => void): RecordSource {
  return {
    historyFloor: source.historyFloor,
    iterate: (range, options) => {
      const iterator = source.iterate(range, options);
      return {
        next: (...limits) => {
          if (isOver()) return Promise.reject(new ReadAbandoned());
          onStep?.();
          return iterator.next(...limits);
        },
        close: () => iterator.close(),
      };
    },
  };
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
  readonly #isOver: () => boolean;

  constructor(host: TimedReadHost, isOver = (): boolean => false) {
    this.#host = host;
    this.#isOver = isOver;
    this.isLate = startTimer(host);
  }

  /** The source through which the read reports its progress. */
  source(source: RecordSource): RecordSource {
    return untilOver(source, this.#isOver, () => this.noteStep());
  }

  snapshot(snapshot: DataSnapshot): DataSnapshot {
    const get: DataSnapshot['get'] = (key) => {
      this.noteStep();
      return snapshot.get(key);
    };
    return { ...this.source(snapshot), get, release: () => snapshot.release() };
  }

  /** A reader asks for more only when its earlier steps have ended, so a stuck disk reports nothing. */
  noteStep(): void {
    if (this.isLate() && this.#host.isActive) this.#host.noteProgress();
  }
}
