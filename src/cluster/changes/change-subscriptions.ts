/**
 * This node's subscriptions to the changes of all partitions, as long as somebody here listens.
 *
 * A subscription is tied to the leader's term. A node cannot send a request to a new leader before it learns of that
 * leader, and at that point it marks the old subscription as lost. So no change to a key that a local client has read
 * goes unnoticed.
 */
import type { GroupId, NodeId, Term, Timestamp } from '../../base/ids.ts';
import type { TimerHandle, Timers } from '../../base/platform.ts';
import type { ChangeListener, KeyChanges } from '../api.ts';
import type { Fence, Report, Wanted } from './changes-codec.ts';

/** Time until a subscription that the leader has refused or ended is made again, in ms. */
const AGAIN_MS = 100;

export interface ChangeSubscriptionsHost {
  readonly timers: Timers;
  /** All partitions at the start. */
  readonly groups: readonly GroupId[];
  /** The leader that this node knows; 0 = none. */
  readonly routes: { route(group: GroupId): { readonly leader: NodeId; readonly term: Term } };
  /** Subscribes at a node, or unsubscribes. */
  want(at: NodeId, wanted: Wanted): void;
  fence(at: NodeId, fence: Fence): void;
}

interface Subscription {
  /** 0 = none was asked for. */
  number: number;
  leader: NodeId;
  term: Term;
  isComplete: boolean;
  /** Greatest timestamp of what was committed before the subscription, or reported since. */
  latest: Timestamp;
  /** Fences that were not answered, by number. */
  readonly fences: Map<number, (hasPassed: boolean) => void>;
}

export class ChangeSubscriptions implements KeyChanges {
  readonly #host: ChangeSubscriptionsHost;
  readonly #subscriptions = new Map<GroupId, Subscription>();
  #listeners: readonly ChangeListener[] = [];
  #lastNumber = 0;
  #timer: TimerHandle | null = null;
  #isClosed = false;

  constructor(host: ChangeSubscriptionsHost) {
    this.#host = host;
    this.#add(host.groups);
  }

  #add(groups: readonly GroupId[]): void {
    for (const group of groups) {
      if (this.#subscriptions.has(group)) continue;
      const subscription = { number: 0, leader: 0, term: 0, isComplete: false, latest: 0, fences: new Map() };
      this.#subscriptions.set(group, subscription);
    }
  }

  /**
   * These partitions were split or merged. Called before this node uses the new partitions, so that listeners learn of
   * the loss while every key they have read still maps to its old partition.
   */
  partitionsRepartitioned(groups: readonly GroupId[]): void {
    for (const group of groups) this.#lose(group);
  }

  /** All partitions, with new ones, and without those that were merged. */
  groupsChanged(groups: readonly GroupId[]): void {
    for (const group of this.#subscriptions.keys()) if (!groups.includes(group)) this.#subscriptions.delete(group);
    this.#add(groups);
    this.#subscribeLater();
  }

  // -------------------------------------------------------------------------------------------------------------
  // KeyChanges

  attach(listener: ChangeListener): () => void {
    this.#listeners = [...this.#listeners, listener];
    for (const [group, { isComplete, latest }] of this.#subscriptions) {
      if (isComplete) listener.began(group, latest);
      else this.#subscribe(group);
    }
    return () => {
      this.#listeners = this.#listeners.filter((other) => other !== listener);
      if (this.#listeners.length === 0) for (const group of this.#subscriptions.keys()) this.#unsubscribe(group);
    };
  }

  isComplete(partition: GroupId): boolean {
    return this.#subscriptions.get(partition)?.isComplete === true;
  }

  /**
   * Resolves with true when every change was reported that had committed before the call; with false if the reports
   * were lost meanwhile.
   */
  fence(partition: GroupId): Promise<boolean> {
    const subscription = this.#subscriptions.get(partition);
    if (subscription?.isComplete !== true) return Promise.resolve(false);
    return new Promise((resolve) => {
      this.#lastNumber++;
      subscription.fences.set(this.#lastNumber, resolve);
      const { leader, number } = subscription;
      this.#host.fence(leader, { group: partition, number, fence: this.#lastNumber });
    });
  }

  // -------------------------------------------------------------------------------------------------------------

  /** A node leads the group and serves. */
  leaderServes(group: GroupId): void {
    if (this.#listeners.length > 0) this.#subscribe(group);
  }

  #subscribe(group: GroupId): void {
    const subscription = this.#subscriptions.get(group);
    const { leader, term } = this.#host.routes.route(group);
    if (subscription === undefined || leader === 0) return;
    if (subscription.number !== 0 && subscription.leader === leader && subscription.term === term) return;
    this.#lose(group);
    this.#lastNumber++;
    subscription.number = this.#lastNumber;
    subscription.leader = leader;
    subscription.term = term;
    const after = Math.max(0, ...this.#listeners.map((listener) => listener.known?.(group) ?? 0));
    this.#host.want(leader, { group, term, number: subscription.number, after });
  }

  #unsubscribe(group: GroupId): void {
    const subscription = this.#subscriptions.get(group);
    if (subscription === undefined || subscription.number === 0) return;
    subscription.number = 0;
    subscription.isComplete = false;
    endFences(subscription);
    this.#host.want(subscription.leader, { group, term: subscription.term, number: 0, after: 0 });
  }

  #lose(group: GroupId): void {
    const subscription = this.#subscriptions.get(group);
    if (subscription === undefined) return;
    subscription.number = 0;
    if (!subscription.isComplete) return;
    subscription.isComplete = false;
    endFences(subscription);
    for (const listener of this.#listeners) listener.lost(group);
  }

  reported({ group, number, content }: Report): void {
    const subscription = this.#subscriptions.get(group);
    if (subscription === undefined || number === 0 || subscription.number !== number) return;
    switch (content.kind) {
      case 'began':
        subscription.isComplete = true;
        subscription.latest = content.from;
        for (const listener of this.#listeners) listener.began(group, content.from);
        return;
      case 'changes':
        for (const { timestamp } of content.changes)
          if (timestamp > subscription.latest) subscription.latest = timestamp;
        for (const listener of this.#listeners) listener.changed(group, content.changes);
        return;
      case 'fenced':
        subscription.fences.get(content.fence)?.(true);
        subscription.fences.delete(content.fence);
        return;
      case 'ended':
        this.#lose(group);
        this.#subscribeLater();
    }
  }

  linkDown(node: NodeId): void {
    for (const [group, { leader, number }] of this.#subscriptions)
      if (number !== 0 && leader === node) this.#lose(group);
  }

  /**
   * Retries on a timer: a new leader announces itself, but a leader that continues after a failed transfer, or that was
   * too busy, does not.
   */
  #subscribeLater(): void {
    if (this.#timer !== null || this.#isClosed) return;
    this.#timer = this.#host.timers.after(AGAIN_MS, () => {
      this.#timer = null;
      for (const group of this.#subscriptions.keys()) this.leaderServes(group);
    });
  }

  close(): void {
    this.#isClosed = true;
    for (const subscription of this.#subscriptions.values()) endFences(subscription);
    this.#timer?.cancel();
  }
}

function endFences({ fences }: Subscription): void {
  for (const resolve of fences.values()) resolve(false);
  fences.clear();
}
