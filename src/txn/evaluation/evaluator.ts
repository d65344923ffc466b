/**
 * Evaluates one request at its coordinator, on a view that lacks keys until they are fetched.
 *
 * Problem: a script computes the names of its keys, so each of them is discovered only when the script reaches it. If
 * the evaluation restarted for each key, its cost would be quadratic.
 *
 * Idea: the command that lacks something is undone, and the script is suspended in it. When the caller has fetched what
 * is missing, the command is repeated and the script continues. A suspended script occupies a Lua engine, which costs
 * much more than a short run, so an evaluation restarts a few times first. It also restarts where a script cannot pause
 * (scripting/threads.ts), and for commands outside of scripts, which ask for their keys in batches.
 *
 * Invariants:
 * - During a suspension, keys are only added to the view's source. Nothing else changes the view.
 * - The time of the view stands still from the start of a run to its end, as it does for any script.
 */
import type { Fetching } from '../../commands/framework/view.ts';
import { takeSteps, type Steps, Unfinished } from '../../commands/framework/steps.ts';
import type { Overlay } from '../../partition/evaluate/overlay/overlay.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { discoveredKeysTooLarge, tooManyRestarts } from '../../resp/errors.ts';
import type { ErrorReply, Reply } from '../../resp/reply.ts';
import { KeySet } from '../commit/attempt.ts';
import { endOf, type Evaluated, type Evaluation, type Lack, runOverTicks, runRequest } from './evaluate.ts';
import { fetchedBytes, type KnownKeys, NotFetched } from './fetched-keys.ts';
import { READ_BYTES_MAX, RESTARTS_BEFORE_SUSPENSION, RESTARTS_MAX } from '../limits.ts';
import type { Participants } from '../host.ts';
import { TransactionView } from './transaction-view.ts';

export interface EvaluatorHooks {
  /** Prepares the view for a run from the start. The run is evaluated on top of the changes that the view has then. */
  readonly begin: () => void;
  /** Is called before each further tick of long work. Once it is false, the work stops and its reply is null. */
  readonly isWanted: () => boolean;
}

type Node = Pick<Participants, 'clock' | 'log' | 'after'>;

export class Evaluator implements Fetching {
  readonly isSpeculative = false;
  /** Units of work of the present run. */
  work = 0;
  readonly #request: Evaluated;
  readonly #view: Overlay<KnownKeys>;
  /** The same view if it may have large collections without their elements. */
  readonly #transaction: TransactionView | null;
  readonly #node: Node;
  readonly #hooks: EvaluatorHooks;
  #runCount = 0;
  #maySuspend = false;
  /** The state of the view, and the monotonic time in ms, at the start of the present run. */
  #start: { readonly savepoint: ReturnType<Overlay['savepoint']>; readonly ms: number } | null = null;
  /** What the suspended command lacks. */
  #lack: Lack | null = null;
  /** The rest of the suspended run. */
  #steps: Steps | null = null;
  /** Number of times that the present command was suspended. */
  #repetitions = 0;
  /** Memory of everything that was fetched during suspensions. */
  #fetchedBytes = 0;
  /** Bytes of the elements that the source had at the last suspension. */
  #elementBytesBefore = 0;

  constructor(request: Evaluated, view: Overlay<KnownKeys>, node: Node, hooks: EvaluatorHooks) {
    this.#request = request;
    this.#view = view;
    this.#transaction = view instanceof TransactionView ? view : null;
    this.#node = node;
    this.#hooks = hooks;
  }

  /**
   * Evaluates until the request has an outcome or lacks something. In that case, the caller fetches it and calls `next`
   * again, or calls `close`. A failed evaluation changes nothing. Throws the exceptions of all-keys/interrupts.ts and
   * past-keys.ts, after which `next` may be called again.
   */
  async next(): Promise<Evaluation> {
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
      const lack = this.#lackOf(thrown);
      this.#undo();
      return lack ?? endOf(thrown, this.#request, this.#node.log);
    }
  }

