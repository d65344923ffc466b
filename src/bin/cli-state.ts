/**
 * The state of a connection: what the next connection must restore, and whether a transaction is open.
 *
 * A transaction, which begins with its WATCH, cannot be restored. It stays here as a lost one until the user ends it, so
 * that its remaining commands, which may already be typed, do not run without it.
 */
import { ErrorReply, OK, type Reply } from '../resp/reply.ts';

type Transaction = 'none' | 'WATCH' | 'MULTI' | 'KAHUNA.TX';

/** The commands that commit and that discard. */
const ENDS = {
  none: null,
  WATCH: ['EXEC', 'UNWATCH'],
  MULTI: ['EXEC', 'DISCARD'],
  'KAHUNA.TX': ['KAHUNA.TX COMMIT', 'KAHUNA.TX ROLLBACK'],
} as const;

export class ConnectionState {
  database: number;
  /** The timestamp of KAHUNA.ASOF. */
  asOf: string | null = null;
  /** The database to restore if the open MULTI is discarded. */
  #databaseBefore: number;
  #transaction: Transaction = 'none';
  #lostTransaction: Transaction = 'none';

  constructor(database: number) {
    this.database = database;
    this.#databaseBefore = database;
  }

  get isInTransaction(): boolean {
    return this.#transaction === 'MULTI' || this.#transaction === 'KAHUNA.TX';
  }

  get isWatchingOrInTransaction(): boolean {
    return this.#transaction !== 'none';
  }

  /** The commands that commit and that discard the open transaction; null if none is open. */
  get transactionEnds(): readonly [commit: string, discard: string] | null {
    return this.isInTransaction ? ENDS[this.#transaction] : null;
  }

  /** The command that discards the lost transaction; null if none is lost. */
  get lostTransactionEnd(): string | null {
    return ENDS[this.#lostTransaction]?.[1] ?? null;
  }

  commits(argv: readonly string[]): boolean {
    return nameOf(argv) === ENDS[this.#transaction === 'none' ? this.#lostTransaction : this.#transaction]?.[0];
  }

  /** `127.0.0.1:6379[3](TX)> `; `address` is null without a connection. */
  prompt(address: string | null): string {
    const place = address === null ? 'not connected' : `${address}${this.database === 0 ? '' : `[${this.database}]`}`;
    return `${place}${this.isInTransaction ? '(TX)' : ''}${this.#lostTransaction === 'none' ? '' : '(TX lost)'}> `;
  }

  /** The connection has ended, and its transaction is lost. */
  disconnected(): void {
    if (this.#transaction === 'MULTI') this.database = this.#databaseBefore;
    if (this.#transaction !== 'none') this.#lostTransaction = this.#transaction;
    this.#transaction = 'none';
  }

  /** A command was not sent, or its connection has ended. It still begins or ends what the user means as a transaction. */
  unanswered(argv: readonly string[]): void {
    this.#lostTransaction = transactionAfter(this.#lostTransaction, argv, OK);
  }

  /** Forgets what the command is about to clear, so that a failure to restore it cannot block the command. */
  reconnectsFor(argv: readonly string[]): void {
    if (/^(RESET|KAHUNA\.ASOF OFF)$/i.test(argv.join(' '))) this.asOf = null;
  }

  /** Updates the state after a command. */
  answered(argv: readonly string[], reply: Reply): void {
    const name = nameOf(argv);
    const isError = reply instanceof ErrorReply;
    const wasInMulti = this.#transaction === 'MULTI';
    this.#transaction = transactionAfter(this.#transaction, argv, reply);
    if (!wasInMulti) this.#databaseBefore = this.database;
    else if (this.#transaction === 'none' && !Array.isArray(reply)) this.database = this.#databaseBefore;
    if (isError) return;
    if (name === 'SELECT') this.database = Number(argv[1]);
    else if (name === 'KAHUNA.ASOF') this.asOf = argv[1]?.toUpperCase() === 'OFF' ? null : (argv[1] ?? null);
    else if (name === 'RESET') {
      this.database = 0;
      this.asOf = null;
    }
  }
}

function transactionAfter(before: Transaction, argv: readonly string[], reply: Reply): Transaction {
  const name = nameOf(argv);
  const isEnd = ENDS[before]?.some((end) => end === name) === true;
  if (reply instanceof ErrorReply) {
    // A commit that fails ends its transaction too, unless its arguments were refused.
    const isMalformed = argv.length > name.split(' ').length && reply.text.startsWith('ERR');
    return isEnd && before !== 'WATCH' && !isMalformed ? 'none' : before;
  }
  if (isEnd || name === 'RESET') return 'none';
  if (before === 'MULTI' || before === 'KAHUNA.TX') return before;
  if (name === 'KAHUNA.TX BEGIN') return 'KAHUNA.TX';
  return name === 'MULTI' || name === 'WATCH' ? name : before;
}

/** In capitals, with the subcommand of KAHUNA.TX, and without a KAHUNA.ONCE around it. */
function nameOf(argv: readonly string[]): string {
  const wordAt = (i: number): string => argv[i]?.toUpperCase() ?? '';
  let at = 0;
  if (wordAt(0) === 'KAHUNA.ONCE') at = wordAt(2) === 'PX' ? 4 : 2;
  return wordAt(at) === 'KAHUNA.TX' ? `KAHUNA.TX ${wordAt(at + 1)}` : wordAt(at);
}
