/**
 * Remote calls: commands of a transaction that use the elements of a large collection. They are sent to the partition
 * of their keys and evaluated there, together with what the transaction has written to these keys
 * (partition/evaluate/steps/transaction-calls.ts). The answer has the reply and the changes, so the collection itself
 * is never transferred.
 *
 * A command that was not sent yet interrupts the evaluation with NotAnswered. When its answer has arrived, the
 * evaluation runs again from its start and finds the answers in the same order. If a call differs from the one that was
 * answered, it is sent again: a script may take another branch, since it may use random numbers.
 *
 * A script that keeps making such calls fetches the elements instead, if there are few, and works on them locally.
 *
 * A command with keys in several partitions is evaluated here. Where it treats each key by itself, or only takes
 * elements from one key and gives them to another, it is replaced by commands that each have one key (`#runAcross`).
 */
import { mustExist } from '../base/assert.ts';
import type { GroupId } from '../base/ids.ts';
import type { InSteps } from '../base/in-steps.ts';
import { encode } from '../base/schema.ts';
import { Args } from '../commands/framework/args.ts';
import type { CommandGroup, DataCommand, PerKey } from '../commands/framework/spec.ts';
import { dataCommandsByName } from '../commands/index.ts';
import { keyIndices, keyNamespace, withOneKey } from '../commands/framework/key-indices.ts';
import { isKeyEvent } from '../commands/framework/publication.ts';
import { takeSteps, Unfinished } from '../commands/framework/steps.ts';
import { NotResident, type View } from '../commands/framework/view.ts';
import type { JobCall } from '../partition/evaluate/job.ts';
import type { KeyName } from '../partition/records/key-locks.ts';
import { KEY_WRITES, type SentCall } from '../partition/records/transaction-messages.ts';
import { ErrorReply, type Protocol, type Reply, ReplyError } from '../resp/reply.ts';
import { keysByGroup } from './keys-by-group.ts';
import { CALLS_AT_ONCE_MAX, CALLS_BEFORE_ELEMENTS_MAX } from './limits.ts';
import type { Called, CalledReply } from './step-replies.ts';
import type { RemoteEvaluator, RemoteRequest, Written } from './remote-evaluator.ts';
import { ElementsNotFetched, type TransactionView } from './transaction-view.ts';
import { writeOf } from './write-encoding.ts';

/** The evaluation needs the answers to these remote requests, in this order. */
class NotAnswered extends NotResident {
  override readonly kind = 'call';
  readonly remoteRequests: readonly RemoteRequest[];
  constructor(...remoteRequests: readonly RemoteRequest[]) {
    super();
    this.remoteRequests = remoteRequests;
  }
}

interface Answered {
  readonly remoteRequest: RemoteRequest;
  /** The index of the call in the remote request. */
  readonly at: number;
  readonly reply: Reply;
  readonly events: CalledReply['events'];
  readonly changes: readonly (KeyName & { readonly written: Written })[];
}

const GROUPS: ReadonlySet<CommandGroup> = new Set<CommandGroup>([
  'hash',
  'list',
  'set',
  'sorted-set',
  'stream',
  'geo',
  'generic',
]);
/** These commands need only the head of a collection. */
const HEAD_IS_ENOUGH: ReadonlySet<string> = new Set([
  'DEL',
  'UNLINK',
  'EXISTS',
  'TOUCH',
  'TYPE',
  'TTL',
  'PTTL',
  'EXPIRETIME',
  'PEXPIRETIME',
]);
/** These commands pop from the first non-empty key. */
const FROM_FIRST: ReadonlySet<string> = new Set([
  'LMPOP',
  'BLMPOP',
  'BLPOP',
  'BRPOP',
  'ZMPOP',
  'BZMPOP',
  'BZPOPMIN',
  'BZPOPMAX',
]);
/** `COPY source destination REPLACE`. */
const COPY_WORDS_WITHOUT_DB_MAX = 4;
const MOVES: ReadonlySet<string> = new Set(['SMOVE', 'LMOVE', 'BLMOVE', 'RPOPLPUSH', 'BRPOPLPUSH']);

