/**
 * Sends a read-only step of a transaction to several partitions at once (txn/two-phase-client.ts): each node that leads
 * some of them gets one message with a *sub-read* per partition, and answers once, when all are done. Sent as single
 * requests, they would cost a job, a route and a reply each on both sides.
 *
 * Hot path (bench: compat/bench, MGET over several partitions). Usually a sub-read is answered when it arrives, without
 * a job.
 *
 * Sub-reads that this node leads itself wait for the answer of another node, if one is asked anyway that forms a
 * majority with this one. That node confirms that it has not voted for another leader, which saves a round of
 * confirmation (raft/read-index.ts).
 *
 * Sub-reads that cannot be answered this way, because no leader is known, the leader has changed or its link is lost,
 * go through the router as single requests, which are repeated at the next leader until their deadline. A read-only
 * step may be executed twice, and in any order, because each has a session order of its own. So a message counts as a
 * whole: its answer is used, or each of its sub-reads is sent alone.
 *
 * Bounds: sub-reads that wait here end with their deadline. Sub-reads that are evaluated for other nodes wait in the
 * bounded queues of the leader states, and end with the link to the asking node. Finished sub-reads wait for the others
 * of their message, with at most REPLY_BYTES_MAX.
 */
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, LogIndex, NodeId, Term } from '../../base/ids.ts';
import { NumberMap } from '../../base/number-map.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import { Job, type JobCall, type JobOwner } from '../../partition/evaluate/job.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { tryAgain } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Transport } from '../../transport/transport.ts';
import type { PartitionStep } from '../../txn/participants.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';
import type { Route } from '../route.ts';
import {
  type ReadAnswers,
  type ReadPart,
  readReadAnswers,
  readReads,
  REPEAT,
  writeReadAnswers,
  writeReads,
} from './group-reads-codec.ts';

const STEP_NAME = Buffer.from('%');
/** Session orders of requests are positive; these are different from all of them (job.ts). */
const SESSION_ORDERS_PER_NODE = 2 ** 32;
/**
 * Maximum size of replies to other nodes that wait for the rest of their message, in bytes, plus one reply. Beyond it,
 * sub-reads are answered alone.
 */
const REPLY_BYTES_MAX = 64 * 1024 * 1024;

export interface GroupReadsHost {
  readonly node: NodeId;
  readonly bootEpoch: number;
  readonly transport: Transport;
  nowMs(): number;
  routeOf(group: GroupId): Route;
  /** Returns a number that is unique among this node's requests. */
  nextCounter(): number;
  /** Boot epoch of a connected node. */
  bootEpochOf(node: NodeId): number;
  replicaOf(group: GroupId): Replica | undefined;
  commandOf(name: string): DataCommand | undefined;
  /** True if this node's replica of the group supports the leader of a term (raft/read-index.ts). */
  supports(group: GroupId, term: Term): boolean;
  /** Sends a sub-read as a request of its own. */
  submitAlone(command: DataCommand, part: PartitionStep, deadlineMs: number, complete: (reply: Reply) => void): void;
  /** Messages were written, and must be sent at the end of the tick. */
  wake(): void;
  /** Asks for `runDue` at this monotonic time (ms), or soon after. */
  wakeAt(atMs: number): void;
}

/** A read for which a caller on this node waits. */
interface Asked {
  readonly command: DataCommand;
  readonly parts: readonly PartitionStep[];
  readonly deadlineMs: number;
  left: number;
  readonly take: (position: number, reply: Reply) => void;
  readonly done: () => void;
}

/** The sub-reads of a read that were sent to another node in one message. */
interface Sent {
  readonly counter: number;
  readonly asked: Asked;
  readonly to: NodeId;
  readonly positions: readonly number[];
  /** Sub-reads that this node leads, and evaluates when it learns whether the other node supports it. */
  readonly own: readonly number[];
}

/** Sub-reads that are being evaluated here: for this node (`asked`), or those of one message of another node. */
class Bundle {
  readonly asked: Asked | null;
  readonly from: NodeId;
  readonly epoch: number;
  readonly counter: number;
  readonly deadlineMs: number;
  /** For another node: true if this node supports all leaderships that it has asked about. */
  isSupported = false;
  /** For another node: its position among all messages. */
  arrival = 0;
  /** Sub-reads that were not answered at once. */
  readonly jobs: ReadJob[] = [];
  /** For another node: answers of finished sub-reads, which wait for the others. */
  readonly replies: (Reply | typeof REPEAT)[] = [];
  left: number;

