/**
 * Remote calls: commands of a transaction that need elements of a large collection which the coordinator does not have
 * (partition/evaluate/overlay/partial-collections.ts). They are sent to the partition of their keys and evaluated
 * there, together with what the transaction has written to these keys (partition/evaluate/steps/transaction-calls.ts).
 * The answer has the reply and the changes, so the collection itself is never transferred. Commands that read old
 * versions or waiters are sent in the same way.
 *
 * A command that was not sent yet interrupts the evaluation with NotAnswered. When its answer has arrived, the
 * command or the whole evaluation runs again (evaluator.ts), and finds the answers in the same order. If a call differs
 * from the one that was answered, it is sent again: a script may take another branch, since it may use random numbers.
 *
 * A script that keeps making such calls fetches the elements instead, sooner if there are few, and works on them
 * locally.
 *
 * A command with keys in several partitions is evaluated here. Where it treats each key by itself, or only takes
 * elements from one key and gives them to another, it is replaced by commands that each have one key (`#runAcross`).
 */
import { assert, mustExist } from '../../base/assert.ts';
import type { InSteps } from '../../base/in-steps.ts';
import { encode } from '../../base/schema.ts';
import { Args } from '../../commands/framework/args.ts';
import type { Call } from '../../commands/framework/call.ts';
import { keyIndices, keyNames } from '../../commands/framework/key-indices.ts';
import { isKeyEvent } from '../../commands/framework/publication.ts';
import type { DataCommand, PerKey } from '../../commands/framework/spec.ts';
import { takeSteps, Unfinished } from '../../commands/framework/steps.ts';
import type { Runnable } from '../../commands/framework/view.ts';
import { dataCommandsByName } from '../../commands/index.ts';
import { headOf, isHead } from '../../partition/evaluate/overlay/heads.ts';
import type { Overlay } from '../../partition/evaluate/overlay/overlay.ts';
import type { WriteSet, Written } from '../../partition/evaluate/overlay/write-set.ts';
import { SENT_COLLECTION_BYTES_MAX } from '../../partition/limits.ts';
import { KeyMap } from '../../partition/records/key-map.ts';
import { KEY_WRITES, type SentCall } from '../../partition/records/transaction-messages.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { ErrorReply, type Protocol, type Reply, ReplyError } from '../../resp/reply.ts';
import { LargeCollection, packAll } from '../../values/collections/large.ts';
import type { Value } from '../../values/value.ts';
import type { Partitions } from '../host.ts';
import { isSameName, keysByGroup, KeySet } from '../keys.ts';
import {
  CALLS_AT_ONCE_MAX,
  CALLS_BEFORE_LONG_COPY,
  CALLS_BEFORE_SHORT_COPY,
  PARTIAL_ARGUMENTS_MAX,
  PREDICTED_ELEMENT_BYTES_MAX,
} from '../limits.ts';
import type { Called, CalledReply } from '../step-replies.ts';
import type { FetchedKeys } from './fetched-keys.ts';
import { ElementsNotFetched, type LeaderNeeded, Missing } from './needs.ts';
import { writeOf } from './write-encoding.ts';

/** A request to the partition in which all of the keys lie. */
export interface RemoteRequest {
  readonly names: readonly KeyName[];
  /** Set if the call needs no elements, and does not depend on the changes of the transaction. */
  readonly need?: LeaderNeeded;
  /** The transaction's changes of the keys so far. */
  readonly written: readonly (Written | null)[];
  readonly protocol: Protocol;
  readonly calls: readonly SentCall[];
}

/** The evaluation needs the answers to these remote requests, in this order. */
export class NotAnswered extends Missing {
  override readonly kind = 'remote call';
  readonly remoteRequests: readonly RemoteRequest[];
  constructor(...remoteRequests: readonly RemoteRequest[]) {
    super(remoteRequests.flatMap(({ names }) => names));
    this.remoteRequests = remoteRequests;
  }
}

interface Answered {
  readonly remoteRequest: RemoteRequest;
  /** The number of remote requests up to this one. */
  readonly requestCount: number;
  /** The index of the call in the remote request. */
  readonly at: number;
  readonly reply: Reply;
  readonly events: CalledReply['events'];
  readonly changes: readonly (KeyName & { readonly written: Written })[];
}

