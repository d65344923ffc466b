/**
 * The table `redis` (script_lua.c luaRegisterRedisAPI, eval.c). Hot path: `call` and `pcall`.
 */
import { assert, mustExist } from '../base/assert.ts';
import { cString } from '../resp/errors.ts';
import { ErrorReply, type Protocol, type Reply, ReplyError } from '../resp/reply.ts';
import { ArgumentCache } from './argument-cache.ts';
import type { Budget } from './budget.ts';
import type { Converter } from './convert.ts';
import { LOG_LINE_BYTES_MAX } from './limits.ts';
import { type Lua, TYPE } from './lua.ts';
import type { LibraryEntries } from './sandbox.ts';
import { type EngineKind, LOG_LEVELS, type ScriptRun, SUSPENDED } from './script-run.ts';
import { sha1Hex } from './sha1.ts';
import type { ScriptThreads } from './threads.ts';
import type { LuaState } from './wasm.ts';

const SCRIPT_NO_ARGUMENTS = new ErrorReply('ERR Please specify at least one argument for this redis lib call');
const SCRIPT_ARGUMENT_TYPE = new ErrorReply('ERR Lua redis lib command arguments must be strings or integers');

const REPL_ALL = 3;

type Calls = Pick<ScriptRun, 'call' | 'failed' | 'checkCommand' | 'log'>;

/** A command in which the script has paused. */
interface SuspendedCall {
  readonly argv: Buffer[];
  readonly raises: boolean;
  reply: Reply | typeof SUSPENDED;
}

export class RedisApi {
  readonly #lua: Lua;
  readonly #budget: Budget;
  readonly #converter: Converter;
  readonly #cache: ArgumentCache;
  readonly #threads: () => Pick<ScriptThreads, 'mayLeave'>;
  #run: Calls | null = null;
  #suspended: SuspendedCall | null = null;
  readonly mode: { protocol: Protocol; readOnly: boolean } = { protocol: 2, readOnly: false };

  constructor(lua: Lua, budget: Budget, converter: Converter, threads: () => Pick<ScriptThreads, 'mayLeave'>) {
    this.#threads = threads;
    this.#lua = lua;
    this.#budget = budget;
    this.#converter = converter;
    this.#cache = new ArgumentCache(lua);
  }

  begin(run: Calls, readOnly: boolean): void {
    this.#run = run;
    this.mode.protocol = 2;
    this.mode.readOnly = readOnly;
  }

  end(): void {
    this.#run = null;
    this.#suspended = null;
  }

  /** True if the script has paused before or within a command. */
  get isSuspended(): boolean {
    return this.#suspended !== null;
  }

