/**
 * The Lua threads in which a script runs. They can be left between two instructions and resumed later, so that a long
 * script does not block the node's only thread.
 *
 * Problem: a hook can leave a Lua 5.1 thread only if no C function is on the stack between the hook and the point where
 * the thread was resumed. Two such functions, pcall and xpcall, are common, and may contain the whole script.
 *
 * Idea: pcall and xpcall leave their thread, and `run`, which resumes threads, makes the protected call in a new
 * thread. So there is no C function on the stack, however deeply protected calls are nested. A script still cannot
 * pause within metamethods, comparisons of table.sort, callbacks of string.gsub, and its own coroutines (budget.ts
 * limits their time).
 *
 * A C function may also leave the thread, to wait for something (`mayLeave`). Lua 5.1 cannot continue a C function: a
 * resumed thread returns from it at once. `reenter` describes how the function gets its result.
 *
 * Invariants:
 * - Only `current` executes, and scripts have no reference to any of these threads.
 * - `current` is referenced whenever Lua allocates, because the allocator may set its hook (budget.ts).
 */
import { type Lua, REGISTRY, STATUS, TYPE } from './lua.ts';
import type { GuardMaker } from './sandbox.ts';
import type { LuaState } from './wasm.ts';

/** Maximum depth of nested protected calls; Lua itself makes deeper ones, and has its own limit. */
const DEPTH_MAX = 100;
const MULTIPLE_RESULTS = -1;
const NOT_HERE = 'attempt to yield across metamethod/C-call boundary';

/** A protected call that a function has requested. The function and its arguments are on the stack of its thread. */
interface WantedCall {
  readonly valueCount: number;
  /** True for xpcall: the second value is the error handler. */
  readonly hasHandler: boolean;
}

interface CallUnderWay {
  readonly caller: LuaState;
  readonly hasHandler: boolean;
  /** The called function if it is a C function, otherwise 0. Lua 5.1 cannot resume a thread without a Lua function. */
  readonly native: number;
}

interface RunBudget {
  /** True if the run was aborted, so that no call may continue. */
  readonly isAborted: boolean;
  threadChanged(): void;
}

export class ScriptThreads {
  /**
   * The thread in which the script begins. Its first value is the error handler; the values above it belong to the run.
   */
  main: LuaState;
  current: LuaState;
  /** True if the present run may be left and resumed. */
  mayPause = false;
  readonly #lua: Lua;
  /** Index of the error handler on the stack of the engine's own thread. */
  readonly #handler: number;
  readonly #calls: CallUnderWay[] = [];
  #wanted: WantedCall | null = null;
  #reference = 0;
  readonly #budget: RunBudget;

  /** `handler` is the index of the error handler on the stack of `lua.main`. */
  constructor(lua: Lua, handler: number, budget: RunBudget) {
    this.#lua = lua;
    this.#budget = budget;
    this.#handler = handler;
    this.main = this.#begin();
    this.current = this.main;
  }

  #begin(): LuaState {
    const { api, main: L } = this.#lua;
    const thread = api.lua_newthread(L);
    this.#reference = api.luaL_ref(L, REGISTRY);
    api.lua_pushvalue(L, this.#handler);
    api.lua_xmove(L, thread, 1);
    this.#lua.setHandler(thread, 1);
    return thread;
  }

  /**
   * Runs the function on the stack of `main`, with the parameters above it, or continues after a pause. Returns a
   * STATUS; `yielded` means that the script has paused.
   */
  run(parameters = 0): number {
    let parameterCount = parameters;
    for (;;) {
      const status = this.#lua.api.lua_resume(this.current, parameterCount);
      if (status === STATUS.yielded) {
        const wanted = this.#wanted;
        if (wanted === null) return status;
        this.#wanted = null;
        parameterCount = this.#enter(wanted);
      } else {
        const call = this.#budget.isAborted ? undefined : this.#calls.pop();
        if (call === undefined) return status;
        parameterCount = this.#leave(call, status);
      }
      this.#budget.threadChanged();
    }
  }

  /** Clears everything that belongs to the run. */
  end(hasReturned: boolean): void {
    const { api, main: L } = this.#lua;
    // After an abort, the thread that has returned may be that of a protected call.
    if (hasReturned && this.current === this.main) {
      api.lua_settop(this.main, 1);
      return;
    }
    // A thread that has failed or was abandoned cannot be used again.
    this.#calls.length = 0;
    this.#wanted = null;
    const reference = this.#reference;
    this.main = this.#begin();
    this.current = this.main;
    api.luaL_unref(L, REGISTRY, reference);
  }

