/**
 * Slows writers down to what the replicas can store.
 *
 * Problem. A write is committed once a majority has logged it, which is much faster than LevelDB can take it in the
 * long run. A replica with many unapplied entries cannot serve if it is elected, and in the end it needs a snapshot.
 *
 * Idea. A node whose store falls behind tells its peers a rate: the lower of what it applies (store-rate.ts) and what
 * its compactions allow. Each peer keeps a token bucket for that node, and charges it for the requests of all groups
 * that have a voter there. A bucket in debt makes the logs of these groups count as full, so writes wait in the usual
 * order of priority (partition/leader/flow/write-queue.ts).
 *
 * Invariants:
 * - No debt delays a renewal or a release. One long write delays short ones by at most SHORT_DEBT_MS.
 * - Groups that wait for one bucket take turns. A turn ends when the group has used up the tokens.
 * - Nodes that are sick or stalled are ignored, as long as the others are a majority.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Clock } from '../../../base/platform.ts';
import * as s from '../../../base/schema.ts';
import { FULLNESS_MAX, HEADROOM_RETRY_MS } from '../../../partition/limits.ts';
import type { WriteFlow, Writer } from '../../../partition/leader/flow/log-pressure.ts';
import type { Replica } from '../../../partition/replica/replica.ts';
import type { DataStore } from '../../../storage/data/types.ts';
import { defineMessage } from '../../message-table.ts';
import type { Messenger } from '../../messenger.ts';
import { TokenBucket } from '../../token-bucket.ts';
import { RATE_MIN, STORE_STATES, StoreRate } from './store-rate.ts';

/** A rate of 0 is unlimited. */
const STORE_RATE = defineMessage({
  name: 'storeRate',
  kind: 170,
  since: 'advisory',
  schema: s.struct({ bytesPerSecond: s.u64, state: s.enumeration(STORE_STATES) }),
});
type Report = s.Infer<typeof STORE_RATE.schema>;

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

/** What a node may be sent. */
class Allowance {
  report: Report;
  readonly writes: TokenBucket;
  /** For the entries that it has missed (snapshots/backlog.ts). */
  readonly backlog: TokenBucket;
  /** Monotonic ms at which long writes may go on. */
  longPaidMs = 0;

  constructor(clock: Clock, report: Report) {
    this.report = report;
    this.writes = new TokenBucket(clock, () => this.report.bytesPerSecond, SHORT_DEBT_MS);
    this.backlog = new TokenBucket(clock, () => this.report.bytesPerSecond);
  }
}

export class FlowControl implements WriteFlow {
  readonly own: StoreRate;
  readonly #host: FlowControlHost;
  /** Only for the nodes whose rate is limited, including this one. */
  readonly #allowances = new Map<NodeId, Allowance>();
  /** By a group's voters, the allowances that its writes use. They are cached until the next tick or report. */
  readonly #counted = new Map<readonly NodeId[], readonly Allowance[]>();
  /** The writers that wait, in the order of their turns, each with the monotonic ms at which it last asked. */
  readonly #turns = new Map<Writer, number>();