  /** Undoes the run if it is suspended. */
  close(): void {
    if (this.#steps === null) this.#end();
    else this.#undo();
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
    this.work++;
    return true;
  }

  suspendable(run: () => Reply, keys: () => readonly KeyName[]): Reply | undefined {
    const view = this.#view;
    const { hits, misses } = view;
    const savepoint = this.#maySuspend ? view.savepoint() : null;
    const position = this.#maySuspend ? this.#transaction?.remote.position : undefined;
    try {
      const reply = run();
      this.#repetitions = 0;
      return reply;
    } catch (thrown) {
      const lack = this.#lackOf(thrown, keys);
      if (lack === null) this.#repetitions = 0;
      if (lack === null || savepoint === null)
        throw lack !== null && 'missing' in lack ? new NotFetched(lack.missing) : thrown;
      if (++this.#repetitions > RESTARTS_MAX) view.abort(tooManyRestarts(RESTARTS_MAX));
      view.rollback(savepoint);
      view.hits = hits;
      view.misses = misses;
      if (position !== undefined) this.#transaction?.remote.rewind(position);
      this.#lack = lack;
      return undefined;
    }
  }

  /** A run that has paused occupies an engine anyway, and a restart would show its commands to MONITOR twice. */
  readonly #afterPause = (): boolean => {
    this.#maySuspend = true;
    return this.#hooks.isWanted();
  };

  /** Starts a run. Returns the error if there were too many. */
  #begin(): ErrorReply | null {
    this.#hooks.begin();
    this.#start = { savepoint: this.#view.savepoint(), ms: this.#node.clock.monotonicMs() };
    this.#transaction?.beginRequest(this.#request);
    this.#view.fetching = this;
    this.work = 0;
    this.#repetitions = 0;
    this.#maySuspend ||= this.#runCount >= RESTARTS_BEFORE_SUSPENSION;
    return this.#runCount++ > RESTARTS_MAX ? tooManyRestarts(RESTARTS_MAX) : null;
  }

  #suspend(steps: Steps, lack: Lack): Lack {
    this.#steps = steps;
    this.#elementBytesBefore = this.#elementBytes();
    const sinceMs = this.#start?.ms ?? 0;
    const { clock } = this.#node;
    if (this.#transaction !== null) this.#transaction.source.stoppedForMs ??= () => clock.monotonicMs() - sinceMs;
    return lack;
  }

  /** The lack has been met. Returns the error if too much was fetched. */
  #resume(): ErrorReply | null {
    const lack = this.#lack;
    this.#lack = null;
    if (lack !== null && 'missing' in lack) this.#fetchedBytes += fetchedBytes(this.#view.source, lack.missing);
    // The elements of a copy are limited with those of all other requests (remote-requester.ts).
    if (lack !== null && 'remoteRequests' in lack && lack.remoteRequests.every(({ kind }) => kind !== 'copy')) {
      this.#fetchedBytes += this.#elementBytes() - this.#elementBytesBefore;
    }
    return this.#fetchedBytes > READ_BYTES_MAX ? discoveredKeysTooLarge(READ_BYTES_MAX) : null;
  }

  #elementBytes(): number {
    return this.#transaction?.source.elementBytes ?? 0;
  }

  #undo(): void {
    this.#end();
    if (this.#start !== null) this.#view.rollback(this.#start.savepoint);
  }

  /**
   * What must be fetched after this exception; null if it is of another kind. Call it before the rollback. If a command
   * lacks one of its `keys`, the others are fetched with it.
   */
  #lackOf(thrown: unknown, keys: () => readonly KeyName[] = () => []): Lack | null {
    const { source, writes, protocol } = this.#view;
    const remoteRequests = this.#transaction?.remote.remoteRequestsFor(thrown, protocol) ?? [];
    if (remoteRequests.length > 0) return { remoteRequests };
    if (!(thrown instanceof NotFetched)) return null;
    const others = keys().filter((name) => !source.has(name) && writes.at(name.namespace, name.key) === null);
    return { missing: others.length === 0 ? thrown.names : new KeySet([...thrown.names, ...others]).names };
  }
}
