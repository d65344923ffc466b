/**
 * Evaluates requests that other nodes send to partitions led here, as if they had entered here, and sends the answers
 * back.
 *
 * Requests of one session order are evaluated in sequence. A request that waits for its script holds back later ones.
 * While leadership is handed over, requests wait here: if they were sent back and the other node did not take over,
 * later requests that are already on their way would overtake them.
 */
import type { GroupId, LogIndex, NodeId, Term } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import { NumberMap } from '../../base/maps/number-map.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import { Job, type JobOwner, type Unblocking } from '../../partition/evaluate/job.ts';
import { forwardSpec } from '../../partition/evaluate/steps/participant.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { encodeChunks } from '../../resp/encode.ts';
import { PIPELINE_STOPPED, tryAgain, uncertain } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Messenger } from '../messenger.ts';
import {
  ANSWER,
  CANCEL,
  type DecodedAnswer,
  type DecodedRequest,
  REQUEST,
  readRequest,
  UNBLOCK,
  UNBLOCK_ANSWER,
  writeAnswer,
} from './request-codec.ts';
import type { Route } from '../route.ts';

const NO_BYTES = new Uint8Array(0);
const NOTHING: readonly Uint8Array[] = [];
/** Separates the session orders of other nodes from each other and from those of this node. */
const SESSION_ORDERS_PER_NODE = 2 ** 32;
/** A request times out here first, because only the leader can tell its client that nothing was applied. */
const ANSWER_MARGIN_MS = 250;

class RemoteJob extends Job {
  readonly group: GroupId;
  readonly term: Term;

  constructor(fields: ConstructorParameters<typeof Job>[0], route: { readonly group: GroupId; readonly term: Term }) {
    super(fields);
    this.group = route.group;
    this.term = route.term;
  }
}

export interface ForwarderHost {
  readonly messenger: Messenger;
  /** Boot epoch of a connected node, which is part of the ids of its requests. */
  readonly peers: { bootEpochOf(node: NodeId): number };
  readonly replicas: Pick<ReadonlyMap<GroupId, Replica>, 'get'>;
  readonly routes: ReadonlyMap<GroupId, Pick<Route, 'receivedCount'>>;
  readonly commands: Pick<ReadonlyMap<string, DataCommand>, 'get'>;
  readonly clock: Clock;
  /** Fetches a script that this node lacks; false if it has the script. */
  readonly metadata: { mustFetch(job: Job, then: () => void): boolean };
  /** See ForwardedTransactions.take. */
  readonly transactions: { take(job: Job, replica: Replica, submitAgain: () => void): boolean };
}

export class Forwarder implements JobOwner {
  readonly #host: ForwarderHost;
  /** Unanswered requests, by entry node and count. */
  readonly #jobs = new Map<NodeId, NumberMap<RemoteJob>>();
  /** Requests behind one whose script is being fetched, by session order. */
  readonly #behind = new Map<number, RemoteJob[]>();
  /** Requests for partitions whose leadership is being handed over. */
  readonly #waiting = new Map<GroupId, RemoteJob[]>();

  constructor(host: ForwarderHost) {
    this.#host = host;
    const { messenger } = host;
    messenger.onPayload(REQUEST, (from, payload, isOwned) => this.received(from, payload, isOwned));
    messenger.on(CANCEL, (from, counter) => this.#cancelled(from, counter));
    messenger.on(UNBLOCK, (from, { id, how }) => this.#unblock(from, id, how));
    messenger.onLinkDown((node) => this.#nodeLost(node));
  }

  /** A request arrived. Throws a coded error if it is malformed: the link is then closed. */
  received(from: NodeId, payload: Buffer, isOwned = false): void {
    const request = readRequest(payload, (name) => this.#host.commands.get(name), isOwned);
    const { group, term, counter, remainingMs } = request;
    if (request.unknownCommand !== null) {
      this.#refuseUnknown(from, request, request.unknownCommand);
      return;
    }
    const job = new RemoteJob(
      {
        owner: this,
        call: request.call,
        transaction: request.transaction,
        protocol: request.protocol,
        deadlineMs: this.#host.clock.monotonicMs() + remainingMs - Math.min(ANSWER_MARGIN_MS, remainingMs / 10),
        sessionOrder: from * SESSION_ORDERS_PER_NODE + request.sessionOrder,
        node: from,
        epoch: this.#host.peers.bootEpochOf(from),
        counter,
      },
      { group, term },
    );
    job.isRetry = request.isRetry;
    job.isUnblocked = request.isUnblocked;
    job.isNoTouch = request.isNoTouch;
    job.waitedMs = request.waitedMs;
    job.client = request.client;
    job.pipeline = request.pipeline;
    job.unansweredFrom = request.unansweredFrom;
    job.followsRead = request.followsRead;
    if (request.isSupported) job.supporter = from;
    const route = this.#host.routes.get(group);
    if (route !== undefined) route.receivedCount++;
    this.#jobsOf(from).set(counter, job);
    this.#take(job);
  }

  /** The sending node is newer than this one. The link must stay, because it carries other requests as well. */
  #refuseUnknown(from: NodeId, request: DecodedRequest, name: string): void {
    const { group, term, counter, sessionOrder, isRetry, protocol } = request;
    const replica = this.#host.replicas.get(group);
    // The next leader may know the command.
    const isRepeat = replica?.isServing !== true || replica.term !== term;
    const why = `the node that leads partition ${group} runs a version without ${name}`;
    const refusal = isRetry
      ? uncertain(`${why}; another may have applied it`)
      : tryAgain(`${why}; nothing was applied`);
    const reply = isRepeat ? NOTHING : encodeChunks(refusal, protocol);
    const outcome = isRepeat ? 'repeat' : 'reply';
    this.#send(from, sessionOrder, { head: { counter, group, term, reply: NO_BYTES, index: 0, outcome }, reply });
  }

  #take(job: RemoteJob): void {
    const before = this.#behind.get(job.sessionOrder);
    if (before !== undefined) before.push(job);
    else if (this.#host.metadata.mustFetch(job, () => this.#fetched(job))) this.#behind.set(job.sessionOrder, []);
    else this.#submit(job);
  }

  #fetched(job: RemoteJob): void {
    const behind = this.#behind.get(job.sessionOrder) ?? [];
    this.#behind.delete(job.sessionOrder);
    this.#submit(job);
    for (const next of behind) this.#take(next);
  }

  #submit(job: RemoteJob): void {
    if (job.isCancelled) return;
    const replica = this.#host.replicas.get(job.group);
    if (replica === undefined || replica.term !== job.term) this.retry(job);
    else if (replica.isServing) this.#serve(job, replica);
    else if (replica.core.isTransferring && !replica.isQuarantined) this.#wait(job);
    else this.retry(job);
  }

  #serve(job: RemoteJob, replica: Replica): void {
    if (job.call?.command !== forwardSpec || !this.#coordinates(job, replica)) replica.requests.submit(job);
  }

  #coordinates(job: RemoteJob, replica: Replica): boolean {
    return this.#host.transactions.take(job, replica, () => this.#submit(job));
  }

