/**
 * Protects the versions that snapshot transactions of this node may read, by holds (cluster/holds.ts). A hold protects
 * all later timestamps too, so transactions that begin within REUSE_MS of each other share one. Holds are not released:
 * their lease covers the longest transaction, and those of a dead node simply expire.
 */
import type { Timestamp } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import { fail } from '../../resp/errors.ts';
import { HOLD_LAPSED, type HoldsApi } from '../holds.ts';

/** Further transactions may share a hold for this time after it was requested, in ms. */
const REUSE_MS = 5_000;
/** Leases are measured by another clock, so they are longer by this fraction and this many ms. */
const DRIFT = 0.1;
const SLACK_MS = 1_000;

interface SharedHold {
  readonly untilMs: number;
  readonly leaseMs: number;
  readonly acquired: ReturnType<HoldsApi['acquire']>;
  /** The renewal in flight, which transactions share too. */
  renewal?: Promise<boolean> | null;
}

export class SnapshotHolds {
  readonly #clock: Clock;
  readonly #holds: Pick<HoldsApi, 'acquire' | 'renew'>;
  readonly #holder: string;
  #last: SharedHold | null = null;

  /** `holder`: the name that KAHUNA.HOLD LIST shows. */
  constructor({ clock, holds, holder }: { clock: Clock; holds: Pick<HoldsApi, 'acquire' | 'renew'>; holder: string }) {
    this.#clock = clock;
    this.#holds = holds;
    this.#holder = holder;
  }

  /** Resolves with a current timestamp that stays readable for another `keepMs`. Rejects with ReplyError. */
  async keep(keepMs: number, currentTimestamp: () => Promise<Timestamp>): Promise<Timestamp> {
    const shared = this.#holdFor(keepMs);
    const { id, at } = await shared.acquired;
    const current = await currentTimestamp();
    // These steps may have used up a part of the lease that the transaction needs.
    if (shared.untilMs < this.#clock.monotonicMs() + keepMs) {
      // The margin is for the time that the renewal itself takes.
      shared.renewal ??= this.#holds.renew(id, shared.leaseMs + REUSE_MS).finally(() => {
        shared.renewal = null;
      });
      if (!(await shared.renewal)) fail(HOLD_LAPSED);
    }
    return Math.max(at, current);
  }

  #holdFor(keepMs: number): SharedHold {
    const nowMs = this.#clock.monotonicMs();
    if (this.#last !== null && this.#last.untilMs >= nowMs + keepMs) return this.#last;
    const lastsMs = keepMs + REUSE_MS;
    const leaseMs = Math.ceil(lastsMs * (1 + DRIFT)) + SLACK_MS;
    const acquired = this.#holds.acquire(this.#holder, { at: 0, leaseMs }).catch((error: unknown) => {
      if (this.#last === shared) this.#last = null;
      throw error;
    });
    const shared: SharedHold = { untilMs: nowMs + lastsMs, leaseMs, acquired };
    this.#last = shared;
    return shared;
  }
}
