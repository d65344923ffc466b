/**
 * Runs scripts and functions at the leader, over the same view as any command. Hot path: EVALSHA (benchmark:
 * compat/bench).
 *
 * The commands of a script neither wait nor pause, and their replies take the protocol that the script chose. A script
 * that runs long pauses between two instructions, and continues in a later tick of the event loop (steps.ts). A command
 * that fails is undone by itself and the script continues; a key that is not resident aborts the whole run, which is
 * evaluated again from the start. A coordinator may instead suspend the script in that command while it fetches the key
 * (`View.fetching`). A script that exceeds a limit is undone as a whole.
 *
 * Scripts may touch keys that they did not declare. Each call is checked against the rights of the user who sent the
 * request, unless that user is unrestricted.
 */
import { mustExist } from '../../base/assert.ts';
import type { Clock } from '../../base/platform.ts';
import {
  answerTooLarge,
  CROSS_CLASS,
  DB_OUT_OF_RANGE,
  NOT_AN_INTEGER,
  tryAgain,
  wrongArity,
} from '../../resp/errors.ts';
import { bulkBytes, ErrorReply, OK, PONG, type Reply, ReplyError } from '../../resp/reply.ts';
import { PAUSED, type PausedScript, type ScriptHost } from '../../scripting/host.ts';
import type { Library } from '../../scripting/library.ts';
import { declaredFlags } from '../../scripting/shebang.ts';
import {
  type CallMode,
  type ScriptLog,
  type ScriptLogLevel,
  type ScriptRun,
  SUSPENDED,
} from '../../scripting/script-run.ts';
import { parseInt64 } from '../../values/integer.ts';
import { DATABASE_COUNT, EPHEMERAL_DATABASE, type Namespace } from '../../values/value.ts';
import { ANSWER_BYTES_MAX } from '../framework/answer-size.ts';
import { Args } from '../framework/args.ts';
import { runOrSuspend } from '../framework/call.ts';
import { CHECKED_FROM_BYTES, wireBytesOf } from '../framework/request-size.ts';
import { acceptsArguments, type DataCommand } from '../framework/spec.ts';
import { mustHaveHeadroom, mustHaveHeadroomToGoOn } from '../framework/capacity.ts';
import { isOfOtherClass } from '../framework/ephemeral.ts';
import { lacksFeature, tooEarly } from '../framework/features.ts';
import type { ScriptCaller } from '../framework/script-caller.ts';
import { AbsentKeys, runNotingAbsence } from '../locks/absent-keys.ts';
import {
  BUSY_FUNCTION,
  BUSY_SCRIPT,
  SCRIPT_NOT_ALLOWED,
  SCRIPT_READ_ONLY,
  SCRIPT_UNKNOWN_COMMAND,
  SCRIPT_WRONG_ARITY,
  UNKILLABLE,
} from './errors.ts';
import { ReadKeys } from './read-keys.ts';
import { type CommandCounter, CommandLookup, type NodeCommand, type ScriptEntry } from './script-lookup.ts';
import { writtenName } from './sender.ts';
import { type Steps, Unfinished } from '../framework/steps.ts';
import { NotResident, type RunningScript, type ScriptKind, type View } from '../framework/view.ts';
import { FIRST_KEY, type Script } from './script-request.ts';

/** Names are full and in upper case. */
export interface ScriptCallCounter {
  /** Monotonic ms. */
  nowMs(): number;
  counterOf(name: string): CommandCounter;
  /** True while a client of MONITOR receives each call. */
  readonly isWatched: boolean;
  /** The buffers belong to the script: they are valid during the call only. */
  watched(name: string, argv: readonly Buffer[], database: number): void;
  /** The run is over; if it is not kept, the script is evaluated again from its start. */
  endRun(isKept: boolean): void;
}

