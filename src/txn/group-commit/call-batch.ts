/**
 * Sends the remote calls (remote-calls.ts) of several requests together, so that a group needs one round trip for a
 * large collection, and not one for each member.
 *
 * The requests are evaluated with a placeholder for each reply that is not known, and the calls are recorded by key.
 * The calls of each key are then sent as one request, and the evaluation is repeated with the replies. It is valid if
 * it has made exactly the calls that were answered. A move between two large lists takes two rounds, because the
 * arguments of its push come from its pop.
 *
 * A leader returns the changes of all calls together, so the coordinator does not know a collection between two calls.
 * Requests therefore qualify only if they use large collections through remote calls alone (`admits`). The exception
 * is a command such as LMOVE, which first checks the types of its keys. That check is right if the key holds the same
 * collection throughout the batch.
 */
import { mustExist } from '../../base/assert.ts';
import { keyNames } from '../../commands/framework/key-indices.ts';
import type { JobCall } from '../../partition/evaluate/job.ts';
import { isHead } from '../../partition/evaluate/overlay/heads.ts';
import { KeyMap } from '../../partition/records/key-map.ts';
import type { SentCall } from '../../partition/records/transaction-messages.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { ErrorReply, type Protocol, type Reply, ReplyError } from '../../resp/reply.ts';
import { KeySet } from '../attempt.ts';
import { callsOf } from '../evaluate.ts';
import { CALLS_AT_ONCE_MAX } from '../limits.ts';
import type { Participants, Request } from '../participants.ts';
import type { RemoteRequest } from '../remote-calls.ts';
import type { Called } from '../step-replies.ts';
import type { TransactionView } from '../transaction-view.ts';

const PLACEHOLDER = '';

interface KeyCalls {
  readonly name: KeyName;
  /** A command checks the type of the key at the coordinator. */
  isChecked: boolean;
  /** The calls of the current evaluation. */
  made: SentCall[];
  /** The number of calls at the start of `made` that equal those in `asked`. */
  matchCount: number;
  asked: readonly SentCall[];
  answer: Called;
}

export class CallBatch {
  readonly #view: TransactionView;
  readonly #protocol: Protocol;
  readonly #partitions: Pick<Participants, 'groupOf'>;
  readonly #byKey = new KeyMap<KeyCalls>();
  readonly #keys: KeyCalls[] = [];
  #isUndone = false;

  constructor(view: TransactionView, protocol: Protocol, partitions: Pick<Participants, 'groupOf'>) {
    this.#view = view;
    this.#protocol = protocol;
    this.#partitions = partitions;
  }

  /** True if no request that was admitted uses a large collection. */
  get isEmpty(): boolean {
    return this.#keys.length === 0;
  }

  /** Adds the request, whose keys were fetched, if its calls can be part of the batch. */
  admits(request: Request): boolean {
    if (request.protocol !== this.#protocol) return false;
    const watched = request.transaction?.watched ?? [];
    if (watched.some(({ database, key }) => this.#holdsHead({ namespace: database, key: key.toString('latin1') })))
      return false;
    return callsOf(request).every((call) => this.#admitsCall(call));
  }

  #admitsCall({ command, argv, database }: JobCall): boolean {
    if (command.script !== null || command.hiddenKeys.length > 0) return false;
    const { names } = new KeySet(keyNames(command, argv, database));
    const large = names.filter((name) => this.#holdsHead(name));
    if (large.length === 0) return true;
    if (!command.runsAtElements(argv)) return false;
    const isAcross = new Set(names.map(({ key }) => this.#partitions.groupOf(key))).size > 1;
    if (names.length > 1 && !(isAcross && command.byKey !== null && command.perKey === null)) return false;
    for (const name of large) this.#callsAt(name).isChecked ||= isAcross;
    return true;
  }

  #holdsHead(name: KeyName): boolean {
    const written = this.#view.writes.at(name.namespace, name.key);
    return isHead((written === null ? this.#view.source.objectAt(name) : written.object)?.value);
  }

  #callsAt(name: KeyName): KeyCalls {
    const present = this.#byKey.get(name.namespace, name.key);
    if (present !== undefined) return present;
    const calls = { name, isChecked: false, made: [], matchCount: 0, asked: [], answer: { replies: [], writes: [] } };
    this.#byKey.set(name.namespace, name.key, calls);
    this.#keys.push(calls);
    return calls;
  }

  /** The requests are evaluated from the first one. */
  begin(): void {
    this.#isUndone = false;
    for (const calls of this.#keys) {
      calls.made = [];
      calls.matchCount = 0;
    }
  }

  /** Records a call on one key, and returns its reply or the placeholder. Throws ReplyError. */
  call(sent: SentCall, name: KeyName): Reply {
    const calls = this.#callsAt(name);
    const at = calls.made.push(sent) - 1;
    const isKnown = calls.matchCount === at && isSameCall(sent, calls.asked[at]);
    if (isKnown) calls.matchCount++;
    const { reply, events } = isKnown
      ? mustExist(calls.answer.replies[at], 'each call has a reply')
      : { reply: PLACEHOLDER, events: [] };
    if (reply instanceof ErrorReply) throw new ReplyError(reply);
    for (const event of events) this.#view.outbox.add(event);
    this.#view.writes.onRollback(() => {
      this.#isUndone = true;
    });
    return reply;
  }

  /**
   * The remote requests whose answers the last evaluation lacked; none if it is valid. Null if the batch cannot be
   * used: there are too many calls, or one was rolled back, whose changes cannot be told from those of the others.
   */
  unanswered(): readonly RemoteRequest[] | null {
    if (this.#isUndone || this.#keys.some(({ made }) => made.length > CALLS_AT_ONCE_MAX)) return null;
    return this.#keys
      .filter(({ made, matchCount, asked }) => made.length > 0 && matchCount < Math.max(made.length, asked.length))
      .map(({ name, made }) => ({
        kind: 'calls',
        names: [name],
        written: [this.#view.writes.at(name.namespace, name.key)],
        protocol: this.#protocol,
        calls: made,
      }));
  }

  /** Stores an answer. False if the batch cannot be used, because a key whose type is checked loses its collection. */
  answered({ names, calls: asked }: RemoteRequest, answer: Called): boolean {
    const calls = this.#callsAt(mustExist(names[0], 'a remote request is about a key'));
    calls.asked = asked;
    calls.answer = answer;
    return !calls.isChecked || answer.writes.every(({ elements }) => elements !== undefined);
  }

  /** Adds the changes of the calls to the view, after a valid evaluation. */
  apply(): void {
    const { writes } = this.#view;
    for (const { made, answer } of this.#keys) {
      if (made.length === 0) continue;
      for (const { namespace, key, object, elements } of answer.writes) {
        const forgetsPast = writes.at(namespace, key)?.forgetsPast === true;
        writes.extend({ namespace, key }, { object, forgetsPast, elements: elements ? new Map(elements) : null });
      }
    }
  }
}

function isSameCall({ name, argv, database }: SentCall, other: SentCall | undefined): boolean {
  return (
    other?.name === name &&
    other.database === database &&
    other.argv.length === argv.length &&
    other.argv.every((word, i) => word.equals(mustExist(argv[i], 'the calls are equally long')))
  );
}
