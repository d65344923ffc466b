/** Runs commands one after the other, on a connection that is opened when needed, and returns the outcome of each. */
import { messageOf } from '../base/errors.ts';
import type { CommandClient } from '../node/command-client.ts';
import { ErrorReply, type Reply } from '../resp/reply.ts';
import { connectCli, LoginRefused, latin1, utf8 } from './cli-connection.ts';
import { CommandDocs } from './cli-docs.ts';
import { formatForPeople, formatJson, formatRaw } from './cli-format.ts';
import { CLI_HELP, type CliOptions } from './cli-options.ts';
import { OUTCOME, type Output } from './cli-outcome.ts';
import { ConnectionState } from './cli-state.ts';
import { SubCommands } from './tools/sub-commands.ts';

/** Commands that send replies until the connection ends. */
const ENDLESS: ReadonlySet<string> = new Set(['MONITOR', 'SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE']);

export class CommandRunner {
  readonly subCommands: SubCommands;
  #options: CliOptions;
  readonly #output: Output;
  readonly #show: (reply: Reply, argv?: readonly string[]) => string;
  readonly #state: ConnectionState;
  #connection: CommandClient | null = null;
  #docs: Promise<CommandDocs> | null = null;
  /** Ends the sub-command that is running. */
  #interruption = new AbortController();
  /** Called when the connection ends; null while a command waits for its reply, which then fails. */
  #onEnd: (() => void) | null = null;

  constructor(options: CliOptions, output: Output) {
    this.#options = options;
    this.#output = output;
    this.#state = new ConnectionState(options.database);
    this.subCommands = new SubCommands({
      output,
      options: () => ({ ...this.#options, database: this.#state.database }),
      signal: () => this.#interruption.signal,
      connection: () => this.#connect(),
    });
    const isRaw = options.output === 'raw' || (options.output === 'auto' && !process.stdout.isTTY);
    if (options.output === 'json') this.#show = formatJson;
    else this.#show = isRaw ? formatRaw : formatForPeople;
  }

  get prompt(): string {
    const { host, port } = this.#options;
    return this.isConnected ? this.#state.prompt(`${host}:${port}`) : 'not connected> ';
  }

  get isConnected(): boolean {
    return this.#connection?.isClosed === false;
  }

  /** The server has closed the connection, which also ended any open transaction. */
  get isLost(): boolean {
    return this.#connection?.isClosed === true;
  }

  /** Opens the connection if there is none. */
  async connect(): Promise<number> {
    try {
      await this.#connect();
      return OUTCOME.done;
    } catch (error) {
      this.#output.warn(messageOf(error));
      return error instanceof LoginRefused ? OUTCOME.loginRefused : OUTCOME.disconnected;
    }
  }

  /** `argv` has one character per byte. */
  async run(argv: readonly string[]): Promise<number> {
    const name = (argv[0] ?? '').toUpperCase();
    if (name === 'HELP') return this.#help(argv.slice(1));
    if (this.subCommands.takes(argv, this.#state)) return this.#runSubCommand(argv);
    const connected = await this.connect();
    const connection = this.#connection;
    if (connected !== OUTCOME.done || connection === null) return connected;
    this.#onEnd = null;
    try {
      const reply = await connection.call(argv);
      this.#state.answered(argv, reply);
      if (name === 'AUTH' && !(reply instanceof ErrorReply)) this.#rememberLogin(argv.slice(1));
      this.#output.print(this.#show(reply, argv));
      if (reply instanceof ErrorReply) return OUTCOME.error;
      return ENDLESS.has(name) ? await this.#untilEnd(connection) : OUTCOME.done;
    } catch (error) {
      if (!connection.isClosed) {
        this.#output.warn(messageOf(error));
        return OUTCOME.error;
      }
      // A server that shuts down closes the connection instead of replying.
      if (name === 'SHUTDOWN') {
        this.close();
        return OUTCOME.done;
      }
      const isEndedHere = this.#connection !== connection;
      this.#output.warn(isEndedHere ? 'interrupted; the command may have been carried out' : messageOf(error));
      return OUTCOME.disconnected;
    } finally {
      this.#onEnd = this.#ended;
    }
  }

  /** The server's command documentation; read over a separate connection, since this one may be inside MULTI. */
  docs(): Promise<CommandDocs> {
    this.#docs ??= this.#readDocs().catch((error: unknown) => {
      this.#docs = null;
      throw error;
    });
    return this.#docs;
  }

  /** Closes the connection, which also ends a command that waits for its reply. */
  close(): void {
    this.#interruption.abort();
    const connection = this.#connection;
    this.#connection = null;
    this.#state.disconnected();
    connection?.close();
  }

  async #runSubCommand(argv: readonly string[]): Promise<number> {
    this.#interruption = new AbortController();
    this.#onEnd = null;
    const code = await this.subCommands.run(argv);
    this.#onEnd = this.#ended;
    return code;
  }

  async #connect(): Promise<CommandClient> {
    if (this.#connection?.isClosed === false) return this.#connection;
    this.#state.disconnected();
    this.#connection = await connectCli(this.#options, {
      database: this.#state.database,
      onUnsolicited: (reply) => {
        // The code that handles the previous reply continues in a microtask; print after it.
        queueMicrotask(() => {
          this.#output.print(this.#show(reply));
        });
      },
      onClose: () => {
        this.#onEnd?.();
      },
    });
    this.#onEnd = this.#ended;
    return this.#connection;
  }

  readonly #ended = (): void => {
    // If it is null, this program has closed the connection.
    if (this.#connection !== null) {
      this.#output.lost?.(
        `the server closed the connection${this.#state.isInTransaction ? ', and so its transaction' : ''}`,
      );
    }
  };

  /** Keeps the login for the next connection. */
  #rememberLogin(words: readonly string[]): void {
    const [password = '', user = 'default'] = words.map(utf8).reverse();
    this.#options = { ...this.#options, user, password };
  }

  #untilEnd(connection: CommandClient): Promise<number> {
    return new Promise((resolve) => {
      const end = (): void => {
        if (this.#connection === connection) this.#output.warn('the server closed the connection');
        resolve(OUTCOME.disconnected);
      };
      if (connection.isClosed) end();
      else this.#onEnd = end;
    });
  }

  async #help(words: readonly string[]): Promise<number> {
    const own = words.length === 0 ? `${CLI_HELP}\n${this.subCommands.overview()}` : this.subCommands.help(words);
    if (own !== null) {
      this.#output.print(latin1(own));
      return OUTCOME.done;
    }
    try {
      const text = (await this.docs()).help(words);
      if (text === null) this.#output.warn(`the server has no command "${words.join(' ')}"`);
      else this.#output.print(text);
      return text === null ? OUTCOME.error : OUTCOME.done;
    } catch (error) {
      this.#output.warn(messageOf(error));
      return error instanceof LoginRefused ? OUTCOME.loginRefused : OUTCOME.disconnected;
    }
  }

  async #readDocs(): Promise<CommandDocs> {
    const connection = await connectCli(this.#options, { database: 0 });
    try {
      const reply = await connection.call(['COMMAND', 'DOCS']);
      if (reply instanceof ErrorReply) throw new Error(reply.text);
      return new CommandDocs(reply);
    } finally {
      connection.close();
    }
  }
}
