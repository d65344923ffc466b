/**
 * Gets an attempt what its evaluation needs from the leaders.
 *
 * The first round locks the keys that the requests are known to use. Only this round may wait for locks, so no cycle of
 * waiters can form. Later rounds take no locks, because the commit compares versions anyway. If that fails, the next
 * attempt knows all keys, and queues for them in its first round.
 *
 * To save rounds, each fetches all that reconnaissance.ts predicts. The first one leaves out other nodes if the request
 * only sets their keys, or needs only the record of its KAHUNA.ONCE from them.
 */
import type { GroupId } from '../../base/ids.ts';
import { allWhenSettled } from '../../base/when-settled.ts';
import type { NotResident } from '../../commands/framework/view.ts';
import { DELETED } from '../../partition/evaluate/overlay/write-set.ts';
import { partsSpec } from '../../partition/evaluate/steps/participant-reads.ts';
import { PARTS_ANSWER } from '../../partition/records/collection-parts.ts';
import { isPartitionLock } from '../../partition/records/key-locks.ts';
import type { PartitionWideChange } from '../../partition/records/open-transactions.ts';
import type { KeyCheck, KeyName } from '../../partition/records/transaction-parts.ts';
import { fail } from '../../resp/errors.ts';
import { TRANSACTION_NAMESPACE } from '../../values/value.ts';
import type { Attempt } from '../commit/attempt.ts';
import type { Changes } from '../commit/committer.ts';
import type { TransactionTools } from '../commit/two-phase-client.ts';
import { isReadOnly, keysOfCall } from '../evaluation/evaluate.ts';
import { ElementsNotFetched, Missing, NotFetched, ScopeNeeded } from '../evaluation/needs.ts';
import { writesOf } from '../evaluation/write-encoding.ts';
import type { Request } from '../host.ts';
import { keysByGroup, KeySet } from '../keys.ts';
import { answerOf, CONFLICT, fetchedOf } from '../step-replies.ts';
import { Reconnaissance, type Run } from './reconnaissance.ts';
import type { PredictedPart } from './wanted-parts.ts';
import { guardSpec } from '../../commands/once/once.ts';

/** Time for which an attempt waits for what it may not need, in command timeouts. */
const PREDICTED_TIMEOUTS = 0.25;

/** How an attempt reads keys and protects them until its commit. The methods throw ReplyError, such as CONFLICT. */
export interface KeyAccess {
  /** Is called before the evaluation. If `isOrdered`, the attempt waits for locks that others hold. */
  open(keys: readonly KeyName[], isOrdered: boolean, willRead: boolean): Promise<void>;
  /** Gets what the evaluation lacks. It throws `need` again if no leader can meet it. */
  supply(need: NotResident, run: Run): Promise<void>;
  /** What the evaluation has read and written. */
  changes(): Changes | Promise<Changes>;
  /** For an attempt without writes: makes sure that all that it has read was current at one instant. */
  confirm(reads: readonly KeyCheck[]): Promise<void>;
  /** Of the keys that this attempt has used, those for which the next one should queue. */
  retryKeys(used: readonly KeyName[]): readonly KeyName[];
}

export class Fetcher implements KeyAccess {
  readonly #tools: TransactionTools;
  readonly #attempt: Attempt;
  #reconnaissance: Reconnaissance | null = null;
  /** The keys that the first round has yet to lock; null while and after it does. */
  #firstKeys: readonly KeyName[] | null = null;
  #isOrdered = false;
  /** The record of a lone KAHUNA.ONCE. */
  readonly #record: KeyName | undefined;

  constructor(tools: TransactionTools, attempt: Attempt, first: Request) {
    this.#tools = tools;
    this.#attempt = attempt;
    const { source, writes } = attempt.view;
    source.mayLockGlobally = true;
    const [call] = first.transaction?.calls ?? [];
    if (call?.command === guardSpec && !attempt.view.isShared) [this.#record] = keysOfCall(call);
    if (first.call?.command.allKeys?.kind !== 'changed') return;
    // A flush or a swap by itself reads nothing, so it needs no global lock. It never shares a batch.
    const write = (change: PartitionWideChange): void => {
      for (const { namespace, key } of writesOf(change, tools.host.partitions)) writes.set(namespace, key, DELETED);
    };
    source.databases = {
      flush: (what) => write({ kind: 'flush', what }),
      swap: (one, other) => write({ kind: 'swap', first: one, second: other }),
    };
  }

  /** Requests that only set keys need no first round, so it is put off unless it is expected to come. */
  async open(keys: readonly KeyName[], isOrdered: boolean, willRead: boolean): Promise<void> {
    this.#firstKeys = keys;
    this.#isOrdered = isOrdered;
    if (keys.length > 0 && (isOrdered || willRead)) await this.#lockOrRead(keys);
    else if (keys.length > 1) this.#assumeFirstExecution();
  }

  /** Repetitions are rare, so they may fail an attempt if that saves all other requests a round trip. */
  #assumeFirstExecution(): void {
    if (this.#record === undefined || this.#isLocal(this.#record) || !this.#tools.host.hasFeature('assumedRecords'))
      return;
    this.#attempt.view.source.assumeAbsent(this.#record);
    this.#attempt.isOfOneSnapshot = false;
  }

  #isLocal({ key }: KeyName): boolean {
    const { node, partitions } = this.#tools.host;
    return partitions.leaderOf(partitions.groupOf(key)) === node;
  }

