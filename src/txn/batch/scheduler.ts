/**
 * Forms the batches of cross-partition requests, and repeats their attempts.
 *
 * A key passes only one two-phase commit at a time, and most of the cost of a commit does not depend on the number of its
 * keys. So requests share commits. Each attempt of a request follows the first rule that applies:
 *   1. A request that cannot share a commit starts as a batch of one.
 *   2. A request for contended keys is forwarded to their coordinator (forwarding.ts).
 *   3. A request that names a key of a running batch waits in the queue of that batch. Fences do not count.
 *   4. At a busy node, requests are forwarded or queued even without a common key (independent-requests.ts).
 *   5. Any other request starts as a batch of one, with a new queue.
 */
import type { GroupId } from '../../base/ids.ts';
import type { Timers } from '../../base/platform.ts';
import { KeyMap } from '../../partition/records/key-map.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import type { TransactionTools } from '../commit/two-phase-client.ts';
import type { Request } from '../host.ts';
import { CONFLICT } from '../step-replies.ts';
import { ContendedKeys } from './contended-keys.ts';
import { forward, mayForward } from './forwarding.ts';
import { IndependentRequests } from './independent-requests.ts';
import type { Member, Outcome } from './member.ts';
import { BatchQueue } from './queue.ts';
import { RenewalNotices } from './renewal-notices.ts';
import { TransactionBatch } from './transaction-batch.ts';

export class BatchScheduler {
  readonly timers: Pick<Timers, 'after'>;
  readonly #tools: TransactionTools;
  readonly #queues = new KeyMap<BatchQueue>();
  readonly #contended: ContendedKeys;
  readonly #independent: IndependentRequests;
  readonly #notices: RenewalNotices;

  constructor(tools: TransactionTools) {
    this.timers = tools.host.timers;
    this.#tools = tools;
    this.#contended = new ContendedKeys(tools.host);
    this.#independent = new IndependentRequests(tools.host);
    this.#notices = new RenewalNotices(tools);
  }

  /** Makes attempts until the request has a result. A forwarded request may instead have to return to its node. */
  async run(member: Member): Promise<Outcome> {
    const count = Number(member.mayJoin && member.origin === null);
    this.#independent.count += count;
    this.#notices.begin(member);
    try {
      return await new Promise((resolve, reject) => {
        member.caller = { resolve, reject };
        this.#place(member)?.advance();
      });
    } finally {
      this.#independent.count -= count;
      this.#notices.end(member);
    }
  }

  close(): void {
    this.#notices.close();
  }

  /** Applies the rules above. Returns the queue if the request has joined one. */
  #place(member: Member): BatchQueue | null {
    const { host } = this.#tools;
    const { origin, exclusiveKeys: keys } = member;
    if (this.dismiss(member)) return null;
    if (!member.mayJoin) {
      if (origin === null) this.start([member], null);
      else member.caller?.resolve('alone');
      return null;
    }
    const found = this.#queueOf(keys);
    const sentTo = origin?.isIndependent === false ? origin.group : undefined;
    if (found !== undefined || member.conflicts > 0) {
      this.#contended.note(keys, sentTo);
      if (origin !== null) origin.hasMetOthers = true;
    }
    const contendedIn = sentTo ?? this.#contended.anchorOf(keys);
    const independent = found === undefined && contendedIn === null ? this.#independent.admit(member) : null;
    const anchor = contendedIn ?? independent?.anchor;
    if (origin === null && anchor !== undefined && mayForward(host, member, anchor)) {
      this.#forward(member, anchor, independent !== null).catch((error: unknown) => member.caller?.reject(error));
      return null;
    }
    const names = independent === null ? keys : [independent.name];
    const queue = (independent === null ? found : this.#queueOf(names)) ?? this.#open(names, independent !== null);
    queue.waiting.push(member);
    return queue;
  }

  /** Forwarding goes on for as long as the requests meet others at the coordinator. */
  async #forward(member: Member, anchor: GroupId, isIndependent: boolean): Promise<void> {
    const { outcome, hasMetOthers = false } = await forward(this.#tools.host, member, anchor, isIndependent);
    if (isIndependent && !hasMetOthers) this.#independent.pause('forwarding');
    if (!isIndependent && hasMetOthers) this.#contended.note(member.exclusiveKeys, anchor);
    this.#settle([[member, outcome]]);
  }

  /** Gives members their results, and places the others again. */
  #settle(outcomes: Iterable<readonly [Member, Outcome]>): void {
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
    let answered: readonly Request[] = [];
    batch
      .run()
      .then((outcomes) => {
        const isComplete = [...outcomes.values()].every((outcome) => typeof outcome !== 'string');
        if (isComplete) answered = [...outcomes.keys()].map(({ request }) => request);
        if (isIndependent && batch.hasFailed) this.#independent.pause('batches');
        this.#settle(outcomes);
      })
      .catch((error: unknown) => {
        for (const { caller } of members) caller?.reject(error);
      })
      .finally(() => queue?.ended(batch, { answered, ms: this.#nowMs() - startMs }));
    return batch;
  }

  dismiss(member: Member): boolean {
    if (member.origin !== null) return member.returnIfDue();
    member.allowForProgress(this.#tools.host);
    if (this.#nowMs() < member.request.deadlineMs) return false;
    member.caller?.resolve({ reply: CONFLICT });
    return true;
  }

  /** A key that another queue has stays there. The leader's lock then decides between their batches. */
  register(queue: BatchQueue, keys: readonly KeyName[]): void {
    for (const { namespace, key } of queue.keys) this.#queues.delete(namespace, key);
    queue.keys = keys.filter(({ namespace, key }) => this.#queues.get(namespace, key) === undefined);
    for (const { namespace, key } of queue.keys) this.#queues.set(namespace, key, queue);
  }

  #open(keys: readonly KeyName[], isIndependent: boolean): BatchQueue {
    const queue = isIndependent ? new BatchQueue(this, true, this.#independent.waitMs) : new BatchQueue(this, false);
    this.register(queue, keys);
    return queue;
  }

  #queueOf(keys: readonly KeyName[]): BatchQueue | undefined {
    const name = keys.find(({ namespace, key }) => this.#queues.get(namespace, key) !== undefined);
    return name && this.#queues.get(name.namespace, name.key);
  }

  #nowMs(): number {
    return this.#tools.host.clock.monotonicMs();
  }
}
