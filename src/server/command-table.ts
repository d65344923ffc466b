/**
 * All commands of the node, data and session, by name. (Hot path: `find` runs once per command. Requests with
 * the same name share its buffer, so it usually costs one comparison; else one map lookup, as any
 * spelling that was seen before is a key of the map.)
 *
 * Specs of data commands and of session commands may meet in one container: MEMORY USAGE is evaluated at a partition,
 * MEMORY DOCTOR here. A spec named 'MEMORY|USAGE' therefore joins the container 'MEMORY' wherever it was declared.
 */
import { assert } from '../base/assert.ts';
import { latin1Of } from '../base/latin1.ts';
import type { CommandSpec, DataCommand } from '../commands/framework/spec.ts';
import { CommandEntry, type CommandRunner, type OwnCommand } from './command-entry.ts';
import { SPELLINGS_MAX } from './limits.ts';

export class CommandTable {
  /** Entries by canonical upper-case name, in order of declaration; containers hold their subcommands. */
  readonly #byName = new Map<string, CommandEntry>();
  /** Entries by the spellings that clients used. At most SPELLINGS_MAX besides the canonical names. */
  readonly #bySpelling = new Map<string, CommandEntry>();
  /** The name that was found last, and its entry. Names of requests never change (resp/request-names.ts). */
  #lastName: Buffer | null = null;
  #lastEntry: CommandEntry | undefined = undefined;

  constructor(dataCommands: readonly DataCommand[], sessionCommands: readonly (OwnCommand | CommandSpec)[]) {
    for (const spec of sessionCommands) {
      for (const one of [spec, ...spec.subcommands]) this.#add(one, { data: null, session: runnerOf(one) });
    }
    const hidden = new Map(dataCommands.filter(({ origin }) => origin !== 'client').map((spec) => [spec.name, spec]));
    for (const spec of dataCommands) {
      if (spec.origin !== 'client') continue;
      const forUsers = hidden.get(`%${spec.name}`) ?? null;
      for (const one of [spec, ...spec.subcommands]) this.#add(one, { data: one, session: null, forUsers });
    }
    for (const [name, entry] of this.#byName) {
      this.#bySpelling.set(name, entry);
      this.#bySpelling.set(name.toLowerCase(), entry);
    }
  }

  /** Top-level commands, containers included. */
  get size(): number {
    return this.#byName.size;
  }

  /** Top-level entries. */
  entries(): IterableIterator<CommandEntry> {
    return this.#byName.values();
  }

  /** Every entry that can be called, subcommands included. */
  *all(): Generator<CommandEntry> {
    for (const entry of this.#byName.values()) {
      yield entry;
      if (entry.subcommands !== null) yield* entry.subcommands.values();
    }
  }

  /** The top-level command of this name in any case. */
  find(name: Buffer): CommandEntry | undefined {
    if (name === this.#lastName) return this.#lastEntry;
    const spelling = spellingOf(name);
    const entry = this.#bySpelling.get(spelling) ?? this.#findSlowly(spelling);
    this.#lastName = name;
    this.#lastEntry = entry;
    return entry;
  }

  /** The command or subcommand of a whole request; a container if the subcommand is missing or not known. */
  resolve(argv: readonly Buffer[]): CommandEntry | undefined {
    const [name, second] = argv;
    const entry = name === undefined ? undefined : this.find(name);
    if (entry === undefined || second === undefined) return entry;
    return entry.subcommands?.get(spellingOf(second).toUpperCase()) ?? entry;
  }

  /** Like `resolve`, but undefined if a container is asked for a subcommand that it does not have. */
  resolveWhole(argv: readonly Buffer[]): CommandEntry | undefined {
    const entry = this.resolve(argv);
    return entry !== undefined && entry.subcommands !== null && argv.length > 1 ? undefined : entry;
  }

  /** `fullName` as in COMMAND INFO: 'get', 'CLIENT|LIST', any case. */
  findByFullName(fullName: string): CommandEntry | undefined {
    const upper = fullName.toUpperCase();
    const bar = upper.indexOf('|');
    if (bar === -1) return this.#byName.get(upper);
    return this.#byName.get(upper.slice(0, bar))?.subcommands?.get(upper.slice(bar + 1));
  }

  #findSlowly(spelling: string): CommandEntry | undefined {
    const entry = this.#byName.get(spelling.toUpperCase());
    if (entry !== undefined && this.#bySpelling.size < SPELLINGS_MAX + 2 * this.#byName.size) {
      this.#bySpelling.set(spelling, entry);
    }
    return entry;
  }

  #add(spec: CommandSpec, runner: CommandRunner): void {
    const [first = '', second] = spec.name.split('|');
    const entries = second === undefined ? this.#byName : this.#byName.get(first)?.subcommands;
    const name = second ?? first;
    assert(entries?.has(name) === false, `the command ${spec.name} is declared twice, or before its container`);
    entries.set(name, new CommandEntry(spec, runner));
  }
}

function runnerOf(spec: OwnCommand | CommandSpec): OwnCommand | null {
  return 'run' in spec ? spec : null;
}

const NAME_BYTES_MAX = 64;

/** The text of a word that should name a command. It is empty if the word is too long for that. */
export function spellingOf(word: Buffer): string {
  return word.length > NAME_BYTES_MAX ? '' : latin1Of(word);
}
