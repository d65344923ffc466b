/**
 * Predicts the keys and elements that a script, or a whole group of requests, will need, so that they are fetched in a
 * few rounds instead of one by one (the reconnaissance queries of Thomson et al., "Calvin", 2012, §3.2.1).
 *
 * The requests run ahead on a view of their own, which takes each key or element that was not fetched for absent and
 * records its name (guessed-keys.ts). Keys that depend on earlier values need one such run for each level of dependence.
 * Only names leave the run: its reply, changes, events and errors are dropped. A wrong guess therefore costs an
 * unnecessary read, and nothing else.
 *
 * Bounds: a run stops at a horizon, a fixed multiple of the work that the real evaluation has done, so it ends even if
 * guessed values send the script into a loop. All runs together may do a fixed amount of work for each key that they
 * find and for each round, and the keys found are limited by the horizon. The total is linear in the real work, even if
 * each key depends on the one before it and no guess is ever right.
 */
import type { Args } from '../../commands/framework/args.ts';
import { keyNamesIfValid } from '../../commands/framework/key-indices.ts';
import { type Fetching, NotResident, type Runnable } from '../../commands/framework/view.ts';
import { findList } from '../../commands/lists/list.ts';
import { RequestAborted } from '../../partition/evaluate/evaluation-interrupts.ts';
import { callsOf, type JobCall } from '../../partition/evaluate/job.ts';
import { isHead } from '../../partition/evaluate/overlay/heads.ts';
import { Overlay } from '../../partition/evaluate/overlay/overlay.ts';
import type { WriteSet } from '../../partition/evaluate/overlay/write-set.ts';
import type { SentCall } from '../../partition/records/transaction-messages.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { type Protocol, type Reply, ReplyError } from '../../resp/reply.ts';
import type { LargeCollection } from '../../values/collections/large.ts';
import type { Namespace } from '../../values/value.ts';
import { KeySet } from '../commit/attempt.ts';
import { type Evaluated, runOverTicks, runRequest } from '../evaluation/evaluate.ts';
import { ElementsNotFetched, fetchedBytes, type KnownKeys } from '../evaluation/fetched-keys.ts';
import { GuessedKeys } from './guessed-keys.ts';
import { READ_BYTES_MAX, ROUNDS_BEFORE_RECONNAISSANCE } from '../limits.ts';
import type { Participants } from '../host.ts';
import type { AnsweredCall, RemoteCalls } from '../evaluation/remote-calls.ts';
import { type PredictedPart, WantedParts } from './wanted-parts.ts';

/** The horizon of a run, in units of work (`Fetching.countWork`): its minimum, and its ratio to the real work. */
const HORIZON_MIN = 4_096;
const HORIZON_GROWTH = 4;
/** Work that runs may do: at the start, for each round of the real evaluation, and for each key that they find. */
const CREDIT_AT_START = 256;
const CREDIT_PER_ROUND = 4;
const CREDIT_PER_KEY = 32;
/** Work by which each script of the requests extends the horizon: the real evaluation may have run only the first. */
const HORIZON_PER_SCRIPT = 128;

/** What the requests are expected to need. */
export interface Prediction {
  readonly keys: readonly KeyName[];
  readonly parts: readonly PredictedPart[];
  /** Fetched keys that hold large collections, whose elements were missing. */
  readonly collections: readonly KeyName[];
}

type Predicted = Evaluated & { readonly protocol: Protocol };

/** The real evaluation. */
interface Real {
  readonly source: KnownKeys;
  readonly remote?: RemoteCalls;
}

export interface Run {
  /** They run one after the other. */
  readonly requests: readonly Predicted[];
  /** The changes on top of which they run, if there are any. */
  readonly earlier?: WriteSet;
  /** The work that the real evaluation has done. */
  readonly realWork: number;
  /** Is called between the ticks of a long run. */
  readonly goesOn: () => void;
}

export class Reconnaissance {
  readonly #real: Real;
  readonly #node: Pick<Participants, 'clock' | 'log' | 'after'>;
  readonly #parts = new WantedParts();
  /** The rounds that are left before the first run. */
  #roundsLeft: number;
  #credit = CREDIT_AT_START;
  #foundCount = 0;
  /** The keys of the last prediction, and the memory of those of all earlier ones. */
  #last: readonly KeyName[] = [];
  #fetchedBytes = 0;

  /** The first `roundsBefore` rounds get no prediction. */
  constructor(real: Real, node: Pick<Participants, 'clock' | 'log' | 'after'>, roundsBefore: number) {
    this.#real = real;
    this.#node = node;
    this.#roundsLeft = roundsBefore;
  }

  /** Makes all further predictions empty. */
  stop(): void {
    this.#credit = Number.NEGATIVE_INFINITY;
  }

