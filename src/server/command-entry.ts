/**
 * One command of the table: its spec, its statistics, and the properties that the dispatcher tests, as bits.
 */
import type { FeatureOf } from '../commands/framework/features.ts';
import type { CommandFlag, CommandSpec, DataCommand } from '../commands/framework/spec.ts';
import { CommandStats } from './observe/stats.ts';

/** The properties of a spec that the hot path tests. */
export const ENTRY = {
  write: 1,
  noAuth: 2,
  noMulti: 4,
  loading: 8,
  /** Not shown by MONITOR: flagged skip_monitor or admin (server.c call()). */
  unmonitored: 16,
  blocking: 64,
  /** May write without the flag `write`: scripts. CLIENT PAUSE WRITE stops these besides writes. */
  mayWrite: 128,
  immediateInMulti: 256,
  scriptBody: 512,
  scriptDigest: 1024,
  afterEarlier: 2048,
  /** Its reply may be long: it reads, or is a script or an EXEC. */
  longReply: 4096,
  /** Runs when the session's earlier data commands are answered. */
  publishing: 8192,
  /** A short read, which may be answered at once. */
  quickRead: 16384,
  /** CLIENT TRACKING remembers its keys: it only reads, or is a script, whose answer names them. */
  tracked: 32768,
  functionCall: 65536,
  audited: 131072,
  /** EXEC. */
  exec: 262144,
  /** KAHUNA.ONCE. The dispatcher uses this bit as a gate, so it is disjoint from all gates. */
  wraps: 524288,
  /** Some of its requests need a feature of a cluster version. A gate for those that lack it, like `wraps`. */
  versioned: 1048576,
  /** Takes, extends or releases a lease. A gate for requests with KEEPALIVE, like `wraps`. */
  lease: 2097152,
} as const;

export type TransactionKind = 'MULTI' | 'KAHUNA.TX';

/** A command that the client's node runs. Its function is known to session-command.ts, since it takes a session. */
export interface OwnCommand extends CommandSpec {
  /** Indices in argv that hold secrets: never shown by MONITOR, SLOWLOG or the log. */
  readonly secretsOf?: (argv: readonly Buffer[]) => readonly number[];
  /** Decides instead of `secretsOf` whether the audit log shows the word at this index. */
  readonly isShownInAudit?: (words: readonly string[], at: number) => boolean;
  /** The user and password that a request names; null if none. */
  readonly credentialsOf?: (argv: readonly Buffer[]) => readonly [user: Buffer, password: Buffer] | null;
  /**
   * Runs at once inside MULTI instead of being queued: EXEC, DISCARD, MULTI, WATCH, QUIT, RESET (server.c
   * processCommand).
   */
  readonly isImmediateInMulti?: boolean;
  /** Has the effect of the flag `no_multi`, for a command to which Redis does not give it. */
  readonly isRefusedInMulti?: boolean;
  /** Runs only when all earlier requests of the session are answered, since its reply depends on them (WAIT). */
  readonly isAfterEarlier?: boolean;
  /** Publishes a message: it counts as a write, and leaves after the session's earlier changes. */
  readonly isPublishing?: boolean;
  /** The arguments for which the user needs the right to a channel. */
  readonly channels?: 'first' | 'all' | 'patterns';
  /** A client with subscriptions may send it in RESP2. */
  readonly runsWhileSubscribed?: boolean;
  /** The transaction that the command begins or ends, and whether that end applies the transaction. */
  readonly begins?: TransactionKind;
  readonly ends?: TransactionKind;
  readonly commits?: boolean;
  /** Controls a MULTI or its watched keys, and so has no meaning inside KAHUNA.TX. */
  readonly controlsMulti?: boolean;
  /** May change the protocol of the replies that follow. */
  readonly switchesProtocol?: boolean;
  /** Stores its last argument as a script, which a later command of the same MULTI may call. */
  readonly loadsScript?: boolean;
  /** Decides whether the reads of the next command are tracked. */
  readonly setsCaching?: boolean;
  /** Does not count as the next command after CLIENT CACHING. */
  readonly keepsCaching?: boolean;
  /** Its client is taken for an operator, whose connection stays open while the node drains. */
  readonly isByOperator?: boolean;
  /** Refused after KAHUNA.ASOF, because it prepares a write. */
  readonly needsPresent?: boolean;
  /** The database that a request selects; undefined if the request is malformed. */
  readonly databaseOf?: (argv: readonly Buffer[]) => number | undefined;
  /** The command checks the number of its arguments against a limit of its own, instead of SESSION_ARGUMENTS_MAX. */
  readonly hasOwnLimit?: boolean;
  /** As for a data command. */
  readonly featureOf?: FeatureOf;
  /** Its last arguments are another command (wrapped-command.ts). */
  readonly wraps?: boolean;
  /** Its duration says nothing about the node's speed: it waits for other nodes, or does long work by design. */
  readonly takesLong?: 'waiting' | 'working';
}

