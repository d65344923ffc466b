/**
 * Combines everything that limits the writes of a partition into one number, its *fullness*: the largest ratio of a
 * size to its limit. Writes begin to wait at 1 (write-queue.ts, docs/internals/flow-control.md).
 *
 * Hot path (bench: compat/bench, SET): `isBackedUp` is read once per write.
 */
import type { LogIndex } from '../../../base/ids.ts';
import type { Clock } from '../../../base/platform.ts';
import type { RaftCore } from '../../../raft/core.ts';
import type { MemoryBudget } from '../../evaluate/cache/resident.ts';
import { COMPACT_AGAIN_MS, FULLNESS_MAX, LOG_BYTES_MAX, UNAPPLIED_BYTES_MAX } from '../../limits.ts';
import type { LogBudget } from './log-budget.ts';

/** A leader's Raft core, which stands for its group. */
export type Writer = Pick<RaftCore, 'confState'>;

/** Slows writers down to what the voters can store (cluster/members/health/flow-control.ts). */
export interface WriteFlow {
  readonly own: { applied(bytes: number): void };
  /** False while no node limits its rate. */
  readonly isLimited: boolean;
  /** A request has made changes of this size. */
  spend(writer: Writer, bytes: number): void;
  /** For short writes. */
  fullness(writer: Writer): number;
  /** True until all writes are paid for, including long ones, and it is this writer's turn. */
  isInDebt(writer: Writer): boolean;
  /** Called repeatedly while a write waits for that. */
  queue(writer: Writer): void;
}

interface PressureSources {
  readonly clock: Clock;
  readonly core: Pick<RaftCore, 'confState' | 'commitIndex' | 'lastIndex'>;
  readonly applier: { readonly index: LogIndex; readonly pendingBytes: number };
  readonly window: {
    readonly excessWithShedBytes: number;
    readonly excessOfShortBytes: number;
    readonly requestWindowMs: number;
    longBytes(after: LogIndex, upTo: LogIndex): number;
  };
  readonly space: { readonly isExhausted: boolean } | undefined;
  readonly budget: MemoryBudget;
  readonly logBudget: LogBudget;
  readonly flow: WriteFlow | undefined;
  readonly noteProgress: () => void;
}

export class LogPressure {
  readonly #sources: PressureSources;
  /** Monotonic ms since which writes have waited for recent entries to be dropped. */
  #fullSinceMs: number | null = null;

  constructor(sources: PressureSources) {
    this.#sources = sources;
  }

  /** True if the fullness has reached 1 when long entries count too. */
  get isBackedUp(): boolean {
    return this.#isStoreBehind() || this.#hasTooManyRecent() || this.#isInDebt();
  }

  /** Long entries do not count, so that they do not stop short writes. */
  get fullnessForShort(): number {
    const { applier, window, core, flow } = this.#sources;
    return Math.max(
      this.#unappliedFullness(applier.pendingBytes - window.longBytes(applier.index, core.commitIndex)),
      this.#recentFullness(window.excessOfShortBytes),
      flow?.fullness(core) ?? 0,
    );
  }

  /** True while the leader may log short changes of its own, such as evictions. A bulk load does not stop them. */
  get takesUpkeep(): boolean {
    if (!this.isBackedUp) return true;
    return this.#sources.space?.isExhausted !== true && this.fullnessForShort < FULLNESS_MAX.shortest;
  }

  /** Size of the long entries that are not committed yet. */
  get longUncommittedBytes(): number {
    const { window, core } = this.#sources;
    return window.longBytes(core.commitIndex, core.lastIndex);
  }

  /** Counts a request's changes. The leader's own do not count, because they would starve requests. */
  chargeWrite(bytes: number): void {
    const { flow, core } = this.#sources;
    if (flow?.isLimited === true) flow.spend(core, bytes);
  }

  /**
   * Called repeatedly while a write waits. If the log is full only of entries that are kept for retries, or because of
   * a store's rate, room will come by itself, so the deadlines of requests are suspended.
   */
  noteWaitForHeadroom(): void {
    const { clock, window, noteProgress, flow, core } = this.#sources;
    if (this.#isStoreBehind()) return;
    if (!this.#hasTooManyRecent()) {
      flow?.queue(core);
      if (this.#isInDebt()) noteProgress();
      return;
    }
    const nowMs = clock.monotonicMs();
    this.#fullSinceMs ??= nowMs;
    // A log that stays full for longer does not merely wait for its entries to age.
    if (nowMs - this.#fullSinceMs < window.requestWindowMs + COMPACT_AGAIN_MS) noteProgress();
  }

  #isStoreBehind(): boolean {
    const { space, applier } = this.#sources;
    return space?.isExhausted === true || this.#unappliedFullness(applier.pendingBytes) >= 1;
  }

  #hasTooManyRecent(): boolean {
    if (this.#recentFullness(this.#sources.window.excessWithShedBytes) >= 1) return true;
    this.#fullSinceMs = null;
    return false;
  }

  #isInDebt(): boolean {
    const { flow, core } = this.#sources;
    return flow?.isLimited === true && flow.isInDebt(core);
  }

  #unappliedFullness(bytes: number): number {
    const { budget, logBudget } = this.#sources;
    return Math.max(bytes / budget.waitingBytesMax(UNAPPLIED_BYTES_MAX), logBudget.unappliedFullness(bytes));
  }

  #recentFullness(bytes: number): number {
    return Math.max(bytes / LOG_BYTES_MAX, this.#sources.logBudget.recentFullness(bytes));
  }
}