export interface AnsweredCall extends Pick<Answered, 'reply' | 'changes'> {
  readonly call: SentCall;
}

interface Caller {
  readonly view: Overlay;
  /** The index of the command in EXEC; -1 for any other command. */
  readonly at: number;
  /** A call that has no answer yet is evaluated on a copy of its collections. */
  readonly prefersCopy: boolean;
}

export class RemoteCalls {
  readonly #source: FetchedKeys;
  readonly #writes: WriteSet;
  readonly #partitions: Partitions;
  readonly #answers: Answered[] = [];
  /** The changes that answers have brought. Nothing alters them. */
  readonly #answeredChanges = new WeakSet<Written>();
  /** The number of remote requests for each key, including those whose answers a restart has dropped. */
  #callCounts: KeyMap<number> | null = null;
  /** Number of answers that this evaluation has used. */
  position = 0;
  /** The commands of EXEC, and the index of the last one that this evaluation has begun. */
  #calls: readonly Call[] = [];
  #current = -1;

  constructor(source: FetchedKeys, writes: WriteSet, partitions: Partitions) {
    this.#source = source;
    this.#writes = writes;
    this.#partitions = partitions;
  }

  /** Begins an evaluation. `calls` are the commands of EXEC. */
  begin(calls: readonly Call[]): void {
    this.#calls = calls;
    this.#current = -1;
    this.position = 0;
  }

  /** The calls that were answered so far, in their order. */
  answeredCalls(): readonly AnsweredCall[] {
    return this.#answers.map((answer) => ({ call: callOf(answer), reply: answer.reply, changes: answer.changes }));
  }

  /** Those of the collections that are short, and that the request would copy when it needs their elements. */
  toCopy(collections: readonly KeyName[]): readonly KeyName[] {
    let bytes = 0;
    return collections.filter((name) => {
      if (!isHead(this.#source.objectAt(name)?.value) || !this.isShort([name]) || !this.#prefersCopy([name]))
        return false;
      bytes += this.headAt(name).bytes;
      return bytes <= PREDICTED_ELEMENT_BYTES_MAX && this.#source.loadedAt(name) === null;
    });
  }

  #prefersCopy(names: readonly KeyName[]): boolean {
    const requestCount = this.#answers[this.position - 1]?.requestCount ?? 0;
    return requestCount >= this.#callsBeforeCopy(names);
  }

  #callsBeforeCopy(names: readonly KeyName[]): number {
    return this.isShort(names) ? CALLS_BEFORE_SHORT_COPY : CALLS_BEFORE_LONG_COPY;
  }

  /** The answers so far are not needed again. */
  forget(): void {
    this.#callCounts = null;
    this.#answers.length = 0;
  }