export interface CommandRunner {
  readonly data: DataCommand | null;
  readonly session: OwnCommand | null;
  readonly forUsers?: DataCommand | null;
}

/** One command or subcommand as it is dispatched. */
export class CommandEntry {
  readonly spec: CommandSpec;
  /** The name as Redis shows it: 'get', 'client|list'. */
  readonly fullName: string;
  /** Set if a partition's leader evaluates it. */
  readonly data: DataCommand | null;
  /** Set if this node runs it. Both are null in a pure container. */
  readonly session: OwnCommand | null;
  /** For scripts: the spec that runs them with the rights of a user (access/script-callers.ts). */
  readonly forUsers: DataCommand | null;
  readonly bits: number;
  /** Copies from the spec, because specs have several shapes and the dispatcher should see only one. */
  readonly arity: number;
  readonly hasExtraWords: CommandSpec['hasExtraWords'];
  readonly stats = new CommandStats();
  /** Subcommands by upper-case name; null if there are none. */
  readonly subcommands: Map<string, CommandEntry> | null;

  constructor(spec: CommandSpec, runner: CommandRunner) {
    this.spec = spec;
    this.fullName = spec.name.toLowerCase();
    this.data = runner.data;
    this.session = runner.session;
    this.forUsers = runner.forUsers ?? null;
    this.bits = bitsOf(spec, runner);
    this.arity = spec.arity;
    this.hasExtraWords = spec.hasExtraWords;
    this.subcommands = spec.subcommands.length > 0 ? new Map() : null;
  }

  /** True if its duration says nothing about the node's speed. */
  get mayTakeLong(): boolean {
    return (
      (this.bits & ENTRY.blocking) !== 0 ||
      this.spec.flags.includes('blocking') ||
      this.session?.takesLong !== undefined
    );
  }

  /** True if it writes, or is a script that might. */
  get mayWrite(): boolean {
    return (this.bits & (ENTRY.write | ENTRY.mayWrite)) !== 0;
  }
}

/** Scripts and functions: the catalogues must know them before they are sent to a leader. */
export const ANY_SCRIPT = ENTRY.scriptBody | ENTRY.scriptDigest | ENTRY.functionCall;

const FLAG_BITS: Partial<Record<CommandFlag, number>> = {
  write: ENTRY.write,
  no_auth: ENTRY.noAuth,
  no_multi: ENTRY.noMulti,
  loading: ENTRY.loading,
  skip_monitor: ENTRY.unmonitored,
  admin: ENTRY.unmonitored,
};

const SCRIPT_BITS = { body: ENTRY.scriptBody, digest: ENTRY.scriptDigest, function: ENTRY.functionCall } as const;

function bitsOfData({ script, isReadonly, isQuickRead }: DataCommand): number {
  if (script !== null) return SCRIPT_BITS[script] | ENTRY.tracked | (isReadonly ? 0 : ENTRY.mayWrite);
  if (!isReadonly) return 0;
  return isQuickRead ? ENTRY.tracked | ENTRY.quickRead : ENTRY.tracked;
}

function bitsOf(spec: CommandSpec, { data, session }: CommandRunner): number {
  let bits = data === null ? 0 : bitsOfData(data);
  for (const flag of spec.flags) bits |= FLAG_BITS[flag] ?? 0;
  // Redis flags scripts skip_monitor, because other code shows them, before the commands that they call (eval.c).
  if (data !== null && data.script !== null) bits &= ~ENTRY.unmonitored;
  if (((data ?? session)?.featureOf ?? null) !== null) bits |= ENTRY.versioned;
  if (spec.lease !== null) bits |= ENTRY.lease;
  if (spec.isAudited) bits |= ENTRY.audited;
  if (spec.waitMsOf !== null) bits |= ENTRY.blocking;
  if ((bits & ENTRY.write) === 0) bits |= ENTRY.longReply;
  if (session?.isImmediateInMulti === true) bits |= ENTRY.immediateInMulti;
  if (session?.isRefusedInMulti === true) bits |= ENTRY.noMulti;
  if (session?.isAfterEarlier === true) bits |= ENTRY.afterEarlier;
  if (session?.isPublishing === true) bits |= ENTRY.publishing | ENTRY.mayWrite;
  if (session?.commits === true && session.ends === 'MULTI') bits |= ENTRY.exec;
  if (session?.wraps === true) bits |= ENTRY.wraps;
  return bits;
}
