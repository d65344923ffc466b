/** The requests that sessions give to the cluster, and the order among those of one session. Part of api.ts. */
import type { GroupId, LogIndex, NodeId, Timestamp } from '../base/ids.ts';
import type { Call, TransactionCalls } from '../commands/framework/call.ts';
import { authorNumber } from '../partition/leader/change-authors.ts';
import type { Protocol, Reply } from '../resp/reply.ts';
import type { Trace } from '../txn/trace.ts';
import { PipelineOrder } from './pipeline-order.ts';
import type { PartitionDescription } from './status.ts';

/**
 * One piece of work of a session. The cluster calls `complete` exactly once, possibly during `submit`, and in any order
 * relative to other work; the session puts replies back in request order.
 */
export interface Work {
  readonly call: Call | null;
  /**
   * MULTI/EXEC: all or nothing in one step; `call` is null then. The reply is an array, or null if a watched key
   * changed.
   */
  readonly transaction: TransactionCalls | null;
  readonly protocol: Protocol;
  /** CLIENT NO-TOUCH: reading a key does not count as an access to it. */
  readonly isNoTouch: boolean;
  /** The timestamp as of which the session reads; 0 or absent: the present. The work then changes nothing. */
  readonly asOf?: Timestamp;
  /**
   * The partitions that answer a command about all keys, in order of their slots; the client asks other nodes for the
   * rest. Null or absent: all. Read once, when such a command is submitted.
   */
  readonly partitions?: readonly PartitionDescription[] | null;
  /**
   * Monotonic ms; past it the answer is an error: TRYAGAIN/CLUSTERDOWN if nothing was applied, else UNCERTAIN. The
   * session's mark extends it while the work is queued behind earlier requests.
   */
  deadlineMs: number;
  /** Monotonic ms that determines its position in wait queues, if that is earlier than its submission. */
  sinceMs?: number;
  /** The work is answered as if its blocking timeout had expired. */
  readonly isUnblocked?: true;
  /**
   * A node's own request to one partition: if a key belongs to another partition, the answer is a wrong-partition
   * error.
   */
  readonly isPart?: true;
  /**
   * The session's mark. Work with the same mark is evaluated in order of submission, and the mark stores its last
   * write.
   */
  readonly mark: WriteMark;
  /** The cluster sets this if the work runs as a cross-partition transaction. */
  trace?: Trace | undefined;
  complete(reply: Reply): void;
}

/** A command that only reads, in constant time; see Cluster.answerAtOnce. */
export interface QuickRead extends Call {
  readonly protocol: Protocol;
  readonly isNoTouch: boolean;
  readonly mark: WriteMark;
}

/** A request that is queued behind earlier ones of its session. */
export interface QueuedWork {
  readonly work: Work;
  /** Runs work across partitions; null for work in one partition, or if that is not known yet. */
  readonly run: ((trace: Trace) => Promise<Reply>) | null;
  /**
   * The sort key. A request that was routed to one partition and has come back keeps its request counter, so it
   * comes before all requests that have none (Infinity).
   */
  readonly count: number;
}

/**
 * The queue of a session's requests that may not start yet (pipeline-order.ts has the rules), and the position of its
 * last acknowledged write.
 */
export class WriteMark {
  #group: GroupId = 0;
  #index: LogIndex = 0;
  #sessionOrder = 0;
  #underWay = 0;
  /**
   * `open`: new requests may start, and none waits. `held`: they wait until none is under way. `across`: they wait for
   * a running cross-partition request, after which the state is `held` again. Only `release` leads back to `open`.
   */
  #state: 'open' | 'held' | 'across' = 'open';
  /** In order. */
  #waiting: QueuedWork[] = [];
  /** The indexes in `#waiting`, which `abandon` computes once for all requests. Null after they have changed. */
  #positions: Map<Work, number> | null = null;
  /** The lowest counter of a request that was dropped. No later one may start again. */
  #droppedFrom: number | null = null;
  #pipeline: PipelineOrder | null = null;
  /** Monotonic ms; waiting requests do not time out before this. */
  #graceUntilMs = 0;
  /** The session, as the locks that it takes name it (values/locks/client.ts). */
  client = '';
  /** Is called when a request begins to wait behind others. */
  onWaiting: (() => void) | null = null;

  /** Partition of the last acknowledged write. */
  get group(): GroupId {
    return this.#group;
  }

  /** Log index of the last acknowledged write; 0 before the first. */
  get index(): LogIndex {
    return this.#index;
  }

  /** A write was acknowledged. */
  wrote(group: GroupId, index: LogIndex): void {
    this.#group = group;
    this.#index = index;
  }

  /** 0 before the first request in one partition. */
  get sessionOrder(): number {
    return this.#sessionOrder;
  }

  joinSessionOrder(sessionOrder: number): void {
    this.#sessionOrder = sessionOrder;
  }

