/**
 * Slows writers down to what the replicas can store.
 *
 * Problem. A write is committed once a majority has logged it, which is much faster than LevelDB can take it in the
 * long run. A replica with many unapplied entries cannot serve if it is elected, and in the end it needs a snapshot.
 *
 * Idea. A node whose store falls behind tells its peers a rate: the lower of what it applies (store-rate.ts) and what
 * its compactions allow. Each peer keeps a token bucket for that node, and charges it for the requests of all groups
 * that have a voter there. A bucket in debt makes the logs of these groups count as full, so writes wait in the usual
 * order of priority (partition/leader/log-headroom.ts).
 *
 * Invariants:
 * - No debt delays a renewal or a release. One long write delays short ones by at most SHORT_DEBT_MS.
 * - Nodes that are sick or stalled are ignored, as long as the others are a majority.
 */
import type { NodeId } from '../../../base/ids.ts';
import * as s from '../../../base/schema.ts';
import { FULLNESS_MAX } from '../../../partition/limits.ts';
import type { WriteFlow } from '../../../partition/replica/replica-host.ts';
import type { Replica } from '../../../partition/replica/replica.ts';
import type { DataStore } from '../../../storage/data/types.ts';
import { defineMessage } from '../../message-table.ts';
import type { Messenger } from '../../messenger.ts';
import { Turns } from '../../turns.ts';
import { RATE_MIN, STORE_STATES, StoreRate } from './store-rate.ts';

/** A rate of 0 is unlimited. */
const STORE_RATE = defineMessage({
  name: 'storeRate',
  kind: 170,
  since: 'advisory',
  schema: s.struct({ bytesPerSecond: s.u64, state: s.enumeration(STORE_STATES) }),
});
type Report = s.Infer<typeof STORE_RATE.schema>;

/** Tokens are saved for this long, because waiting writes look for them only from time to time. */
const BURST_MS = 50;
/** Debt beyond the first time delays only long writes. Beyond the second it is forgiven. */
const SHORT_DEBT_MS = 150;
const LONG_DEBT_MS = 2_000;

export interface FlowControlHost {
  readonly node: NodeId;
  readonly messenger: Messenger;
  readonly data: Pick<DataStore, 'writeRateMax'>;
  readonly tickMs: number;
  readonly isSick: (node: NodeId) => boolean;
}

interface Bucket extends Report {
  /** Monotonic ms at which short writes, and long ones, may go on. */
  paidMs: number;
  longPaidMs: number;
  readonly backlog: Turns;
}

const NO_BUCKETS: readonly Bucket[] = [];

export class FlowControl implements WriteFlow {
  readonly own: StoreRate;
  readonly #host: FlowControlHost;
  /** Only for the nodes whose rate is limited, including this one. */
  readonly #buckets = new Map<NodeId, Bucket>();

  constructor(host: FlowControlHost) {
    const { messenger, node } = host;
    this.#host = host;
    this.own = new StoreRate(host.tickMs);
    messenger.on(STORE_RATE, (from, report) => this.#take(from, report));
    messenger.onLinkDown((other) => this.#buckets.delete(other));
    messenger.onLinkUp((other) => {
      const report = this.#buckets.get(node);
      if (report !== undefined) messenger.send(other, STORE_RATE, report);
    });
  }

  /** Called for each Raft tick. */
  tick(replicas: Iterable<Replica>): void {
    const { node, messenger, data } = this.#host;
    const applying = [...replicas].filter(({ disks, applier }) => disks !== undefined && applier.pendingBytes > 0);
    const unappliedBytes = applying.reduce((sum, { applier }) => sum + applier.pendingBytes, 0);
    this.own.tick(unappliedBytes, new Set(applying.map(({ leader }) => leader)).size);
    const { state } = this.own;
    const rate = Math.ceil(Math.max(RATE_MIN, Math.min(this.own.bytesPerSecond, data.writeRateMax)));
    const report = { bytesPerSecond: Number.isFinite(rate) ? rate : 0, state };
    const before = this.#buckets.get(node) ?? { bytesPerSecond: 0, state };
    if (report.bytesPerSecond === before.bytesPerSecond && state === before.state) return;
    this.#take(node, report);
    for (const other of messenger.connected) messenger.send(other, STORE_RATE, report);
  }

  #take(node: NodeId, report: Report): void {
    if (report.bytesPerSecond === 0) this.#buckets.delete(node);
    else
      this.#buckets.set(node, {
        paidMs: 0,
        longPaidMs: 0,
        backlog: new Turns(),
        ...this.#buckets.get(node),
        ...report,
      });
  }

  /** True if this many bytes of the entries that a node has missed may be sent now (snapshots/backlog.ts). */
  admitsBacklog(node: NodeId, bytes: number): boolean {
    const bucket = this.#buckets.get(node);
    return bucket?.backlog.take(this.#nowMs(), bucket.bytesPerSecond, bytes) ?? true;
  }

  /** True if the node could not serve at once as a new leader. */
  isBehind(node: NodeId): boolean {
    return (this.#buckets.get(node)?.state ?? 'current') !== 'current';
  }

  get isLimited(): boolean {
    return this.#buckets.size > 0;
  }

  spend(voters: readonly NodeId[], bytes: number): void {
    for (const bucket of this.#bucketsOf(voters)) {
      const nowMs = this.#nowMs();
      // New writes join the backlog, so it shrinks only if they are slower.
      const rate = bucket.bytesPerSecond / (bucket.backlog.isTaken(nowMs, bucket.bytesPerSecond) ? 2 : 1);
      const debtMs = Math.max(bucket.paidMs - nowMs, -BURST_MS) + (1_000 * bytes) / rate;
      bucket.paidMs = nowMs + Math.min(debtMs, SHORT_DEBT_MS);
      if (debtMs > SHORT_DEBT_MS)
        bucket.longPaidMs = Math.max(bucket.longPaidMs, nowMs + Math.min(debtMs, LONG_DEBT_MS));
    }
  }

  fullness(voters: readonly NodeId[]): number {
    const debtMs = Math.max(0, ...this.#bucketsOf(voters).map(({ paidMs }) => paidMs - this.#nowMs()));
    return debtMs === 0 ? 0 : 1 + (FULLNESS_MAX.limited - 1) * Math.min(1, debtMs / SHORT_DEBT_MS);
  }

  isInDebt(voters: readonly NodeId[]): boolean {
    return this.#bucketsOf(voters).some(({ paidMs, longPaidMs }) => Math.max(paidMs, longPaidMs) > this.#nowMs());
  }

  #bucketsOf(voters: readonly NodeId[]): readonly Bucket[] {
    if (!this.isLimited) return NO_BUCKETS;
    const { node, messenger, isSick } = this.#host;
    const healthy = voters.filter(
      (id) => (id === node || messenger.isUp(id)) && !isSick(id) && this.#buckets.get(id)?.state !== 'stalled',
    );
    return (2 * healthy.length > voters.length ? healthy : voters).flatMap((id) => this.#buckets.get(id) ?? []);
  }

  #nowMs(): number {
    return this.#host.messenger.platform.clock.monotonicMs();
  }
}
