/**
 * Runs Lua scripts and functions as Redis does, for one node. Callers see nothing of the engine, so it can be replaced.
 *
 * A script that has blocked the thread for long enough pauses, if its run allows it, and continues on request. It keeps
 * its engine; scripts that run meanwhile get another one. A script also pauses in a command that must wait for a key.
 *
 * Hot path (bench: compat/bench, EVALSHA). A run sets KEYS and ARGV, calls the compiled function in protected mode and
 * reads its result from Lua's memory. Compiled functions stay in the registry, by SHA1; the least recently used ones
 * are removed first.
 *
 * A run ends in one of three ways. It returns a reply, which may be an error that the script has raised: the script's
 * writes stay, as in Redis. Or it throws a ReplyError because a limit was exceeded, or whatever `call` has thrown (a
 * key that is not resident, a bug): the caller then undoes everything.
 *
 * After a run that has exceeded a limit, the engine is discarded, and the next run creates a new one (about 3 ms, and
 * every script must be compiled again). Lua 5.1 has no emergency collector, and WebAssembly memory never shrinks, so an
 * engine with a large memory is replaced as well.
 */
import { assert } from '../base/assert.ts';
import type { Clock } from '../base/platform.ts';
import type { ErrorReply, Reply } from '../resp/reply.ts';
import { LuaEngine, PAUSED } from './engine.ts';
import type { Library } from './library.ts';
import { INSTRUCTIONS_MAX, INSTRUCTIONS_PER_CHECK, MEMORY_BYTES_MAX, TIME_LIMIT_MS } from './limits.ts';
import type { EngineKind, ScriptLog, ScriptRun } from './script-run.ts';
import { loadLuaModule, type LuaModule } from './wasm.ts';

export interface ScriptHostOptions {
  readonly clock: Clock;
  /** Maximum heap of an engine in bytes, at least 8 MiB; a script that needs more is aborted. */
  readonly memoryBytesMax?: number;
  /** Maximum duration of a script in ms, pauses included. */
  readonly timeLimitMs?: number;
  /** Maximum number of Lua instructions of a script. */
  readonly instructionsMax?: number;
  /**
   * Time in ms for which a script may continue after a pause was due, in places where it cannot pause (budget.ts).
   * Default: no limit.
   */
  readonly unpausedMsMax?: number;
  /**
   * Instructions between two points at which a script may pause. Simulations use a small number, because their scripts
   * are short.
   */
  readonly instructionsPerCheck?: number;
  /** The first script creates the engine, which takes about 20 ms. Default: the host creates it at once. */
  readonly isLazy?: boolean;
  /** Value of redis.REDIS_VERSION. */
  readonly redisVersion: string;
}

/** A paused script. Call `goOn` as often as it pauses, or `abandon` once. */
export interface PausedScript {
  /** Continues the script; returns and throws as `ScriptHost.run` does. */
  goOn(): Reply | typeof PAUSED;
  /** Drops the script. The caller must undo its changes. */
  abandon(): void;
}

export { PAUSED };

export interface ScriptHost {
  /** `paused` is called if the script pauses, before PAUSED is returned. */
  run(run: ScriptRun, paused?: (script: PausedScript) => void): Reply | typeof PAUSED;
  /** Applies to later scripts and to a running one. */
  setTimeLimit(timeLimitMs: number): void;
  /** Returns null if the script compiles, and keeps it; otherwise the error reply of EVAL and SCRIPT LOAD. */
  compile(sha: string, body: Uint8Array): ErrorReply | null;
  /**
   * Finds out which functions a library has: runs its top-level code. On failure, returns the error reply of FUNCTION
   * LOAD.
   */
  loadLibrary(code: string, log: ScriptLog): Library | ErrorReply;
}

export async function createScriptHost(options: ScriptHostOptions): Promise<ScriptHost> {
  return new LuaScriptHost(await loadLuaModule(), options);
}

/** The runs that share an engine. */
type EngineUse = EngineKind | `speculative ${EngineKind}`;

class LuaScriptHost implements ScriptHost {
  readonly #module: LuaModule;
  /** The engines read their limits from this object, so a change has effect at once. */
  readonly #options: Required<ScriptHostOptions> & { timeLimitMs: number };
  /** Created when they are needed. */
  readonly #engines: Record<EngineUse, LuaEngine | null> = {
    scripts: null,
    functions: null,
    'speculative scripts': null,
    'speculative functions': null,
  };
  #isRunning = false;

  constructor(module: LuaModule, options: ScriptHostOptions) {
    this.#module = module;
    this.#options = {
      memoryBytesMax: MEMORY_BYTES_MAX,
      timeLimitMs: TIME_LIMIT_MS,
      instructionsMax: INSTRUCTIONS_MAX,
      unpausedMsMax: Number.POSITIVE_INFINITY,
      instructionsPerCheck: INSTRUCTIONS_PER_CHECK,
      isLazy: false,
      ...options,
    };
    if (!this.#options.isLazy) this.#usableEngine('scripts');
  }

  run(run: ScriptRun, paused?: (script: PausedScript) => void): Reply | typeof PAUSED {
    assert(!this.#isRunning, 'a script runs within a script');
    const real = run.library === null ? 'scripts' : 'functions';
    const kind: EngineUse = run.isSpeculative ? `speculative ${real}` : real;
    const engine = this.#usableEngine(kind);
    const outcome = this.#guarded(kind, () => engine.run(run));
    if (outcome !== PAUSED) return outcome;
    assert(paused !== undefined, 'a script pauses only if its caller can go on with it');
    this.#engines[kind] = null;
    paused({
      goOn: () => {
        let later: Reply | typeof PAUSED = null;
        try {
          later = this.#guarded(kind, () => engine.goOn());
          return later;
        } finally {
          if (later !== PAUSED) this.#takeBack(kind, engine);
        }
      },
      abandon: () => {
        engine.abandon();
        this.#takeBack(kind, engine);
      },
    });
    return PAUSED;
  }

  #guarded<T>(kind: EngineUse, step: () => T): T {
    this.#isRunning = true;
    try {
      return step();
    } finally {
      this.#isRunning = false;
      if (this.#engines[kind]?.isSpoiled === true) this.#engines[kind] = null;
    }
  }

  setTimeLimit(timeLimitMs: number): void {
    this.#options.timeLimitMs = timeLimitMs;
  }

  /** Keeps one engine for further runs, with its compiled scripts. */
  #takeBack(kind: EngineUse, engine: LuaEngine): void {
    if (!engine.isSpoiled) this.#engines[kind] = engine;
  }

  compile(sha: string, body: Uint8Array): ErrorReply | null {
    const engine = this.#usableEngine('scripts');
    return this.#guarded('scripts', () => engine.check(sha, body));
  }

  loadLibrary(code: string, log: ScriptLog): Library | ErrorReply {
    const engine = this.#usableEngine('functions');
    return this.#guarded('functions', () => engine.load(code, log));
  }

  #usableEngine(kind: EngineUse): LuaEngine {
    const engine =
      this.#engines[kind] ??
      new LuaEngine(this.#module, this.#options, kind.endsWith('scripts') ? 'scripts' : 'functions');
    this.#engines[kind] = engine;
    return engine;
  }
}
