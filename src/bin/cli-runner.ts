/**
 * Runs commands one after the other, on a connection that is opened when needed, and returns the outcome of each. No
 * command is ever sent twice.
 */
import { rethrowIfBug } from '../base/assert.ts';
import { messageOf } from '../base/errors.ts';
import { closestName, didYouMean } from '../base/similar-names.ts';
import type { CommandClient } from '../node/command-client.ts';
import { ErrorReply, OK, type Reply } from '../resp/reply.ts';
import { connectCli, isPasswordMissing, LoginRefused, latin1, PASSWORD_ADVICE, utf8 } from './cli-connection.ts';
import { CommandDocs } from './cli-docs.ts';
import { formatForPeople, formatJson, formatRaw } from './cli-format.ts';
import { KnownNodes } from './cli-nodes.ts';
import { CLI_USAGE, type CliOptions, OPTIONS_HELP, PROMPT_USAGE } from './cli-options.ts';
import { OUTCOME, OUTCOME_UNKNOWN, type Output } from './cli-outcome.ts';
import { ConnectionState } from './cli-state.ts';
import { WaitNotice } from './cli-waiting.ts';
import { SubCommands } from './tools/sub-commands.ts';

/** Commands that send replies until the connection ends. */
const ENDLESS: ReadonlySet<string> = new Set(['MONITOR', 'SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE']);
/** Commands that can change the node which receives them, and so must not reach another one than the user expects. */
const ABOUT_NODE = /^(ACL|(KAHUNA\.)?BACKUP|CLIENT|CLUSTER|COMMANDLOG|CONFIG|DEBUG|FAILOVER|LATENCY|SHUTDOWN|SLOWLOG)$/;
const NOT_REPEATED = `${OUTCOME_UNKNOWN}, and is not sent again`;

export class CommandRunner {
  readonly subCommands: SubCommands;
  #options: CliOptions;
  readonly #output: WaitNotice;
  readonly #isInteractive: boolean;
  readonly #nodes: KnownNodes;
  readonly #show: (reply: Reply, argv?: readonly string[]) => string;
  readonly #state: ConnectionState;
  #connection: CommandClient | null = null;
  #docs: Promise<CommandDocs> | null = null;
  /** The command that waits for its reply would commit the open transaction. */
  #isCommitting = false;
  /** The running sub-command leaves the connection of the open transaction alone. */
  #usesSeparateConnection = false;
  /** Ends the sub-command that is running. */
  #interruption = new AbortController();
  /** Called when the connection ends; null while a command waits for its reply, which then fails. */
  #onEnd: (() => void) | null = null;

