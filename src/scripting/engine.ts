/**
 * One Lua engine: state, sandbox, limits and compiled scripts. (Hot path: `run`.)
 *
 * Scripts run in a thread of their own, and may pause (threads.ts).
 *
 * Scripts and functions have engines of their own, as in Redis: a function gets its keys and arguments as parameters,
 * and its library keeps what it has defined outside of its functions for as long as the engine lives.
 *
 * The main stack holds four values for the life of the engine, so that a run need not push them by name: 1 the error
 * handler, 2 the hidden globals, 3 'KEYS', 4 'ARGV'. Between runs there is nothing above them.
 */
import { assert } from '../base/assert.ts';
import type { Clock } from '../base/platform.ts';
import { cString, FUNCTION_NOT_FOUND } from '../resp/errors.ts';
import { ErrorReply, type Reply, ReplyError } from '../resp/reply.ts';
import { baseGuards, osLibrary } from './base-guards.ts';
import { Budget, type BudgetLimits } from './budget.ts';
import { CompiledScripts } from './compiled-scripts.ts';
import { Converter } from './convert.ts';
import { guardIntegers } from './integer-guards.ts';
import { bitLibrary } from './libs/bit.ts';
import { CjsonLibrary } from './libs/cjson.ts';
import { cmsgpackLibrary } from './libs/cmsgpack.ts';
import { RandomLibrary } from './libs/random.ts';
import { structLibrary } from './libs/struct.ts';
import type { Library } from './library.ts';
import { BALLAST_BYTES, ENGINE_BYTES, LOAD_MS_MAX, RETAINED_BYTES_MAX } from './limits.ts';
import { LoadedLibraries } from './loaded-libraries.ts';
import { Lua, REGISTRY, STATUS, TYPE } from './lua.ts';
import { RedisApi } from './redis-api.ts';
import { Registrations } from './registrations.ts';
import { Sandbox } from './sandbox.ts';
import type { EngineKind, ScriptLog, ScriptRun } from './script-run.ts';
import { stringGuards } from './string-guards.ts';
import { tableGuards } from './table-guards.ts';
import { coroutineGuards, ScriptThreads } from './threads.ts';
import type { LuaModule, LuaState } from './wasm.ts';

const SCRIPT_KILLED = new ErrorReply('ERR Script killed by user with SCRIPT KILL...');

const GC_SET_STEP_MULTIPLIER = 7;
const HANDLER = 1;
const GLOBALS = 2;
const KEYS = 3;
const ARGV = 4;
const FIXED_SLOTS = 4;

/** Size of a lua_Debug, with room for the `what` argument of getinfo. */
const ACTIVATION_BYTES = 100;
const ACTIVATION_WHAT = 12;
const ACTIVATION_SOURCE = 16;
const ACTIVATION_LINE = 20;

export interface EngineOptions extends BudgetLimits {
  readonly clock: Clock;
  readonly redisVersion: string;
}

/**
 * Returned by `run` and `goOn` if the script has paused. It stays in the engine, which can run nothing else until it
 * ends.
 */
export const PAUSED = Symbol('paused');

export class LuaEngine {
  readonly #lua: Lua;
  readonly #budget: Budget;
  readonly #converter: Converter;
  readonly #api: RedisApi;
  readonly #cjson: CjsonLibrary;
  readonly #random: RandomLibrary;
  readonly #threads: ScriptThreads;
  readonly #scripts: CompiledScripts;
  readonly #sandbox: Sandbox;
  readonly #registrations: Registrations;
  readonly #libraries: LoadedLibraries;
  /** Of the running script or function (ScriptRun). */
  #name = '';
  /**
   * True while Lua runs. If it is still true after an exception, the exception has skipped Lua's frames, and the engine
   * is broken.
   */
  #isInLua = false;
  /** Memory for a lua_Debug and for the text "Sl". */
  readonly #activation: number;
  readonly #wanted: number;
  /** True if the script's thread is in its state from before the run. */
  #hasReturned = true;
  /** Location at which the error of this run was raised, as `source:line`; null without an error. */
  #errorLocation: string | null = null;

