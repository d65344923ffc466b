/**
 * Requests to other nodes that wait for an answer. The answer repeats the id of its request. A call ends exactly once:
 * with the answer of the node that was asked, at its timeout, with its link, or when its owner aborts it. An answer
 * that arrives after that is ignored. A request is never repeated.
 */
import { Alarm } from '../base/time/alarm.ts';
import type { NodeId } from '../base/ids.ts';
import { NumberMap } from '../base/maps/number-map.ts';
import type { MessageSpec } from './message-table.ts';
import type { Messenger } from './messenger.ts';

/** Calls whose timeouts are closer to each other than this may end together, in ms. */
const TIMEOUT_GAP_MS = 20;
const ID_MAX = 0xffff_ffff;

export interface WithId {
  readonly id: number;
}

/** `late`: the timeout has passed. `lost`: the link has ended, or the call was aborted. */
export type CallOutcome<Answer> = Answer | 'late' | 'lost';

export interface Caller<Answer> {
  readonly timeoutMs: number;
  readonly streamKey?: number;
  /** Runs in the handler of the answer, so it may throw to close the link. */
  done(outcome: CallOutcome<Answer>, node: NodeId): void;
}

interface OpenCall<Request, Answer> {
  readonly to: NodeId;
  readonly request: Request;
  readonly deadlineMs: number;
  readonly caller: Caller<Answer>;
}

export class PeerCalls<Answer extends WithId, Request extends WithId = WithId> {
  readonly #messenger: Messenger;
  /** By node and id. */
  readonly #open = new Map<NodeId, NumberMap<OpenCall<Request, Answer>>>();
  readonly #alarm: Alarm;
  #lastId = 0;

  /** Registers the handler of the answers. `heard` sees each of them first, even if no call waits for it. */
  constructor(messenger: Messenger, answers: MessageSpec<Answer>, heard?: (from: NodeId, answer: Answer) => void) {
    this.#messenger = messenger;
    this.#alarm = new Alarm(messenger.platform, { gapMs: TIMEOUT_GAP_MS, ring: () => this.#endLate() });
    messenger.on(answers, (from, answer) => {
      heard?.(from, answer);
      this.#end(from, answer.id, answer);
    });
    messenger.onLinkDown((node) => this.abort((to) => to === node));
  }

  /** An id that fits 32 bits and is never 0. Requests to different nodes may share one. */
  nextId(): number {
    this.#lastId = (this.#lastId % ID_MAX) + 1;
    return this.#lastId;
  }

  /** Resolves with null if there is no answer. */
  call<R extends Request>(
    to: NodeId,
    spec: MessageSpec<R>,
    request: NoInfer<R>,
    timeoutMs: number,
  ): Promise<Answer | null> {
    return new Promise((resolve) => {
      const done = (outcome: CallOutcome<Answer>): void => resolve(typeof outcome === 'string' ? null : outcome);
      if (!this.start(to, spec, request, { timeoutMs, done })) resolve(null);
    });
  }

  /** Like `call`, without a promise. Returns false, and never calls `done`, if the request was not sent. */
  start<R extends Request>(to: NodeId, spec: MessageSpec<R>, request: NoInfer<R>, caller: Caller<Answer>): boolean {
    if (!this.#messenger.send(to, spec, request, caller.streamKey)) return false;
    const deadlineMs = this.#messenger.platform.clock.monotonicMs() + caller.timeoutMs;
    const open = this.#open.get(to) ?? new NumberMap();
    this.#open.set(to, open);
    open.set(request.id, { to, request, deadlineMs, caller });
    this.#alarm.at(deadlineMs);
    return true;
  }

  /** Ends the matching calls as lost; without an argument, all calls. */
  abort(matches: (to: NodeId, request: Request) => boolean = () => true): void {
    for (const { to, request } of this.#all()) if (matches(to, request)) this.#end(to, request.id, 'lost');
    // A node that closes loses all its links, and must leave no timer behind.
    if (this.#all().length === 0) this.#alarm.cancel();
  }

  #endLate(): void {
    const nowMs = this.#messenger.platform.clock.monotonicMs();
    for (const { to, request, deadlineMs } of this.#all()) {
      if (deadlineMs <= nowMs) this.#end(to, request.id, 'late');
      else this.#alarm.at(deadlineMs);
    }
  }

  #end(node: NodeId, id: number, outcome: CallOutcome<Answer>): void {
    const open = this.#open.get(node);
    const call = open?.get(id);
    open?.delete(id);
    call?.caller.done(outcome, node);
  }

  /** A copy, because a caller whose call ends may start or abort others. */
  #all(): readonly OpenCall<Request, Answer>[] {
    return [...this.#open.values()].flatMap((open) => open.values());
  }
}