  /** True if the C function that runs in this thread may leave it. */
  mayLeave(L: LuaState): boolean {
    return this.mayPause && L === this.current && this.#lua.mayYield(L);
  }

  /**
   * Prepares to continue after a C function has left `current`, and returns the number of parameters for `run`.
   * 1: the function will return nil, which a hook must replace. 0: it was called by pcall directly, and is called again
   * in a new thread, without arguments.
   */
  reenter(): 0 | 1 {
    const { api, main: L } = this.#lua;
    const native = this.#calls.at(-1)?.native ?? 0;
    if (native === 0) {
      api.lua_pushnil(this.current);
      return 1;
    }
    api.lua_checkstack(L, 1);
    this.current = api.lua_newthread(L);
    api.lua_replace(L, -2);
    api.lua_pushcclosure(this.current, native, 0);
    return 0;
  }

  /**
   * Called by pcall and xpcall with their arguments on the stack. Returns the value that they return to Lua. If it is
   * null, they make the call themselves.
   */
  protect(L: LuaState, hasHandler: boolean): number | null {
    const lua = this.#lua;
    if (!this.mayLeave(L) || this.#calls.length >= DEPTH_MAX || (this.#calls.at(-1)?.native ?? 0) !== 0) return null;
    const valueCount = lua.top(L);
    this.#wanted = { valueCount, hasHandler };
    return lua.api.lua_yield(L, valueCount);
  }

  #enter({ valueCount, hasHandler }: WantedCall): number {
    const { api, main: L } = this.#lua;
    const caller = this.current;
    api.lua_checkstack(L, 1);
    // Keeps the thread on the engine's stack while it is in use.
    const thread = api.lua_newthread(L);
    api.lua_checkstack(thread, valueCount);
    api.lua_xmove(caller, thread, valueCount);
    const native = api.lua_tocfunction(thread, 1);
    if (hasHandler) {
      api.lua_insert(thread, 1);
      this.#lua.setHandler(thread, 1);
    }
    this.#calls.push({ caller, hasHandler, native });
    this.current = thread;
    return hasHandler ? 0 : valueCount - 1;
  }

  #leave({ caller, hasHandler }: CallUnderWay, status: number): number {
    const lua = this.#lua;
    const { api } = lua;
    const thread = this.current;
    const resultCount = status === STATUS.ok ? lua.top(thread) - (hasHandler ? 1 : 0) : 1;
    api.lua_checkstack(caller, resultCount + 2);
    api.lua_pushboolean(caller, status === STATUS.ok ? 1 : 0);
    api.lua_xmove(thread, caller, resultCount);
    if (status !== STATUS.ok && !hasHandler) replaceByErrorText(lua, caller);
    api.lua_settop(lua.main, -2);
    this.current = caller;
    return resultCount + 1;
  }
}

/** Functions of `coroutine` that could distinguish the script's threads from Lua's main thread. */
export function coroutineGuards(
  lua: Lua,
  threads: () => Pick<ScriptThreads, 'current'>,
): Readonly<Record<string, GuardMaker>> {
  return {
    yield: (native) => (L) => (L === threads().current ? lua.raise(L, NOT_HERE) : native(L)),
    running: (native) => (L) => {
      if (L !== threads().current) return native(L);
      lua.api.lua_pushnil(L);
      return 1;
    },
  };
}

/** Lua's own pcall, with errors of commands as text (script_lua.c luaRedisPcall). */
export function protectedCall(lua: Lua, L: LuaState): number {
  const { api } = lua;
  const status = api.lua_pcall(L, lua.top(L) - 1, MULTIPLE_RESULTS, 0);
  if (status !== STATUS.ok) replaceByErrorText(lua, L);
  return status;
}

/** Replaces the error table of a command by its text. Uses raw access, so that pcall itself never raises an error. */
function replaceByErrorText(lua: Lua, L: LuaState): void {
  if (lua.typeAt(lua.topSlot(L)) !== TYPE.table) return;
  lua.pushLatin1(L, 'err');
  lua.api.lua_rawget(L, -2);
  const type = lua.typeAt(lua.topSlot(L));
  if (type === TYPE.string || type === TYPE.number) lua.api.lua_replace(L, -2);
  else lua.api.lua_settop(L, -2);
}
