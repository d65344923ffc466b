/**
 * Predicts the keys that a script will need, so that they are fetched in a few rounds instead of one by one (the
 * reconnaissance queries of Thomson et al., "Calvin", 2012, §3.2.1).
 *
 * The request runs ahead on a view of its own, which takes each key that was not fetched for absent and records its
 * name (guessed-keys.ts). A script whose keys depend on earlier values needs one such run for each level of dependence.
 * Only names leave the run: its reply, changes, events and errors are dropped. A wrong guess therefore costs an
 * unnecessary read, and nothing else.
 *
 * Bounds: a run stops at a horizon, a fixed multiple of the work that the real evaluation has done, so it ends even if
 * guessed values send the script into a loop. All runs together may do a fixed amount of work for each key that they
 * find and for each round, and the keys found are limited by the horizon. The total is linear in the real work, even if
 * each key depends on the one before it and no guess is ever right.
 */
import type { Args } from '../commands/framework/args.ts';
import { type Fetching, NotResident, type Runnable } from '../commands/framework/view.ts';
import { RequestAborted } from '../partition/evaluate/evaluation-interrupts.ts';
import { Overlay } from '../partition/evaluate/overlay/overlay.ts';
import type { SentCall } from '../partition/records/transaction-messages.ts';
import type { KeyName } from '../partition/records/transaction-parts.ts';
import { type Protocol, type Reply, ReplyError } from '../resp/reply.ts';
import { callsOf, type Evaluated, runOverTicks, runRequest } from './evaluate.ts';
import { ElementsNotFetched, fetchedBytes, type KnownKeys } from './fetched-keys.ts';
import { GuessedKeys } from './guessed-keys.ts';
import { READ_BYTES_MAX, ROUNDS_BEFORE_RECONNAISSANCE } from './limits.ts';
import type { Participants } from './participants.ts';
import type { AnsweredCall, RemoteCalls } from './remote-calls.ts';

/** The horizon of a run, in units of work (`Fetching.countWork`): its minimum, and its ratio to the real work. */
const HORIZON_MIN = 4_096;
const HORIZON_GROWTH = 4;
/** Work that runs may do: at the start, for each round of the real evaluation, and for each key that they find. */
const CREDIT_AT_START = 256;
const CREDIT_PER_ROUND = 4;
const CREDIT_PER_KEY = 32;

/** What the request is expected to need. */
export interface Prediction {
  readonly keys: readonly KeyName[];
  /** Fetched keys that hold large collections, whose elements were used. */
  readonly collections: readonly KeyName[];
}

const NOTHING: Prediction = { keys: [], collections: [] };

export class Reconnaissance {
  readonly #request: Evaluated & { readonly protocol: Protocol };
  readonly #known: KnownKeys;
  readonly #remote: RemoteCalls | null;
  readonly #node: Pick<Participants, 'clock' | 'log' | 'after'>;
  #rounds = 0;
  #credit = CREDIT_AT_START;
  #foundCount = 0;
  /** The keys of the last prediction, and the memory of those of all earlier ones. */
  #last: readonly KeyName[] = [];
  #fetchedBytes = 0;

  constructor(
    request: Evaluated & { readonly protocol: Protocol },
    { source, remote }: { readonly source: KnownKeys; readonly remote?: RemoteCalls },
    node: Pick<Participants, 'clock' | 'log' | 'after'>,
  ) {
    this.#request = request;
    this.#known = source;
    this.#remote = remote ?? null;
    this.#node = node;
  }

  /** Makes all further predictions empty. */
  stop(): void {
    this.#credit = Number.NEGATIVE_INFINITY;
  }

  /**
   * Call it in each round in which the real evaluation lacks keys or elements, with the work that it has done. The
   * prediction is empty if a run is not worth its cost. `goesOn` is called between the ticks of a long run.
   */
  async predict(realWork: number, goesOn: () => void): Promise<Prediction> {
    const request = this.#request;
    // A single command asks for its keys in batches.
    if (++this.#rounds <= ROUNDS_BEFORE_RECONNAISSANCE || request.call?.command.script === null) return NOTHING;
    this.#fetchedBytes += fetchedBytes(this.#known, this.#last);
    this.#last = [];
    this.#credit += CREDIT_PER_ROUND;
    const horizon = HORIZON_MIN + HORIZON_GROWTH * (realWork + callsOf(request).length);
    if (this.#credit < 0 || this.#foundCount > 2 * horizon || this.#fetchedBytes > READ_BYTES_MAX) return NOTHING;
    const source = new GuessedKeys(this.#known, horizon);
    const view = new SpeculativeView(source, this.#remote?.answeredCalls() ?? []);
    view.begin(request.protocol);
    try {
      await runOverTicks(
        () => runRequest(request, view),
        view,
        this.#node,
        () => {
          goesOn();
          return true;
        },
      );
    } catch (thrown) {
      const isExpected =
        thrown instanceof NotResident || thrown instanceof ReplyError || thrown instanceof RequestAborted;
      if (!isExpected) this.#node.log.error('predicting the keys of a request failed', { error: thrown });
    }
    const found = source.keys.names.length + source.collections.names.length;
    this.#foundCount += found;
    this.#credit += CREDIT_PER_KEY * found - source.work;
    this.#last = source.keys.names;
    return { keys: source.keys.names, collections: source.collections.names };
  }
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

  /** A remote call gets the answer that the real evaluation has received. Without one, its keys count as absent. */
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
