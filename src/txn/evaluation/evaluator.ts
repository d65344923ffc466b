/**
 * Evaluates one request at its coordinator, on a view that lacks keys until they are fetched.
 *
 * Problem: a script computes the names of its keys, and each command of a script or an EXEC may need a remote call. If
 * the evaluation restarted for each of these needs, its cost would be quadratic.
 *
 * Idea: the command that lacks something is undone, and the request is suspended in it. When the hook `supply` has
 * fetched it, the command is repeated and the request continues. An evaluation restarts a few times first, because a
 * restart renews its time and its revision, and a suspended script occupies a Lua engine. It also restarts where it
 * cannot be suspended: in a shared batch, in a command that has paused or covers all keys, where a script cannot pause
 * (scripting/threads.ts), and for a single command, which asks for its keys in batches.
 *
 * Invariants:
 * - During a suspension, keys are only added to the view's source. Nothing else changes the view.
 * - The time of the view stands still from the start of a run to its end, as it does for any script.
 */
import { type Steps, takeSteps, Unfinished } from '../../commands/framework/steps.ts';
import { type Fetching, NotResident } from '../../commands/framework/view.ts';
import type { Overlay } from '../../partition/evaluate/overlay/overlay.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { discoveredKeysTooLarge, fetchingTooSlow, tooManyRestarts } from '../../resp/errors.ts';
import type { ErrorReply, Reply } from '../../resp/reply.ts';
import type { TransactionHost } from '../host.ts';
import { KeySet } from '../keys.ts';
import { DISCOVERY_TIMEOUTS_MAX, RESTARTS_BEFORE_SUSPENSION, RESTARTS_MAX } from '../limits.ts';
import { endOf, type Evaluated, type Evaluation, runOverTicks, runRequest } from './evaluate.ts';
import { fetchedBytes, type KnownKeys } from './fetched-keys.ts';
import { Missing, NotFetched } from './needs.ts';
import { TransactionView } from './transaction-view.ts';

export interface EvaluatorHooks {
  /** Prepares the view for a run from the start. The run is evaluated on top of the changes that the view has then. */
  readonly begin: () => void;
  /** Is called before each further tick of long work. Once it is false, the work stops and its reply is null. */
  readonly isWanted: () => boolean;
  /** Adds what the evaluation needs to the view's source. An exception ends the evaluation. */
  readonly supply: (need: NotResident, workSoFar: number) => Promise<void>;
  /** True if the request must always restart, because `supply` looks at the changes of the requests before it. */
  readonly mustRestart?: boolean;
}

export type Node = Pick<TransactionHost, 'clock' | 'log' | 'timers' | 'readBytesMax' | 'commandTimeoutMs'>;

export class Evaluator implements Fetching {
  readonly isSpeculative = false;
  /** Units of work of the present run. */
  #work = 0;
  readonly #request: Evaluated;
  readonly #view: Overlay<KnownKeys>;
  /** The same view if it may have large collections without their elements. */
  readonly #transaction: TransactionView | null;
  readonly #node: Node;
  readonly #hooks: EvaluatorHooks;
  #runCount = 0;
  /** Runs, and suspensions outside of scripts. A script has a time limit of its own. */
  #roundCount = 0;
  #firstRunMs = 0;
  #maySuspend = false;
  /** The state of the view, and the monotonic time in ms, at the start of the present run. */
  #start: { readonly savepoint: ReturnType<Overlay['savepoint']>; readonly ms: number } | null = null;
  /** What the suspended command lacks. */
  #lack: Missing | null = null;
  /** The rest of the suspended run. */
  #steps: Steps | null = null;
  /** Number of times that the present command was suspended. */
  #repetitions = 0;
  /** Memory of the keys that were fetched for suspended scripts. */
  #fetchedBytes = 0;

  constructor(request: Evaluated, view: Overlay<KnownKeys>, node: Node, hooks: EvaluatorHooks) {
    this.#request = request;
    this.#view = view;
    this.#transaction = view instanceof TransactionView ? view : null;
    this.#node = node;
    this.#hooks = hooks;
  }

