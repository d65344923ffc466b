/**
 * Answers the reads of other nodes (group-reads.ts): each message once, when all of its sub-reads are done.
 *
 * Bounds: sub-reads wait in the bounded queues of the leader states, and end with the link to the asking node. Finished
 * sub-reads wait for the others of their message, with at most REPLY_BYTES_MAX.
 */
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, NodeId, Term } from '../../base/ids.ts';
import { NumberMap } from '../../base/maps/number-map.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import type { Job } from '../../partition/evaluate/job.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { Messenger } from '../messenger.ts';
import { READ_ANSWERS, READS, type ReadOutcome, type Reads, REPEAT } from './group-reads-codec.ts';
import { evaluateSubRead } from './sub-read.ts';

/**
 * Maximum size of replies that wait for the rest of their message, in bytes, plus one reply. Beyond it, sub-reads are
 * answered alone.
 */
const REPLY_BYTES_MAX = 64 * 1024 * 1024;

export interface ForwardedReadsHost {
  readonly messenger: Messenger;
  /** Boot epoch of a connected node. */
  readonly peers: { bootEpochOf(node: NodeId): number };
  readonly replicas: Pick<ReadonlyMap<GroupId, Replica>, 'get'>;
  readonly commands: Pick<ReadonlyMap<string, DataCommand>, 'get'>;
  /** True if this node's replica of the group supports the leader of a term (raft/read-index.ts). */
  supports(group: GroupId, term: Term): boolean;
}

/** The answer to one message, while its sub-reads are evaluated. */
interface Bundle {
  readonly from: NodeId;
  /** Its position among all messages. */
  readonly arrival: number;
  readonly id: number;
  readonly isSupported: boolean;
  readonly replies: ReadOutcome[];
  /** Sub-reads that were not answered at once. */
  readonly jobs: { readonly group: GroupId; readonly job: Job }[];
  left: number;
}

export class ForwardedReads {
  readonly #host: ForwardedReadsHost;
  /** Unanswered messages, by arrival. */
  readonly #bundles = new NumberMap<Bundle>();
  #arrivals = 0;
  /** Total size of their replies. */
  #replyBytes = 0;

  constructor(host: ForwardedReadsHost) {
    this.#host = host;
    host.messenger.on(READS, (from, reads) => this.#received(from, reads));
    host.messenger.onLinkDown((node) => this.#nodeLost(node));
  }

  #received(from: NodeId, { id, remainingMs, name, led, parts }: Reads): void {
    const host = this.#host;
    const command = host.commands.get(name);
    if (command === undefined) {
      // The request comes from a newer build. That node will send each sub-read alone, and the forwarder refuses that
      // by name.
      host.messenger.send(from, READ_ANSWERS, { id, isSupported: false, replies: parts.map(() => REPEAT) });
      return;
    }
    if (command.arity !== 2 || !command.flags.includes('readonly')) {
      throw new KahunaError('REQUEST_MALFORMED', `another node asks for ${name} as if it were a step that reads`);
    }
    const isSupported = led.every(({ group, term }) => host.supports(group, term));
    const arrival = ++this.#arrivals;
    const bundle: Bundle = { from, arrival, id, isSupported, replies: [], jobs: [], left: parts.length };
    this.#bundles.set(arrival, bundle);
    const deadlineMs = host.messenger.platform.clock.monotonicMs() + remainingMs;
    const origin = { command, deadlineMs, node: from, epoch: host.peers.bootEpochOf(from), counter: id };
    parts.forEach((part, position) => {
      const present = host.replicas.get(part.group);
      const replica = present?.term === part.term ? present : undefined;
      const subRead = { replica, payload: part.payload, supporter: part.isSupported ? from : 0 };
      const job = evaluateSubRead(origin, subRead, (outcome) => this.#finish(bundle, position, outcome));
      if (job !== null) bundle.jobs.push({ group: part.group, job });
    });
  }

  #finish(bundle: Bundle, position: number, reply: ReadOutcome): void {
    // After a broken link, the asking node has sent the sub-reads again, or has restarted its counter.
    if (!this.#bundles.has(bundle.arrival)) return;
    const isTooMuch = reply instanceof Uint8Array && this.#replyBytes > REPLY_BYTES_MAX;
    bundle.replies[position] = isTooMuch ? REPEAT : reply;
    if (reply instanceof Uint8Array && !isTooMuch) this.#replyBytes += reply.length;
    bundle.left--;
    if (bundle.left > 0) return;
    this.#forget(bundle);
    this.#host.messenger.send(bundle.from, READ_ANSWERS, bundle);
  }

  #nodeLost(node: NodeId): void {
    for (const bundle of this.#bundles.values()) {
      if (bundle.from !== node) continue;
      this.#forget(bundle);
      for (const { group, job } of bundle.jobs) this.#host.replicas.get(group)?.requests.cancel(job);
    }
  }

  #forget(bundle: Bundle): void {
    this.#bundles.delete(bundle.arrival);
    for (const reply of bundle.replies) if (reply instanceof Uint8Array) this.#replyBytes -= reply.length;
  }
}
