/**
 * Measures this node's syncs and timers in rounds, and knows which nodes are sick. Each node judges only itself
 * (diagnosis.ts), and leaderships.ts acts on the result.
 *
 * A healthy cluster sends no reports and makes no extra syncs. A node with a symptom asks its peers for their delays,
 * and while it does, idle logs are synced once in each round, so that there is something to compare.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Logger } from '../../../base/log.ts';
import type { Clock } from '../../../base/platform.ts';
import * as s from '../../../base/schema.ts';
import type { SyncTimer } from '../../../partition/replica/sync-timer.ts';
import { defineMessage } from '../../message-table.ts';
import type { Messenger } from '../../messenger.ts';
import { type Health, HEALTH_STATES, type HealthStatus } from '../../status.ts';
import { Diagnosis, type PeerDelays, SLOW_MS, WINDOW_ROUNDS } from './diagnosis.ts';

const NODE_HEALTH = defineMessage({
  name: 'nodeHealth',
  kind: 140,
  since: 'advisory',
  schema: s.struct({
    health: s.enumeration(HEALTH_STATES),
    isAsking: s.bool,
    syncMs: s.u64,
    worstSyncMs: s.u64,
    timerDelayMs: s.u64,
  }),
});
type Report = s.Infer<typeof NODE_HEALTH.schema>;

/** A round ends with the first Raft tick after this time, in ms. */
const ROUND_MS = 250;
/** The number of rounds for which the delays in a report count. */
const REPORT_ROUNDS = 3;
/** A sync may have stalled after this time, in ms, or after an election timeout if that is longer. */
const STALL_MS = 1_500;

export interface NodeHealthHost {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly log: Logger;
  readonly messenger: Messenger;
  readonly syncs: Pick<SyncTimer, 'pendingMs' | 'takeLongest'>;
  readonly tickMs: number;
  readonly electionTimeoutMs: number;
  readonly probeDisk: () => void;
  /** The health of this node has changed. */
  readonly changed: (health: Health) => void;
}

export class NodeHealth implements HealthStatus {
  syncMs = 0;
  readonly #host: NodeHealthHost;
  readonly #diagnosis: Diagnosis;
  /** By connected node, its last report and the round in which that arrived. */
  readonly #reports = new Map<NodeId, Report & { readonly round: number }>();
  /** The upper bound of the longest sync in each recent round. */
  readonly #recentSyncsMs: number[] = [];
  #round: { readonly number: number; readonly beganMs: number; readonly workMs: number; timerDelayMs: number };
  #tickedMs = Number.POSITIVE_INFINITY;

  constructor(host: NodeHealthHost) {
    const { messenger, clock } = host;
    this.#host = host;
    this.#diagnosis = new Diagnosis(Math.max(STALL_MS, host.electionTimeoutMs));
    this.#round = { number: 0, beganMs: clock.monotonicMs(), workMs: 0, timerDelayMs: 0 };
    messenger.on(NODE_HEALTH, (from, report) => this.#reports.set(from, { ...report, round: this.#round.number }));
    messenger.onLinkDown((node) => this.#reports.delete(node));
  }

  get state(): Health {
    return this.#diagnosis.health;
  }

  /** False for a node of a release that sends no reports. */
  isSick(node: NodeId): boolean {
    return (node === this.#host.node ? this.state : (this.#reports.get(node)?.health ?? 'ok')) !== 'ok';
  }

  /** True if this node is sick, and the other one has similar delays. */
  sharesSickness(node: NodeId): boolean {
    const report = this.#reports.get(node);
    return this.state !== 'ok' && report !== undefined && this.#diagnosis.isSharedBy(report);
  }

  /** Called for each Raft tick. */
  tick(): void {
    const { clock, tickMs } = this.#host;
    const nowMs = clock.monotonicMs();
    this.#round.timerDelayMs = Math.max(this.#round.timerDelayMs, Math.floor(nowMs - this.#tickedMs - tickMs));
    this.#tickedMs = nowMs;
    if (nowMs - this.#round.beganMs >= ROUND_MS) this.#endRound(nowMs);
  }

  #endRound(nowMs: number): void {
    const { clock, syncs, messenger, log } = this.#host;
    const { number, beganMs, timerDelayMs } = this.#round;
    const workMs = clock.workMs?.() ?? nowMs;
    const workShare = (workMs - this.#round.workMs) / (nowMs - beganMs);
    const { atLeastMs, atMostMs } = syncs.takeLongest();
    const syncMs = Math.max(0, Math.ceil(atMostMs));
    this.syncMs = syncMs;
    this.#round = { number: number + 1, beganMs: nowMs, workMs, timerDelayMs: 0 };
    this.#recentSyncsMs[number % WINDOW_ROUNDS] = syncMs;

    const before = this.state;
    const peers = messenger.connected.map((node) => this.#recentReportOf(node));
    const own = { syncMs: atLeastMs, pendingSyncMs: syncs.pendingMs, timerDelayMs, workShare };
    this.#diagnosis.addRound(nowMs, own, peers);
    const health = this.state;
    this.#report({ syncMs, worstSyncMs: Math.max(...this.#recentSyncsMs), timerDelayMs }, health !== before);
    // If all disks are slow, probes would only delay the writes.
    const isAsked = atLeastMs < SLOW_MS && peers.some((peer) => peer?.isAsking === true);
    if (isAsked || this.#diagnosis.needsSync) this.#host.probeDisk();
    if (health === before) return;
    if (health === 'ok') log.info('this node has recovered');
    else log.warn('this node is sick', { health, syncMs, timerDelayMs });
    this.#host.changed(health);
  }

  #report(delays: PeerDelays, hasChanged: boolean): void {
    const { messenger } = this.#host;
    const isAsking = this.#diagnosis.needsPeers;
    for (const node of messenger.connected) {
      if (isAsking || hasChanged || this.#recentReportOf(node)?.isAsking === true)
        messenger.send(node, NODE_HEALTH, { health: this.state, isAsking, ...delays });
    }
  }

  #recentReportOf(node: NodeId): Report | null {
    const report = this.#reports.get(node);
    return report !== undefined && this.#round.number - report.round <= REPORT_ROUNDS ? report : null;
  }
}
