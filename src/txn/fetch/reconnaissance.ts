/**
 * Predicts the keys and elements that a script, or a whole batch of requests, will need, so that they are fetched in a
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
import { type Fetching, NotResident, type Runnable } from '../../commands/framework/view.ts';
import { RequestAborted } from '../../partition/evaluate/evaluation-interrupts.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import { isHead } from '../../partition/evaluate/overlay/heads.ts';
import { Overlay } from '../../partition/evaluate/overlay/overlay.ts';
import type { WriteSet } from '../../partition/evaluate/overlay/write-set.ts';
import type { SentCall } from '../../partition/records/transaction-messages.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { type Protocol, type Reply, ReplyError } from '../../resp/reply.ts';
import type { LargeCollection } from '../../values/collections/large.ts';
import type { Namespace } from '../../values/value.ts';
import { type Evaluated, runOverTicks, runRequest } from '../evaluation/evaluate.ts';
import type { Node } from '../evaluation/evaluator.ts';
import { fetchedBytes, type KnownKeys } from '../evaluation/fetched-keys.ts';
import { type Missing, ElementsNotFetched, NotFetched } from '../evaluation/needs.ts';
import type { AnsweredCall, RemoteCalls } from '../evaluation/remote-calls.ts';
import { KeySet } from '../keys.ts';
import { GuessedKeys } from './guessed-keys.ts';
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
interface Prediction {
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
  readonly earlier: WriteSet | null;
  /** The work that the real evaluation has done. */
  readonly realWork: number;
  /** Is called between the ticks of a long run. */
  readonly isWanted: () => boolean;
}

export class Reconnaissance {
  readonly #real: Real;
  readonly #node: Node;
  readonly #parts = new WantedParts();
  #credit = CREDIT_AT_START;
  #foundCount = 0;
  /** The keys of the last prediction, and the memory of those of all earlier ones. */
  #last: readonly KeyName[] = [];
  #fetchedBytes = 0;

  constructor(real: Real, node: Node) {
    this.#real = real;
    this.#node = node;
  }

  /**
   * Calls `fetch` for what the requests are expected to need, and returns true if that has probably met `need`. They may
   * not need the rest, so a ReplyError of `fetch` only ends the predictions.
   */
  async supply(need: Missing, run: Run, fetch: (prediction: Prediction) => Promise<unknown>): Promise<boolean> {
    const prediction = await this.#predict(run);
    if (prediction === null) return false;
    await fetch(prediction).catch((thrown: unknown) => {
      if (!(thrown instanceof ReplyError)) throw thrown;
      this.#credit = Number.NEGATIVE_INFINITY;
    });
    const { source } = this.#real;
    if (need instanceof NotFetched) return need.names.some((name) => source.has(name));
    const parts = new KeySet(prediction.parts);
    const copied = new KeySet(prediction.collections.filter((name) => (source.loadedAt?.(name) ?? null) !== null));
    return need.names.some((name) => parts.has(name) || copied.has(name));
  }

  /** Null if a run has found nothing, or is not worth its cost. */
  async #predict({ requests, earlier, realWork, isWanted }: Run): Promise<Prediction | null> {
    this.#credit += CREDIT_PER_ROUND;
    if (this.#credit < 0) return null;
    const calls = requests.flatMap(callsOf);
    const scriptCount = calls.filter(({ command }) => command.script !== null).length;
    // A single command asks for its keys in batches.
    if (calls.length < 2 && scriptCount === 0) return null;
    this.#fetchedBytes += fetchedBytes(this.#real.source, this.#last);
    this.#last = [];
    const horizon = HORIZON_MIN + HORIZON_GROWTH * (realWork + calls.length) + HORIZON_PER_SCRIPT * scriptCount;
    const bytes = this.#fetchedBytes + (this.#real.source.elementBytes ?? 0);
    if (this.#foundCount > 2 * horizon || bytes > this.#node.readBytesMax) return null;
    this.#parts.callCount = calls.length;
    const source = new GuessedKeys({ source: this.#real.source, earlier, parts: this.#parts }, horizon);
    const view = new SpeculativeView(source, this.#real.remote?.answeredCalls() ?? []);
    for (const request of requests) if (source.work <= horizon) await this.#run(request, view, isWanted);
    const [keys, parts, collections] = [source.keys.names, this.#parts.take(), source.collections.names];
    const found = keys.length + collections.length + Math.min(calls.length, elementCountOf(parts));
    this.#foundCount += found;
    // A run that finds only what the real evaluation has asked for saves nothing.
    this.#credit += (found > 1 ? CREDIT_PER_KEY * found : 0) - source.work;
    this.#last = keys;
    return found === 0 ? null : { keys, parts, collections };
  }

  async #run(request: Predicted, view: SpeculativeView, isWanted: () => boolean): Promise<void> {
    view.next(request.protocol);
    try {
      await runOverTicks(() => runRequest(request, view), view, this.#node, isWanted);
    } catch (thrown) {
      const isExpected =
        thrown instanceof NotResident || thrown instanceof ReplyError || thrown instanceof RequestAborted;
      if (!isExpected) this.#node.log.error('predicting the keys of a request failed', { error: thrown });
    }
  }
}

function elementCountOf(parts: readonly PredictedPart[]): number {
  return parts.reduce((sum, { names, ranges }) => sum + names.length + ranges.length, 0);
}

class SpeculativeView extends Overlay<GuessedKeys> implements Fetching {
  readonly isSpeculative = true;
  readonly isSuspended = false;
  /** The answers that were not used yet, by the text of their call, the next one last. */
  readonly #answers = new Map<string, AnsweredCall[]>();

  constructor(source: GuessedKeys, answers: readonly AnsweredCall[]) {
    super(source);
    this.fetching = this;
    for (const answer of answers.toReversed()) {
      this.#answers.getOrInsert(textOf(answer.call), []).push(answer);
    }
  }

  countWork(): boolean {
    return this.source.spend(1);
  }

  suspendable<T>(run: () => T): T {
    return run();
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
    const answer = this.#answers.size > 0 ? this.#answers.get(textOf({ name, argv, database }))?.pop() : undefined;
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
