/**
 * Finds the pauses of the event loop, and names the cause of each pause and slow sync.
 *
 * A pause is the time of one iteration of the loop, without its wait for events. A thread that is stopped during that
 * wait seems idle, so the time by which it oversleeps a Raft tick is a pause too.
 *
 * An idle loop is sampled in each iteration, because a timer would wake it. A busy loop is sampled by a timer, so that
 * the cost does not grow with the requests. A pause may then include up to SAMPLE_MS of the work before it.
 */
import type { StallEvent, StallSink, ThreadObserver, Work } from '../../base/stalls.ts';

/** The time for which the thread has run, and has waited for a core, since it began. */
export interface SchedulerTimes {
  readonly runningMs: number;
  readonly waitingMs: number;
}

export interface ThreadProbes {
  monotonicMs(): number;
  /** The time for which the loop has waited for events since it began. */
  idleMs(): number;
  /** The time of the garbage collections that began in this interval, which has just ended. */
  collectionMs(fromMs: number, toMs: number, done: (ms: number) => void): void;
  /** Null if the system does not report them. */
  schedulerTimes(): SchedulerTimes | null;
  /** Tells whether LevelDB has flushed or compacted within this time. */
  hasCompacted(withinMs: number, done: (hasCompacted: boolean) => void): void;
}

export const SAMPLE_MS = 5;
/** The timer is too coarse for a lower threshold. */
const TIMED_THRESHOLD_MS_MIN = 4 * SAMPLE_MS;
/** The loop is busy if it was active for this share of the last span. */
const BUSY_SHARE = 0.1;
const BUSY_SPAN_MS = 200;
/** Background work is seen only at its steps, so it counts as running for this time after each. */
const BACKGROUND_MS = 500;
/** The kernel updates the time of a running thread only this often. */
const SCHEDULER_TICK_MS = 4;

export class StallDetector implements ThreadObserver {
  readonly #probes: ThreadProbes;
  readonly #sink: StallSink;
  /** The time of the last sample, and the idle time up to then. */
  #beganMs: number;
  #idleMs: number;
  /** The named work since then. */
  readonly #workMs = new Map<Work, number>();
  /** The sum of all named work so far. */
  #namedMs = 0;
  #tickDueMs = Number.POSITIVE_INFINITY;
  #tickLateMs = 0;
  #scheduler: SchedulerTimes | null;
  #schedulerReadMs: number;
  readonly #span = { ms: 0, activeMs: 0 };
  #isBusy = false;
  #snapshotSeenMs = Number.NEGATIVE_INFINITY;

  constructor(probes: ThreadProbes, sink: StallSink) {
    this.#probes = probes;
    this.#sink = sink;
    this.#beganMs = probes.monotonicMs();
    this.#idleMs = probes.idleMs();
    this.#scheduler = probes.schedulerTimes();
    this.#schedulerReadMs = this.#beganMs;
  }

  /** Work that names itself within the step is not counted twice. */
  runAs<T>(work: Work, step: () => T): T {
    const beganMs = this.#probes.monotonicMs();
    const namedMs = this.#namedMs;
    try {
      return step();
    } finally {
      this.worked(work, this.#probes.monotonicMs() - beganMs - (this.#namedMs - namedMs));
    }
  }

  worked(work: Work, durationMs: number): void {
    this.#workMs.set(work, (this.#workMs.get(work) ?? 0) + durationMs);
    this.#namedMs += durationMs;
    if (work === 'snapshot') this.#snapshotSeenMs = this.#probes.monotonicMs();
  }

  syncedSlowly(durationMs: number): void {
    const sink = this.#sink;
    if (durationMs < sink.thresholdMs) return;
    const withinMs = durationMs + BACKGROUND_MS;
    // A snapshot causes compactions, so it is the better explanation.
    if (this.#probes.monotonicMs() - this.#snapshotSeenMs <= withinMs) sink.record('sync-snapshot', durationMs);
    else this.#probes.hasCompacted(withinMs, (has) => sink.record(has ? 'sync-compaction' : 'sync-disk', durationMs));
  }

  expectTick(delayMs: number): void {
    const nowMs = this.#probes.monotonicMs();
    this.#noteLateTick(nowMs);
    this.#tickDueMs = nowMs + delayMs;
  }

  #noteLateTick(nowMs: number): void {
    if (nowMs < this.#tickDueMs) return;
    this.#tickLateMs = Math.max(this.#tickLateMs, nowMs - this.#tickDueMs);
    this.#tickDueMs = Number.POSITIVE_INFINITY;
  }

  /** Returns what should take the next sample. */
  sample(): 'timer' | 'iteration' {
    const nowMs = this.#probes.monotonicMs();
    const idleMs = this.#probes.idleMs();
    const { thresholdMs } = this.#sink;
    this.#noteLateTick(nowMs);
    const activeMs = nowMs - this.#beganMs - (idleMs - this.#idleMs);
    const pauseMs = Math.max(activeMs, this.#tickLateMs);
    // The reading is a system call. At this interval, the time before a pause is too short to be taken for its cause.
    if (nowMs - this.#schedulerReadMs >= thresholdMs / 2) {
      const scheduler = this.#probes.schedulerTimes();
      if (pauseMs >= thresholdMs) this.#report(nowMs, pauseMs, activeMs, scheduler);
      this.#scheduler = scheduler;
      this.#schedulerReadMs = nowMs;
    }
    this.#noteLoad(nowMs - this.#beganMs, activeMs);
    this.#beganMs = nowMs;
    this.#idleMs = idleMs;
    this.#tickLateMs = 0;
    if (this.#workMs.size > 0) this.#workMs.clear();
    return this.#isBusy && thresholdMs >= TIMED_THRESHOLD_MS_MIN ? 'timer' : 'iteration';
  }

  #noteLoad(ms: number, activeMs: number): void {
    const span = this.#span;
    span.ms += ms;
    span.activeMs += activeMs;
    if (span.ms < BUSY_SPAN_MS) return;
    this.#isBusy = span.activeMs >= BUSY_SHARE * span.ms;
    span.ms = 0;
    span.activeMs = 0;
  }

  /** Names the first cause that covers half of the pause. Those that interrupt other work come first. */
  #report(nowMs: number, pauseMs: number, activeMs: number, after: SchedulerTimes | null): void {
    const before = this.#scheduler;
    const isKnown = before !== null && after !== null;
    const waitingMs = isKnown ? after.waitingMs - before.waitingMs : 0;
    const runningMs = isKnown ? after.runningMs - before.runningMs + SCHEDULER_TICK_MS : activeMs;
    const workMs = new Map(this.#workMs);
    this.#probes.collectionMs(this.#beganMs, nowMs, (collectionMs) => {
      const causes: (readonly [StallEvent, number])[] = [
        ['pause-cpu', Math.max(waitingMs, pauseMs - activeMs)],
        ['pause-gc', collectionMs],
        ['pause-disk', workMs.get('disk') ?? 0],
        ['pause-blocked', activeMs - runningMs - waitingMs],
        ...[...workMs].map(([work, ms]) => [`pause-${work}`, ms] as const),
      ];
      this.#sink.record(causes.find(([, ms]) => ms >= pauseMs / 2)?.[0] ?? 'pause-other', pauseMs);
    });
  }
}
