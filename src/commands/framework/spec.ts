/** The spec of a command. Dispatch, arity, key positions, ACL, COMMAND * and the documentation follow from it. */
import type { Random } from '../../base/platform.ts';
import type { Schema } from '../../base/schema.ts';
import type { ErrorReply, Reply } from '../../resp/reply.ts';
import type { LockKind } from '../../values/locks/grant.ts';
import type { Namespace } from '../../values/value.ts';
import type { Args } from './args.ts';
import type { FeatureOf } from './features.ts';
import type { KeyUse, KeyUses } from './key-uses.ts';
import type { LimitedTo } from './script-caller.ts';
import type { View } from './view.ts';

export type CommandGroup =
  | 'string'
  | 'bitmap'
  | 'generic'
  | 'transactions'
  | 'connection'
  | 'server'
  | 'scripting'
  | 'cluster'
  | 'sentinel'
  | 'list'
  | 'set'
  | 'sorted-set'
  | 'hash'
  | 'stream'
  | 'hyperloglog'
  | 'geo'
  | 'pubsub'
  | 'kahuna';

/** Redis's command flags, by their names and in their order in COMMAND INFO (server.c addReplyFlagsForCommand). */
export const COMMAND_FLAGS = [
  'write',
  'readonly',
  'denyoom',
  'admin',
  'pubsub',
  'noscript',
  'blocking',
  'loading',
  'stale',
  'skip_monitor',
  'skip_slowlog',
  'asking',
  'fast',
  'no_auth',
  'no_mandatory_keys',
  'no_multi',
  'movablekeys',
  'allow_busy',
] as const;

export type CommandFlag = (typeof COMMAND_FLAGS)[number];

/** The argument grammar, as COMMAND DOCS reports it. */
export interface ArgSpec {
  readonly name: string;
  readonly type: 'string' | 'integer' | 'double' | 'key' | 'pattern' | 'unix-time' | 'pure-token' | 'oneof' | 'block';
  readonly token?: string;
  readonly optional?: boolean;
  readonly multiple?: boolean;
  /** Arguments of a `oneof` or `block`. */
  readonly args?: readonly ArgSpec[];
}

/** Key positions as in COMMAND INFO: `first` 0 means none, `last` may count from the end (-1), `step` ≥ 1. */
export interface KeyPositions {
  readonly first: number;
  readonly last: number;
  readonly step: number;
}

export interface HiddenKeys {
  readonly notes: string;
  readonly use: KeyUse;
}

export interface KeyWords {
  readonly words: readonly string[];
  readonly from: number;
  /** All arguments after the keyword are keys. Such a command needs `keysOf`, since a key may equal the keyword. */
  readonly takesRest?: true;
}

/** What a command does with a lease. The kind `key` is that of KAHUNA.SET … KEEPALIVE, whose lease has no owner. */
export interface LeaseUse {
  readonly verb: 'ACQUIRE' | 'MACQUIRE' | 'SET' | 'EXTEND' | 'RELEASE';
  readonly kind: LockKind;
}

/**
 * Code that treats some commands differently tests a field that states the reason, never the name or the command group.
 */
export interface CommandSpec {
  /** Upper case; a subcommand is 'CLIENT|LIST'. */
  readonly name: string;
  readonly group: CommandGroup;
  readonly since: string;
  readonly summary: string;
  readonly complexity: string;
  readonly flags: readonly CommandFlag[];
  /** Number of arguments with the name; negative = at least. */
  readonly arity: number;
  /**
   * Detects words that the arity permits but that count as a wrong number of arguments, and therefore fail a whole
   * MULTI.
   */
  readonly hasExtraWords: ((argv: readonly Buffer[]) => boolean) | null;
  /** The namespace of its keys; null for the selected database. */
  readonly namespace: Namespace | null;
  readonly keys: KeyPositions;
  /**
   * Returns the indices of the keys in argv, for commands without fixed positions (numkeys …). Throws ReplyError if
   * argv is malformed.
   */
  readonly keysOf: ((argv: readonly Uint8Array[]) => readonly number[]) | null;
  /**
   * The index of `numkeys` in argv, and the number of words for each key after it; null if there is no such argument.
   */
  readonly keyCount: { readonly at: number; readonly step: number } | null;
  /**
   * Keywords that may each be followed by another key, and the first index in argv at which they count; null if there
   * are none.
   */
  readonly keyWords: KeyWords | null;
  readonly keyUses: KeyUses;
  /** For `variable_flags`: how this request uses its keys; null if the uses do not vary. */
  readonly keyUseOf: ((argv: readonly Uint8Array[]) => KeyUse) | null;
  /** A remark of Redis's COMMAND INFO on `keyUses`. */
  readonly keyNotes: string | null;
  /**
   * Uses of keys that can be determined only from the whole request or from the value of another key, with Redis's
   * notes.
   */
  readonly hiddenKeys: readonly HiddenKeys[];
  /**
   * The time that a request may wait, read from its arguments, in ms: 0 = it does not wait, or the arguments are wrong;
   * Infinity = indefinitely. The client's node adds this time to the deadline, and lets later requests wait too. Null
   * if the command never waits.
   */
  readonly waitMsOf: ((argv: readonly Buffer[]) => number) | null;
  /**
   * For commands that pop from the first non-empty key: returns the same request for only the key at this index. Null
   * for all other commands.
   */
  readonly aboutOne: ((argv: readonly Buffer[], at: number) => readonly Buffer[]) | null;
  /** Redis may replicate it although it lacks the flag `write`, so CLIENT PAUSE WRITE and read-only scripts stop it. */
  readonly mayReplicate: boolean;
  /** The audit log records its requests. */
  readonly isAudited: boolean;
  /** It reads the keys with a prefix, and the user needs the right to all of them. True: it follows PREFIX. */
  readonly readsPrefix: boolean | ((argv: readonly Buffer[]) => { readonly at: number; readonly prefix: string });
  /** Which arguments besides keys are values, which may be much longer than names (request-size.ts). */
  readonly valueArguments: 'all' | 'last' | 'none' | 'by grammar';
  /** Null unless the command takes, extends or releases a lease. */
  readonly lease: LeaseUse | null;
  /** ACL categories without '@', derived from flags and command group, plus extras. */
  readonly categories: readonly string[];
  readonly args: readonly ArgSpec[];
  readonly subcommands: readonly CommandSpec[];
}