  /** The id that identifies this session as the author of changes (KeyChange.by). `node` is the local node. */
  authorAt(node: NodeId): number {
    return authorNumber(node, this.#sessionOrder);
  }

  get pipeline(): PipelineOrder {
    this.#pipeline ??= new PipelineOrder();
    return this.#pipeline;
  }

  /** Number of requests that are running in one partition each. */
  get underWay(): number {
    return this.#underWay;
  }

  /** A request in one partition begins. */
  begin(): void {
    this.#underWay++;
  }

  /** A request in one partition is done. */
  end(): void {
    this.#underWay--;
  }

  /** New requests must wait until none is under way. */
  hold(): void {
    if (this.#state === 'open') this.#state = 'held';
  }

  /** True if a request from before the one with this counter has come back, and waits or was dropped. */
  hasWaitingBefore(counter: number): boolean {
    return (this.#waiting[0]?.count ?? counter) < counter || this.#followsDropped(counter);
  }

  #followsDropped(count: number): boolean {
    return this.#droppedFrom !== null && this.#droppedFrom < count && Number.isFinite(count);
  }

  /** The requests that wait do not time out before this monotonic ms. */
  extendGrace(untilMs: number): void {
    this.#graceUntilMs = untilMs;
  }

  /** True if a new request must wait (`waitBehind`). */
  get isHeld(): boolean {
    return this.#state !== 'open';
  }

  /** True if a request waits and none is running. */
  get isNextDue(): boolean {
    return this.#state === 'held' && this.#underWay === 0;
  }

  /** Adds a request in one partition, or of unknown extent, behind all others. */
  waitBehind(work: Work): void {
    this.enqueue({ work, run: null, count: Number.POSITIVE_INFINITY });
    this.onWaiting?.();
  }

  /** Adds a request at its sorted position, unless it has come back behind one that was dropped. */
  enqueue(queued: QueuedWork): void {
    if (this.#followsDropped(queued.count)) return;
    this.#positions = null;
    this.hold();
    this.#waiting.splice(this.#waiting.findLastIndex(({ count }) => count <= queued.count) + 1, 0, queued);
  }

  /** Begins the next request if it is one across partitions; `endAcross` must follow. */
  beginAcross(): (QueuedWork & { readonly run: (trace: Trace) => Promise<Reply> }) | null {
    const first = this.#waiting[0];
    if (first === undefined || first.run === null) return null;
    this.beginCombined(1);
    return { ...first, run: first.run };
  }

  /** The requests that wait, in order. */
  get waiting(): readonly QueuedWork[] {
    return this.#waiting;
  }

  /** Begins the next `count` requests as one across partitions; `endAcross` must follow. */
  beginCombined(count: number): void {
    this.#positions = null;
    this.#state = 'across';
    for (const { work } of this.#waiting.splice(0, count)) this.#putOff(work);
  }

  /** `graceUntilMs`: monotonic ms before which the requests behind it do not time out. */
  endAcross(graceUntilMs: number): void {
    this.#state = 'held';
    this.#graceUntilMs = graceUntilMs;
  }

  #putOff(work: Work): void {
    if (work.deadlineMs < this.#graceUntilMs) work.deadlineMs = this.#graceUntilMs;
  }

  /** Yields the waiting requests in order, for the caller to submit them again, until one makes the rest wait. */
  *release(): Iterable<QueuedWork> {
    const waiting = this.#waiting;
    this.#state = 'open';
    this.#waiting = [];
    this.#positions = null;
    // Those that must wait again do so in this order, whether or not they had a counter. Counters sort first.
    for (const [at, queued] of waiting.entries()) {
      if (!Number.isFinite(queued.count)) break;
      waiting[at] = { ...queued, count: Number.POSITIVE_INFINITY };
    }
    for (const [at, queued] of waiting.entries()) {
      if (this.isHeld) {
        waiting.splice(0, at, ...this.waiting);
        this.#waiting = waiting;
        this.#positions = null;
        return;
      }
      this.#putOff(queued.work);
      yield queued;
    }
  }

  /**
   * The client is gone. Waiting work still runs, as if it had been sent at once, unless it `mustNotStart` or the wait is
   * for a request across partitions. It is then dropped with all later work.
   */
  abandon(work: Work, mustNotStart: boolean): void {
    if (this.#state === 'open') return;
    this.#positions ??= new Map(this.#waiting.map((queued, at) => [queued.work, at]));
    const at = this.#positions.get(work) ?? this.#waiting.length;
    const queued = this.#waiting[at];
    if (queued === undefined || !(mustNotStart || this.#state === 'across' || queued.run !== null)) return;
    this.#droppedFrom = Math.min(this.#droppedFrom ?? queued.count, queued.count);
    this.#waiting.splice(at);
  }
}