  /** Evaluates the request, and has its needs supplied. An evaluation that fails or throws changes nothing. */
  async run(): Promise<Evaluation> {
    this.#transaction?.remote.forget();
    try {
      for (;;) {
        const outcome = await this.#next();
        if (!(outcome instanceof NotResident)) return outcome;
        await this.#hooks.supply(outcome, this.#work);
      }
    } finally {
      if (this.#steps !== null) this.#undo();
    }
  }

  async #next(): Promise<Evaluation | NotResident> {
    const view = this.#view;
    const steps = this.#steps;
    const exceeded = steps === null ? this.#begin() : this.#resume();
    if (exceeded !== null) {
      this.#undo();
      return { reply: exceeded, isAborted: true };
    }
    this.#steps = null;
    const first = (): Reply => (steps === null ? runRequest(this.#request, view) : takeSteps(view, steps));
    try {
      const reply = await runOverTicks(first, view, this.#node, this.#afterPause);
      this.#end();
      return { reply };
    } catch (thrown) {
      if (thrown instanceof Unfinished && this.#lack !== null) return this.#suspend(thrown.steps, this.#lack);
      this.#undo();
      return endOf(thrown, this.#request, this.#node.log);
    }
  }

  #end(): void {
    this.#steps?.return(null);
    this.#steps = null;
    this.#lack = null;
    this.#view.fetching = undefined;
    if (this.#transaction !== null) this.#transaction.source.stoppedForMs = null;
  }

  get isSuspended(): boolean {
    return this.#lack !== null;
  }

  countWork(): boolean {
    this.#work++;
    return true;
  }

  suspendable<T>(run: () => T, keys: () => readonly KeyName[]): T | undefined {
    const view = this.#view;
    const { hits, misses } = view;
    const savepoint = this.#maySuspend && this.#hooks.mustRestart !== true ? view.savepoint() : null;
    const position = this.#transaction?.remote.position ?? 0;
    try {
      const reply = run();
      this.#repetitions = 0;
      return reply;
    } catch (thrown) {
      const lack = thrown instanceof NotFetched ? this.#withOthers(thrown, keys()) : thrown;
      if (!(lack instanceof Missing) || savepoint === null) {
        this.#repetitions = 0;
        throw lack;
      }
      if (++this.#repetitions > RESTARTS_MAX) view.abort(tooManyRestarts(RESTARTS_MAX));
      view.rollback(savepoint);
      view.hits = hits;
      view.misses = misses;
      if (this.#transaction !== null) this.#transaction.remote.position = position;
      this.#lack = lack;
      return undefined;
    }
  }

  /** A run that has paused is expensive to repeat, and MONITOR would show the commands of its script twice. */
  readonly #afterPause = (): boolean => {
    this.#maySuspend = true;
    return this.#hooks.isWanted();
  };

  /** Starts a run. Returns the error if there were too many, or if they have taken too long. */
  #begin(): ErrorReply | null {
    this.#hooks.begin();
    const nowMs = this.#node.clock.monotonicMs();
    this.#start = { savepoint: this.#view.savepoint(), ms: nowMs };
    if (this.#runCount === 0) this.#firstRunMs = nowMs;
    this.#transaction?.beginRequest(this.#request);
    this.#view.fetching = this;
    this.#work = 0;
    this.#repetitions = 0;
    this.#maySuspend ||= this.#runCount >= RESTARTS_BEFORE_SUSPENSION;
    return this.#runCount++ > RESTARTS_MAX ? tooManyRestarts(RESTARTS_MAX) : this.#countRound();
  }

  /** Counts a run or a resumption. Returns the error if all of them together have taken too long. */
  #countRound(): ErrorReply | null {
    // The first rounds are exempt, because each may wait for the copy of a long collection.
    if (this.#roundCount++ <= RESTARTS_BEFORE_SUSPENSION) return null;
    const limitMs = DISCOVERY_TIMEOUTS_MAX * this.#node.commandTimeoutMs;
    return this.#node.clock.monotonicMs() - this.#firstRunMs > limitMs ? fetchingTooSlow(limitMs) : null;
  }

  #suspend(steps: Steps, lack: Missing): Missing {
    this.#steps = steps;
    const sinceMs = this.#start?.ms ?? 0;
    const { clock } = this.#node;
    if (this.#transaction !== null) this.#transaction.source.stoppedForMs ??= () => clock.monotonicMs() - sinceMs;
    return lack;
  }

  /** The lack has been met. Returns the error if the request has taken too long, or its script has fetched too much. */
  #resume(): ErrorReply | null {
    const lack = this.#lack;
    this.#lack = null;
    if (this.#view.script === null) return this.#countRound();
    if (lack instanceof NotFetched) this.#fetchedBytes += fetchedBytes(this.#view.source, lack.names);
    return this.#fetchedBytes > this.#node.readBytesMax ? discoveredKeysTooLarge(this.#node.readBytesMax) : null;
  }

  #undo(): void {
    this.#end();
    if (this.#start !== null) this.#view.rollback(this.#start.savepoint);
  }

  /** If a command lacks one of its keys, the others are fetched with it. */
  #withOthers({ names }: NotFetched, keys: readonly KeyName[]): NotFetched {
    const { source, writes } = this.#view;
    const others = keys.filter((name) => !source.has(name) && writes.at(name.namespace, name.key) === null);
    return new NotFetched(others.length === 0 ? names : new KeySet([...names, ...others]).names);
  }
}