export interface ScriptRunnerOptions {
  readonly host: ScriptHost;
  /**
   * When a script is slow (RunningScript); absent = never. `limitMs` 0: never. `changed` is called when a script
   * becomes slow, and when such a script has ended.
   */
  readonly slow?: { readonly clock: Clock; readonly limitMs: () => number; readonly changed?: () => void };
  /** A data command by upper-case name; subcommands as 'OBJECT|ENCODING', containers too. */
  readonly commandOf: (name: string) => DataCommand | undefined;
  /** The same for commands that a node answers, where there is one. */
  readonly nodeCommandOf?: (name: string) => NodeCommand | undefined;
  /** Precedes a large call, and returns the error if it is too large (framework/request-size.ts). */
  readonly announceLarge?: (spec: DataCommand, argv: readonly Buffer[]) => ErrorReply | null;
  /** Holds the paused scripts until they finish. */
  readonly paused?: Set<RunningScript>;
  /** Counts the commands that scripts call; absent = they are not counted. */
  readonly calls?: ScriptCallCounter;
  /** Takes the lines of redis.log. */
  readonly log?: ScriptLog;
}

/** Lines that one run may log; more are dropped. */
const LOG_LINES_MAX = 100;
/** Paused scripts of a node beyond which no further one is suspended: each holds an engine of several megabytes. */
const PAUSED_SCRIPTS_MAX = 256;
const TOO_MANY_PAUSED = tryAgain('too many scripts of this node wait for keys; nothing was applied');
const NO_VALUES: readonly Buffer[] = [];

/** Shared by the scripts of a partition: the running one, and those that have paused. */
export class ScriptRunners {
  readonly #options: ScriptRunnerOptions;
  readonly #entries: CommandLookup;
  #free: ScriptRunner | null = null;

  constructor(options: ScriptRunnerOptions) {
    this.#options = options;
    this.#entries = new CommandLookup(
      options.commandOf,
      options.nodeCommandOf ?? (() => undefined),
      (name) => options.calls?.counterOf(name) ?? null,
    );
  }

  run(view: View, database: Namespace, script: Script): Reply {
    const runner = this.#free ?? new ScriptRunner(this.#options, this.#entries);
    this.#free = null;
    try {
      return runner.run(view, database, script);
    } finally {
      // The runner of a paused script stays in use.
      if (!runner.isPaused) this.#free = runner;
    }
  }
}

