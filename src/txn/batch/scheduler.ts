/**
 * Forms the batches of cross-partition requests, and repeats their attempts.
 *
 * A key passes only one two-phase commit at a time, and most of the cost of a commit does not depend on the number of its
 * keys. So requests share commits. Each attempt of a request follows the first rule that applies:
 *   1. A request that cannot share a commit starts as a batch of one.
 *   2. A request for contended keys is forwarded to their coordinator (forwarding.ts).
 *   3. A request that names a key of a running batch waits in the queue of that batch.
 *   4. At a busy node, a request joins the queue of all *independent* requests whose partitions are on the same nodes. So
 *      it is not left in doubt by an anchor that has lost its majority while its own partitions have theirs.
 *   5. Any other request starts as a batch of one, with a new queue.
 */
import type { Timers } from '../../base/platform.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import { KeyMap } from '../../partition/records/key-map.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { TRANSACTION_NAMESPACE } from '../../values/value.ts';
import type { TransactionTools } from '../commit/two-phase-client.ts';
import { keysByGroup } from '../keys.ts';
import { CONFLICT } from '../step-replies.ts';
import { ContendedKeys } from './contended-keys.ts';
import { forward, mayForward } from './forwarding.ts';
import { INDEPENDENT_PAUSE_MS, INDEPENDENT_RUNNING_MAX, TIME_LEFT_TIMEOUTS_MIN } from './limits.ts';
import type { Member } from './member.ts';
import type { Outcome } from './member.ts';
import { BatchQueue } from './queue.ts';
import { TransactionBatch } from './transaction-batch.ts';

export class BatchScheduler {
  readonly timers: Pick<Timers, 'after'>;
  readonly #tools: TransactionTools;
  readonly #queues = new KeyMap<BatchQueue>();
  readonly #contended: ContendedKeys;
  /** The requests under way that may share a commit. */
  #sharingCount = 0;
  /** Monotonic ms before which rule 4 does not apply, because such a batch has failed. */
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(tools: TransactionTools) {
    this.timers = tools.host.timers;
    this.#tools = tools;
    this.#contended = new ContendedKeys(tools.host);
  }

  /** Makes attempts until the request has a result. A forwarded request may instead have to return to its node. */
  async run(member: Member): Promise<Outcome> {
    const count = Number(member.mayJoin);
    this.#sharingCount += count;
    try {
      return await new Promise((resolve, reject) => {
        member.caller = { resolve, reject };
        this.#place(member)?.advance();
      });
    } finally {
      this.#sharingCount -= count;
    }
  }

  /** Applies the rules above. Returns the queue if the request has joined one. */
  #place(member: Member): BatchQueue | null {
    const { host } = this.#tools;
    const { origin, keys } = member;
    if (this.dismiss(member)) return null;
    if (!member.mayJoin) {
      if (origin === null) this.start([member], null);
      else member.caller?.resolve('alone');
      return null;
    }
    const found = this.#queueOf(keys.names);
    if (found !== undefined || member.conflicts > 0) {
      this.#contended.note(keys.names, origin?.group);
      if (origin !== null) origin.hasMetOthers = true;
    }
    const anchor = origin?.group ?? this.#contended.anchorOf(keys.names);
    if (origin === null && anchor !== null && mayForward(host, member, anchor)) {
      forward(host, member, anchor, () => this.#contended.note(keys.names, anchor))
        .then((outcome) => this.#settle(new Map([[member, outcome]])))
        .catch((error: unknown) => member.caller?.reject(error));
      return null;
    }
    const queue =
      found ??
      (anchor === null && !member.isRetry ? this.#independentQueue(member) : null) ??
      this.#open(keys.names, false);
    queue.waiting.push(member);
    return queue;
  }

  /** Gives members their results, and places the others again. */
  #settle(outcomes: ReadonlyMap<Member, Outcome>): void {
    const queues = new Set<BatchQueue | null>();
    for (const [member, outcome] of outcomes) {
      if (typeof outcome === 'string') {
        member.retry(outcome);
        queues.add(this.#place(member));
      } else member.caller?.resolve(outcome);
    }
    for (const queue of queues) queue?.advance();
  }

  start(members: readonly Member[], queue: BatchQueue | null): TransactionBatch {
    const startMs = this.#nowMs();
    const isIndependent = queue?.isIndependent === true && members.length > 1;
    const batch = new TransactionBatch(this.#tools, members, isIndependent);
    const last = { count: 0, hasCombined: members.some(({ request }) => request.isCombined === true) };
    batch
      .run()
      .then((outcomes) => {
        if ([...outcomes.values()].every((outcome) => typeof outcome !== 'string')) last.count = members.length;
        if (isIndependent && batch.hasFailed) this.#pausedUntilMs = this.#nowMs() + INDEPENDENT_PAUSE_MS;
        this.#settle(outcomes);
      })
      .catch((error: unknown) => {
        for (const { caller } of members) caller?.reject(error);
      })
      .finally(() => queue?.ended(batch, { ...last, ms: this.#nowMs() - startMs }));
    return batch;
  }

  dismiss({ request, origin, caller }: Member): boolean {
    if (this.#nowMs() >= request.deadlineMs) caller?.resolve(origin === null ? { reply: CONFLICT } : 'alone');
    else if (origin?.isCurrent() === false) caller?.resolve('conflict');
    else return false;
    return true;
  }

  /** A key that another queue has stays there. The leader's lock then decides between their batches. */
  register(queue: BatchQueue, keys: readonly KeyName[]): void {
    for (const { namespace, key } of queue.keys) this.#queues.delete(namespace, key);
    queue.keys = keys.filter(({ namespace, key }) => this.#queues.get(namespace, key) === undefined);
    for (const { namespace, key } of queue.keys) this.#queues.set(namespace, key, queue);
  }

  #open(keys: readonly KeyName[], isIndependent: boolean): BatchQueue {
    const queue = new BatchQueue(this, isIndependent);
    this.register(queue, keys);
    return queue;
  }

  #queueOf(keys: readonly KeyName[]): BatchQueue | undefined {
    const name = keys.find(({ namespace, key }) => this.#queues.get(namespace, key) !== undefined);
    return name && this.#queues.get(name.namespace, name.key);
  }

  /** The queue of rule 4. A script may need any key and any time, so it does not qualify. */
  #independentQueue({ request, keys }: Member): BatchQueue | null {
    const { partitions, commandTimeoutMs } = this.#tools.host;
    const nowMs = this.#nowMs();
    if (nowMs < this.#pausedUntilMs || request.deadlineMs - nowMs < TIME_LEFT_TIMEOUTS_MIN * commandTimeoutMs)
      return null;
    if (callsOf(request).some(({ command }) => command.script !== null || command.mayBlock)) return null;
    const groups = [...keysByGroup(keys.names, partitions).keys()];
    if (groups.some((group) => partitions.leaderOf(group) === 0)) return null;
    const nodeSets = new Set(groups.map((group) => partitions.replicasOf(group).toSorted().join()));
    // No key of a client is in this namespace.
    const name = [{ namespace: TRANSACTION_NAMESPACE, key: [...nodeSets].sort().join(' ') }];
    const queue = this.#queueOf(name);
    if (this.#sharingCount <= INDEPENDENT_RUNNING_MAX && queue?.delay.isActive !== true) return null;
    return queue ?? this.#open(name, true);
  }

  #nowMs(): number {
    return this.#tools.host.clock.monotonicMs();
  }
}
