/** The input of one run of a script, and its access to commands. */
import type { ErrorReply, Protocol, Reply } from '../resp/reply.ts';
import type { Library } from './library.ts';

/** Levels of redis.log, with Redis's numbers. */
export const LOG_LEVELS = { debug: 0, verbose: 1, notice: 2, warning: 3 } as const;
export type ScriptLogLevel = (typeof LOG_LEVELS)[keyof typeof LOG_LEVELS];

/** An engine runs either scripts or functions. */
export type EngineKind = 'scripts' | 'functions';

export type ScriptLog = (level: ScriptLogLevel, message: string) => void;

/** Conditions for a script's commands, set by redis.setresp and the script's flags. */
export interface CallMode {
  readonly protocol: Protocol;
  readonly readOnly: boolean;
}

/** The outcome of a command that must wait for a key. The script pauses, and the command is called again afterwards. */
export const SUSPENDED = Symbol('suspended');

export interface ScriptRun {
  /** SHA1 of the script's body in lower-case hexadecimal, or the name of the function. */
  readonly name: string;
  /** Empty for a function. */
  readonly body: Uint8Array;
  /** The library of the function; null for a script. */
  readonly library: Library | null;
  readonly keys: readonly Uint8Array[];
  readonly args: readonly Uint8Array[];
  /** True for EVAL_RO, EVALSHA_RO and FCALL_RO. */
  readonly readOnly: boolean;
  /** True if the run sees guessed values. It gets an engine of its own, because a library may keep what it has seen. */
  readonly isSpeculative: boolean;
  /**
   * Runs one command. The script receives a ReplyError, or a returned ErrorReply; any other exception ends the run and
   * is thrown to its caller. The argument list belongs to the callee. SUSPENDED is allowed only if `maySuspend`.
   */
  readonly call: (argv: Buffer[], mode: CallMode, maySuspend: boolean) => Reply | typeof SUSPENDED;
  /** Is told of each call that gets an error, with its leading valid words. It may throw to end the run. */
  readonly failed?: (argv: Buffer[], error: ErrorReply) => void;
  /** True if the session's user may run the command; undefined if the command does not exist. */
  readonly checkCommand: (argv: Buffer[]) => boolean | undefined;
  readonly log: ScriptLog;
  /** Seed of math.random; called when the script first uses it. */
  readonly randomSeed: () => number;
  /** Called at intervals; true makes the script pause. Null if it must run to its end in one tick. */
  readonly isPauseDue: (() => boolean) | null;
  /** Called at intervals; true ends the run (SCRIPT KILL). */
  readonly isKilled: (() => boolean) | null;
}
