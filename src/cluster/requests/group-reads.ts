/**
 * Sends a read-only step of a transaction to several partitions at once (txn/commit/two-phase-client.ts): each node that leads
 * some of them gets one message with a *sub-read* per partition, and answers once (forwarded-reads.ts). Sent as
 * single requests, they would cost a job, a route and a reply each on both sides.
 *
 * Hot path (bench: compat/bench, MGET over several partitions).
 *
 * Sub-reads that this node leads itself wait for the answer of another node, if one is asked anyway that forms a
 * majority with this one. That node confirms that it has not voted for another leader, which saves a round of
 * confirmation (raft/read-index.ts).
 *
 * Sub-reads that cannot be answered this way, because no leader is known, the leader has changed or its link is lost,
 * go through the router as single requests, which are repeated at the next leader until their deadline. A read-only
 * step may be executed twice, and in any order, because each has a session order of its own. So a message counts as a
 * whole: its answer is used, or each of its sub-reads is sent alone.
 */
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, NodeId, Term } from '../../base/ids.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { tryAgain } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import type { PartitionStep } from '../../txn/host.ts';
import type { Messenger } from '../messenger.ts';
import { type CallOutcome, PeerCalls } from '../peer-calls.ts';
import type { Route } from '../route.ts';
import { READ_ANSWERS, READS, type ReadAnswers, type ReadOutcome, type Reads, REPEAT } from './group-reads-codec.ts';
import { evaluateSubRead } from './sub-read.ts';

export interface GroupReadsHost {
  readonly node: NodeId;
  readonly bootEpoch: number;
  readonly messenger: Messenger;
  readonly routes: { route(group: GroupId): Route };
  /** Returns a number that is unique among this node's requests. */
  readonly router: { nextCounter(): number };
  readonly replicas: Pick<ReadonlyMap<GroupId, Replica>, 'get'>;
  /** True if this node's replica of the group supports the leader of a term (raft/read-index.ts). */
  supports(group: GroupId, term: Term): boolean;
  /** Sends a sub-read as a request of its own. */
  submitAlone(command: DataCommand, part: PartitionStep, deadlineMs: number, complete: (reply: Reply) => void): void;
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
  readonly asked: Asked;
  readonly to: NodeId;
  readonly positions: readonly number[];
  /** Sub-reads that this node leads, and evaluates when it learns whether the other node supports it. */
  readonly own: readonly number[];
}

export class GroupReads {
  readonly #host: GroupReadsHost;
  readonly #calls: PeerCalls<ReadAnswers, Reads>;

  constructor(host: GroupReadsHost) {
    this.#host = host;
    this.#calls = new PeerCalls(host.messenger, READ_ANSWERS);
  }

  /** See Leaders.readEach. */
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
        const to = this.#host.routes.route((parts[position] as PartitionStep).group).leader;
        const present = byNode.find((one) => one.to === to);
        if (present === undefined) byNode.push({ to, positions: [position] });
        else present.positions.push(position);
      }
      let own = byNode.find(({ to }) => to === this.#host.node)?.positions ?? NONE;
      for (const { to, positions } of byNode) {
        if (to === this.#host.node) continue;
        const confirmed = own.length > 0 && this.#isQuorumWith(to, asked, own) ? own : NONE;
        if (to === 0 || !this.#send({ asked, to, positions, own: confirmed })) this.#eachAlone(asked, positions);
        else if (confirmed !== NONE) own = NONE;
      }
      if (own !== NONE) this.#readHere(asked, own, 0);
    });
  }

  #isQuorumWith(node: NodeId, { parts }: Asked, positions: readonly number[]): boolean {
    return positions.every((position) =>
      this.#host.replicas.get((parts[position] as PartitionStep).group)?.core.isQuorumWith(node),
    );
  }

  /** `supporter`: the node that supports this one as leader of all these groups, or 0. */
  #readHere(asked: Asked, positions: readonly number[], supporter: NodeId): void {
    const { node, bootEpoch: epoch } = this.#host;
    const { command, parts, deadlineMs } = asked;
    const origin = { command, deadlineMs, node, epoch, counter: this.#host.router.nextCounter() };
    for (const position of positions) {
      const { group, payload } = parts[position] as PartitionStep;
      const subRead = { replica: this.#host.replicas.get(group), payload, supporter };
      evaluateSubRead(origin, subRead, (outcome) => this.#outcome(asked, position, outcome));
    }
  }

  #send(sent: Sent): boolean {
    const { asked, to, positions, own } = sent;
    const parts = positions.map((position) => {
      const { group, payload } = asked.parts[position] as PartitionStep;
      const { term } = this.#host.routes.route(group);
      return { group, term, isSupported: this.#host.supports(group, term), payload };
    });
    const led = own.map((position) => this.#host.routes.route((asked.parts[position] as PartitionStep).group));
    const remainingMs = asked.deadlineMs - this.#host.messenger.platform.clock.monotonicMs();
    // The other node uses the id as the counter of a request.
    const reads = { id: this.#host.router.nextCounter(), remainingMs, name: asked.command.name, led, parts };
    return this.#calls.start(to, READS, reads, {
      timeoutMs: remainingMs,
      done: (outcome) => this.#ended(sent, outcome),
    });
  }

  #ended({ asked, to, positions, own }: Sent, answer: CallOutcome<ReadAnswers>): void {
    if (answer === 'late') {
      for (const position of [...positions, ...own]) this.#taken(asked, position, LATE);
      return;
    }
    const isUsable = answer !== 'lost' && answer.replies.length === positions.length;
    if (isUsable)
      answer.replies.forEach((reply, i) => {
        this.#outcome(asked, positions[i] as number, reply);
      });
    else this.#eachAlone(asked, positions);
    if (own !== NONE) this.#readHere(asked, own, isUsable && answer.isSupported ? to : 0);
    if (isUsable || answer === 'lost') return;
    const counts = `${answer.replies.length} answers for ${positions.length} sub-reads`;
    throw new KahunaError('REQUEST_MALFORMED', `the answer of another node cannot be read: ${counts}`);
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

  #outcome(asked: Asked, position: number, reply: ReadOutcome): void {
    if (reply === REPEAT) this.#alone(asked, position);
    else this.#taken(asked, position, reply);
  }

  /**
   * There is a new leader, and the previous one may never answer. It then does not answer the other sub-reads of the
   * message either, so all of them are sent alone.
   */
  leaderChanged(group: GroupId): void {
    this.#calls.abort((_, { parts }) => parts.some((part) => part.group === group));
  }
}

const NONE: readonly number[] = [];
const LATE = tryAgain('the leader did not answer in time');