/**
 * How to split a command that treats each of its keys independently, so that each key is evaluated in its own
 * partition.
 */
export interface PerKey {
  /** A request for each key, in their order. None of them waits. */
  readonly requests: (view: View, args: Args) => readonly (readonly Buffer[])[];
  /** Combines the replies to those requests into the command's reply. */
  readonly join: (view: View, args: Args, replies: readonly Reply[]) => Reply;
}

/** How several partitions answer a command that reads or changes keys without naming them. */
export type AllKeys =
  /** Each partition answers, and `join` combines the replies. */
  | { readonly kind: 'joined'; readonly join: (replies: readonly Reply[], random: Random) => Reply }
  /**
   * The partition that the cursor points into answers, and then the next ones until the page is full. The options after
   * the cursor are pairs, and one may be COUNT. `isPerMaster`: a client of Redis Cluster sends the command to each
   * master, and expects only the keys of that master.
   */
  | { readonly kind: 'paged'; readonly cursorAt: number; readonly isPerMaster?: true }
  /** All partitions change in one transaction. */
  | { readonly kind: 'changed' };

/**
 * Carries out a valid request that takes elements from the key at index `at`, and perhaps gives them to another key, by
 * requests with one key each. No collection then has to leave its partition.
 */
export type ByKey = (
  argv: readonly Buffer[],
  call: (name: string, argv: readonly Buffer[]) => Reply,
  at: number,
) => Reply;

/**
 * The sender of a command's requests: a client; a node that passes on a script of its client with that client's rights
 * (`%EVAL`, `%FCALL`); or a node for itself.
 */
export type CommandOrigin = 'client' | 'node for client' | 'node';

/** A command that is evaluated at the leader of a partition, over a view. `run` is synchronous. */
export interface DataCommand extends CommandSpec {
  readonly run: (view: View, args: Args) => Reply;
  /** The layout of the only argument of a step that nodes send each other; null for other commands. */
  readonly request: Schema<unknown> | null;
  /** Strings as text or numbers, keys of any type, or the elements of collections; null for anything else. */
  readonly worksOn: 'strings' | 'keys' | 'collections' | null;
  /** What lock libraries use the command for, outside scripts. */
  readonly libraryLockUse: 'acquire' | 'renew' | 'release' | null;
  /** Set if its reply may contain names or values of keys that the user has no right to read. */
  readonly limitedTo: LimitedTo | null;
  /** If it is refused for any reason, the transaction or script that contains it has no effect. */
  readonly isFence: boolean;
  /** The deletion of a key ends a wait for that key. */
  readonly wakesOnDeletion: boolean;
  /** Null if the command needs its keys together. */
  readonly perKey: PerKey | null;
  /** Null if the command names its keys. Otherwise a transaction that contains it involves all partitions. */
  readonly allKeys: AllKeys | null;
  /** What the first argument is, if the command runs Lua. */
  readonly script: 'body' | 'digest' | 'function' | null;
  /**
   * For a command that reads keys which only the values of another key name: the error for a user who may not read all
   * keys, or null if this request names no such keys.
   */
  readonly patternDenial: ((argv: readonly Buffer[]) => ErrorReply | null) | null;
  /** Null if the command needs the elements of several keys together. */
  readonly byKey: ByKey | null;
  /**
   * True if a cross-partition transaction may have the request evaluated in the partition of its large collections:
   * it uses their elements, and no keys that it does not name.
   */
  readonly runsAtElements: (argv: readonly Buffer[]) => boolean;
  /** The command's look-ups of keys count as hits and misses in INFO. */
  readonly countsLookups: boolean;
  /**
   * The run time of a request of at least this many words depends on its arguments or on the values of keys: the leader
   * reads the clock after it.
   */
  readonly mayRunLongFrom: number;
  /**
   * A read that is short unless it takes steps (steps.ts). The leader tries to answer it within the call, and turns it
   * into a job at its first pause.
   */
  readonly isQuickRead: boolean;
  /**
   * If it pauses (steps.ts), the leader may evaluate it on a snapshot of the keys that it names, while other requests
   * continue. True for the commands on collections that never wait.
   */
  readonly mayDetach: boolean;
  /** Its longest argument becomes the value of the key before it, so the leader may stage that argument. */
  readonly storesArgument: boolean;
  /** Follows from the name, which starts with % unless clients call the command. */
  readonly origin: CommandOrigin;
  /** A step of a cross-partition transaction, whose name starts with %TX. Steps have their own rules for waiting. */
  readonly isStep: boolean;
  /** True if `flags` holds 'readonly': hot paths do not search the list. */
  readonly isReadonly: boolean;
  /** True if `flags` holds 'blocking'. */
  readonly mayBlock: boolean;
  /**
   * A request of at least this many words sets or returns a time: the leader reads the clock after the request has
   * arrived. For others it may use the time that it read last.
   */
  readonly tellsTimeFrom: number;
  /**
   * For locks and sequences, which ignore SELECT: whether a request names the ephemeral class. Null for other commands.
   */
  readonly asksEphemeral: ((argv: readonly Buffer[]) => boolean) | null;
  /** Null unless the command runs a script or a function. */
  readonly scriptRequests: ScriptRequests | null;
  /** Null if every cluster version knows all requests of the command. */
  readonly featureOf: FeatureOf | null;
  /** For a command with options that scripts may not use: the error of a request that has one, or else null. */
  readonly refusalInScript: ((argv: readonly Buffer[]) => ErrorReply | null) | null;
  readonly subcommands: readonly DataCommand[];
}