  constructor(host: FlowControlHost) {
    const { messenger, node } = host;
    this.#host = host;
    this.own = new StoreRate(host.tickMs);
    messenger.on(STORE_RATE, (from, report) => this.#take(from, report));
    messenger.onLinkDown((other) => this.#allowances.delete(other));
    messenger.onLinkUp((other) => {
      const report = this.#allowances.get(node)?.report;
      if (report !== undefined) messenger.send(other, STORE_RATE, report);
    });
  }

  /** Called for each Raft tick. */
  tick(replicas: Iterable<Replica>): void {
    const { node, messenger, data } = this.#host;
    this.#counted.clear();
    const applying = [...replicas].filter(({ disks, applier }) => disks !== undefined && applier.pendingBytes > 0);
    const unappliedBytes = applying.reduce((sum, { applier }) => sum + applier.pendingBytes, 0);
    this.own.tick(unappliedBytes, new Set(applying.map(({ leader }) => leader)).size);
    const { state } = this.own;
    const rate = Math.ceil(Math.max(RATE_MIN, Math.min(this.own.bytesPerSecond, data.writeRateMax)));
    const report = { bytesPerSecond: Number.isFinite(rate) ? rate : 0, state };
    const before = this.#allowances.get(node)?.report ?? { bytesPerSecond: 0, state };
    if (report.bytesPerSecond === before.bytesPerSecond && state === before.state) return;
    this.#take(node, report);
    for (const other of messenger.connected) messenger.send(other, STORE_RATE, report);
  }

  #take(node: NodeId, report: Report): void {
    const present = this.#allowances.get(node);
    this.#counted.clear();
    if (report.bytesPerSecond === 0) this.#allowances.delete(node);
    else if (present === undefined)
      this.#allowances.set(node, new Allowance(this.#host.messenger.platform.clock, report));
    else present.report = report;
  }

  /** True if this many bytes of the entries that a node has missed may be sent now. */
  admitsBacklog(node: NodeId, bytes: number): boolean {
    return this.#allowances.get(node)?.backlog.trySpend(bytes) ?? true;
  }

  /** True if the node could not serve at once as a new leader. */
  isBehind(node: NodeId): boolean {
    return (this.#allowances.get(node)?.report.state ?? 'current') !== 'current';
  }

  get isLimited(): boolean {
    return this.#allowances.size > 0;
  }

  spend(writer: Writer, bytes: number): void {
    const hasTurn = this.#turns.has(writer) && !this.#isDelayed(writer);
    for (const allowance of this.#countedFor(writer)) {
      // New writes join the backlog, so it shrinks only if they are slower.
      const debtMs = allowance.writes.spend(allowance.backlog.debtMs > 0 ? 2 * bytes : bytes);
      if (debtMs > SHORT_DEBT_MS)
        allowance.longPaidMs = Math.max(allowance.longPaidMs, this.#nowMs() + Math.min(debtMs, LONG_DEBT_MS));
      if (hasTurn && debtMs > 0) this.#turns.delete(writer);
    }
  }

  fullness(writer: Writer): number {
    return this.#isDelayed(writer) ? 1 + ((FULLNESS_MAX.limited - 1) * this.#debtMs(writer)) / SHORT_DEBT_MS : 0;
  }

  isInDebt(writer: Writer): boolean {
    return this.#isDelayed(writer) || this.#countedFor(writer).some(({ longPaidMs }) => longPaidMs > this.#nowMs());
  }

  queue(writer: Writer): void {
    if (this.#isDelayed(writer)) this.#turns.set(writer, this.#nowMs());
  }

  /** True while there is a debt, or an earlier writer that still asks could use one of the same buckets. */
  #isDelayed(writer: Writer): boolean {
    if (this.#debtMs(writer) > 0) return true;
    const isShared = (allowance: Allowance): boolean => this.#countedFor(writer).includes(allowance);
    for (const [earlier, askedMs] of this.#turns) {
      if (this.#nowMs() - askedMs > 2 * HEADROOM_RETRY_MS) this.#turns.delete(earlier);
      else if (earlier === writer) return false;
      else if (this.#countedFor(earlier).some(isShared) && this.#debtMs(earlier) === 0) return true;
    }
    return false;
  }

  #debtMs(writer: Writer): number {
    return this.#countedFor(writer).reduce((most, { writes }) => Math.max(most, writes.debtMs), 0);
  }

  #countedFor({ confState: { voters } }: Writer): readonly Allowance[] {
    const known = this.#counted.get(voters);
    if (known !== undefined) return known;
    const { node, messenger, isSick } = this.#host;
    const healthy = voters.filter(
      (id) =>
        (id === node || messenger.isUp(id)) && !isSick(id) && this.#allowances.get(id)?.report.state !== 'stalled',
    );
    const pacing = 2 * healthy.length > voters.length ? healthy : voters;
    const counted = pacing.flatMap((id) => this.#allowances.get(id) ?? []);
    this.#counted.set(voters, counted);
    return counted;
  }

  #nowMs(): number {
    return this.#host.messenger.platform.clock.monotonicMs();
  }
}
