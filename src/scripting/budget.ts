/**
 * Limits of one run: time, instructions, memory, SCRIPT KILL. Also decides when the run pauses, and ends a run that
 * exceeds a limit.
 *
 * A running script cannot be stopped from outside. So Lua calls `hook` after a certain number of instructions, and
 * library functions that may do much work at once call `charge`.
 *
 * If a pause is due, the hook or the next command leaves the script's thread (threads.ts). Where that is impossible,
 * the script may continue for `unpausedMsMax`, and the node does nothing else meanwhile.
 *
 * A script's own pcall must not catch an abort. So the outcome is stored here, an error is raised, and from then on the
 * hook fires at every instruction and raises the error again. redis.call, pcall and every guard check for it too. So
 * the run ends with this outcome in every case. Each coroutine has its own hook, so one that was waiting for an aborted
 * one runs at most until its next check.
 *
 * A single instruction may copy megabytes of a string. So a large allocation is followed by a check at once, and the
 * intervals between checks grow again only while they take little time. Slow instructions that allocate nothing, and
 * those of a script's own coroutine, are noticed only at the end of their interval.
 */
import type { Clock } from '../base/platform.ts';
import { thread } from '../base/stalls.ts';
import { ErrorReply, ReplyError } from '../resp/reply.ts';
import { BALLAST_BYTES } from './limits.ts';
import type { Lua } from './lua.ts';
import type { ScriptThreads } from './threads.ts';
import type { LuaState } from './wasm.ts';

const MASK_RETURN = 2;
const MASK_COUNT = 8;
const GC_COLLECT = 2;
const GC_COUNT = 3;
/** After an interval longer than this, the clock is read more often. */
const INTERVAL_MS_MAX = 5;
/**
 * Instructions. The instruction before a pause is counted again afterwards, so with 1 the script would make no
 * progress.
 */
const INTERVAL_MIN = 2;
/** An allocation is large from 64 KiB on. With smaller strings, even a full interval takes only milliseconds. */
const LARGE_SIZE_BITS = 16;
/** Units of work between two readings of the clock. */
const WORK_PER_CHECK = 50_000;
/** Units charged for one command. */
const COMMAND_UNITS = 100;
/** Share of the memory limit above which garbage is collected completely, not incrementally. */
const EAGER_SHARE = 0.4;
/** Growth since the last complete collection that starts the next one. */
const EAGER_GROWTH = 1.2;
const KIB = 1024;
const CALLBACKS = 'a coroutine, a metamethod, or a callback of table.sort or string.gsub';

export interface BudgetLimits {
  readonly timeLimitMs: number;
  readonly instructionsMax: number;
  readonly memoryBytesMax: number;
  /** Time in ms for which a script may continue after a pause was due, within functions in which it cannot pause. */
  readonly unpausedMsMax: number;
  /** Instructions between two checks of the clock, the heap, and a due pause. */
  readonly instructionsPerCheck: number;
}

export interface BudgetOptions {
  readonly limits: BudgetLimits;
  readonly clock: Clock;
  /** The reply of a script that SCRIPT KILL ends while it runs in this thread. */
  readonly killedIn: (L: LuaState) => ErrorReply;
}

export interface TimeLimit {
  readonly ms: number;
  /** Ends the run. */
  readonly error: ReplyError;
}

/** The end of an aborted run: the exception that leaves it, and whether the engine must be replaced. */
interface Outcome {
  readonly error: unknown;
  readonly spoilsEngine: boolean;
}

export class Budget {
  readonly #lua: Lua;
  readonly #limits: BudgetLimits;
  readonly #clock: Clock;
  readonly #hook: number;
  readonly #killedIn: BudgetOptions['killedIn'];
  /** The threads of the script. `current` is the one that normally executes. */
  #threads: Pick<ScriptThreads, 'main' | 'current'>;
  #isKilled: (() => boolean) | null = null;
  #isPauseDue: (() => boolean) | null = null;
  /** Monotonic ms since which a pause has been due; -1 = none is due. */
  #dueSinceMs = -1;
  #outcome: Outcome | null = null;
  #instructions = 0;
  #interval: number;
  /**
   * Monotonic ms of the first check of this run, or -1. A run that ends before its first check never reads the clock.
   */
  #startedAtMs = -1;
  /** A limit of the present run in addition to the limits of all runs. */
  #ownLimit: TimeLimit | null = null;
  #checkedAtMs = 0;
  #work = 0;
  #commandCount = 0;
  /** See `onReturn`. */
  #onReturn: ((L: LuaState) => void) | null = null;
  /** Memory in KiB at which the next complete collection starts. */
  #eagerKib: number;