  /** Stores the answer to a remote request. */
  answered(remoteRequest: RemoteRequest, { replies, writes }: Called): void {
    const { names, written } = remoteRequest;
    const changes = writes.map(({ namespace, key, object, elements }) => {
      const before = written[names.findIndex((name) => isSameName(name, { namespace, key }))];
      const changed = elements === undefined ? null : new Map(elements);
      return { namespace, key, written: { object, elements: changed, forgetsPast: before?.forgetsPast === true } };
    });
    const counts = (this.#callCounts ??= new KeyMap());
    for (const { namespace, key } of names) counts.set(namespace, key, (counts.get(namespace, key) ?? 0) + 1);
    for (const change of changes) this.#answeredChanges.add(change.written);
    // An error reply undoes the changes made since the previous command.
    const last = replies.findLastIndex(({ reply }) => !(reply instanceof ErrorReply));
    const requestCount = (this.#answers.at(-1)?.requestCount ?? 0) + 1;
    replies.forEach((called, at) => {
      this.#answers.push({ remoteRequest, requestCount, at, ...called, changes: at === last ? changes : [] });
    });
  }

  /** Runs a command on the view, or in the partition of its elements. */
  run(view: Overlay, runnable: Runnable, args: Args): Reply {
    // Each command of EXEC has its own `argv`, which tells it from the commands of a script, and from a repetition.
    if (this.#calls[this.#current + 1]?.argv === args.argv) this.#current++;
    if (!this.#source.hasHeads) return runnable.run(view, args);
    const at = this.#calls[this.#current]?.argv === args.argv ? this.#current : -1;
    const command = dataCommandsByName.get(runnable.name);
    const sent = { name: runnable.name, argv: args.argv, database: args.database };
    const names = command === undefined ? [] : this.#elementKeys(command, sent);
    if (command === undefined || names.length === 0) return runnable.run(view, args);
    if (!this.#isOfOnePartition(names)) return this.#runAcross(command, args, names, view);
    return this.#send(sent, names, { view, at, prefersCopy: this.#prefersCopy(names) });
  }

  readAtLeader(view: Overlay, sent: SentCall, need: LeaderNeeded): Reply {
    const { protocol } = view;
    const names = keyNames(commandOf(sent), sent.argv, sent.database);
    if (need.time === 'present') this.#readWritten(names);
    const reply = this.#replay(sent, view);
    return reply === undefined ? this.#ask({ names, need, written: [], protocol, calls: [copied(sent)] }) : reply;
  }

  /** The keys of the command if it needs elements from another partition; otherwise none. */
  #elementKeys(command: DataCommand, { argv, database }: SentCall): readonly KeyName[] {
    if (!command.runsAtElements(argv)) return [];
    const names = keyNames(command, argv, database);
    return names.some((name) => this.#holdsHead(name)) ? new KeySet(names).names : [];
  }

  #isOfOnePartition(names: readonly KeyName[]): boolean {
    return keysByGroup(names, this.#partitions).size === 1;
  }

  /** Evaluates the command here if the elements that it needs are known, and otherwise in the partition of its keys. */
  #send(sent: SentCall, names: readonly KeyName[], caller: Caller): Reply {
    const { view } = caller;
    this.#readWritten(names);
    // The changes of all calls of a remote request come with the last answer, so none of the answers may be skipped.
    const answered = this.#replay(sent, view);
    if (answered !== undefined) return answered;
    if (caller.prefersCopy) return runLocally(sent, view);
    const reply = this.#runHere(sent, names, view);
    return reply === undefined ? this.#ask(this.#remoteRequest(sent, names, caller)) : reply;
  }

  #ask(remoteRequest: RemoteRequest): never {
    this.#answers.length = this.position;
    throw new NotAnswered(remoteRequest);
  }

  /** Applies the next answer to the view, and returns its reply; undefined if it is not an answer to this call. */
  #replay(sent: SentCall, view: Overlay): Reply | undefined {
    const answer = this.#answers[this.position];
    if (answer === undefined || !this.#isAnswerTo(answer, sent, view.protocol)) return undefined;
    this.position++;
    for (const change of answer.changes) this.#writes.extend(change, change.written);
    for (const event of answer.events) {
      view.outbox.add(isKeyEvent(event) ? { ...event, database: view.databaseOf(event.database) } : event);
    }
    if (answer.reply instanceof ErrorReply) throw new ReplyError(answer.reply);
    return answer.reply;
  }

  /** Undefined if elements are missing; nothing has changed then. The command must be short: it cannot pause. */
  #runHere(sent: SentCall, names: readonly KeyName[], view: Overlay): Reply | undefined {
    if (sent.argv.length > PARTIAL_ARGUMENTS_MAX || names.some((key) => this.#hasFieldTtls(key))) return undefined;
    const { mayPause, mayWait } = view;
    view.mayPause = false;
    view.mayWait = false;
    try {
      return this.#unlessElementsLack(view, () => runLocally(sent, view)).reply;
    } finally {
      view.mayPause = mayPause;
      view.mayWait = mayWait;
    }
  }

  /** Evaluates on partial collections only. If they lack elements, it undoes the changes and tells whose are missing. */
  #unlessElementsLack(view: Overlay, run: () => Reply): { readonly reply?: Reply; readonly lacking?: KeyName } {
    const { hits, misses } = view;
    const start = view.savepoint();
    this.#source.hidesElements = true;
    try {
      return { reply: run() };
    } catch (thrown) {
      if (!(thrown instanceof ElementsNotFetched)) throw thrown;
      view.rollback(start);
      view.hits = hits;
      view.misses = misses;
      return { lacking: mustExist(thrown.names[0], 'a key holds the elements') };
    } finally {
      this.#source.hidesElements = false;
    }
  }

  /** Only the leader decides which fields have expired. */
  #hasFieldTtls(name: KeyName): boolean {
    const value = this.#valueAt(name);
    return isHead(value) && value.nextFieldExpiryMs !== 0;
  }

  #isAnswerTo(answer: Answered, { name, argv, database }: SentCall, protocol: Protocol): boolean {
    const { remoteRequest, at } = answer;
    const asked = callOf(answer);
    const isSameCall =
      remoteRequest.protocol === protocol &&
      asked.name === name &&
      asked.database === database &&
      asked.argv.length === argv.length &&
      asked.argv.every((word, i) => word.equals(argv[i] as Buffer));
    if (!isSameCall || at > 0 || remoteRequest.need !== undefined) return isSameCall;
    // The commands after the first one were evaluated on top of it.
    const written = this.#readWritten(remoteRequest.names);
    return remoteRequest.names.every((key, i) => isSameChange(key, written[i], remoteRequest.written[i]));
  }

  /** The commands of EXEC that follow and concern the same partition are sent in the same request. */
  #remoteRequest(first: SentCall, names: readonly KeyName[], { view, at }: Caller): RemoteRequest {
    const all = new KeySet(names);
    const calls = [copied(first)];
    for (let next = at + 1; at !== -1 && next < this.#calls.length && calls.length < CALLS_AT_ONCE_MAX; next++) {
      const { command, argv, database } = mustExist(this.#calls[next], 'a command is left');
      const sent = { name: command.name, argv, database: view.namespaceOf(database) };
      const own = this.#elementKeys(command, sent);
      const isAlong =
        own.length > 0 && this.#isOfOnePartition([...names, ...own]) && own.every((name) => this.#source.has(name));
      if (!isAlong) break;
      all.addAll(own);
      calls.push(sent);
    }
    const written = this.#readWritten(all.names).map((change) =>
      change === null || this.#answeredChanges.has(change) ? change : snapshotOf(change),
    );
    return { names: all.names, written, protocol: view.protocol, calls };
  }