  constructor(fields: Pick<Bundle, 'asked' | 'from' | 'epoch' | 'counter' | 'deadlineMs' | 'left'>) {
    this.asked = fields.asked;
    this.from = fields.from;
    this.epoch = fields.epoch;
    this.counter = fields.counter;
    this.deadlineMs = fields.deadlineMs;
    this.left = fields.left;
  }
}

interface BundlePart {
  readonly call: JobCall;
  readonly group: GroupId;
  /** Position of the sub-read in the message; for this node, among all sub-reads. */
  readonly position: number;
}

class ReadJob extends Job {
  readonly bundle: Bundle;
  readonly group: GroupId;
  readonly position: number;

  constructor(owner: JobOwner, bundle: Bundle, part: BundlePart) {
    super({
      owner,
      call: part.call,
      transaction: null,
      protocol: 3,
      deadlineMs: bundle.deadlineMs,
      sessionOrder: -(bundle.from * SESSION_ORDERS_PER_NODE + (bundle.counter % SESSION_ORDERS_PER_NODE)),
      node: bundle.from,
      epoch: bundle.epoch,
      counter: bundle.counter,
    });
    this.bundle = bundle;
    this.group = part.group;
    this.position = part.position;
  }
}

export class GroupReads implements JobOwner {
  readonly #host: GroupReadsHost;
  /** Messages to other nodes, by count. */
  readonly #sent = new NumberMap<Sent>();
  /** Unanswered messages of other nodes, in order of arrival. */
  readonly #bundles = new NumberMap<Bundle>();
  #arrivals = 0;
  /** Total size of their replies. */
  #replyBytes = 0;
  /** Monotonic ms of the earliest call of `runDue` that was asked for. */
  #wakeAtMs = Number.POSITIVE_INFINITY;

  constructor(host: GroupReadsHost) {
    this.#host = host;
  }

  // -------------------------------------------------------------------------------------------------------------
  // At the node that asks