  constructor(lua: Lua, { limits, clock, killedIn }: BudgetOptions) {
    this.#lua = lua;
    this.#limits = limits;
    this.#clock = clock;
    this.#killedIn = killedIn;
    this.#eagerKib = this.#eagerFloorKib();
    this.#threads = { main: lua.main, current: lua.main };
    this.#hook = lua.addHook((L) => (this.#onReturn === null ? this.#check(L) : this.#returned(L, this.#onReturn)));
    lua.onMemoryRefused = () => this.#memoryRefused();
    this.#interval = limits.instructionsPerCheck;
    this.#arm(lua.main, this.#interval);
  }

  /** Sets the threads in which scripts run. Call it once, when the engine is complete. */
  attach(threads: Pick<ScriptThreads, 'main' | 'current'>): void {
    this.#threads = threads;
    this.#lua.watchAllocations(this.#lua.main, LARGE_SIZE_BITS, () => this.#checkSoon());
  }

  begin(isKilled: (() => boolean) | null, isPauseDue: (() => boolean) | null, ownLimit: TimeLimit | null = null): void {
    this.#ownLimit = ownLimit;
    this.#onReturn = null;
    this.#isKilled = isKilled;
    this.#isPauseDue = isPauseDue;
    this.#dueSinceMs = -1;
    this.#instructions = 0;
    this.#startedAtMs = -1;
    this.#work = 0;
    this.#commandCount = 0;
  }

  /** The run continues after a pause, which does not count as its work. */
  resume(): void {
    this.#dueSinceMs = -1;
    this.#checkedAtMs = this.#clock.monotonicMs();
  }

  /**
   * Calls `finish` when the C function in which the thread has paused returns, which is the first thing that the thread
   * does when it is resumed. The function is still on the stack then, so an error that `finish` raises is its error.
   */
  onReturn(L: LuaState, finish: (L: LuaState) => void): void {
    this.#onReturn = finish;
    this.#lua.api.lua_sethook(L, this.#hook, MASK_RETURN, 0);
  }