/** What a request says about its script, without running it. */
export interface ScriptRequests {
  /** The flags that the script declares. Null if it is unknown, or has no line `#!lua`. */
  flagsOf(argv: readonly Buffer[]): readonly string[] | null;
  /** The reader that tracks the script's reads (scripts/read-keys.ts); null if there is none. */
  readerOf(argv: readonly Buffer[]): string | null;
  /** True only if that is proven (scripting/key-analysis.ts). */
  usesOnlyDeclaredKeys(argv: readonly Buffer[]): boolean;
}

/** The fields that a spec states; the rest of CommandSpec follows from them. */
export interface CommandDefinition {
  readonly name: string;
  readonly group: CommandGroup;
  readonly since: string;
  readonly summary: string;
  readonly complexity: string;
  readonly flags: readonly CommandFlag[];
  readonly args: readonly ArgSpec[];
  /** Needed only if it cannot be derived from the grammar. */
  readonly arity?: number;
  readonly hasExtraWords?: (argv: readonly Buffer[]) => boolean;
  /** Needed only if it cannot be derived from the grammar. */
  readonly keys?: KeyPositions;
  readonly keysOf?: (argv: readonly Uint8Array[]) => readonly number[];
  readonly keyWords?: KeyWords;
  /** Only if they differ from the usual uses of a read or a write. */
  readonly keyUses?: KeyUses;
  readonly keyUseOf?: (argv: readonly Uint8Array[]) => KeyUse;
  readonly keyNotes?: string;
  readonly hiddenKeys?: readonly HiddenKeys[];
  /** Only for commands that may wait. */
  readonly waitMsOf?: (argv: readonly Buffer[]) => number;
  /** 'one key': the words of the other keys are left out, and `numkeys` is 1. */
  readonly aboutOne?: 'one key' | ((argv: readonly Buffer[], at: number) => readonly Buffer[]);
  /**
   * Only for exceptions: commands with the flag `admin` are audited, unless monitoring tools send them every few
   * seconds. Others are audited if they concern all clients.
   */
  readonly isAudited?: boolean;
  readonly namespace?: Namespace;
  readonly valueArguments?: CommandSpec['valueArguments'];
  readonly lease?: LeaseUse;
  readonly readsPrefix?: CommandSpec['readsPrefix'];
  readonly mayReplicate?: true;
  /** Categories besides those of flags and command group. */
  readonly categories?: readonly string[];
  /** Instead of the command group's own category; Redis leaves some commands without one. */
  readonly groupCategory?: string | null;
}

export type Arity = Pick<CommandSpec, 'arity' | 'hasExtraWords'>;

/** False if the request has a wrong number of arguments. Hot path: runs for each request. */
export function acceptsArguments({ arity, hasExtraWords }: Arity, argv: readonly Buffer[]): boolean {
  if (arity >= 0) return argv.length === arity;
  return argv.length >= -arity && hasExtraWords?.(argv) !== true;
}

/** What each command of a family has of its own; the function that defines the family supplies the rest. */
export type Heading = Pick<CommandDefinition, 'name' | 'since' | 'summary'>;