  /** Runs that command from its start, outside of Lua. False if it is suspended again. Throws what ends the run. */
  callAgain(): boolean {
    const call = mustExist(this.#suspended, 'a command is suspended');
    try {
      call.reply = this.#mustRun().call(call.argv, this.mode, true);
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error;
      call.reply = error.reply;
    }
    return call.reply !== SUSPENDED;
  }

  /** Pushes the reply of the repeated command, or raises its error. */
  answerSuspended(L: LuaState): number {
    const { argv, reply, raises } = mustExist(this.#suspended, 'a command is suspended');
    assert(reply !== SUSPENDED, 'a script continues once its command has a reply');
    this.#suspended = null;
    // The script may spend all its time waiting, and execute too few instructions for a check.
    this.#budget.checkLimitsAndHeap(L);
    return this.#answer(L, argv, reply, raises);
  }

  /**
   * Entries of `redis` for a library that is being loaded, besides `register_function`. `version` is the value of
   * redis.REDIS_VERSION, for example 7.4.0.
   */
  loadingEntries(version: string): LibraryEntries {
    return {
      REDIS_VERSION: version,
      REDIS_VERSION_NUM: versionNumber(version),
      LOG_DEBUG: LOG_LEVELS.debug,
      LOG_VERBOSE: LOG_LEVELS.verbose,
      LOG_NOTICE: LOG_LEVELS.notice,
      LOG_WARNING: LOG_LEVELS.warning,
      log: (L) => this.#log(L),
    };
  }

  entries(version: string, kind: EngineKind): LibraryEntries {
    return {
      ...this.loadingEntries(version),
      REPL_NONE: 0,
      REPL_AOF: 1,
      REPL_SLAVE: 2,
      REPL_REPLICA: 2,
      REPL_ALL,
      call: (L) => this.#call(L, true),
      pcall: (L) => this.#call(L, false),
      error_reply: (L) => this.#errorReply(L),
      status_reply: (L) => this.#statusReply(L),
      sha1hex: (L) => this.#sha1hex(L),
      setresp: (L) => this.#setresp(L),
      set_repl: (L) => this.#setRepl(L),
      acl_check_cmd: (L) => this.#aclCheckCommand(L),
      ...(kind === 'scripts' ? this.#onlyInScripts() : {}),
    };
  }

  #onlyInScripts(): LibraryEntries {
    const { api } = this.#lua;
    return {
      replicate_commands: (L) => {
        api.lua_pushboolean(L, 1);
        return 1;
      },
      breakpoint: (L) => {
        api.lua_pushboolean(L, 0);
        return 1;
      },
      debug: () => 0,
    };
  }

  #call(L: LuaState, raises: boolean): number {
    if (this.#budget.isAborted) return this.#budget.continueAbort(L);
    if (this.#suspended !== null) return this.answerSuspended(L);
    const argv = new Array<Buffer>(this.#lua.top(L));
    const invalid = this.#readArguments(L, argv);
    if (invalid !== null) return this.#reportFailure(L, argv, invalid) ?? this.#answerError(L, invalid.text, raises);
    const mayLeave = this.#threads().mayLeave(L);
    const mustPause = this.#budget.mustPauseBeforeCommand(L, mayLeave);
    let reply: Reply | typeof SUSPENDED;
    try {
      reply = mustPause ? SUSPENDED : this.#mustRun().call(argv, this.mode, mayLeave);
    } catch (error) {
      // The script receives a command's error; any other exception ends the run and goes to its caller.
      if (!(error instanceof ReplyError)) return this.#budget.abort(L, error);
      reply = error.reply;
    }
    if (reply !== SUSPENDED) return this.#answer(L, argv, reply, raises);
    this.#suspended = { argv, raises, reply };
    return this.#lua.api.lua_yield(L, 0);
  }

  /** Null if the script may go on. */
  #reportFailure(L: LuaState, argv: Buffer[], error: ErrorReply): number | null {
    try {
      if (argv.length > 0) this.#mustRun().failed?.(argv, error);
      return null;
    } catch (thrown) {
      return this.#budget.abort(L, thrown);
    }
  }

  #answer(L: LuaState, argv: Buffer[], reply: Reply, raises: boolean): number {
    if (reply instanceof ErrorReply) {
      const aborted = this.#reportFailure(L, argv, reply);
      if (aborted !== null) return aborted;
      this.#converter.pushError(L, reply.text);
      this.#lua.pushLatin1(L, 'ignore_error_stats_update');
      this.#lua.api.lua_pushboolean(L, 1);
      this.#lua.api.lua_rawset(L, -3);
      return raises ? this.#lua.raiseTop(L) : 1;
    }
    this.#converter.push(L, reply, this.mode.protocol);
    return 1;
  }

  /** Fills `argv` with the arguments of the running function, up to the first invalid one. Empties the stack. */
  #readArguments(L: LuaState, argv: Buffer[]): ErrorReply | null {
    const lua = this.#lua;
    const count = lua.top(L);
    if (count === 0) return SCRIPT_NO_ARGUMENTS;
    for (let index = 1, bytes = 0; index <= count; index++) {
      const address = lua.slot(L, index);
      const type = lua.typeAt(address);
      if (type === TYPE.string) {
        const string = lua.pointerAt(address);
        bytes += lua.stringLength(string);
        this.#budget.mustFit(L, bytes);
        argv[index - 1] = this.#cache.ofString(L, index, string);
      } else if (type === TYPE.number) argv[index - 1] = this.#cache.ofNumber(lua.numberAt(address));
      else {
        argv.length = index - 1;
        lua.clear(L);
        return SCRIPT_ARGUMENT_TYPE;
      }
    }
    lua.clear(L);
    return null;
  }

  /** Pushes an error of the API itself; `text` has no code. */
  #fail(L: LuaState, text: string, raises: boolean): number {
    return this.#answerError(L, `ERR ${text}`, raises);
  }

