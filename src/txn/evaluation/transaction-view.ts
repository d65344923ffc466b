/**
 * The overlay of a transaction over several partitions. Its changes are finished objects, so participants only store
 * them. Commands that need the elements of a large collection are evaluated in its partition (remote-calls.ts).
 */
import { msOfTimestamp, timestampFromMs } from '../../base/hlc.ts';
import type { Timestamp } from '../../base/ids.ts';
import type { Args } from '../../commands/framework/args.ts';
import { NotResident, type PastView, type Runnable } from '../../commands/framework/view.ts';
import { Overlay } from '../../partition/evaluate/overlay/overlay.ts';
import type { WriteSet } from '../../partition/evaluate/overlay/write-set.ts';
import { slotToAsk } from '../../partition/records/scanner.ts';
import type { KeyWrite } from '../../partition/records/transaction-parts.ts';
import { fail, heldWritesTooLarge, TIMESTAMP_NOT_OVER, tryAgain } from '../../resp/errors.ts';
import type { Protocol, Reply } from '../../resp/reply.ts';
import { Lock } from '../../values/locks/lock.ts';
import type { Namespace } from '../../values/value.ts';
import type { Request, TransactionHost } from '../host.ts';
import { WRITTEN_BYTES_MAX } from '../limits.ts';
import { FetchedKeys } from './fetched-keys.ts';
import { FilledKeys } from './filled-keys.ts';
import { HeldWrites } from './held-writes.ts';
import { LeaderNeeded, ScopeNeeded } from './needs.ts';
import { RemoteCalls } from './remote-calls.ts';
import { writeOf } from './write-encoding.ts';

/** No client sees it: the requests then run one by one. */
const NOT_COMBINED = tryAgain('a pipelined request needs a transaction of its own; nothing was applied');

export class TransactionView extends Overlay<FetchedKeys> {
  readonly remote: RemoteCalls;
  /** The request may have to share its commit with others. */
  isShared = false;
  /** The time that a request which asks for its revision allows for its preparation, in ms; 0 = it gets no revision. */
  prepareBudgetMs = 0;
  /** The revision that the request has been told. */
  chosenRevision: Timestamp | undefined = undefined;
  /** Is told of each command that has run, also within a script. The words are valid only during the call. */
  onCommand: ((name: string, argv: readonly Buffer[], database: Namespace) => void) | null = null;
  readonly #order: TransactionHost['order'];
  /** Null unless the request is combined. */
  #filled: FilledKeys | null = null;
  readonly #heldBytesMax: number;
  #held = new HeldWrites(this.writes);

  constructor(node: TransactionHost, source = new FetchedKeys(node), writes?: WriteSet) {
    super(source, writes);
    this.#order = node.order;
    // Changes that are overwritten later do not count at the commit, so a run may hold as much as it may read.
    this.#heldBytesMax = Math.max(WRITTEN_BYTES_MAX, node.readBytesMax);
    this.remote = new RemoteCalls(source, this.writes, node.partitions);
  }

  override begin(protocol: Protocol): void {
    super.begin(protocol);
    this.source.begin();
  }

  /** The request is evaluated from its start. */
  beginRequest({ transaction, isCombined = false }: Pick<Request, 'transaction' | 'isCombined'>): void {
    this.chosenRevision = undefined;
    this.#held = new HeldWrites(this.writes);
    this.remote.begin(transaction?.calls ?? []);
    this.#filled = isCombined ? new FilledKeys(this.writes, this.source) : null;
  }

  override run(command: Runnable, args: Args): Reply {
    if (this.#held.bytesSoFar() > this.#heldBytesMax) this.abort(heldWritesTooLarge(this.#heldBytesMax));
    const { argv, database } = args;
    let hasRun = true;
    try {
      return this.#run(command, args);
    } catch (thrown) {
      hasRun = !(thrown instanceof NotResident);
      throw thrown;
    } finally {
      if (hasRun) this.onCommand?.(command.name, argv, database);
    }
  }

  #run(command: Runnable, args: Args): Reply {
    const { argv, database } = args;
    try {
      return this.remote.run(this, command, args);
    } catch (thrown) {
      if (!(thrown instanceof LeaderNeeded)) throw thrown;
      this.#mustBeAlone();
      // The leader does not know of a swap in this transaction, and finds the database at a timestamp by its number.
      const sent = {
        name: command.name,
        argv,
        database: thrown.time === 'timestamp' ? this.databaseOf(database) : database,
      };
      return this.remote.readAtLeader(this, sent, thrown);
    }
  }

  /** A command that uses this is sent to the leader of its key. */
  override get past(): PastView {
    const send = (at: Timestamp, need: LeaderNeeded): never => {
      // The leader would promise not to commit at that timestamp.
      if (at >= (this.chosenRevision ?? Number.POSITIVE_INFINITY)) fail(TIMESTAMP_NOT_OVER);
      throw need;
    };
    const scanAt: PastView['scanAt'] = ({ cursor }, at) => {
      return send(at, new LeaderNeeded('timestamp', slotToAsk(cursor)));
    };
    return {
      keyAt: (_namespace, _key, at) => send(at, new LeaderNeeded('timestamp')),
      revision: (_namespace, _key, at) => send(at, new LeaderNeeded('revision')),
      history: () => send(0, new LeaderNeeded('present')),
      scanAt,
    };
  }

  /** The leader has sent the queue with the lock. */
  override waiterCount(namespace: Namespace, key: string): number {
    const value = this.source.objectAt({ namespace, key })?.value;
    return value instanceof Lock ? value.queue.length : 0;
  }

  override firstWaiters(): never {
    throw new LeaderNeeded('present');
  }

  /** Chooses the commit timestamp in advance. It must still lie in the future when the participants prepare. */
  override get revision(): Timestamp {
    this.#mustBeAlone();
    if (this.prepareBudgetMs === 0) return 0;
    const { source } = this;
    const order = this.#order?.isActive === true ? this.#order : undefined;
    const latest = Math.max(source.settled, order?.highest ?? 0);
    const atMs = Math.max(source.nowMs, msOfTimestamp(latest)) + this.prepareBudgetMs;
    this.chosenRevision ??= order?.choose(atMs) ?? timestampFromMs(atMs);
    return this.chosenRevision;
  }

  /** A shared commit chooses its revisions only at the end, and no history has the changes of the earlier ones. */
  #mustBeAlone(): void {
    if (this.#filled !== null) this.abort(NOT_COMBINED);
    if (this.isShared) throw new ScopeNeeded('alone');
  }

  afterCall(): void {
    if (this.#filled?.advance() === false) this.abort(NOT_COMBINED);
  }

  /** The new objects of the keys, in the order of their first change. */
  keyWrites(): readonly KeyWrite[] {
    return this.writes.keys().map((name) => writeOf(name, name.written));
  }
}
