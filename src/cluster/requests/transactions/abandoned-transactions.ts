/** Decides when the leaders of this node settle the transactions of lost coordinators (txn/commit/recovery.ts). */
import type { GroupId, NodeId } from '../../../base/ids.ts';
import type { Timers } from '../../../base/platform.ts';
import type { TransactionId } from '../../../partition/records/transaction-parts.ts';
import type { Replica } from '../../../partition/replica/replica.ts';
import type { Transport } from '../../../transport/transport.ts';
import { type LedPartition, Recovery } from '../../../txn/commit/recovery.ts';
import type { TransactionHost } from '../../../txn/host.ts';

/** Time between two attempts to settle open transactions, in ms, while there are any. */
const SETTLE_GAP_MS = 250;
/**
 * Silence after which a coordinator counts as lost, in ms: long before its link is given up, and longer than the
 * silence of an idle link. If the coordinator is alive after all, one attempt fails.
 */
const COORDINATOR_SILENCE_MS = 1_500;

export interface AbandonedTransactionsHost {
  readonly node: NodeId;
  readonly bootEpoch: number;
  readonly timers: Timers;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly transport: Pick<Transport, 'isUp' | 'silenceMs'>;
  readonly peers: { bootEpochOf(node: NodeId): number };
}

export class AbandonedTransactions {
  readonly #host: AbandonedTransactionsHost;
  readonly #recovery: Recovery;
  #isSettlingLater = false;
  #isClosed = false;

  constructor(host: AbandonedTransactionsHost, transactionHost: TransactionHost) {
    this.#host = host;
    this.#recovery = new Recovery(transactionHost, (id) => this.#isLost(id));
  }

  /** Something was prepared or decided here, or a replica has begun to lead: open transactions will be settled. */
  mayBeOpen(): void {
    if (this.#isSettlingLater || this.#isClosed) return;
    this.#isSettlingLater = true;
    this.#host.timers.after(SETTLE_GAP_MS, () => {
      this.#isSettlingLater = false;
      if (!this.#isClosed) this.#settleDue();
    });
  }

  /** See Recovery.carryOutAll. */
  carryOutDecisions(replica: Replica): void {
    const led = ledPartitionOf(replica);
    if (led !== null) this.#recovery.carryOutAll(led);
  }

  nodeLost(node: NodeId): void {
    for (const replica of this.#host.replicas.values())
      replica.leadership.activeLeaderState()?.dropParticipants(({ id }) => id.node === node);
    this.#settleDue();
  }

  #settleDue(): void {
    const led: LedPartition[] = [];
    let areKeysTaken = false;
    for (const replica of this.#host.replicas.values()) {
      if (replica.leadership.activeLeaderState()?.dropParticipants(({ id }) => this.#isLost(id)) === true)
        areKeysTaken = true;
      const partition = ledPartitionOf(replica);
      if (partition !== null) led.push(partition);
    }
    this.#recovery.settleDue(led);
    if (areKeysTaken || led.length > 0) this.mayBeOpen();
  }

  #isLost({ node, epoch }: TransactionId): boolean {
    if (node === this.#host.node) return epoch !== this.#host.bootEpoch;
    const { transport, peers } = this.#host;
    return (
      !transport.isUp(node) || peers.bootEpochOf(node) !== epoch || transport.silenceMs(node) > COORDINATOR_SILENCE_MS
    );
  }

  close(): void {
    this.#isClosed = true;
  }
}

/** The open transactions of a partition; null if it has none, or if this node does not lead it. */
function ledPartitionOf({ group, commitIndex, time, leadership }: Replica): LedPartition | null {
  const leaderState = leadership.activeLeaderState();
  if (leaderState === null) return null;
  const { locks, decisions } = leaderState;
  if (locks.preparedCount === 0 && decisions.size === 0) return null;
  const preparedParticipants = [...locks.participants].filter(({ isPrepared }) => isPrepared);
  return { group, nowMs: time.now(), commitIndex, preparedParticipants, openDecisions: [...decisions.values()] };
}