  #returned(L: LuaState, finish: (L: LuaState) => void): void {
    this.#onReturn = null;
    this.#arm(L, this.#interval);
    this.#lua.allowHooks(L);
    finish(L);
  }

  /** True once the run was aborted, whatever the script does. */
  get isAborted(): boolean {
    return this.#outcome !== null;
  }

  /** The exception that ends the run; valid only if it was aborted. */
  get outcome(): unknown {
    return this.#outcome?.error;
  }

  /** True if later scripts must not use the engine, because its state may be wrong. */
  get isSpoiled(): boolean {
    return this.#outcome?.spoilsEngine === true;
  }

  /** Ends the run; throws the outcome if it was aborted. */
  finish(): void {
    const outcome = this.#outcome;
    const { instructionsPerCheck } = this.#limits;
    if (this.#interval !== instructionsPerCheck || outcome !== null)
      this.#arm(this.#threads.main, instructionsPerCheck);
    if (outcome === null) return;
    if (!outcome.spoilsEngine) this.#outcome = null;
    throw outcome.error;
  }

  /** Ends the run: its caller gets `error`. The engine can be used again. */
  abort(L: LuaState, error: unknown): never {
    return this.#end(L, { error, spoilsEngine: false });
  }

  /** Raises the error of an aborted run again. Called by every function that gets control during it. */
  continueAbort(L: LuaState): never {
    this.#arm(L, 1);
    return this.#lua.raiseUnhandled(L, 'script aborted');
  }

  /** Ends the run because it needs too much memory. */
  abortForMemory(L: LuaState): never {
    return this.#spoil(L, this.#memoryError());
  }

  /**
   * Ends the run if what a call has copied or visited is larger than the heap may be. The heap's own limit does not
   * ensure that, because a value can refer to one string or table any number of times. A table's slot counts as a byte.
   */
  mustFit(L: LuaState, bytes: number): void {
    if (bytes > this.#limits.memoryBytesMax) this.abortForMemory(L);
  }

  /** As `mustFit`, after the end of the script. Throws if the limit is exceeded. */
  mustFitAfterEnd(bytes: number): void {
    if (bytes > this.#limits.memoryBytesMax) throw this.#memoryError();
  }

  /**
   * Counts work outside of Lua instructions; a unit costs about as much as an instruction. Returns true if it has found
   * that a pause is due. The hook then makes that pause as soon as the call has returned.
   */
  charge(L: LuaState, units: number): boolean {
    this.#work += units;
    if (this.#work < WORK_PER_CHECK) return false;
    this.#instructions += this.#work;
    this.#work = 0;
    this.#checkLimits(L);
    const isPauseDue = this.#isPauseDue?.() === true;
    if (isPauseDue && L === this.#threads.current) this.#arm(L, INTERVAL_MIN);
    return isPauseDue;
  }

  /** Counts a command, and returns true if the script must pause first. The one before may have taken any time. */
  mustPauseBeforeCommand(L: LuaState, mayPause: boolean): boolean {
    this.charge(L, COMMAND_UNITS);
    const isFirst = this.#commandCount++ === 0;
    // The first command asks too, because that starts the slice.
    if (this.#isPauseDue?.() !== true || isFirst) return false;
    if (!mayPause) this.#postponePause(L, CALLBACKS);
    return mayPause;
  }

  threadChanged(): void {
    this.#useInterval(this.#threads.current);
  }

  /** Each thread has its own hook. It is set only if it has another interval, because that restarts its count. */
  #useInterval(L: LuaState): void {
    if (this.#lua.api.lua_gethookcount(L) !== this.#interval) this.#arm(L, this.#interval);
  }

  /** As `charge`, for a call that may take far more than linear time, and cannot pause meanwhile. */
  chargeUnbounded(L: LuaState, units: number): void {
    if (this.charge(L, units)) this.#postponePause(L, 'a pattern match or table.sort');
  }

  get memoryBytesMax(): number {
    return this.#limits.memoryBytesMax;
  }

  /** Checks the time limit after the end of the script, and throws if it is exceeded. */
  mustHaveTime(): void {
    const now = this.#clock.monotonicMs();
    if (this.#startedAtMs === -1) this.#startedAtMs = now;
    if (now - this.#startedAtMs > this.#timeLimitMs()) throw this.#timeError();
  }

  /** Monotonic ms, for os.clock. */
  nowMs(): number {
    return this.#clock.monotonicMs();
  }

  #check(L: LuaState): void {
    if (this.#outcome !== null) this.continueAbort(L);
    this.#instructions += this.#lua.api.lua_gethookcount(L);
    this.checkLimitsAndHeap(L);
    if (this.#isPauseDue?.() === true) this.#pause(L);
  }

  #pause(L: LuaState): void {
    if (L === this.#threads.current && this.#lua.mayYield(L)) this.#lua.api.lua_yield(L, 0);
    else this.#postponePause(L, CALLBACKS);
  }

  /** Ends the run if the pause has been due for too long. */
  #postponePause(L: LuaState, place: string): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#dueSinceMs === -1) this.#dueSinceMs = nowMs;
    const { unpausedMsMax } = this.#limits;
    if (nowMs - this.#dueSinceMs <= unpausedMsMax) return;
    this.#spoil(L, failure(`ran for more than ${unpausedMsMax} milliseconds within ${place}, where it cannot pause,`));
  }

  /** It may collect garbage, so each value that the caller still needs must be on a stack. */
  checkLimitsAndHeap(L: LuaState): void {
    this.#checkLimits(L);
    this.#collectEagerly(L);
  }

  /** Ends the run if it was killed, or has exceeded its instructions or its time. */
  #checkLimits(L: LuaState): void {
    if (this.#isKilled?.() === true) this.#spoil(L, new ReplyError(this.#killedIn(L)));
    const { instructionsMax } = this.#limits;
    if (this.#instructions > instructionsMax)
      this.#spoil(L, failure(`exceeded the limit of ${instructionsMax} instructions`));
    const now = this.#clock.monotonicMs();
    if (this.#startedAtMs === -1) {
      this.#startedAtMs = now;
      this.#checkedAtMs = now;
      return;
    }
    thread.observer?.worked('script', now - this.#checkedAtMs);
    if (now - this.#startedAtMs > this.#timeLimitMs()) this.#spoil(L, this.#timeError());
    this.#adapt(L, now - this.#checkedAtMs);
    this.#checkedAtMs = now;
  }

  /**
   * Checks more often after a long interval, and less often again after short ones, because another process may have
   * caused the delay.
   */
  #adapt(L: LuaState, tookMs: number): void {
    const interval = this.#interval;
    if (tookMs > INTERVAL_MS_MAX) this.#interval = Math.max(INTERVAL_MIN, Math.floor(interval / 8));
    else if (tookMs * 4 < INTERVAL_MS_MAX) this.#interval = Math.min(this.#limits.instructionsPerCheck, interval * 2);
    this.#useInterval(L);
  }

  #collectEagerly(L: LuaState): void {
    const { api } = this.#lua;
    if (api.lua_gc(L, GC_COUNT, 0) < this.#eagerKib) return;
    api.lua_gc(L, GC_COLLECT, 0);
    const used = api.lua_gc(L, GC_COUNT, 0);
    // Every engine needs some megabytes for itself, which do not count towards the limit.
    if (used * KIB > this.#limits.memoryBytesMax + BALLAST_BYTES) this.abortForMemory(L);
    this.#eagerKib = Math.max(this.#eagerFloorKib(), used * EAGER_GROWTH);
  }

  #eagerFloorKib(): number {
    return (this.#limits.memoryBytesMax * EAGER_SHARE + BALLAST_BYTES) / KIB;
  }

  /** Ends the run, and with it the use of the engine. */
  #spoil(L: LuaState, error: ReplyError): never {
    return this.#end(L, { error, spoilsEngine: true });
  }

  #end(L: LuaState, outcome: Outcome): never {
    this.#outcome ??= outcome;
    this.#arm(this.#threads.current, 1);
    return this.continueAbort(L);
  }

  /** Called within the allocator. An abort and `onReturn` have set hooks of their own, which must stay. */
  #checkSoon(): void {
    if (this.#outcome !== null || this.#onReturn !== null) return;
    this.#interval = INTERVAL_MIN;
    this.#useInterval(this.#threads.current);
  }

  /** Called within the allocator, where no error may be raised. Lua raises its own when this returns. */
  #memoryRefused(): void {
    this.#outcome ??= { error: this.#memoryError(), spoilsEngine: true };
    this.#arm(this.#threads.current, 1);
  }

  /** Time limit of the present run; shorter if it cannot pause. */
  #timeLimitMs(): number {
    const { timeLimitMs, unpausedMsMax } = this.#limits;
    const limitMs = this.#isPauseDue === null ? Math.min(timeLimitMs, unpausedMsMax) : timeLimitMs;
    return this.#ownLimit === null ? limitMs : Math.min(limitMs, this.#ownLimit.ms);
  }

  #timeError(): ReplyError {
    if (this.#ownLimit !== null) return this.#ownLimit.error;
    return failure(`exceeded the time limit of ${this.#timeLimitMs()} milliseconds`);
  }

  #memoryError(): ReplyError {
    return failure(`exceeded the memory limit of ${this.#limits.memoryBytesMax} bytes`);
  }

  #arm(L: LuaState, count: number): void {
    if (L === this.#threads.current) this.#interval = count;
    this.#lua.api.lua_sethook(L, this.#hook, MASK_COUNT, count);
  }
}

function failure(what: string): ReplyError {
  return new ReplyError(new ErrorReply(`ERR script ${what} and was aborted, nothing was applied`));
}
