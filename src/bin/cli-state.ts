/** The state of a connection for the prompt: the database, and whether a transaction is open. */
import { ErrorReply, type Reply } from '../resp/reply.ts';

export class ConnectionState {
  database: number;
  /** The database to restore if the open MULTI is discarded. */
  #databaseBefore: number;
  #transaction: 'none' | 'MULTI' | 'KAHUNA.TX' = 'none';

  constructor(database: number) {
    this.database = database;
    this.#databaseBefore = database;
  }

  get isInTransaction(): boolean {
    return this.#transaction !== 'none';
  }

  /** The commands that commit and that discard the open transaction. */
  get transactionEnds(): readonly [commit: string, discard: string] {
    return this.#transaction === 'MULTI' ? ['EXEC', 'DISCARD'] : ['KAHUNA.TX COMMIT', 'KAHUNA.TX ROLLBACK'];
  }

  /** `127.0.0.1:6379[3](TX)> ` */
  prompt(address: string): string {
    return `${address}${this.database === 0 ? '' : `[${this.database}]`}${this.isInTransaction ? '(TX)' : ''}> `;
  }

  /** The connection has ended, and its transaction too; the next connection selects the same database. */
  disconnected(): void {
    if (this.#transaction === 'MULTI') this.database = this.#databaseBefore;
    this.#transaction = 'none';
  }

  /** Updates the state after a command. */
  answered(argv: readonly string[], reply: Reply): void {
    const name = (argv[0] ?? '').toUpperCase();
    const isError = reply instanceof ErrorReply;
    if (name === 'KAHUNA.TX') this.#answeredTx((argv[1] ?? '').toUpperCase(), isError);
    // An error of EXEC ends its transaction too. Inside KAHUNA.TX, EXEC is refused and changes nothing.
    else if (name === 'EXEC' && this.#transaction === 'MULTI') this.#endMulti(isError || reply === null);
    else if (isError) return;
    else if (name === 'SELECT') this.database = Number(argv[1]);
    else if (name === 'MULTI') this.#begin('MULTI');
    else if (name === 'DISCARD') this.#endMulti(true);
    else if (name === 'RESET') {
      this.database = 0;
      this.#transaction = 'none';
    }
  }

  #answeredTx(subcommand: string, isError: boolean): void {
    if (subcommand === 'BEGIN' && !isError) this.#begin('KAHUNA.TX');
    // COMMIT ends the transaction, whatever its reply.
    else if (subcommand === 'COMMIT' || subcommand === 'ROLLBACK') this.#transaction = 'none';
  }

  #begin(kind: 'MULTI' | 'KAHUNA.TX'): void {
    this.#transaction = kind;
    this.#databaseBefore = this.database;
  }

  #endMulti(isDropped: boolean): void {
    if (isDropped) this.database = this.#databaseBefore;
    this.#transaction = 'none';
  }
}