  async supply(need: NotResident, run: Run): Promise<void> {
    const { twoPhase } = this.#tools;
    const attempt = this.#attempt;
    if (!(need instanceof Missing)) throw need;
    if (this.#firstKeys !== null) return this.#lockFirst(this.#firstKeys, need);
    if (await this.#predict(need, run)) return;
    if (need instanceof NotFetched) {
      await this.#fetch(need.names, [], attempt.deadlineMs);
    } else {
      const isLong = need instanceof ElementsNotFetched && !attempt.view.remote.isShort(need.names);
      if (isLong && attempt.view.isShared) throw new ScopeNeeded('alone');
      await twoPhase.remoteRequester.supply(attempt, need, isLong ? () => this.#unlockCopied(run) : undefined);
    }
    attempt.trace?.lap(need.kind);
  }

  async changes(): Promise<Changes> {
    const { view } = this.#attempt;
    const writes = view.keyWrites();
    // A flush names no keys, and must ask for the partition locks that it writes, so that other holders give way.
    if (this.#firstKeys !== null && (this.#isOrdered || writes.some(isPartitionLock))) await this.#lockOrRead(writes);
    return { reads: view.source.reads(), writes, at: view.chosenRevision };
  }

  async confirm(reads: readonly KeyCheck[]): Promise<void> {
    const attempt = this.#attempt;
    attempt.isOfOneSnapshot ||= await this.#tools.twoPhase.confirm(attempt, reads);
    if (!attempt.isOfOneSnapshot) fail(CONFLICT);
  }

  /** The names of partition locks change with a split. */
  retryKeys(used: readonly KeyName[]): readonly KeyName[] {
    return used.filter(({ namespace }) => namespace !== TRANSACTION_NAMESPACE);
  }

  /** Local fences are locked ahead of the first round, which a request can then skip if it only sets its other keys. */
  async #lockFirst(known: readonly KeyName[], need: Missing): Promise<void> {
    const { readOnlyKeys, view } = this.#attempt;
    const isLocalFence = (name: KeyName): boolean => readOnlyKeys.has(name) && this.#isLocal(name);
    const missing = new KeySet([...known, ...need.names]).names.filter((name) => !view.source.has(name));
    const local = missing.filter(isLocalFence);
    if (!(need instanceof NotFetched) || local.length === 0 || !need.names.every(isLocalFence))
      return this.#lockOrRead(missing);
    await this.#lockOrRead(local);
    this.#firstKeys = missing.filter((name) => !isLocalFence(name));
    view.source.hasPostponed = this.#firstKeys.length > 0;
  }

  async #lockOrRead(names: readonly KeyName[]): Promise<void> {
    const { twoPhase } = this.#tools;
    const waits = this.#isOrdered && this.#firstKeys !== null;
    this.#firstKeys = null;
    this.#attempt.view.source.hasPostponed = false;
    if (!this.#attempt.isConfirmed) return twoPhase.mustLock(this.#attempt, names, waits);
    await twoPhase.read(this.#attempt, names);
    this.#attempt.trace?.lap('read');
  }

  /** See Reconnaissance.supply. */
  #predict(need: Missing, run: Run): Promise<boolean> {
    const { host, twoPhase } = this.#tools;
    const attempt = this.#attempt;
    this.#reconnaissance ??= new Reconnaissance(attempt.view, host);
    return this.#reconnaissance.supply(need, run, ({ keys, parts, collections }) => {
      attempt.trace?.lap('predict');
      const copies = new ElementsNotFetched(attempt.view.remote.toCopy(collections), false);
      return allWhenSettled([
        this.#fetch(keys, parts, host.clock.monotonicMs() + PREDICTED_TIMEOUTS * host.commandTimeoutMs),
        twoPhase.remoteRequester.supply(attempt, copies),
      ]).finally(() => attempt.trace?.lap('fetch'));
    });
  }

  /** Reads keys and parts of large collections in one round, without locks. */
  async #fetch(keys: readonly KeyName[], parts: readonly PredictedPart[], deadlineMs: number): Promise<void> {
    const { clock, leaders, partitions } = this.#tools.host;
    const attempt = this.#attempt;
    const { id, isConfirmed, view, sinceMs } = attempt;
    const keysIn = keysByGroup(keys, partitions);
    const partsIn = keysByGroup(parts, partitions);
    const fetchFrom = async (group: GroupId): Promise<void> => {
      const names = keysIn.get(group) ?? [];
      const wanted = (partsIn.get(group) ?? []).map((part) => ({ ...part, check: view.source.checkOf(part) }));
      const request = { id, isConfirmed, keys: names, parts: wanted };
      const reply = await leaders.step(group, partsSpec, request, { deadlineMs, mark: leaders.newMark(), sinceMs });
      const answer = answerOf(PARTS_ANSWER, reply);
      const fetched = fetchedOf(answer.fetched, names.length, true);
      if (!fetched.hasObjects || !attempt.take(group, names, fetched, clock.monotonicMs())) fail(CONFLICT);
      for (const [i, name] of wanted.entries()) {
        const part = answer.parts[i];
        if (part !== undefined) view.source.addPart(name, part);
      }
    };
    await allWhenSettled([...new Set([...keysIn.keys(), ...partsIn.keys()])].map(fetchFrom));
  }

  /**
   * Fetching the copies of long collections takes time. No locks are held meanwhile, unless a concurrent change has made
   * an earlier attempt fail. A read needs no locks once it has confirmed all its keys.
   */
  async #unlockCopied({ requests }: Run): Promise<void> {
    if (requests.every(isReadOnly)) await this.confirm(this.#attempt.view.source.allFetched());
    else if (this.#isOrdered) return;
    this.#tools.twoPhase.release(this.#attempt);
  }
}