  constructor(options: CliOptions, output: Output, { isInteractive = false } = {}) {
    this.#options = options;
    this.#output = new WaitNotice(output);
    this.#isInteractive = isInteractive;
    // A script gets the node that it names, or an error.
    this.#nodes = new KnownNodes({ isEnabled: isInteractive && !options.staysOnNode });
    this.#state = new ConnectionState(options.database);
    this.subCommands = new SubCommands({
      output: this.#output,
      expect: (notice) => (notice === null ? this.#output.cancel() : this.#output.expect(notice)),
      quitOnKey: () => output.onQuitKey?.(() => this.#interruption.abort()),
      options: () => ({ ...this.#options, database: this.#state.database }),
      signal: () => this.#interruption.signal,
      connection: () => (this.#usesSeparateConnection ? this.#connectSeparately() : this.#connect()),
    });
    const isRaw = options.output === 'raw' || (options.output === 'auto' && !process.stdout.isTTY);
    if (options.output === 'json') this.#show = formatJson;
    else this.#show = isRaw ? formatRaw : formatForPeople;
  }

  get prompt(): string {
    return this.#state.prompt(this.isConnected ? this.address : null);
  }

  get address(): string {
    return `${this.#options.host}:${this.#options.port}`;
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
    return this.#state.transactionEnds;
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
    this.#output.expect(`waiting for a reply from ${this.address}`);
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
    const isOwn = this.subCommands.takes(argv);
    if (isOwn && this.subCommands.onlyInspects(argv)) return this.#runSubCommand(argv);
    if (this.#state.lostTransactionEnd !== null && name !== 'RESET') return this.#skipInLostTransaction(argv);
    if (isOwn) return this.#state.isInTransaction ? this.#refuseInTransaction(argv) : this.#runSubCommand(argv);
    return this.#runOnServer(name, argv);
  }

  async #runOnServer(name: string, argv: readonly string[]): Promise<number> {
    const addressBefore = this.address;
    if (name === 'RESET') this.#state.unanswered(argv);
    if (!this.isConnected) this.#state.reconnectsFor(argv);
    const connected = await this.#tryToConnect();
    const connection = this.#connection;
    if (connected !== OUTCOME.done || connection === null) {
      if (this.#isInteractive) this.#state.unanswered(argv);
      const meant = this.subCommands.resembling(argv[0] ?? '');
      if (meant !== undefined) this.#output.warn(`did you mean ${meant}?`);
      return connected;
    }
    return this.#refusesOnOtherNode(name, addressBefore) ? OUTCOME.error : this.#send(connection, name, argv);
  }

  #refusesOnOtherNode(name: string, addressMeant: string): boolean {
    if (this.address === addressMeant || !ABOUT_NODE.test(name.toUpperCase())) return false;
    this.#output.warn(`${name} was not sent; repeat it if it is meant for this node`);
    return true;
  }

  async #send(connection: CommandClient, name: string, argv: readonly string[]): Promise<number> {
    this.#onEnd = null;
    this.#isCommitting = this.#state.commits(argv);
    const isProvisional = this.#state.isInTransaction && !this.#isCommitting;
    try {
      const reply = await connection.call(argv);
      this.#state.answered(argv, reply);
      this.#output.print(this.#show(reply, argv));
      if (reply instanceof ErrorReply) return await this.#explain(reply, argv);
      await this.#rememberLogin(connection, loginIn(name, argv));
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
      if (this.#isInteractive) this.#state.unanswered(argv);
      this.#output.warn(this.#describeLoss(error, isProvisional));
      return OUTCOME.disconnected;
    } finally {
      this.#isCommitting = false;
      this.#onEnd = this.#ended;
    }
  }

  /** A provisional command would have taken effect only with the commit of its transaction. */
  #describeLoss(error: unknown, isProvisional: boolean): string {
    if (this.#connection === null) return isProvisional ? 'interrupted' : `interrupted; ${OUTCOME_UNKNOWN}`;
    if (!this.#isInteractive) return messageOf(error);
    return `${messageOf(error)}; ${isProvisional ? 'the transaction is lost' : NOT_REPEATED}`;
  }

  #skipInLostTransaction(argv: readonly string[]): number {
    const isCommit = this.#state.commits(argv);
    this.#state.unanswered(argv);
    const end = this.#state.lostTransactionEnd;
    if (end === null && !isCommit) {
      this.#output.print(this.#show(OK));
      return OUTCOME.done;
    }
    const next = end === null ? 'nothing was committed' : `end it with ${end}`;
    this.#output.warn(`not sent, because the transaction was lost with its connection; ${next}`);
    return OUTCOME.error;
  }

  async #refuseInTransaction([name = '']: readonly string[]): Promise<number> {
    const isMulti = this.#state.commits(['EXEC']);
    // The server rejects the bare name, and therefore EXEC, which must not commit the other lines without this one.
    if (isMulti) await this.#connection?.call([name]).catch(rethrowIfBug);
    const reason = `ERR this sub-command of kahuna-cli cannot be part of a transaction${isMulti ? ', so EXEC will fail' : ''}`;
    this.#output.print(this.#show(new ErrorReply(`${reason}; use a command of the server (help @kahuna)`)));
    return OUTCOME.error;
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

  /** Takes note of a line that is not run, because it may begin or end a transaction. */
  drop(argv: readonly string[]): void {
    this.#state.unanswered(argv);
  }

  /** Ends the running command, and keeps the connection if the command does not use it. */
  interrupt(): void {
    if (this.#usesSeparateConnection) {
      this.#interruption.abort();
      return;
    }
    this.close();
    if (this.#state.lostTransactionEnd !== null && !this.#isCommitting) this.#output.warn(this.#nextStep());
  }

  #nextStep(): string {
    const end = this.#state.lostTransactionEnd;
    if (end === null) return 'the next command reconnects';
    return `the transaction is lost, and commands are refused until you enter ${end}`;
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
    const addressBefore = this.address;
    // Some sub-commands connect by themselves, and need the address of a live node. Others need no server at all.
    if (!this.#nodes.isEmpty && !argv.includes('--help')) await this.#connect().catch(rethrowIfBug);
    const mayWrite = this.isConnected && !this.subCommands.onlyInspects(argv);
    if (mayWrite && this.#refusesOnOtherNode(argv[0] ?? '', addressBefore)) return OUTCOME.error;
    this.#usesSeparateConnection = !mayWrite && this.#state.isWatchingOrInTransaction;
    if (!this.#usesSeparateConnection) this.#onEnd = null;
    const code = await this.subCommands.run(argv);
    if (this.#usesSeparateConnection) this.#interruption.abort();
    this.#usesSeparateConnection = false;
    if (this.#isInteractive && mayWrite && code === OUTCOME.disconnected && this.isLost)
      this.#output.warn(NOT_REPEATED);
    this.#onEnd = this.#ended;
    return code;
  }

  /** A connection outside the open transaction, which ends with the running sub-command. */
  #connectSeparately(): Promise<CommandClient> {
    return connectCli(this.#options, { database: this.#state.database, signal: this.#interruption.signal });
  }

  async #connect(): Promise<CommandClient> {
    if (this.#connection?.isClosed === false) return this.#connection;
    this.#onEnd = null;
    const addressBefore = this.address;
    const { address, connection } = await this.#nodes.reach(this.#options, (other, signal) =>
      this.#open({ ...this.#options, ...other }, signal),
    );
    this.#options = { ...this.#options, ...address };
    this.#connection = connection;
    if (this.address !== addressBefore)
      this.#output.warn(`${addressBefore} is unreachable; connected to ${this.address}`);
    await this.#nodes.learn({ address, connection });
    await this.#restoreAsOf(connection);
    this.#onEnd = this.#ended;
    return connection;
  }

  #open(options: CliOptions, signal: AbortSignal | undefined): Promise<CommandClient> {
    return connectCli(options, {
      database: this.#state.database,
      signal,
      onUnsolicited: (reply) => {
        // The code that handles the previous reply continues in a microtask; print after it.
        queueMicrotask(() => {
          this.#output.print(this.#show(reply));
        });
      },
      onClose: () => {
        this.#state.disconnected();
        this.#onEnd?.();
      },
    });
  }

  async #restoreAsOf(connection: CommandClient): Promise<void> {
    if (this.#state.asOf === null) return;
    const reply = await connection.call(['KAHUNA.ASOF', this.#state.asOf]);
    if (!(reply instanceof ErrorReply)) return;
    connection.close();
    throw new Error(`cannot restore KAHUNA.ASOF: ${reply.text}; KAHUNA.ASOF OFF returns to the current data`);
  }

  readonly #ended = (): void => {
    // If it is null, this program has closed the connection.
    if (this.#connection === null || !this.#isInteractive) return;
    this.#output.warn(`the server closed the connection; ${this.#nextStep()}`);
  };

  /** Keeps the login for the next connection, and repeats the member lookup and SELECT, which need a login. */
  async #rememberLogin(connection: CommandClient, words: readonly string[]): Promise<void> {
    if (words.length === 0) return;
    const [password = '', user = 'default'] = words.map(utf8).reverse();
    this.#options = { ...this.#options, user, password };
    this.#nodes.loggedIn();
    if (this.#state.isInTransaction) return;
    await this.#nodes.learn({ address: this.#options, connection });
    if (this.#state.database === 0) return;
    const reply = await connection.call(['SELECT', String(this.#state.database)]);
    if (reply instanceof ErrorReply) this.#output.warn(`SELECT ${this.#state.database} failed: ${reply.text}`);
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
    const overview = this.subCommands.overview();
    const general = this.#isInteractive ? [PROMPT_USAGE, overview] : [CLI_USAGE, overview, OPTIONS_HELP];
    const own = words.length === 0 ? general.join('\n') : this.subCommands.help(words);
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

/** The user, if any, and the password with which a command logs in. */
function loginIn(name: string, argv: readonly string[]): readonly string[] {
  if (name === 'AUTH') return argv.slice(1);
  const at = name === 'HELLO' ? [2, 4].find((i) => argv[i]?.toUpperCase() === 'AUTH') : undefined;
  return at === undefined ? [] : argv.slice(at + 1, at + 3);
}