  constructor(module: LuaModule, options: EngineOptions, kind: EngineKind) {
    const lua = new Lua(module, options.memoryBytesMax + ENGINE_BYTES + BALLAST_BYTES);
    lua.verifyLayout();
    this.#lua = lua;
    this.#budget = new Budget(lua, { limits: options, clock: options.clock, killedIn: (L) => this.#killedIn(L) });
    this.#converter = new Converter(lua, this.#budget);
    this.#api = new RedisApi(lua, this.#budget, this.#converter, () => this.#threads);
    this.#cjson = new CjsonLibrary(lua, this.#budget);
    this.#random = new RandomLibrary(lua);
    this.#scripts = new CompiledScripts(lua);
    this.#registrations = new Registrations(lua, this.#converter);
    this.#libraries = new LoadedLibraries(lua);
    this.#sandbox = new Sandbox(lua);
    this.#activation = lua.api.malloc(ACTIVATION_BYTES);
    this.#wanted = lua.api.malloc(4);
    lua.bytes.write('Sl\0', this.#wanted, 'latin1');
    this.#furnish(options, kind);
    this.#threads = new ScriptThreads(lua, HANDLER, this.#budget);
    this.#budget.attach(this.#threads);
  }

  /** True if this engine must not be used again. */
  get isSpoiled(): boolean {
    return this.#isInLua || this.#budget.isSpoiled || this.#lua.u8.length > RETAINED_BYTES_MAX;
  }

  run(run: ScriptRun): Reply | typeof PAUSED {
    return this.#guarded(() => this.#run(run));
  }

  /** Continues the paused script. */
  goOn(): Reply | typeof PAUSED {
    this.#budget.resume();
    return this.#guarded(() => (this.#api.isSuspended ? this.#finishCall() : this.#execute()));
  }

  /** Repeats the command in which the script has paused, and continues the script with its reply. */
  #finishCall(): Reply | typeof PAUSED {
    if (!this.#api.callAgain()) return PAUSED;
    this.#isInLua = true;
    const parameterCount = this.#threads.reenter();
    if (parameterCount === 1) {
      this.#budget.onReturn(this.#threads.current, (L) => {
        this.#api.answerSuspended(L);
        this.#lua.api.lua_replace(L, -2);
      });
    }
    return this.#execute(parameterCount);
  }

  /** Drops the paused script. */
  abandon(): void {
    this.#budget.finish();
    this.#end(false);
  }

  #guarded(step: () => Reply | typeof PAUSED): Reply | typeof PAUSED {
    let outcome: Reply | typeof PAUSED = null;
    try {
      outcome = step();
      return outcome;
    } catch (error) {
      throw this.#causeOf(error);
    } finally {
      if (outcome !== PAUSED) this.#end(this.#hasReturned);
    }
  }

  #end(hasReturned: boolean): void {
    this.#api.end();
    if (this.#isInLua || this.#budget.isSpoiled) return;
    this.#threads.end(hasReturned);
    this.#lua.api.lua_settop(this.#lua.main, FIXED_SLOTS);
  }

  /** Returns null if the script compiles, and keeps it; otherwise the error. */
  check(sha: string, body: Uint8Array): ErrorReply | null {
    return this.#whole(() => {
      const compiled = this.#scripts.of(sha, body);
      return compiled instanceof ErrorReply ? compiled : null;
    });
  }

  /** Loads a library, and keeps it; an error reply if it cannot be loaded. */
  load(code: string, log: ScriptLog): Library | ErrorReply {
    this.#hasReturned = true;
    try {
      return this.#whole(() => this.#load(code, log));
    } finally {
      this.#end(this.#hasReturned);
    }
  }

  /** Runs `step`, which calls Lua and returns when that has ended. */
  #whole<T>(step: () => T): T {
    this.#isInLua = true;
    try {
      const result = step();
      this.#isInLua = false;
      return result;
    } catch (error) {
      throw this.#causeOf(error);
    }
  }

  /**
   * As luaEngineCreate in function_lua.c: the library's top-level code gets few globals and a short time limit.
   */
  #load(code: string, log: ScriptLog): Library | ErrorReply {
    const program = this.#libraries.compile(code);
    if (program instanceof ErrorReply) return program;
    const { api } = this.#lua;
    this.#hasReturned = true;
    this.#threads.mayPause = false;
    this.#budget.begin(null, null, LOAD_LIMIT);
    this.#api.begin({ call: onlyLater, checkCommand: () => undefined, log }, true);
    this.#errorLocation = null;
    this.#registrations.begin();
    this.#sandbox.showLoading(true);
    let functions: ReturnType<Registrations['end']> = [];
    let failure: ErrorReply | null = null;
    try {
      api.lua_rawgeti(this.#threads.main, REGISTRY, program.reference);
      this.#hasReturned = false;
      const status = this.#threads.run();
      this.#hasReturned = status === STATUS.ok;
      this.#budget.finish();
      if (status !== STATUS.ok) failure = new ErrorReply(this.#errorText());
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error;
      failure = error.reply;
    } finally {
      functions = this.#registrations.end();
      this.#sandbox.showLoading(false);
    }
    if (failure !== null) return this.#libraries.drop(program, functions, failure);
    return this.#libraries.keep(program, functions);
  }

  #run(run: ScriptRun): Reply | typeof PAUSED {
    const { api, main: L } = this.#lua;
    this.#hasReturned = true;
    this.#isInLua = true;
    const program = run.library === null ? this.#scripts.of(run.name, run.body) : this.#functionOf(run, run.library);
    this.#isInLua = false;
    if (program instanceof ErrorReply) return program;
    const { flags } = program;
    const mayWrite = flags === null || !flags.includes('no-writes');
    if (run.readOnly && flags !== null && mayWrite) {
      return new ErrorReply('ERR Can not execute a script with write flag using *_ro command.');
    }
    this.#name = run.name;
    this.#threads.mayPause = run.isPauseDue !== null;
    this.#budget.begin(run.isKilled, run.isPauseDue);
    this.#api.begin(run, run.readOnly || !mayWrite);
    this.#cjson.begin();
    this.#random.begin(run);
    this.#errorLocation = null;
    this.#isInLua = true;
    if (run.library === null) {
      this.#setArray(L, KEYS, run.keys);
      this.#setArray(L, ARGV, run.args);
      api.lua_rawgeti(this.#threads.main, REGISTRY, program.reference);
      return this.#execute();
    }
    api.lua_rawgeti(this.#threads.main, REGISTRY, program.reference);
    this.#pushArray(this.#threads.main, run.keys);
    this.#pushArray(this.#threads.main, run.args);
    return this.#execute(2);
  }

  /** The function in the registry. A library that this engine has not loaded yet is loaded first. */
  #functionOf(
    run: ScriptRun,
    library: Library,
  ): { readonly reference: number; readonly flags: readonly string[] } | ErrorReply {
    const known = this.#libraries.find(library, run.name);
    if (known !== undefined) return known;
    // Its log lines were already written when it was first loaded.
    const loaded = this.#load(library.code, () => undefined);
    if (!this.#budget.isSpoiled) this.#threads.end(this.#hasReturned);
    this.#hasReturned = true;
    if (loaded instanceof ErrorReply) return loaded;
    return this.#libraries.find(loaded, run.name) ?? FUNCTION_NOT_FOUND;
  }

  /** Runs until the script returns, fails or pauses. */
  #execute(parameterCount = 0): Reply | typeof PAUSED {
    this.#hasReturned = false;
    this.#isInLua = true;
    const status = this.#threads.run(parameterCount);
    this.#isInLua = false;
    if (status === STATUS.yielded) return PAUSED;
    this.#hasReturned = status === STATUS.ok;
    this.#budget.finish();
    if (status !== STATUS.ok) return this.#failure();
    const { main: L } = this.#threads;
    // Only the first value that a script returns is its reply.
    return this.#lua.top(L) < 2 ? null : this.#converter.read(this.#lua.slot(L, 2), this.#api.mode.protocol);
  }

  #setArray(L: LuaState, name: number, items: readonly Uint8Array[]): void {
    const { api } = this.#lua;
    api.lua_pushvalue(L, name);
    this.#pushArray(L, items);
    api.lua_rawset(L, GLOBALS);
  }

  #pushArray(L: LuaState, items: readonly Uint8Array[]): void {
    const { api } = this.#lua;
    api.lua_createtable(L, items.length, 0);
    for (let index = 0; index < items.length; index++) {
      this.#lua.pushBytes(L, items[index] as Uint8Array);
      api.lua_rawseti(L, -2, index + 1);
    }
  }

  /** The reply for the error on the top of the stack (script_lua.c luaCallFunction). */
  #failure(): ErrorReply {
    return withLocation(this.#errorText(), this.#name, this.#errorLocation);
  }

  #errorText(): string {
    const lua = this.#lua;
    const { main: L } = this.#threads;
    const address = lua.topSlot(L);
    if (lua.typeAt(address) !== TYPE.table) return `ERR ${cString(lua.describe(L, lua.top(L)))}`;
    return this.#converter.errorText(address) ?? 'ERR error object is neither a text nor a table with a text';
  }

  /**
   * Lua calls this where an error is raised outside of any pcall. Stores the location, and returns the error unchanged.
   */
  #handleError(L: LuaState): number {
    if (this.#budget.isAborted) return 1;
    // Level 0 is this handler, level 1 the function that has raised the error.
    this.#errorLocation = this.#locationIn(L, 1);
    this.#lua.api.lua_settop(L, 1);
    return 1;
  }

  /** The reply of a script that SCRIPT KILL ends while it runs in this thread. */
  #killedIn(L: LuaState): ErrorReply {
    return withLocation(SCRIPT_KILLED.text, this.#name, this.#locationIn(L, 0));
  }

  /**
   * Location of the function at this level of the stack, as `source:line`; for a C function, that of its caller. Null
   * if it is unknown.
   */
  #locationIn(L: LuaState, level: number): string | null {
    const textAt = (offset: number): string =>
      this.#lua.cString(this.#lua.i32[(this.#activation + offset) >> 2] as number);
    let isKnown = this.#readActivation(L, level);
    if (isKnown && textAt(ACTIVATION_WHAT) === 'C') isKnown = this.#readActivation(L, level + 1);
    if (!isKnown) return null;
    return `${textAt(ACTIVATION_SOURCE)}:${this.#lua.i32[(this.#activation + ACTIVATION_LINE) >> 2] as number}`;
  }

  #readActivation(L: LuaState, level: number): boolean {
    const { api } = this.#lua;
    return (
      api.lua_getstack(L, level, this.#activation) !== 0 && api.lua_getinfo(L, this.#wanted, this.#activation) !== 0
    );
  }

  #furnish(options: EngineOptions, kind: EngineKind): void {
    const lua = this.#lua;
    const { api, main: L } = lua;
    const sandbox = this.#sandbox;
    sandbox.guard(
      '',
      baseGuards(lua, this.#budget, () => this.#threads),
    );
    sandbox.guard('string', stringGuards(lua, this.#budget));
    sandbox.guard(
      'coroutine',
      coroutineGuards(lua, () => this.#threads),
    );
    sandbox.guard('table', tableGuards(lua, this.#budget));
    // These are added last so that they run first, because the other guards expect 32-bit integers.
    guardIntegers(lua, sandbox);
    sandbox.define('redis', this.#api.entries(options.redisVersion, kind));
    if (kind === 'scripts') sandbox.define('os', osLibrary(lua, this.#budget));
    else {
      sandbox.defineLoading({
        ...this.#api.loadingEntries(options.redisVersion),
        register_function: (state) => this.#registrations.register(state),
      });
    }
    sandbox.define('math', this.#random.entries());
    sandbox.define('bit', bitLibrary(lua));
    sandbox.define('struct', structLibrary(lua, this.#budget));
    sandbox.define('cmsgpack', cmsgpackLibrary(lua, this.#budget));
    sandbox.define('cjson', this.#cjson.entries());
    const handler = lua.addFunction((state) => this.#handleError(state));
    sandbox.seal();
    api.lua_pushcclosure(L, handler, 0);
    sandbox.pushGlobals(L);
    lua.pushLatin1(L, 'KEYS');
    lua.pushLatin1(L, 'ARGV');
    assert(lua.top(L) === FIXED_SLOTS, 'the main stack does not hold what it should');
    api.lua_newuserdata(L, BALLAST_BYTES);
    api.luaL_ref(L, REGISTRY);
    // Collects everything at once: with large strings, the incremental collector falls far behind.
    api.lua_gc(L, GC_SET_STEP_MULTIPLIER, 0);
  }

  /** The exception to throw after a run that has ended with `error`. */
  #causeOf(error: unknown): unknown {
    if (!this.#isInLua) return error;
    // Out of memory outside of a protected call, Lua calls C's exit; a full machine stack causes a RangeError.
    if (this.#budget.isAborted) return this.#budget.outcome;
    if (error instanceof RangeError)
      return new ReplyError('ERR script exceeded the stack and was aborted, nothing was applied');
    return error;
  }
}

const LOAD_LIMIT = { ms: LOAD_MS_MAX, error: new ReplyError('ERR FUNCTION LOAD timeout') };

function onlyLater(): never {
  throw new Error('a library runs a command while it is loaded');
}

function withLocation(text: string, name: string, location: string | null): ErrorReply {
  return new ErrorReply(location === null ? text : `${text} script: ${name}, on ${location}.`);
}
