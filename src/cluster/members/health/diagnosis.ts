/**
 * Decides whether this node is sick, from its measurements and those of its peers (node-health.ts).
 *
 * Moving a leadership helps only if the next leader is better off. So a delay counts only if it is long, lasts, and is
 * much longer than at most peers. Load must not look like sickness, because it would follow the leadership:
 *
 * - A lower bound of this node's sync time is compared with upper bounds of theirs (partition/replica/sync-timer.ts).
 * - Late timers count only while the process gets almost no CPU time. A busy node uses a lot of it.
 *
 * A node may seem well only because it leads nothing, so each relapse doubles the time that its recovery takes.
 */
import type { Health } from '../../status.ts';

/** A shorter sync, or a shorter delay of a timer, is never a symptom, in ms. */
export const SLOW_MS = 100;
/** A peer is better off if its delay is shorter by this factor. */
const PEER_FACTOR = 4;
/** A process that works for a larger share of the time is busy, not starved. */
const STARVED_SHARE_MAX = 0.08;
/** The number of recent rounds that are judged. */
export const WINDOW_ROUNDS = 10;
/** So many of them must be bad to make a node sick, and to keep it sick. */
const SICK_ROUNDS = 8;
const STILL_SICK_ROUNDS = 3;
/** A sync that takes this multiple of `stallMs` has stalled, whatever the peers report. */
const CERTAIN_STALL_FACTOR = 5;
/** Time without symptoms after which a node has recovered, in ms. */
const RECOVERY_MS = 10_000;
export const RECOVERY_MS_MAX = 160_000;
/** A sickness that begins within this time of the last symptom is a relapse, in ms. */
const RELAPSE_MS = 600_000;

/** What this node has measured in one round. The times of syncs are lower bounds. */
export interface Measurement {
  readonly syncMs: number;
  readonly pendingSyncMs: number;
  readonly timerDelayMs: number;
  /** See Clock.workMs. */
  readonly workShare: number;
}

/** The longest delays of a peer in its last round, as upper bounds. */
export interface PeerDelays {
  readonly syncMs: number;
  /** The longest sync of its last WINDOW_ROUNDS. */
  readonly worstSyncMs: number;
  readonly timerDelayMs: number;
}

export class Diagnosis {
  readonly #stallMs: number;
  #health: Health = 'ok';
  #own: Measurement = { syncMs: 0, pendingSyncMs: 0, timerDelayMs: 0, workShare: 1 };
  /** What each recent round has suggested. */
  readonly #rounds: Health[] = [];
  /** When the disk was last found stalled, and the node sick, in monotonic ms. */
  #stalledMs = Number.NEGATIVE_INFINITY;
  #sickMs = Number.NEGATIVE_INFINITY;
  #recoveryMs = RECOVERY_MS;

  constructor(stallMs: number) {
    this.#stallMs = stallMs;
  }

  get health(): Health {
    return this.#health;
  }

  /** True if the next rounds need the delays of the peers. */
  get needsPeers(): boolean {
    return this.#health !== 'ok' || this.#own.syncMs >= SLOW_MS || lacksCpu(this.#own);
  }

  /** True if the next round needs a sync, even if nothing is written. */
  get needsSync(): boolean {
    return this.#health !== 'ok' || this.#rounds.at(-1) === 'slow-disk';
  }

  /** True if the peer would be no better as a leader, although it may not have found itself sick. */
  isSharedBy({ syncMs, timerDelayMs }: PeerDelays): boolean {
    const ownMs = Math.max(this.#own.syncMs, this.#own.timerDelayMs);
    return Math.max(syncMs, timerDelayMs) >= Math.max(SLOW_MS, ownMs / PEER_FACTOR);
  }

  /** `peers` has an item for each connected node: null if it has not reported recently. */
  addRound(nowMs: number, own: Measurement, peers: readonly (PeerDelays | null)[]): void {
    const isSick = this.#health !== 'ok';
    // A missing report neither makes a node sick nor lets it recover.
    const exceeds = (ownMs: number, delay: keyof PeerDelays): boolean =>
      2 * peers.filter((peer) => (peer === null ? isSick : peer[delay] * PEER_FACTOR <= ownMs)).length > peers.length;
    this.#own = own;
    if (lacksCpu(own) && exceeds(own.timerDelayMs, 'timerDelayMs')) this.#rounds.push('starved');
    else this.#rounds.push(own.syncMs >= SLOW_MS && exceeds(own.syncMs, 'syncMs') ? 'slow-disk' : 'ok');
    if (this.#rounds.length > WINDOW_ROUNDS) this.#rounds.shift();
    const isLikely = this.#health === 'stalled-disk' || exceeds(own.pendingSyncMs, 'worstSyncMs');
    if (own.pendingSyncMs >= this.#stallMs * (isLikely ? 1 : CERTAIN_STALL_FACTOR)) this.#stalledMs = nowMs;
    this.#conclude(nowMs);
  }

  #conclude(nowMs: number): void {
    const found = this.#sicknessAt(nowMs);
    if (found === undefined) {
      if (nowMs - this.#sickMs >= this.#recoveryMs) this.#health = 'ok';
      else if (this.#health === 'stalled-disk') this.#health = 'slow-disk';
      return;
    }
    if (this.#health === 'ok') {
      const isRelapse = nowMs - this.#sickMs < RELAPSE_MS;
      this.#recoveryMs = isRelapse ? Math.min(2 * this.#recoveryMs, RECOVERY_MS_MAX) : RECOVERY_MS;
    }
    this.#health = found;
    this.#sickMs = nowMs;
  }

  #sicknessAt(nowMs: number): Health | undefined {
    // The state lasts until the next sync has had the time to stall, too.
    if (nowMs - this.#stalledMs < 2 * this.#stallMs) return 'stalled-disk';
    const roundsMin = this.#health === 'ok' ? SICK_ROUNDS : STILL_SICK_ROUNDS;
    return (['starved', 'slow-disk'] as const).find(
      (sickness) => this.#rounds.filter((round) => round === sickness).length >= roundsMin,
    );
  }
}

function lacksCpu({ timerDelayMs, workShare }: Measurement): boolean {
  return timerDelayMs >= SLOW_MS && workShare < STARVED_SHARE_MAX;
}
