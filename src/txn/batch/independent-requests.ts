/**
 * Decides whether requests without a common key share a commit, and at which node.
 *
 * They do so only at a busy node, and only if their partitions are on the same nodes. So none of them is left in doubt by
 * an anchor that has lost its majority while its own partitions have theirs. A batch costs a log entry in each of its
 * partitions, so several nodes that would each form small batches forward their requests to one of them,
 * unless they are distant.
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { TRANSACTION_NAMESPACE } from '../../values/value.ts';
import type { TransactionHost } from '../host.ts';
import { keysByGroup } from '../keys.ts';
import {
  BUSY_MS,
  INDEPENDENT_FORWARDED_MAX,
  INDEPENDENT_PAUSE_MS,
  INDEPENDENT_ROUND_TRIP_MS,
  INDEPENDENT_RUNNING_MAX,
  QUEUE_WAIT_MS,
  TIME_LEFT_TIMEOUTS_MIN,
} from './limits.ts';
import type { Member } from './member.ts';

export class IndependentRequests {
  /** The requests of this node's clients that are under way and may share a commit. */
  count = 0;
  readonly #host: TransactionHost;
  /** By node, including this one: the monotonic ms at which it was last seen busy. */
  readonly #busyMs = new Map<NodeId, number>();
  /** By list of replicas, which the topology replaces but never changes. */
  readonly #nodeNames = new WeakMap<readonly NodeId[], string>();
  readonly #pausedUntilMs = { batches: Number.NEGATIVE_INFINITY, forwarding: Number.NEGATIVE_INFINITY };

  constructor(host: TransactionHost) {
    this.#host = host;
  }

  /** How long requests wait for a running batch. They do not wait for its round trips to distant nodes. */
  get waitMs(): number {
    return this.#isDistant() ? INDEPENDENT_ROUND_TRIP_MS : QUEUE_WAIT_MS;
  }

  /** A commit takes at least three round trips. */
  #isDistant(): boolean {
    return 3 * this.#host.distances.nearestMs > INDEPENDENT_ROUND_TRIP_MS;
  }

  pause(what: 'batches' | 'forwarding'): void {
    this.#pausedUntilMs[what] = this.#host.clock.monotonicMs() + INDEPENDENT_PAUSE_MS;
  }

  /** Notes a request, and returns the name of its queue and where to forward it. Null if it does not qualify. */
  admit({ request, keys, origin, isRetry }: Member): { name: KeyName; anchor: GroupId | undefined } | null {
    const { node, partitions, clock, commandTimeoutMs, distances } = this.#host;
    const nowMs = clock.monotonicMs();
    const entry = origin?.id.node ?? node;
    const runningMax = INDEPENDENT_RUNNING_MAX * Math.max(1, distances.nearestMs / INDEPENDENT_ROUND_TRIP_MS);
    if (origin !== null || this.count > runningMax) this.#busyMs.set(entry, nowMs);
    if (nowMs - (this.#busyMs.get(entry) ?? Number.NEGATIVE_INFINITY) > BUSY_MS) return null;
    if (isRetry || nowMs < this.#pausedUntilMs.batches) return null;
    if (request.deadlineMs - nowMs < TIME_LEFT_TIMEOUTS_MIN * commandTimeoutMs) return null;
    // A script may need any key and any time.
    if (callsOf(request).some(({ command }) => command.script !== null || command.mayBlock)) return null;
    const groups = [...keysByGroup(keys.names, partitions).keys()];
    if (groups.some((group) => partitions.leaderOf(group) === 0)) return null;
    const nodes = [...new Set(groups.map(this.#nodesOf))].sort().join(' ');
    // A busy node is remembered for longer than it pauses, so that two of them find each other.
    const isOther = ([id, ms]: [NodeId, number]): boolean => id !== entry && nowMs - ms < 2 * INDEPENDENT_PAUSE_MS;
    if (origin !== null) origin.hasMetOthers = [...this.#busyMs].some(isOther);
    if (this.count > INDEPENDENT_FORWARDED_MAX) this.pause('forwarding');
    const staysHere = this.#isDistant() || nowMs < this.#pausedUntilMs.forwarding;
    const anchor = staysHere ? undefined : partitions.groups.find((group) => this.#nodesOf(group) === nodes);
    // No key of a client is in this namespace.
    return { name: { namespace: TRANSACTION_NAMESPACE, key: nodes }, anchor };
  }

  readonly #nodesOf = (group: GroupId): string => {
    const replicas = this.#host.partitions.replicasOf(group);
    const name = this.#nodeNames.get(replicas) ?? replicas.toSorted().join();
    this.#nodeNames.set(replicas, name);
    return name;
  };
}