  /** See Participants.readEach. */
  read(
    command: DataCommand,
    parts: readonly PartitionStep[],
    deadlineMs: number,
    take: (position: number, reply: Reply) => void,
  ): Promise<void> {
    if (parts.length === 0) return Promise.resolve();
    return new Promise((done) => {
      const asked: Asked = { command, parts, deadlineMs, left: parts.length, take, done };
      const byNode: { readonly to: NodeId; readonly positions: number[] }[] = [];
      for (let position = 0; position < parts.length; position++) {
        const to = this.#host.routeOf((parts[position] as PartitionStep).group).leader;
        const present = byNode.find((one) => one.to === to);
        if (present === undefined) byNode.push({ to, positions: [position] });
        else present.positions.push(position);
      }
      let own = byNode.find(({ to }) => to === this.#host.node)?.positions ?? NONE;
      for (const { to, positions } of byNode) {
        if (to === this.#host.node) continue;
        const confirmed = own.length > 0 && this.#isQuorumWith(to, asked, own) ? own : NONE;
        if (to === 0 || !this.#send({ counter: this.#host.nextCounter(), asked, to, positions, own: confirmed }))
          this.#eachAlone(asked, positions);
        else if (confirmed !== NONE) own = NONE;
      }
      if (own !== NONE) this.#readHere(asked, own, 0);
    });
  }

  #isQuorumWith(node: NodeId, { parts }: Asked, positions: readonly number[]): boolean {
    return positions.every((position) =>
      this.#host.replicaOf((parts[position] as PartitionStep).group)?.core.isQuorumWith(node),
    );
  }

  /** `supporter`: the node that supports this one as leader of all these groups, or 0. */
  #readHere(asked: Asked, positions: readonly number[], supporter: NodeId): void {
    const { node, bootEpoch } = this.#host;
    const { command, parts, deadlineMs } = asked;
    const counter = this.#host.nextCounter();
    const bundle = new Bundle({ asked, from: node, epoch: bootEpoch, counter, deadlineMs, left: positions.length });
    for (const position of positions) {
      const { group, payload } = parts[position] as PartitionStep;
      const call = { command, argv: [STEP_NAME, payload], database: 0 };
      this.#evaluate(bundle, { call, group, position }, { replica: this.#host.replicaOf(group), supporter });
    }
  }

  #send(sent: Sent): boolean {
    const { counter, asked, to, positions, own } = sent;
    const writer = this.#host.transport.begin(to, MESSAGE_KINDS.reads, false);
    if (writer === null) return false;
    const parts: ReadPart[] = positions.map((position) => {
      const { group, payload } = asked.parts[position] as PartitionStep;
      const { term } = this.#host.routeOf(group);
      return { group, term, isSupported: this.#host.supports(group, term), payload };
    });
    const remainingMs = asked.deadlineMs - this.#host.nowMs();
    const led = own.map((position) => {
      const { group } = asked.parts[position] as PartitionStep;
      return { group, term: this.#host.routeOf(group).term };
    });
    writeReads(writer, { counter, remainingMs, name: asked.command.name, led, parts });
    this.#host.transport.end(to);
    this.#host.wake();
    this.#sent.set(counter, sent);
    this.#wakeAt(asked.deadlineMs);
    return true;
  }

  #eachAlone(asked: Asked, positions: readonly number[]): void {
    for (const position of positions) this.#alone(asked, position);
  }

  #alone(asked: Asked, position: number): void {
    const part = asked.parts[position] as PartitionStep;
    this.#host.submitAlone(asked.command, part, asked.deadlineMs, (reply) => {
      this.#taken(asked, position, reply);
    });
  }

  #taken(asked: Asked, position: number, reply: Reply): void {
    asked.take(position, reply);
    asked.left--;
    if (asked.left === 0) asked.done();
  }

  /**
   * The answer of another node. Throws a coded error if it is malformed: the link is then closed, and nothing of the
   * answer is used.
   */
  answered(from: NodeId, payload: Buffer): void {
    const { counter, isSupported, replies } = readReadAnswers(payload);
    const sent = this.#sent.get(counter);
    // The answer is too late: the sub-reads were sent again, or have reached their deadline.
    if (sent === undefined || sent.to !== from) return;
    const { asked, positions, own } = sent;
    if (replies.length !== positions.length) {
      const counts = `${replies.length} answers for ${positions.length} sub-reads`;
      throw new KahunaError('REQUEST_MALFORMED', `the answer of another node cannot be read: ${counts}`);
    }
    this.#sent.delete(counter);
    replies.forEach((reply, i) => {
      this.#outcome(asked, positions[i] as number, reply);
    });
    if (own !== NONE) this.#readHere(asked, own, isSupported ? from : 0);
  }

  #outcome(asked: Asked, position: number, reply: Reply | typeof REPEAT): void {
    if (reply === REPEAT) this.#alone(asked, position);
    else this.#taken(asked, position, reply);
  }

  /**
   * There is a new leader, and the previous one may never answer. It then does not answer the other sub-reads of the
   * message either, so all of them are sent alone.
   */
  leaderChanged(group: GroupId): void {
    this.#recall(({ asked, positions }) => positions.some((position) => asked.parts[position]?.group === group));
  }

  /** The link to the node is gone: messages in both directions stay unanswered. */
  nodeLost(node: NodeId): void {
    this.#recall(({ to }) => to === node);
    for (const bundle of this.#bundles.values()) {
      if (bundle.from !== node) continue;
      this.#forget(bundle);
      for (const job of bundle.jobs) this.#host.replicaOf(job.group)?.requests.cancel(job);
    }
  }

  /** Sends the unanswered sub-reads alone. */
  #recall(isLost: (sent: Sent) => boolean): void {
    for (const sent of this.#sent.values()) {
      if (!isLost(sent) || !this.#sent.delete(sent.counter)) continue;
      this.#eachAlone(sent.asked, sent.positions);
      if (sent.own !== NONE) this.#readHere(sent.asked, sent.own, 0);
    }
  }

  #wakeAt(atMs: number): void {
    if (atMs >= this.#wakeAtMs) return;
    this.#wakeAtMs = atMs;
    this.#host.wakeAt(atMs);
  }

  /** Refuses what is past its deadline. Returns when it must run next (monotonic ms). */
  runDue(): number {
    const now = this.#host.nowMs();
    this.#wakeAtMs = Number.POSITIVE_INFINITY;
    for (const { counter, asked, positions, own } of this.#sent.values()) {
      if (asked.deadlineMs > now) {
        this.#wakeAtMs = Math.min(this.#wakeAtMs, asked.deadlineMs);
        continue;
      }
      if (!this.#sent.delete(counter)) continue;
      for (const position of [...positions, ...own]) this.#taken(asked, position, LATE);
    }
    return this.#wakeAtMs;
  }

  // -------------------------------------------------------------------------------------------------------------
  // At a node that leads

  /** Reads for another node. Throws a coded error if they are malformed: the link is then closed. */
  received(from: NodeId, payload: Buffer): void {
    const { counter, remainingMs, name, led, parts } = readReads(payload);
    const command = this.#host.commandOf(name);
    if (command === undefined) {
      // The request comes from a newer build. That node will send each sub-read alone, and the forwarder refuses that
      // by name.
      this.#answer(from, { counter, isSupported: false, replies: parts.map(() => REPEAT) });
      return;
    }
    if (command.arity !== 2 || !command.flags.includes('readonly')) {
      throw new KahunaError('REQUEST_MALFORMED', `another node asks for ${name} as if it were a step that reads`);
    }
    const deadlineMs = this.#host.nowMs() + remainingMs;
    const epoch = this.#host.bootEpochOf(from);
    const bundle = new Bundle({ asked: null, from, epoch, counter, deadlineMs, left: parts.length });
    bundle.isSupported = led.every(({ group, term }) => this.#host.supports(group, term));
    bundle.arrival = ++this.#arrivals;
    this.#bundles.set(bundle.arrival, bundle);
    parts.forEach(({ group, term, isSupported, payload: argument }, position) => {
      const call = { command, argv: [STEP_NAME, argument], database: 0 };
      const present = this.#host.replicaOf(group);
      const replica = present?.term === term ? present : undefined;
      this.#evaluate(bundle, { call, group, position }, { replica, supporter: isSupported ? from : 0 });
    });
  }

  #evaluate(
    bundle: Bundle,
    part: BundlePart,
    { replica, supporter }: { readonly replica: Replica | undefined; readonly supporter: NodeId },
  ): void {
    if (replica?.isServing !== true) {
      this.#finish(bundle, part.position, REPEAT);
      return;
    }
    const reply = replica.requests.answerAtOnce(part.call, supporter);
    if (reply !== undefined) {
      this.#finish(bundle, part.position, reply);
      return;
    }
    const job = new ReadJob(this, bundle, part);
    job.supporter = supporter;
    bundle.jobs.push(job);
    replica.requests.submit(job);
  }

  // -------------------------------------------------------------------------------------------------------------
  // JobOwner

  complete(job: Job, reply: Reply, _index: LogIndex): void {
    if (job instanceof ReadJob) this.#finish(job.bundle, job.position, reply);
  }

  retry(job: Job): void {
    if (job instanceof ReadJob) this.#finish(job.bundle, job.position, REPEAT);
  }

  #finish(bundle: Bundle, position: number, reply: Reply | typeof REPEAT): void {
    if (bundle.asked !== null) {
      this.#outcome(bundle.asked, position, reply);
      return;
    }
    // After a broken link, the asking node has sent the sub-reads again, or has restarted its counter.
    if (!this.#bundles.has(bundle.arrival)) return;
    const isTooMuch = reply instanceof Uint8Array && this.#replyBytes > REPLY_BYTES_MAX;
    bundle.replies[position] = isTooMuch ? REPEAT : reply;
    if (reply instanceof Uint8Array && !isTooMuch) this.#replyBytes += reply.length;
    bundle.left--;
    if (bundle.left > 0) return;
    this.#forget(bundle);
    this.#answer(bundle.from, bundle);
  }

  #answer(to: NodeId, answers: ReadAnswers): void {
    const { transport } = this.#host;
    const writer = transport.begin(to, MESSAGE_KINDS.readAnswers, false);
    if (writer === null) return;
    writeReadAnswers(writer, answers);
    transport.end(to);
    this.#host.wake();
  }

  #forget(bundle: Bundle): void {
    this.#bundles.delete(bundle.arrival);
    for (const reply of bundle.replies) if (reply instanceof Uint8Array) this.#replyBytes -= reply.length;
  }
}

const NONE: readonly number[] = [];
const LATE = tryAgain('the leader did not answer in time');