  #answerError(L: LuaState, text: string, raises: boolean): number {
    this.#converter.pushError(L, text);
    return raises ? this.#lua.raiseTop(L) : 1;
  }

  #errorReply(L: LuaState): number {
    const lua = this.#lua;
    if (lua.top(L) !== 1 || lua.type(L, 1) !== TYPE.string)
      return this.#fail(L, 'wrong number or type of arguments', false);
    const text = cString(lua.latin1(lua.pointerAt(lua.slot(L, 1))));
    this.#converter.pushError(L, text.startsWith('-') ? text.slice(1) : text);
    return 1;
  }

  #statusReply(L: LuaState): number {
    const lua = this.#lua;
    if (lua.top(L) !== 1 || lua.type(L, 1) !== TYPE.string)
      return this.#fail(L, 'wrong number or type of arguments', false);
    lua.api.lua_createtable(L, 0, 1);
    lua.pushLatin1(L, 'ok');
    lua.api.lua_pushvalue(L, 1);
    lua.api.lua_rawset(L, -3);
    return 1;
  }

  #sha1hex(L: LuaState): number {
    const lua = this.#lua;
    if (lua.top(L) !== 1) return this.#fail(L, 'wrong number of arguments', true);
    const type = lua.type(L, 1);
    const isText = type === TYPE.string || type === TYPE.number;
    const text = isText ? lua.copy(lua.checkString(L, 1)) : Buffer.alloc(0);
    this.#budget.charge(L, text.length);
    lua.pushLatin1(L, sha1Hex(text));
    return 1;
  }

  #log(L: LuaState): number {
    const lua = this.#lua;
    const count = lua.top(L);
    if (count < 2) return this.#fail(L, 'redis.log() requires two arguments or more.', true);
    const level = lua.api.lua_tonumber(L, 1);
    if (lua.type(L, 1) !== TYPE.number && !isNumeric(lua, L)) {
      return this.#fail(L, 'First argument must be a number (log level).', true);
    }
    const known = Object.values(LOG_LEVELS).find((value) => value === Math.trunc(level));
    if (known === undefined) return this.#fail(L, 'Invalid debug level.', true);
    const parts: string[] = [];
    for (let index = 2, room = LOG_LINE_BYTES_MAX; index <= count && room >= 0; index++) {
      const type = lua.type(L, index);
      if (type !== TYPE.string && type !== TYPE.number) continue;
      const string = lua.checkString(L, index);
      const length = Math.min(lua.stringLength(string), room);
      parts.push(lua.latin1(string, length));
      room -= length + 1;
    }
    const message = parts.join(' ');
    this.#budget.charge(L, message.length);
    this.#mustRun().log(known, message);
    return 0;
  }

  #setresp(L: LuaState): number {
    if (this.#lua.top(L) !== 1) return this.#fail(L, 'redis.setresp() requires one argument.', true);
    const version = Math.trunc(this.#lua.api.lua_tonumber(L, 1));
    if (version !== 2 && version !== 3) return this.#fail(L, 'RESP version must be 2 or 3.', true);
    this.mode.protocol = version;
    return 0;
  }

  /** Effects are always replicated; the argument is only checked. */
  #setRepl(L: LuaState): number {
    if (this.#lua.top(L) !== 1) return this.#fail(L, 'redis.set_repl() requires two arguments.', true);
    const flags = Math.trunc(this.#lua.api.lua_tonumber(L, 1));
    if (!(flags >= 0 && flags <= REPL_ALL)) {
      return this.#fail(L, 'Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.', true);
    }
    return 0;
  }

  #aclCheckCommand(L: LuaState): number {
    const argv: Buffer[] = [];
    const invalid = this.#readArguments(L, argv);
    if (invalid !== null) return this.#answerError(L, invalid.text, true);
    const isAllowed = this.#mustRun().checkCommand(argv);
    if (isAllowed === undefined) return this.#fail(L, 'Invalid command passed to redis.acl_check_cmd()', true);
    this.#lua.api.lua_pushboolean(L, isAllowed ? 1 : 0);
    return 1;
  }

  #mustRun(): Calls {
    if (this.#run === null) throw new Error('a script runs outside of a run');
    return this.#run;
  }
}

/** True if argument 1, which is not a number, is a string that Lua can convert to one. */
function isNumeric(lua: Lua, L: LuaState): boolean {
  if (lua.type(L, 1) !== TYPE.string) return false;
  const text = lua.latin1(lua.pointerAt(lua.slot(L, 1))).trim();
  return text !== '' && !Number.isNaN(Number(text));
}

function versionNumber(version: string): number {
  const [major = 0, minor = 0, patch = 0] = version.split('.').map(Number);
  return major * 65_536 + minor * 256 + patch;
}