class ScriptRunner implements ScriptRun, Steps, RunningScript {
  readonly #options: ScriptRunnerOptions;
  readonly #args = new Args(true);
  readonly #entries: CommandLookup;
  #request: View | null = null;
  #argv: readonly Buffer[] = NO_VALUES;
  #caller: ScriptCaller | null = null;
  #readKeys: ReadKeys | null = null;
  #absentKeys: AbsentKeys | null = null;
  #paused: PausedScript | null = null;
  #isSlow = false;
  #isKilled = false;
  #hasWritten = false;
  #startedMs = 0;
  /** The database's number, since the script may swap databases. */
  #database = 0;
  /** Log lines of the present run. */
  #lines: { readonly level: ScriptLogLevel; readonly message: string }[] = [];
  name = '';
  body: Uint8Array = Buffer.alloc(0);
  library: Library | null = null;
  keys: readonly Buffer[] = NO_VALUES;
  args: readonly Buffer[] = NO_VALUES;
  readOnly = false;
  isSpeculative = false;
  readonly isKilled = (): boolean => this.#isKilled || this.#request?.fetching?.countWork() === false;
  isPauseDue: (() => boolean) | null = null;
  readonly #mayPause = (): boolean => this.#request?.isPauseDue === true;
  readonly #tookPause = (script: PausedScript): void => {
    this.#paused = script;
  };

  constructor(options: ScriptRunnerOptions, entries: CommandLookup) {
    this.#options = options;
    this.#entries = entries;
  }

  #view(): View {
    return mustExist(this.#request, 'a script uses its view only while it runs');
  }

  run(view: View, database: Namespace, script: Script): Reply {
    const { argv, keyCount } = script;
    this.#argv = argv;
    this.name = script.name;
    this.body = script.body;
    this.library = script.library;
    this.keys = keyCount === 0 ? NO_VALUES : argv.slice(FIRST_KEY, FIRST_KEY + keyCount);
    this.args = argv.slice(FIRST_KEY + keyCount);
    this.#absentKeys = script.readOnly ? null : AbsentKeys.ofScript(this.args);
    this.readOnly = script.readOnly;
    this.isSpeculative = view.fetching?.isSpeculative === true;
    const { caller, reader } = script.client;
    this.#caller = caller;
    this.#readKeys = reader === null || this.isSpeculative ? null : new ReadKeys(reader);
    this.isPauseDue = view.mayPause ? this.#mayPause : null;
    this.#isKilled = false;
    this.#hasWritten = false;
    this.#database = view.databaseOf(database);
    this.#request = view;
    const outcome = this.#guarded(() => this.#options.host.run(this, this.#tookPause));
    if (outcome !== PAUSED) return outcome;
    this.#startedMs = this.#options.slow?.clock.monotonicMs() ?? 0;
    if (!this.isSpeculative) this.#options.paused?.add(this);
    view.script = this;
    throw new Unfinished(this);
  }

  /** Runs the script, or resumes it after a pause. */
  #guarded(step: () => Reply | typeof PAUSED): Reply | typeof PAUSED {
    let outcome: Reply | typeof PAUSED = null;
    try {
      outcome = step();
      if (outcome !== PAUSED && bulkBytes(outcome) > ANSWER_BYTES_MAX)
        this.#view().abort(answerTooLarge(ANSWER_BYTES_MAX));
      const reads = outcome === PAUSED ? null : (this.#readKeys?.reads ?? null);
      if (reads !== null) this.#view().publish(reads);
      // Other scripts run during a pause: what this one has called is counted now.
      if (outcome === PAUSED) this.#options.calls?.endRun(true);
      else this.#endRun(true);
      return outcome;
    } catch (thrown) {
      this.#endRun(!(thrown instanceof NotResident));
      throw thrown;
    } finally {
      if (outcome !== PAUSED) this.#end();
    }
  }

  #end(): void {
    if (this.#paused !== null) this.#options.paused?.delete(this);
    if (this.#request !== null) this.#request.script = null;
    this.#request = null;
    this.#paused = null;
    this.#readKeys = null;
    this.#absentKeys = null;
    if (this.#isSlow) this.#setSlow(false);
    if (this.#lines.length > 0) this.#lines = [];
    this.#argv = NO_VALUES;
    this.keys = NO_VALUES;
    this.args = NO_VALUES;
  }

  // -------------------------------------------------------------------------------------------------------------
  // A script that has paused

  get isPaused(): boolean {
    return this.#paused !== null;
  }

  next(): IteratorResult<undefined, Reply> {
    const paused = mustExist(this.#paused, 'the script has paused');
    const outcome = this.#view().fetching?.isSuspended === true ? PAUSED : this.#guarded(() => paused.goOn());
    this.#noticeSlow();
    return outcome === PAUSED ? { done: false, value: undefined } : { done: true, value: outcome };
  }

  return(reply: Reply): IteratorResult<undefined, Reply> {
    this.#paused?.abandon();
    this.#end();
    return { done: true, value: reply };
  }

  [Symbol.iterator](): this {
    return this;
  }

  get isSlow(): boolean {
    // The change is reported before anybody is refused because of it.
    this.#noticeSlow();
    return this.#isSlow;
  }

  #noticeSlow(): void {
    const { slow } = this.#options;
    if (slow === undefined || this.#isSlow || !this.isPaused) return;
    const limitMs = slow.limitMs();
    if (limitMs !== 0 && slow.clock.monotonicMs() - this.#startedMs > limitMs) this.#setSlow(true);
  }

  #setSlow(isSlow: boolean): void {
    this.#isSlow = isSlow;
    this.#options.slow?.changed?.();
  }

  get kind(): ScriptKind {
    return this.library === null ? 'SCRIPT' : 'FUNCTION';
  }

  /** Needed only for functions. */
  get argv(): readonly Buffer[] {
    const [first = NO_BYTES, ...rest] = this.#argv;
    return [writtenName(this.readOnly ? 'FCALL_RO' : 'FCALL', first), ...rest];
  }

  get busyReply(): ErrorReply {
    return this.library === null ? BUSY_SCRIPT : BUSY_FUNCTION;
  }

  /** Monotonic ms. */
  get startedMs(): number {
    return this.#startedMs;
  }

  /** As scriptKill in script.c of Redis 7.2. */
  kill(kind: ScriptKind): Reply {
    if (this.#hasWritten) return UNKILLABLE;
    if (kind !== this.kind) return this.busyReply;
    this.#isKilled = true;
    return OK;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Calls from the script

  /**
   * As scriptCall in script.c of Redis 7.2: unknown, arity, allowed at all, allowed to the user, allowed to write; then
   * the command.
   */
  call(argv: Buffer[], mode: CallMode, maySuspend: boolean): Reply | typeof SUSPENDED {
    const entry = this.#entries.find(argv);
    if (entry === undefined) return SCRIPT_UNKNOWN_COMMAND;
    if (this.isSpeculative) return this.#callSpeculatively(entry, argv, mode);
    const { calls } = this.#options;
    const refusal = refusalOf(entry, argv, mode, this.#caller) ?? this.#admitSize(entry, argv);
    if (refusal !== null) {
      entry.counter?.refused();
      return refusal;
    }
    if (calls === undefined) return this.#callOrSuspend(entry, argv, mode, maySuspend);
    const startedMs = calls.nowMs();
    let reply: Reply | typeof SUSPENDED | undefined;
    try {
      reply = this.#callOrSuspend(entry, argv, mode, maySuspend);
      return reply;
    } finally {
      if (reply !== SUSPENDED) {
        entry.counter?.ended(startedMs, reply === undefined || reply instanceof ErrorReply);
        if (calls.isWatched) calls.watched(entry.name, argv, this.#database);
      }
    }
  }

  #admitSize({ spec }: ScriptEntry, argv: readonly Buffer[]): ErrorReply | null {
    return spec === null || wireBytesOf(argv) < CHECKED_FROM_BYTES
      ? null
      : (this.#options.announceLarge?.(spec, argv) ?? null);
  }

  /** Neither counts the call, nor logs a denial, nor runs a command of the node. */
  #callSpeculatively(entry: ScriptEntry, argv: Buffer[], mode: CallMode): Reply {
    if (this.#caller?.may(entry.name, argv) === false) return SCRIPT_NOT_ALLOWED;
    return (
      refusalOf(entry, argv, mode, this.#caller) ??
      this.#admitSize(entry, argv) ??
      (entry.node === null ? this.#callEntry(entry, argv, mode) : null)
    );
  }

  #callOrSuspend(entry: ScriptEntry, argv: Buffer[], mode: CallMode, maySuspend: boolean): Reply | typeof SUSPENDED {
    const view = this.#view();
    const { fetching } = view;
    if (fetching === undefined) return this.#callEntry(entry, argv, mode);
    fetching.countWork();
    const { spec: command } = entry;
    const run = (): Reply => this.#callEntry(entry, argv, mode);
    if (!maySuspend || command === null) return run();
    const reply = runOrSuspend(view, { command, argv, database: this.#database }, run);
    if (reply !== undefined) return reply;
    if (!this.isPaused && (this.#options.paused?.size ?? 0) >= PAUSED_SCRIPTS_MAX) view.abort(TOO_MANY_PAUSED);
    return SUSPENDED;
  }

  #callEntry(entry: ScriptEntry, argv: Buffer[], mode: CallMode): Reply {
    const view = this.#view();
    const { protocol, mayWait, mayPause } = view;
    view.protocol = mode.protocol;
    view.mayWait = false;
    view.mayPause = false;
    try {
      if (entry.node !== null) return entry.node.run(view, argv);
      if (entry.spec === null) return this.#callOwn(entry.name, argv);
      if (isOfOtherClass(view, entry.spec, argv)) return CROSS_CLASS;
      if (lacksFeature(view, entry.spec.featureOf, argv)) return tooEarly(entry.spec.name);
      const refusal = entry.spec.refusalInScript?.(argv) ?? null;
      if (refusal !== null) return refusal;
      if (entry.spec.allKeys !== null) view.beforeAllKeys();
      view.countsLookups = entry.spec.countsLookups;
      if (entry.isWrite) return this.#callWrite(entry.spec, argv);
      this.#readKeys?.note(entry.spec, argv);
      return this.#runCommand(view, entry.spec, this.#limitedToRights(view, entry.spec, argv));
    } finally {
      view.protocol = protocol;
      view.mayWait = mayWait;
      view.mayPause = mayPause;
    }
  }

  #limitedToRights(view: View, spec: DataCommand, argv: Buffer[]): Buffer[] {
    const rights = this.#caller?.rights ?? null;
    return (rights && spec.limitedTo?.(rights, argv, view)) ?? argv;
  }

  #runCommand(view: View, spec: DataCommand, argv: Buffer[]): Reply {
    return runNotingAbsence(view, spec, this.#args.reset(argv, view.namespaceOf(this.#database)), this.#absentKeys);
  }

  /** A script must not get past a fence by catching its error, nor keep the writes that it made before. */
  failed(argv: Buffer[], error: ErrorReply): void {
    if (this.#entries.find(argv)?.spec?.isFence === true) this.#view().abort(error);
  }

  checkCommand(argv: Buffer[]): boolean | undefined {
    const entry = this.#entries.find(argv);
    return entry === undefined ? undefined : (this.#caller?.may(entry.name, argv) ?? true);
  }

  log(level: ScriptLogLevel, message: string): void {
    if (!this.isSpeculative && this.#lines.length < LOG_LINES_MAX) this.#lines.push({ level, message });
  }

  /** Drops log lines and calls of a run that is evaluated again, since it repeats them. */
  #endRun(isKept: boolean): void {
    this.#options.calls?.endRun(isKept);
    if (isKept) for (const { level, message } of this.#lines) this.#options.log?.(level, message);
  }

  randomSeed(): number {
    return this.#view().random.u32();
  }

  /** A command that replies with an error has changed nothing. */
  #callWrite(spec: DataCommand, argv: Buffer[]): Reply {
    const view = this.#view();
    if (this.#hasWritten || (view.dataLimit?.isFull === true && this.#allowsOom())) mustHaveHeadroomToGoOn(view, spec);
    else mustHaveHeadroom(view, spec);
    this.#hasWritten = true;
    const savepoint = view.savepoint();
    try {
      const reply = this.#runCommand(view, spec, argv);
      if (reply instanceof ErrorReply) view.rollback(savepoint);
      return reply;
    } catch (error) {
      if (error instanceof ReplyError) view.rollback(savepoint);
      throw error;
    }
  }

  #allowsOom(): boolean {
    const flags = this.library?.functions.find(({ name }) => name === this.name)?.flags ?? declaredFlags(this.body);
    return flags?.includes('allow-oom') === true;
  }

  /** Commands of the session that make sense within a script; SELECT is the last of them. */
  #callOwn(name: string, argv: Buffer[]): Reply {
    switch (name) {
      case 'PING':
        return argv.length > 2 ? wrongArity(name) : (argv[1] ?? PONG);
      case 'ECHO':
        return argv[1] as Buffer;
      case 'TIME': {
        const { wallMs } = this.#view();
        return [`${Math.floor(wallMs / 1_000)}`, `${(wallMs % 1_000) * 1_000}`];
      }
      default: {
        const database = parseInt64(argv[1] as Buffer);
        if (database === undefined) return NOT_AN_INTEGER;
        if (this.#view().ephemeral !== undefined) return database === EPHEMERAL_DATABASE ? OK : CROSS_CLASS;
        if (database === EPHEMERAL_DATABASE) return CROSS_CLASS;
        if (typeof database !== 'number' || database < 0 || database >= DATABASE_COUNT) return DB_OUT_OF_RANGE;
        this.#database = database;
        return OK;
      }
    }
  }
}

function refusalOf(
  entry: ScriptEntry,
  argv: readonly Buffer[],
  { readOnly }: CallMode,
  caller: ScriptCaller | null,
): ErrorReply | null {
  if (!acceptsArguments(entry, argv)) return SCRIPT_WRONG_ARITY;
  if (entry.isForbidden) return SCRIPT_NOT_ALLOWED;
  const denied = caller === null ? null : caller.refusal(entry.name, argv);
  if (denied !== null) return denied;
  return readOnly && (entry.isWrite || entry.spec?.mayReplicate === true) ? SCRIPT_READ_ONLY : null;
}

const NO_BYTES = Buffer.alloc(0);
