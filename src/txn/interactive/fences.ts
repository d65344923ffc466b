/**
 * The fences (KAHUNA.FENCE) of an interactive transaction.
 *
 * A fence that held when the client asked must also hold at the commit. So the commit validates the lock's record like
 * any other key that was read. If the validation fails, the fences are evaluated again: a client that lost its lock
 * must get FENCED, not CONFLICT, after which clients start over. A holder may also renew its lease while the
 * transaction runs: that changes the record, but breaks no fence.
 */
import type { Logger } from '../../base/log.ts';
import type { Call } from '../../commands/framework/call.ts';
import { keyNamesIfValid } from '../../commands/framework/key-indices.ts';
import { dataCommandsByName } from '../../commands/index.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { conflict } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { LOCK_NAMESPACE, type Namespace } from '../../values/value.ts';
import { evaluateAtOnce } from '../evaluation/evaluate.ts';
import type { TransactionView } from '../evaluation/transaction-view.ts';
import { KeySet, readByFence } from '../keys.ts';

const UNCHECKED = conflict('the holders of a fenced lock have changed; nothing was applied');

export class Fences {
  /** By their words. Each token counts, because several may hold a shared lock or a semaphore. */
  readonly #calls = new Map<string, Call>();
  /** The records of the fenced locks, and the keys of the same names. */
  readonly #fenced = new KeySet([]);
  /** Locks and keys that a command other than KAHUNA.FENCE has named. */
  readonly #shown = new KeySet([]);
  /** A command ran that may have read any key. */
  #hasUnnamedReads = false;

  /** Notes a command that has run. A script counts by the commands that it calls. */
  note(commandName: string, argv: readonly Buffer[], database: Namespace): void {
    const command = dataCommandsByName.get(commandName);
    if (command?.script !== null) return;
    const names = keyNamesIfValid(command, argv, database);
    if (!command.isFence) {
      this.#hasUnnamedReads ||= command.allKeys !== null || command.patternDenial !== null;
      for (const name of names) this.#shown.add(name);
      return;
    }
    const call = { command, argv: argv.map((word) => Buffer.from(word)), database };
    this.#calls.set(JSON.stringify([database, ...argv.slice(1).map((word) => word.toString('latin1'))]), call);
    this.#fenced.addAll(readByFence(names, database));
  }

  /** The number of different fences. */
  get count(): number {
    return this.#calls.size;
  }

  /**
   * Selects the locks that may be renewed while the transaction runs: it has fenced them, has not otherwise read them,
   * and does not write them.
   */
  renewable(writes: readonly KeyName[]): (name: KeyName) => boolean {
    if (this.#calls.size === 0) return () => false;
    const written = new KeySet(writes);
    return (name) =>
      (name.namespace === LOCK_NAMESPACE || !this.#hasUnnamedReads) &&
      this.#fenced.has(name) &&
      !this.#shown.has(name) &&
      !written.has(name);
  }

  /** What the fences read. */
  get names(): readonly KeyName[] {
    return this.#fenced.names;
  }

  /**
   * The error of the first fence that does not hold, according to the locks in the view; null if all hold. A fence that
   * needs more than the view has, such as the members of a large sorted set, does not count as holding.
   */
  broken(view: TransactionView, log: Logger): ErrorReply | null {
    for (const call of this.#calls.values()) {
      const evaluation = evaluateAtOnce({ call, transaction: null }, view, log);
      if (!('reply' in evaluation)) return UNCHECKED;
      if (evaluation.reply instanceof ErrorReply) return evaluation.reply;
    }
    return null;
  }
}
