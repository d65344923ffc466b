/**
 * Finds the command that a script names, and its rules for scripts. Hot path: `find`.
 */
import { latin1Of } from '../../base/latin1.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Arity, DataCommand } from '../framework/spec.ts';
import type { View } from '../framework/view.ts';

/** A command that describes the node or the cluster, and is answered without a connection: INFO. */
export interface NodeCommand {
  readonly arity: number;
  readonly hasSubcommands: boolean;
  /** Refused in scripts that must not write. */
  readonly isWrite: boolean;
  /** A ReplyError thrown is the answer. */
  readonly run: (view: View, argv: readonly Buffer[]) => Reply;
}

/** Counts the calls of one command by scripts. */
export interface CommandCounter {
  /** `startedMs`: monotonic ms. */
  ended(startedMs: number, isFailed: boolean): void;
  /** The call was refused: a wrong number of arguments, or a command that this script must not use. */
  refused(): void;
}

export interface ScriptEntry extends Arity {
  readonly name: string;
  /** Null if calls are not counted. */
  readonly counter: CommandCounter | null;
  /** Both are null for commands that scripts.ts handles itself, and for forbidden ones. */
  readonly spec: DataCommand | null;
  readonly node: NodeCommand | null;
  readonly hasSubcommands: boolean;
  readonly isWrite: boolean;
  readonly isForbidden: boolean;
}

/** Commands of the session that scripts may use, with their arity. */
const OWN_COMMANDS: Readonly<Record<string, number>> = {
  PING: -1,
  ECHO: 2,
  TIME: 1,
  SELECT: 2,
};

/**
 * Commands that need a connection, the node or the whole cluster: the leader that runs a script has none of these.
 * Redis forbids most of them too; it answers MEMORY, MIGRATE, SLOWLOG, LASTSAVE and LOLWUT.
 */
const FORBIDDEN_COMMANDS = [
  'ASKING',
  'AUTH',
  'BGREWRITEAOF',
  'BGSAVE',
  'CLUSTERSCAN',
  'DEBUG',
  'DISCARD',
  'EVAL',
  'EVALSHA',
  'EVALSHA_RO',
  'EVAL_RO',
  'EXEC',
  'FAILOVER',
  'FCALL',
  'FCALL_RO',
  'HELLO',
  'KAHUNA.ASOF',
  'KAHUNA.EXPLAIN',
  'KAHUNA.FORGET',
  'KAHUNA.ONCE',
  'KAHUNA.RANGE',
  'KAHUNA.TIME',
  'KAHUNA.WATCH',
  'LASTSAVE',
  'LOLWUT',
  'MIGRATE',
  'MONITOR',
  'MULTI',
  'PSUBSCRIBE',
  'PSYNC',
  'PUNSUBSCRIBE',
  'QUIT',
  'READONLY',
  'READWRITE',
  'REPLCONF',
  'REPLICAOF',
  'RESET',
  'ROLE',
  'SAVE',
  'SHUTDOWN',
  'SLAVEOF',
  'SSUBSCRIBE',
  'SUBSCRIBE',
  'SUNSUBSCRIBE',
  'SYNC',
  'UNSUBSCRIBE',
  'UNWATCH',
  'WAITAOF',
  'WATCH',
];
/** Further forbidden commands, which need a subcommand. */
const FORBIDDEN_CONTAINERS = new Set([
  'ACL',
  'CLIENT',
  'CLUSTER',
  'COMMANDLOG',
  'CONFIG',
  'FUNCTION',
  'KAHUNA.BACKUP',
  'KAHUNA.CLUSTER',
  'KAHUNA.HOLD',
  'KAHUNA.TX',
  'LATENCY',
  'MEMORY',
  'MODULE',
  'SCRIPT',
  'SENTINEL',
  'SLOWLOG',
]);

/** Limit on the cached spellings of command names; scripts use only a few. */
const SPELLINGS_MAX = 2_000;

export class CommandLookup {
  readonly #commandOf: (name: string) => DataCommand | undefined;
  readonly #nodeCommandOf: (name: string) => NodeCommand | undefined;
  readonly #counterOf: (name: string) => CommandCounter | null;
  readonly #bySpelling = new Map<string, ScriptEntry>();
  /** Entries by full upper-case name. */
  readonly #byName = new Map<string, ScriptEntry>();

  constructor(
    commandOf: (name: string) => DataCommand | undefined,
    nodeCommandOf: (name: string) => NodeCommand | undefined,
    counterOf: (name: string) => CommandCounter | null,
  ) {
    this.#counterOf = counterOf;
    this.#commandOf = commandOf;
    this.#nodeCommandOf = nodeCommandOf;
  }

  find(argv: readonly Buffer[]): ScriptEntry | undefined {
    const spelling = latin1Of(argv[0] as Buffer);
    const entry = this.#bySpelling.get(spelling) ?? this.#findByName(spelling);
    if (entry === undefined || !(entry.hasSubcommands || entry.isForbidden) || argv.length < 2) return entry;
    const subcommand = this.#named(`${entry.name}|${(argv[1] as Buffer).toString('latin1').toUpperCase()}`);
    // A forbidden container may have a subcommand that needs only its key: MEMORY USAGE.
    return entry.hasSubcommands || (subcommand?.spec ?? null) !== null ? subcommand : entry;
  }

  #findByName(spelling: string): ScriptEntry | undefined {
    const entry = this.#named(spelling.toUpperCase());
    if (entry !== undefined && this.#bySpelling.size < SPELLINGS_MAX) this.#bySpelling.set(spelling, entry);
    return entry;
  }

  #named(name: string): ScriptEntry | undefined {
    const known = this.#byName.get(name);
    if (known !== undefined) return known;
    const rules = this.#rulesOf(name);
    if (rules === undefined) return undefined;
    const entry = { counter: this.#counterOf(name), ...rules };
    this.#byName.set(name, entry);
    return entry;
  }

  #rulesOf(name: string): Omit<ScriptEntry, 'counter'> | undefined {
    const spec = this.#commandOf(name);
    if (spec !== undefined) {
      const { arity, hasExtraWords, subcommands, flags } = spec;
      const [isWrite, isForbidden] = [flags.includes('write'), flags.includes('noscript')];
      return {
        name,
        arity,
        hasExtraWords,
        spec,
        node: null,
        hasSubcommands: subcommands.length > 0,
        isWrite,
        isForbidden,
      };
    }
    const rest = { name, hasExtraWords: null, spec: null, node: null, hasSubcommands: false, isWrite: false };
    const node = this.#nodeCommandOf(name);
    if (node !== undefined) {
      const { arity, hasSubcommands, isWrite } = node;
      return { ...rest, arity, node, hasSubcommands, isWrite, isForbidden: false };
    }
    const arity = Object.hasOwn(OWN_COMMANDS, name) ? OWN_COMMANDS[name] : undefined;
    if (arity !== undefined) return { ...rest, arity, isForbidden: false };
    if (FORBIDDEN_CONTAINERS.has(name)) return { ...rest, arity: -2, isForbidden: true };
    return FORBIDDEN_COMMANDS.includes(name) ? { ...rest, arity: -1, isForbidden: true } : undefined;
  }
}
