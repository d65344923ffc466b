/**
 * Connects the router of this node to its links: sends requests to the leaders on other nodes (forwarder.ts), and hands
 * their answers back. Hot path (bench: compat/bench, SET through a follower).
 */
import type { GroupId, NodeId, Term } from '../../base/ids.ts';
import type { Infer } from '../../base/schema.ts';
import type { Unblocking } from '../../partition/evaluate/job.ts';
import type { Messenger } from '../messenger.ts';
import { type CallOutcome, PeerCalls } from '../peer-calls.ts';
import type { EntryJob, Route } from '../route.ts';
import { ANSWER, CANCEL, REQUEST, readAnswer, UNBLOCK, UNBLOCK_ANSWER, writeRequest } from './request-codec.ts';
import type { RequestSender, Router } from './router.ts';

type UnblockAnswer = Infer<typeof UNBLOCK_ANSWER.schema>;

export class RemoteLeaders implements RequestSender {
  readonly #messenger: Messenger;
  readonly #supports: (group: GroupId, term: Term) => boolean;
  readonly #unblocks: PeerCalls<UnblockAnswer>;

  /** `supports`: true if this node's replica of the group supports the leader of a term (raft/read-index.ts). */
  constructor(messenger: Messenger, supports: (group: GroupId, term: Term) => boolean) {
    this.#messenger = messenger;
    this.#supports = supports;
    this.#unblocks = new PeerCalls(messenger, UNBLOCK_ANSWER);
  }

  answerTo(router: Pick<Router, 'answered' | 'nodeLost'>): void {
    this.#messenger.onPayload(ANSWER, (from, payload, isOwned) => router.answered(from, readAnswer(payload), isOwned));
    this.#messenger.onLinkDown((node) => router.nodeLost(node));
  }

  sendRequest(to: NodeId, { group, term }: Route, job: EntryJob): boolean {
    const messenger = this.#messenger;
    const writer = messenger.begin(to, REQUEST, job.sessionOrder);
    if (writer === null) return false;
    // With support, a read may be answered without a round of confirmation. It must not overtake an earlier request of
    // its session that waits for one.
    const isSupported = job.work.mark.underWay === 1 && this.#supports(group, term);
    writeRequest(writer, job, { group, term, isSupported, nowMs: messenger.platform.clock.monotonicMs() });
    messenger.end(to);
    return true;
  }

  sendCancel(to: NodeId, counter: number, sessionOrder: number): void {
    this.#messenger.send(to, CANCEL, counter, sessionOrder);
  }

  sendUnblock(job: EntryJob, how: Unblocking, timeoutMs: number, answered: (wasWaiting: boolean) => void): void {
    const done = (answer: CallOutcome<UnblockAnswer>): void =>
      answered(typeof answer !== 'string' && answer.wasWaiting);
    const caller = { timeoutMs, streamKey: job.sessionOrder, done };
    if (!this.#unblocks.start(job.sentTo, UNBLOCK, { id: job.counter, how }, caller)) answered(false);
  }
}
