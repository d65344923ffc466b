/** Runs commands one after the other, on a connection that is opened when needed, and returns the outcome of each. */
import { rethrowIfBug } from '../base/assert.ts';
import { messageOf } from '../base/errors.ts';
import { closestName, didYouMean } from '../base/similar-names.ts';
import type { CommandClient } from '../node/command-client.ts';
import { ErrorReply, type Reply } from '../resp/reply.ts';
import { connectCli, isPasswordMissing, LoginRefused, latin1, PASSWORD_ADVICE, utf8 } from './cli-connection.ts';
import { CommandDocs } from './cli-docs.ts';
import { formatForPeople, formatJson, formatRaw } from './cli-format.ts';
import { CLI_HELP, type CliOptions } from './cli-options.ts';
import { OUTCOME, type Output } from './cli-outcome.ts';
import { ConnectionState } from './cli-state.ts';
import { WaitNotice } from './cli-waiting.ts';
import { SubCommands } from './tools/sub-commands.ts';

/** Commands that send replies until the connection ends. */
const ENDLESS: ReadonlySet<string> = new Set(['MONITOR', 'SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE']);

export class CommandRunner {
  readonly subCommands: SubCommands;
  #options: CliOptions;
  readonly #output: WaitNotice;
  readonly #lost: (text: string) => void;
  readonly #show: (reply: Reply, argv?: readonly string[]) => string;
  readonly #state: ConnectionState;
  #connection: CommandClient | null = null;
  #docs: Promise<CommandDocs> | null = null;
  /** The command that waits for its reply would commit the open transaction. */
  #isCommitting = false;
  /** Ends the sub-command that is running. */
  #interruption = new AbortController();
  /** Called when the connection ends; null while a command waits for its reply, which then fails. */
  #onEnd: (() => void) | null = null;

  constructor(options: CliOptions, output: Output) {
    this.#options = options;
    this.#output = new WaitNotice(output);
    this.#lost = (text) => output.lost?.(text);
    this.#state = new ConnectionState(options.database);
    this.subCommands = new SubCommands({
      output: this.#output,
      expect: (notice) => (notice === null ? this.#output.cancel() : this.#output.expect(notice)),
      quitOnKey: () => output.onQuitKey?.(() => this.#interruption.abort()),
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

  /** The commands that commit and that discard the open transaction; null if none is open. */
  get transactionEnds(): readonly [commit: string, discard: string] | null {
    return this.isConnected && this.#state.isInTransaction ? this.#state.transactionEnds : null;
  }

  /** Opens the connection if there is none. */
  connect(): Promise<number> {
    return this.#withNotice(() => this.#tryToConnect());
  }

  /** `argv` has one character per byte. */
  run(argv: readonly string[]): Promise<number> {
    return this.#withNotice(() => this.#run(argv));
  }

  async #withNotice(work: () => Promise<number>): Promise<number> {
    this.#output.expect(`waiting for a reply from ${this.#options.host}:${this.#options.port}`);
    try {
      return await work();
    } finally {
      this.#output.cancel();
    }
  }

  async #tryToConnect(): Promise<number> {
    try {
      await this.#connect();
      return OUTCOME.done;
    } catch (error) {
      this.#output.warn(messageOf(error));
      return error instanceof LoginRefused ? OUTCOME.loginRefused : OUTCOME.disconnected;
    }
  }

  async #run(argv: readonly string[]): Promise<number> {
    const name = (argv[0] ?? '').toUpperCase();
    if (name === 'HELP') return this.#help(argv.slice(1));
    if (this.subCommands.takes(argv, this.#state)) return this.#runSubCommand(argv);
    const connected = await this.#tryToConnect();
    const connection = this.#connection;
    if (connected !== OUTCOME.done || connection === null) {
      const meant = this.subCommands.resembling(argv[0] ?? '');
      if (meant !== undefined) this.#output.warn(`did you mean ${meant}?`);
      return connected;
    }
    this.#onEnd = null;
    this.#isCommitting = argv.slice(0, 2).join(' ').toUpperCase() === this.transactionEnds?.[0];
    const isProvisional = this.#state.isInTransaction && !this.#isCommitting;
    try {
      const reply = await connection.call(argv);
      this.#state.answered(argv, reply);
      if (name === 'AUTH' && !(reply instanceof ErrorReply)) this.#rememberLogin(argv.slice(1));
      this.#output.print(this.#show(reply, argv));
      if (reply instanceof ErrorReply) return await this.#explain(reply, argv);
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
      const interrupted = isProvisional ? 'interrupted' : 'interrupted; the command may have been carried out';
      this.#output.warn(isEndedHere ? interrupted : messageOf(error));
      return OUTCOME.disconnected;
    } finally {
      this.#isCommitting = false;
      this.#onEnd = this.#ended;
    }
  }

  /** Adds advice to an error reply, and returns its outcome. */
  async #explain(reply: ErrorReply, argv: readonly string[]): Promise<number> {
    if (isPasswordMissing(reply)) {
      this.#output.warn(PASSWORD_ADVICE);
      return OUTCOME.loginRefused;
    }
    const unknown = /^ERR unknown (sub)?command/.exec(reply.text);
    const meant = unknown === null ? undefined : await this.#closestCommand(argv.slice(0, unknown[1] ? 2 : 1));
    if (meant !== undefined) this.#output.warn(`did you mean ${meant}?`);
    return OUTCOME.error;
  }

  /** A user who may not list the server's commands still gets the sub-commands suggested. */
  async #closestCommand(words: readonly string[]): Promise<string | undefined> {
    const docs = await this.docs().catch(rethrowIfBug);
    const own = words.length === 1 ? this.subCommands.names : [];
    return closestName(words.join(' '), [...own, ...(docs?.names(words.length) ?? [])]);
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
    if (this.transactionEnds !== null && !this.#isCommitting) {
      this.#output.warn('the open transaction is discarded; none of its commands took effect');
    }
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
      this.#lost(`the server closed the connection${this.#state.isInTransaction ? ', and so its transaction' : ''}`);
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
      if (text !== null) {
        this.#output.print(text);
        return OUTCOME.done;
      }
      this.#output.warn(
        `the server has no command "${words.join(' ')}"${didYouMean(await this.#closestCommand(words))}`,
      );
      return OUTCOME.error;
    } catch (error) {
      this.#output.warn(messageOf(error));
      return error instanceof LoginRefused ? OUTCOME.loginRefused : OUTCOME.disconnected;
    }
  }

  async #readDocs(): Promise<CommandDocs> {
    const connection = await connectCli(this.#options, { database: 0, mustLogIn: true });
    try {
      const reply = await connection.call(['COMMAND', 'DOCS']);
      if (reply instanceof ErrorReply) throw new Error(reply.text);
      return new CommandDocs(reply);
    } finally {
      connection.close();
    }
  }
}
