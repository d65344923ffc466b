/**
 * Distinguishes the sub-commands of kahuna-cli from the server's commands, runs them, and maps their outcomes to exit
 * codes.
 */
import { type Command, CommanderError } from 'commander';
import { KahunaError, messageOf } from '../../base/errors.ts';
import { closestName } from '../../base/similar-names.ts';
import { LoginRefused, latin1, utf8 } from '../cli-connection.ts';
import { Failure, OUTCOME, OUTCOME_UNKNOWN } from '../cli-outcome.ts';
import { childOf, completeWords, flagsOf, hintFor, locate } from './command-tree.ts';
import { createOwner, ToolContext, type ToolHost } from './context.ts';
import { createProgram } from './program.ts';

/**
 * Names that Redis has too, with the number of arguments that its command needs. The server gets the line if that many
 * come before the first option of the sub-command.
 */
const SHARED_NAMES: ReadonlyMap<string, number> = new Map([
  ['slowlog', 1],
  ['watch', 1],
  ['restore', 3],
]);

/** Commands whose name alone means `list`. Commander's default command would also swallow misspelt names. */
const LISTS: ReadonlySet<string> = new Set(['nodes', 'partitions', 'locks', 'semaphores', 'sequences', 'holds']);

/** The last words of sub-commands that change nothing and read no keys, so that no transaction concerns them. */
const INSPECTING =
  /(^| )(sequences get|status|doctor|top|slowlog|explain|plan|list|info|token|floor|timestamp|completion)$/;

/** All words that it is given have one character per byte. */
export class SubCommands {
  readonly #host: ToolHost;
  readonly #create: typeof createProgram;
  readonly #owner = createOwner();
  /** For looking up only: each run has a program of its own, so that no option outlives its line. */
  readonly #tree: Command;

  constructor(host: ToolHost, create = createProgram) {
    this.#host = host;
    this.#create = create;
    this.#tree = this.#program();
  }

  get names(): string[] {
    return this.#tree.commands.map((one) => one.name());
  }

  /** For a name that the server could not be asked about. No command of Redis is this close to a sub-command. */
  resembling(name: string): string | undefined {
    return SHARED_NAMES.has(name.toLowerCase()) ? undefined : closestName(name, this.names, 1);
  }

  takes([name = '', ...args]: readonly string[]): boolean {
    if (isStatus(name)) return true;
    const command = childOf(this.#tree, name);
    if (command === undefined) return false;
    const needed = SHARED_NAMES.get(name);
    if (needed === undefined || args.length < needed) return true;
    // The first argument may be a key with any name. No ttl or payload looks like an option.
    const [first = '', ...others] = args.slice(0, needed);
    return flagsOf(command).includes(first.split('=', 1)[0] ?? '') || others.some((word) => word.startsWith('--'));
  }

  /** For a line that `takes` accepts. */
  onlyInspects([name = '', ...args]: readonly string[]): boolean {
    const { command, rest } = locate(this.#tree, withList(name, args));
    return rest[0] === '--help' || INSPECTING.test(pathOf(command));
  }

  /** Resolves with the exit code; never rejects. */
  async run(argv: readonly string[]): Promise<number> {
    const codeBefore = process.exitCode;
    process.exitCode = OUTCOME.done;
    try {
      await this.#program().parseAsync(spelledOut(argv), { from: 'user' });
      // An action may set the exit code instead of throwing.
      return process.exitCode;
    } catch (error) {
      if (error instanceof CommanderError) return error.exitCode === 0 ? OUTCOME.done : OUTCOME.usage;
      const isInterrupted = this.#host.signal().aborted;
      this.#host.output.warn(isInterrupted ? `interrupted; ${OUTCOME_UNKNOWN}` : messageOf(error));
      return outcomeOf(error);
    } finally {
      process.exitCode = codeBefore;
    }
  }

  overview(): string {
    const lines = this.#tree.commands.map(
      (one) => `  ${one.name().padEnd(12)} ${one.summary() || one.description()}\n`,
    );
    return `Sub-commands, in lower case; each has --help:\n${lines.join('')}`;
  }

  /** Null if the words are about a command of the server. */
  help(words: readonly string[]): string | null {
    return this.#isOwnName(words[0] ?? '') ? locate(this.#tree, words).command.helpInformation() : null;
  }

  /** Null if the words begin a command of the server. */
  hint(words: readonly string[]): string | null {
    const isOwn = this.#isOwnName(words[0] ?? '') || (words[1]?.startsWith('--') === true && this.takes(words));
    return isOwn ? hintFor(this.#tree, words) : null;
  }

  complete(words: readonly string[]): string[] {
    return completeWords(this.#tree, words);
  }

  #isOwnName(name: string): boolean {
    return childOf(this.#tree, name) !== undefined && !SHARED_NAMES.has(name);
  }

  #program(): Command {
    const context = new ToolContext(this.#host, this.#owner);
    const program = this.#create(context).hook('preAction', (_program, command) => {
      if (this.#host.options().output === 'json') command.setOptionValue('json', true);
      context.isJson = command.getOptionValue('json') === true;
      this.#host.expect?.(`${pathOf(command)} is still running`);
    });
    this.#configure(program);
    return program;
  }

  #configure(command: Command): void {
    const { output } = this.#host;
    // No -h for help: a user who types it means the host, and must not get exit code 0.
    command
      .helpOption('--help', 'show this text')
      .helpCommand(false)
      .exitOverride()
      .configureOutput({
        writeOut: (text) => output.print(latin1(text)),
        writeErr: (text) => output.warn(text.trimEnd()),
        outputError: (text, write) => {
          const isOfConnection = /unknown option '(-[hpanu]|--tls|--user)'/.test(text);
          write(
            `${text.replace(/^error: /, '').trimEnd()}${isOfConnection ? '; it stands before the sub-command' : ''}`,
          );
        },
      });
    for (const child of command.commands) this.#configure(child);
  }
}

/** Such as `backup create`. */
function pathOf(command: Command): string {
  return command.parent?.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();
}

/** Only `status` may be written in capitals. */
function isStatus(name: string): boolean {
  return name.toLowerCase() === 'status';
}

function spelledOut(argv: readonly string[]): string[] {
  if (argv.some((word) => latin1(utf8(word)) !== word)) {
    throw new Failure('usage', "sub-commands take UTF-8; for other bytes use the server's command");
  }
  const [name = '', ...args] = argv.map(utf8);
  return withList(name, args);
}

function withList(name: string, args: readonly string[]): string[] {
  const [first] = args;
  const isList = LISTS.has(name) && (first === undefined || (first.startsWith('-') && first !== '--help'));
  return [name.toLowerCase(), ...(isList ? ['list'] : []), ...args];
}

function outcomeOf(error: unknown): number {
  if (error instanceof Failure) return error.outcome;
  if (error instanceof LoginRefused) return OUTCOME.loginRefused;
  return error instanceof KahunaError && error.code === 'CONNECTION' ? OUTCOME.disconnected : OUTCOME.error;
}