  /** Keys in several partitions, and at least one holds a large collection. */
  #runAcross(command: DataCommand, args: Args, names: readonly KeyName[], view: Overlay): Reply {
    const sent = { name: command.name, argv: args.argv, database: args.database };
    const { perKey, byKey } = command;
    if (perKey !== null) return takeSteps(view, this.#keySteps(perKey, command.name, args, view));
    if (byKey === null) return this.#runOverElements(command, args, names, view);
    // This validates the request, and blocks if there is nothing to pop.
    const { reply = null, lacking } = this.#unlessElementsLack(view, () => command.run(view, args));
    if (lacking === undefined) return reply;
    const at = keyIndices(command, sent.argv).find((i) => sent.argv[i]?.toString('latin1') === lacking.key);
    const call = (name: string, argv: readonly Buffer[]): Reply => this.#runAt({ ...sent, name, argv }, view);
    return byKey(sent.argv, call, mustExist(at, 'the request names the key'));
  }

  /**
   * Splits the command by key, and evaluates each piece in its key's partition. Pieces without an answer are requested
   * together, and so are copies.
   */
  *#keySteps({ requests, join }: PerKey, name: string, args: Args, view: Overlay): InSteps<Reply> {
    const { argv: all, database } = args;
    const replies: Reply[] = [];
    const remoteRequests: RemoteRequest[] = [];
    const uncopied: KeyName[] = [];
    for (const argv of requests(view, args)) {
      try {
        replies.push(this.#runAt({ name, argv, database }, view));
      } catch (thrown) {
        if (thrown instanceof NotAnswered) remoteRequests.push(...thrown.remoteRequests);
        else if (thrown instanceof ElementsNotFetched) uncopied.push(...thrown.names);
        else if (thrown instanceof Unfinished) replies.push(yield* thrown.steps);
        // The answers for earlier keys may contain an error, which takes precedence.
        else if (remoteRequests.length + uncopied.length === 0 || thrown instanceof Error) throw thrown;
      }
    }
    if (remoteRequests.length > 0) throw new NotAnswered(...remoteRequests);
    if (uncopied.length > 0) throw new ElementsNotFetched(new KeySet(uncopied).names, false);
    return join(view, new Args().reset(all, database), replies);
  }