export class RemoteCalls implements RemoteEvaluator {
  readonly #view: TransactionView;
  readonly #groupOf: (key: string) => GroupId;
  readonly #answers: Answered[] = [];
  /** Number of answers that this evaluation has used. */
  #used = 0;
  /** Number of remote requests to which they belong. */
  #remoteRequestCount = 0;
  /** The commands of EXEC, and the number of those that this evaluation has begun. */
  #calls: readonly JobCall[] = [];
  #begun = 0;
  isAvoiding = false;

  constructor(view: TransactionView, groupOf: (key: string) => GroupId) {
    this.#view = view;
    this.#groupOf = groupOf;
  }

  /** Begins an evaluation. `calls` are the commands of EXEC. */
  begin(calls: readonly JobCall[]): void {
    this.#calls = calls;
    this.#begun = 0;
    this.#used = 0;
    this.#remoteRequestCount = 0;
  }

  /** The answers so far are not needed again. */
  forget(): void {
    this.#answers.length = 0;
  }

  remoteRequestsFor(thrown: unknown): readonly RemoteRequest[] {
    if (thrown instanceof NotAnswered) return thrown.remoteRequests;
    if (!(thrown instanceof ElementsNotFetched)) return [];
    const short = thrown.names.filter((name) => this.#view.isShort(name));
    const long = thrown.names.filter((name) => !short.includes(name));
    return [
      ...[...keysByGroup(short, this.#groupOf).values()].map((names) => this.#elementsOf('elements', names)),
      ...long.map((name) => ({ ...this.#elementsOf('copy', [name]), isIndexed: thrown.isIndexed })),
    ];
  }

  #elementsOf(kind: 'elements' | 'copy', names: readonly KeyName[]): RemoteRequest {
    return { kind, names, written: this.#view.readWritten(names), protocol: this.#view.protocol, calls: [] };
  }

  /** Stores the answer to a remote request. */
  answered(remoteRequest: RemoteRequest, { replies, writes }: Called): void {
    const { kind, names, written } = remoteRequest;
    if (kind === 'elements') {
      names.forEach((name, i) => {
        const found = writes.find((write) => isSameName(write, name));
        this.#view.fetchedBlob(name, written[i] ?? null, found?.object ?? null);
      });
      return;
    }
    const changes = writes.map(({ namespace, key, object, elements }) => {
      const before = written[names.findIndex((name) => isSameName(name, { namespace, key }))];
      return {
        namespace,
        key,
        written: {
          object,
          elements: elements === undefined ? null : new Map(elements),
          forgetsPast: before?.forgetsPast === true,
        },
      };
    });
    // An error reply undoes the changes made since the previous command.
    const last = replies.findLastIndex(({ reply }) => !(reply instanceof ErrorReply));
    replies.forEach((called, at) => {
      this.#answers.push({ remoteRequest, at, ...called, changes: at === last ? changes : [] });
    });
  }

  run(command: DataCommand, args: Args, through: View): Reply {
    const at = through === this.#view ? this.#begun++ : -1;
    const sent = { name: command.name, argv: args.argv, database: args.database };
    const names = this.#elementKeys(command, sent);
    if (names.length === 0) return command.run(through, args);
    if (!this.#isOfOnePartition(names)) return this.#runAcross(command, { args, sent, names }, through);
    const mayCallAgain = this.#remoteRequestCount < CALLS_BEFORE_ELEMENTS_MAX;
    if (!mayCallAgain && names.every((name) => this.#view.isShort(name))) return command.run(through, args);
    return this.#send(sent, names, { through, at });
  }

  /** The keys of the command if it needs elements from another partition; otherwise none. */
  #elementKeys(command: DataCommand, { argv, database }: SentCall): readonly KeyName[] {
    if (!GROUPS.has(command.group) || HEAD_IS_ENOUGH.has(command.name) || command.hiddenKeys.length > 0) return [];
    // The key in the other database is not among those that are sent along, and a swap may have changed its number.
    if (command.name === 'MOVE' || (command.name === 'COPY' && argv.length > COPY_WORDS_WITHOUT_DB_MAX)) return [];
    const namespace = keyNamespace(command, database);
    const names: KeyName[] = [];
    for (const i of keyIndices(command, argv)) {
      const key = mustExist(argv[i], 'a key is an argument').toString('latin1');
      if (!names.some((name) => name.key === key)) names.push({ namespace, key });
    }
    return names.some((name) => this.#view.holdsHead(name.namespace, name.key)) ? names : [];
  }

  #isOfOnePartition(names: readonly KeyName[]): boolean {
    const [first, ...others] = names.map(({ key }) => this.#groupOf(key));
    return others.every((group) => group === first);
  }

  /** The answer of the partition in which all keys of the command lie. */
  #send(
    sent: SentCall,
    names: readonly KeyName[],
    { through, at }: { readonly through: View; readonly at: number },
  ): Reply {
    this.#view.readWritten(names);
    const answer = this.#answers[this.#used];
    if (answer === undefined || !this.#isAnswerTo(answer, sent, through.protocol)) {
      this.#answers.length = this.#used;
      throw new NotAnswered(this.#remoteRequest(sent, names, { protocol: through.protocol, at }));
    }
    this.#used++;
    if (answer.at === 0) this.#remoteRequestCount++;
    for (const change of answer.changes) this.#view.changed(change, change.written);
    for (const event of answer.events) {
      this.#view.outbox.add(isKeyEvent(event) ? { ...event, database: this.#view.databaseOf(event.database) } : event);
    }
    if (answer.reply instanceof ErrorReply) throw new ReplyError(answer.reply);
    return answer.reply;
  }

  #isAnswerTo({ remoteRequest, at }: Answered, { name, argv, database }: SentCall, protocol: Protocol): boolean {
    const asked = mustExist(remoteRequest.calls[at], 'an answer belongs to a call');
    const isSameCall =
      remoteRequest.protocol === protocol &&
      asked.name === name &&
      asked.database === database &&
      asked.argv.length === argv.length &&
      asked.argv.every((word, i) => word.equals(argv[i] as Buffer));
    if (!isSameCall || at > 0) return isSameCall;
    // The commands after the first one were evaluated on top of it.
    const written = this.#view.readWritten(remoteRequest.names);
    return remoteRequest.names.every((key, i) => isSameChange(key, written[i], remoteRequest.written[i]));
  }

  /** The commands of EXEC that follow and concern the same partition are sent in the same request. */
  #remoteRequest(
    first: SentCall,
    names: readonly KeyName[],
    { protocol, at }: { readonly protocol: Protocol; readonly at: number },
  ): RemoteRequest {
    const all = [...names];
    const calls = [copied(first)];
    for (let next = at + 1; at !== -1 && next < this.#calls.length && calls.length < CALLS_AT_ONCE_MAX; next++) {
      const { command, argv, database } = mustExist(this.#calls[next], 'a command is left');
      const sent = { name: command.name, argv, database: this.#view.namespaceOf(database) };
      const own = this.#elementKeys(command, sent);
      const isAlong =
        own.length > 0 && this.#isOfOnePartition([...names, ...own]) && own.every((name) => this.#view.has(name));
      if (!isAlong) break;
      for (const name of own) if (!all.some((known) => isSameName(known, name))) all.push(name);
      calls.push(sent);
    }
    return { kind: 'calls', names: all, written: this.#view.readWritten(all), protocol, calls };
  }

  /** Keys in several partitions, and at least one holds a large collection. */
  #runAcross(
    command: DataCommand,
    { args, sent, names }: { readonly args: Args; readonly sent: SentCall; readonly names: readonly KeyName[] },
    through: View,
  ): Reply {
    const { perKey } = command;
    if (perKey !== null) return takeSteps(through, this.#keySteps(perKey, { args, sent }, through));
    const isMove = MOVES.has(command.name);
    if (!isMove && !FROM_FIRST.has(command.name)) return this.#runOverElements(command, { args, names }, through);
    const start = this.#view.savepoint();
    this.isAvoiding = true;
    try {
      // This validates the request, and blocks if there is nothing to pop.
      return command.run(through, args);
    } catch (thrown) {
      if (!(thrown instanceof ElementsNotFetched)) throw thrown;
      this.#view.rollback(start);
      const key = mustExist(thrown.names[0], 'a key holds the elements').key;
      this.isAvoiding = false;
      return isMove ? this.#move(sent, through) : this.#runAt(withKeyAlone(command, sent, key), through);
    } finally {
      this.isAvoiding = false;
    }
  }

  /**
   * Splits the command by key, and evaluates each piece in its key's partition. Pieces without an answer are requested
   * together.
   */
  *#keySteps(
    { requests, join }: PerKey,
    { args, sent: { name, argv: all, database } }: { readonly args: Args; readonly sent: SentCall },
    through: View,
  ): InSteps<Reply> {
    const replies: Reply[] = [];
    const remoteRequests: RemoteRequest[] = [];
    for (const argv of requests(through, args)) {
      try {
        replies.push(this.#runAt({ name, argv, database }, through));
      } catch (thrown) {
        if (thrown instanceof NotAnswered) remoteRequests.push(...thrown.remoteRequests);
        else if (thrown instanceof Unfinished) replies.push(yield* thrown.steps);
        // The answers for earlier keys may contain an error, which takes precedence.
        else if (remoteRequests.length === 0 || thrown instanceof Error) throw thrown;
      }
    }
    if (remoteRequests.length > 0) throw new NotAnswered(...remoteRequests);
    return join(through, new Args().reset(all, database), replies);
  }

  /**
   * Fetches together what the command needs of several collections: it asks for the first, and then for the following
   * ones.
   */
  #runOverElements(
    command: DataCommand,
    { args, names }: { readonly args: Args; readonly names: readonly KeyName[] },
    through: View,
  ): Reply {
    try {
      return command.run(through, args);
    } catch (thrown) {
      if (!(thrown instanceof ElementsNotFetched)) throw thrown;
      const from = names.findIndex((name) => thrown.names.some((needed) => isSameName(name, needed)));
      const missing = new ElementsNotFetched(...names.slice(from).filter((name) => this.#view.needsElements(name)));
      missing.isIndexed = thrown.isIndexed;
      throw missing;
    }
  }

  /** Takes an element out of one collection, and puts it into another. */
  #move({ name, argv, database }: SentCall, through: View): Reply {
    const [, from, to, third, fourth] = argv as readonly [Buffer, Buffer, Buffer, Buffer, Buffer];
    const call = (command: string, ...words: readonly Buffer[]): Reply =>
      this.#runAt({ name: command, argv: [Buffer.from(command), ...words], database }, through);
    if (name === 'SMOVE') {
      if (call('SREM', from, third) !== 1) return 0;
      call('SADD', to, third);
      return 1;
    }
    const isEnds = name === 'LMOVE' || name === 'BLMOVE';
    const takesFirst = isEnds && isLeft(third);
    const value = call(takesFirst ? 'LPOP' : 'RPOP', from);
    const element = typeof value === 'string' ? Buffer.from(value, 'latin1') : (value as Buffer);
    call(!isEnds || isLeft(fourth) ? 'LPUSH' : 'RPUSH', to, element);
    return value;
  }

  /** Evaluates a single-key command remotely or locally, depending on where its elements are. */
  #runAt(sent: SentCall, through: View): Reply {
    const command = mustExist(dataCommandsByName.get(sent.name), 'the command exists');
    const names = this.#elementKeys(command, sent);
    if (names.length > 0) return this.#send(sent, names, { through, at: -1 });
    return command.run(through, new Args().reset(sent.argv, sent.database));
  }
}

function isLeft(word: Buffer): boolean {
  return word.toString('latin1').toUpperCase() === 'LEFT';
}

/** The same request, restricted to one of its keys. */
function withKeyAlone(command: DataCommand, { name, argv, database }: SentCall, key: string): SentCall {
  const at = keyIndices(command, argv).find((i) => argv[i]?.toString('latin1') === key);
  return { name, argv: withOneKey(command, argv, mustExist(at, 'the request names the key')), database };
}

/** A local change is made again in each evaluation. */
function isSameChange(name: KeyName, a: Written | null = null, b: Written | null = null): boolean {
  if (a === b) return true;
  if (a === null || b === null) return false;
  return encode(KEY_WRITES, [writeOf(name, a)]).equals(encode(KEY_WRITES, [writeOf(name, b)]));
}

function isSameName(a: KeyName, b: KeyName): boolean {
  return a.namespace === b.namespace && a.key === b.key;
}

/** The arguments of a script's call are valid during the call only. */
function copied({ name, argv, database }: SentCall): SentCall {
  return { name, argv: argv.map((word) => Buffer.from(word)), database };
}
