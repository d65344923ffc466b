/**
 * The fences (KAHUNA.FENCE) of an interactive transaction.
 *
 * A fence that held when the client asked must also hold at the commit. So the commit validates the lock's record like
 * any other key that was read. If the validation fails, the fences are evaluated again: a client that lost its lock
 * must get FENCED, not CONFLICT, after which clients start over. A holder may also renew its lease while the
 * transaction runs: that changes the record, but breaks no fence.
 */
import type { Logger } from '../base/log.ts';
import type { JobCall } from '../partition/evaluate/job.ts';
import type { KeyName } from '../partition/records/transaction-parts.ts';
import { ErrorReply } from '../resp/reply.ts';
import { LOCK_NAMESPACE } from '../values/value.ts';
import { KeySet } from './attempt.ts';
import { declaredKeys, evaluateAtOnce } from './evaluate.ts';
import type { TransactionView } from './transaction-view.ts';

export class Fences {
  /** By token and name of the lock. Each token counts, because several may hold a shared lock or a semaphore. */
  readonly #calls = new Map<string, JobCall>();
  readonly #fenced = new Set<string>();

  /** Locks that a command other than KAHUNA.FENCE has read. */
  readonly #shown = new Set<string>();
  /** A script ran, which may have read any lock. */
  #hasScript = false;

  /** Notes a command that was answered without an error. */
  note(call: JobCall): void {
    const isFence = call.command.name === 'KAHUNA.FENCE';
    if (call.command.script !== null) this.#hasScript = true;
    for (const { namespace, key } of declaredKeys({ call, transaction: null })) {
      if (isFence) this.#noteFence(call, key);
      else if (namespace === LOCK_NAMESPACE) this.#shown.add(key);
    }
  }

  #noteFence(call: JobCall, key: string): void {
    this.#calls.set(`${call.argv[2]?.toString('latin1') ?? ''} ${key}`, call);
    this.#fenced.add(key);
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
    if (this.#calls.size === 0 || this.#hasScript) return () => false;
    const written = new Set(writes.filter(({ namespace }) => namespace === LOCK_NAMESPACE).map(({ key }) => key));
    return ({ namespace, key }) =>
      namespace === LOCK_NAMESPACE && this.#fenced.has(key) && !this.#shown.has(key) && !written.has(key);
  }

  /** The names of the fenced locks. */
  get names(): readonly KeyName[] {
    return new KeySet([...this.#calls.values()].flatMap((call) => declaredKeys({ call, transaction: null }))).names;
  }

  /** The error of the first fence that does not hold, according to the locks in the view; null if all hold. */
  broken(view: TransactionView, log: Logger): ErrorReply | null {
    for (const call of this.#calls.values()) {
      const evaluation = evaluateAtOnce({ call, transaction: null }, view, log);
      if ('reply' in evaluation && evaluation.reply instanceof ErrorReply) return evaluation.reply;
    }
    return null;
  }
}