  /**
   * Fetches together what the command needs of several collections: it asks for the first, and then for the following
   * ones.
   */
  #runOverElements(command: DataCommand, args: Args, names: readonly KeyName[], view: Overlay): Reply {
    try {
      return command.run(view, args);
    } catch (thrown) {
      if (!(thrown instanceof ElementsNotFetched)) throw thrown;
      const from = names.findIndex((name) => thrown.names.some((needed) => isSameName(name, needed)));
      const isMissing = (name: KeyName): boolean => this.#holdsHead(name) && this.#source.loadedAt(name) === null;
      throw new ElementsNotFetched(names.slice(from).filter(isMissing), thrown.isIndexed);
    }
  }

  /** Evaluates a single-key command remotely or locally, depending on where its elements are. */
  #runAt(sent: SentCall, view: Overlay): Reply {
    const names = this.#elementKeys(commandOf(sent), sent);
    const [name] = names;
    if (name === undefined) return runLocally(sent, view);
    // Only the calls for this key count, because one command may ask for many keys in one round trip.
    const callCount = this.#callCounts?.get(name.namespace, name.key) ?? 0;
    return this.#send(sent, names, { view, at: -1, prefersCopy: callCount >= this.#callsBeforeCopy(names) });
  }

  /** The head of the large collection that the key's partition stores. */
  headAt(name: KeyName): LargeCollection {
    const value = this.#source.objectAt(name)?.value;
    assert(value instanceof LargeCollection, 'the key holds a large collection');
    return value;
  }

  #holdsHead(name: KeyName): boolean {
    return isHead(this.#valueAt(name));
  }

  /** True if copying these keys takes about one round trip. */
  isShort(names: readonly KeyName[]): boolean {
    const values = names.map((name) => this.#source.objectAt(name)?.value);
    return values.every((value) => !isHead(value) || value.bytes <= SENT_COLLECTION_BYTES_MAX);
  }

  #valueAt(name: KeyName): Value | undefined {
    const written = this.#writes.at(name.namespace, name.key);
    return (written === null ? this.#source.objectAt(name) : written.object)?.value;
  }

  /** The transaction's changes of these keys, which count as read. */
  #readWritten(names: readonly KeyName[]): readonly (Written | null)[] {
    const missing = names.filter((name) => !this.#source.has(name));
    if (missing.length > 0) this.#source.miss(missing);
    for (const { namespace, key } of names) this.#source.read(namespace, key);
    return names.map((name) => this.#writes.at(name.namespace, name.key));
  }
}

function commandOf({ name }: SentCall): DataCommand {
  return mustExist(dataCommandsByName.get(name), 'the command exists');
}

function runLocally(sent: SentCall, view: Overlay): Reply {
  return commandOf(sent).run(view, new Args().reset(sent.argv, sent.database));
}

function callOf({ remoteRequest, at }: Answered): SentCall {
  return mustExist(remoteRequest.calls[at], 'an answer belongs to a call');
}

/** A large collection is changed in place, and the evaluation is undone before its request is sent. */
function snapshotOf(written: Written): Written {
  const { object, elements } = written;
  if (!(object?.value instanceof LargeCollection)) return written;
  const value = elements === null ? packAll(object.value) : headOf(object.value);
  return { ...written, object: { ...object, value }, elements: elements && new Map(elements) };
}

/** A local change is made again in each evaluation. */
function isSameChange(name: KeyName, a: Written | null = null, b: Written | null = null): boolean {
  if (a === b) return true;
  if (a === null || b === null) return false;
  return encode(KEY_WRITES, [writeOf(name, a)]).equals(encode(KEY_WRITES, [writeOf(name, b)]));
}

/** The arguments of a script's call are valid during the call only. */
function copied({ name, argv, database }: SentCall): SentCall {
  return { name, argv: argv.map((word) => Buffer.from(word)), database };
}