  #wait(job: RemoteJob): void {
    const waiting = this.#waiting.get(job.group);
    if (waiting === undefined) this.#waiting.set(job.group, [job]);
    else waiting.push(job);
  }

  /** A replica here has begun to serve, or has stopped. */
  servingChanged(group: GroupId): void {
    const waiting = this.#waiting.get(group) ?? [];
    this.#waiting.delete(group);
    for (const job of waiting) this.#submit(job);
  }

  #cancelled(from: NodeId, counter: number): void {
    const job = this.#jobs.get(from)?.get(counter);
    if (job === undefined) return;
    this.#jobs.get(from)?.delete(counter);
    this.#cancel(job);
  }

  /**
   * CLIENT UNBLOCK at the entry node. The answer to the blocked request is sent before this one, unless the request is
   * repeated at another leader.
   */
  #unblock(from: NodeId, counter: number, how: Unblocking): void {
    const job = this.#jobs.get(from)?.get(counter);
    const wasWaiting = job !== undefined && (this.#host.replicas.get(job.group)?.requests.unblock(job, how) ?? false);
    this.#host.messenger.send(from, UNBLOCK_ANSWER, { id: counter, wasWaiting }, job?.sessionOrder);
  }

  /** The link to the node is gone, and with it the receiver of these answers. */
  #nodeLost(node: NodeId): void {
    const jobs = this.#jobs.get(node)?.values() ?? [];
    this.#jobs.delete(node);
    // All are marked first, because the leader starts the next request of a session as soon as one is cancelled.
    for (const job of jobs) {
      job.mayBeRepeated = true;
      job.isCancelled = true;
    }
    for (const job of jobs) this.#cancel(job);
  }

  #cancel(job: RemoteJob): void {
    job.isCancelled = true;
    this.#host.replicas.get(job.group)?.requests.cancel(job);
  }

  // -------------------------------------------------------------------------------------------------------------
  // JobOwner

  complete(job: Job, reply: Reply, index: LogIndex): void {
    if (!(job instanceof RemoteJob)) return;
    if (reply === PIPELINE_STOPPED) this.#answer(job, NOTHING, { index, outcome: 'stopped' });
    else this.#answer(job, encodeChunks(reply, job.protocol), { index, outcome: 'reply' });
  }

  retry(job: Job): void {
    if (job instanceof RemoteJob) this.#answer(job, NOTHING, { index: Number(job.wasBlocked), outcome: 'repeat' });
  }

  #answer(
    job: RemoteJob,
    reply: readonly Uint8Array[],
    { index, outcome }: Pick<DecodedAnswer, 'index' | 'outcome'>,
  ): void {
    const jobs = this.#jobs.get(job.node);
    // After a broken link, the same request may be here again as another job.
    if (jobs?.get(job.counter) === job) jobs.delete(job.counter);
    if (job.isCancelled) return;
    const { counter, group, term } = job;
    this.#send(job.node, job.sessionOrder, { head: { counter, group, term, reply: NO_BYTES, index, outcome }, reply });
  }

  #send(
    to: NodeId,
    sessionOrder: number,
    answer: { readonly head: Parameters<typeof writeAnswer>[1]; readonly reply: readonly Uint8Array[] },
  ): void {
    const { messenger } = this.#host;
    const writer = messenger.begin(to, ANSWER, sessionOrder);
    if (writer === null) return;
    writeAnswer(writer, answer.head);
    for (const chunk of answer.reply) writer.constant(chunk);
    messenger.end(to);
  }

  #jobsOf(node: NodeId): NumberMap<RemoteJob> {
    const present = this.#jobs.get(node);
    if (present !== undefined) return present;
    const jobs = new NumberMap<RemoteJob>();
    this.#jobs.set(node, jobs);
    return jobs;
  }
}