  /**
   * Call it in each round in which the real evaluation lacks keys or elements. Null if a run has found nothing, or is
   * not worth its cost.
   */
  async predict({ requests, earlier, realWork, goesOn }: Run): Promise<Prediction | null> {
    const calls = requests.flatMap(callsOf);
    const scriptCount = scriptCountOf(calls);
    // A single command asks for its keys in batches.
    if (this.#roundsLeft-- > 0 || (calls.length < 2 && scriptCount === 0)) return null;
    this.#fetchedBytes += fetchedBytes(this.#real.source, this.#last);
    this.#last = [];
    this.#credit += CREDIT_PER_ROUND;
    const horizon = HORIZON_MIN + HORIZON_GROWTH * (realWork + calls.length) + HORIZON_PER_SCRIPT * scriptCount;
    if (this.#credit < 0 || this.#foundCount > 2 * horizon || this.#fetchedBytes > READ_BYTES_MAX) return null;
    this.#parts.callCount = calls.length;
    const source = new GuessedKeys(
      { source: this.#real.source, earlier: earlier ?? null, parts: this.#parts },
      horizon,
    );
    const view = new SpeculativeView(source, this.#real.remote?.answeredCalls() ?? []);
    for (const request of requests) if (source.work <= horizon) await this.#run(request, view, goesOn);
    view.readListEnds(calls);
    const [keys, parts, collections] = [source.keys.names, this.#parts.take(), source.collections.names];
    const found = keys.length + collections.length + Math.min(calls.length, elementCountOf(parts));
    this.#foundCount += found;
    this.#credit += CREDIT_PER_KEY * found - source.work;
    this.#last = keys;
    return found === 0 ? null : { keys, parts, collections };
  }

  async #run(request: Predicted, view: SpeculativeView, goesOn: () => void): Promise<void> {
    view.next(request.protocol);
    const isWanted = (): boolean => {
      goesOn();
      return true;
    };
    try {
      await runOverTicks(() => runRequest(request, view), view, this.#node, isWanted);
    } catch (thrown) {
      const isExpected =
        thrown instanceof NotResident || thrown instanceof ReplyError || thrown instanceof RequestAborted;
      if (!isExpected) this.#node.log.error('predicting the keys of a request failed', { error: thrown });
    }
  }
}

/** The rounds of a request that is evaluated by itself after which its keys are predicted. */
export function roundsBeforeReconnaissance(request: Evaluated): number {
  // If one of several scripts lacks a key, the others probably do too.
  return scriptCountOf(callsOf(request)) > 1 ? 1 : ROUNDS_BEFORE_RECONNAISSANCE;
}

function scriptCountOf(calls: readonly JobCall[]): number {
  return calls.filter(({ command }) => command.script !== null).length;
}

function elementCountOf(parts: readonly PredictedPart[]): number {
  return parts.reduce((sum, { names, ranges }) => sum + names.length + ranges.length, 0);
}

class SpeculativeView extends Overlay<GuessedKeys> implements Fetching {
  readonly isSpeculative = true;
  readonly isSuspended = false;
  /** The answers that were not used yet, by the text of their call, the next one last. */
  readonly #answers = new Map<string, AnsweredCall[]>();
  readonly #answeredNames = new Set<string>();

  constructor(source: GuessedKeys, answers: readonly AnsweredCall[]) {
    super(source);
    this.fetching = this;
    for (const answer of answers.toReversed()) {
      const text = textOf(answer.call);
      const same = this.#answers.get(text) ?? [];
      this.#answers.set(text, same);
      same.push(answer);
      this.#answeredNames.add(answer.call.name);
    }
  }

  countWork(): boolean {
    return this.source.spend(1);
  }

  suspendable(run: () => Reply): Reply {
    return run();
  }

  /**
   * A script that has missed a key often ends early, before it pops the name of its next key. So the ends of the large
   * lists that the scripts declare and have not changed are asked for now, which saves a run and a round.
   */
  readListEnds(calls: readonly JobCall[]): void {
    const scripts = calls.filter(({ command }) => command.script !== null);
    const { names } = new KeySet(
      scripts.flatMap(({ command, argv, database }) => keyNamesIfValid(command, argv, database)),
    );
    for (const name of names) {
      if (this.writes.at(name.namespace, name.key) !== null || !this.source.holdsUnreadList(name)) continue;
      for (const isLast of [false, true]) {
        try {
          const list = findList(this, name);
          list?.at(isLast ? list.count - 1 : 0);
        } catch (thrown) {
          if (!(thrown instanceof NotResident)) throw thrown;
        }
      }
    }
  }

  override element(namespace: Namespace, key: string, name: string): string | undefined {
    this.#guess({ namespace, key }, name);
    return super.element(namespace, key, name);
  }

  override setElement(namespace: Namespace, key: string, name: string, payload: string | undefined): LargeCollection {
    this.#guess({ namespace, key }, name);
    return super.setElement(namespace, key, name, payload);
  }

  /** Takes an element that was not fetched for absent. That of a list is known to exist, so its command fails. */
  #guess(name: KeyName, element: string): void {
    const value = this.peek(name.namespace, name.key)?.value;
    if (!isHead(value) || value.find(element) !== null || this.source.isLoaded(name)) return;
    if (!this.countWork()) this.source.stop();
    this.source.collections.add(name);
    if (value.type === 'list') this.source.parts.addPosition(name, element);
    else {
      this.source.parts.addElement(name, element);
      value.admitAbsence(element);
    }
  }

  /**
   * A remote call gets the answer that the real evaluation has received. If another command lacks elements, its keys
   * count as absent.
   */
  override run(command: Runnable, args: Args): Reply {
    if (!this.countWork()) this.source.stop();
    const { argv, database } = args;
    const { name } = command;
    const answer = this.#answeredNames.has(name)
      ? this.#answers.get(textOf({ name, argv, database }))?.pop()
      : undefined;
    if (answer !== undefined) {
      for (const change of answer.changes) this.writes.extend(change, change.written);
      return answer.reply;
    }
    const savepoint = this.savepoint();
    try {
      return command.run(this, args);
    } catch (thrown) {
      if (!(thrown instanceof ElementsNotFetched)) throw thrown;
      this.rollback(savepoint);
      const empty = new Overlay(this.source.withoutKeys());
      empty.begin(this.protocol);
      return command.run(empty, args.reset(argv, database));
    }
  }
}

function textOf({ name, argv, database }: SentCall): string {
  return `${database} ${name} ${argv.map((word) => word.toString('latin1')).join(' ')}`;
}
