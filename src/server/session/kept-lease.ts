/**
 * One lease that this node renews for a client (KEEPALIVE), of a lock or of a key.
 *
 * A leader counts a lease from the arrival of a request, so the lease lasts at least PX from the time at which the last
 * confirmed request was *sent*. The node trusts it for two thirds of that. The rest is the client's time to stop, or to
 * repeat ACQUIRE at another node.
 *
 * Renewals ask for a quarter more than PX, which covers the time between two of them. So about PX remains when this
 * node dies. Safety does not rest on that surplus, because the last renewal of an earlier connection may remove it.
 *
 * The end of a connection arrives behind its data, so a node that does not read cannot know whether the client exists.
 * It does not renew meanwhile. If that lasts, the lease becomes overdue, which closes the connection.
 */
import type { Clock, TimerHandle, Timers } from '../../base/platform.ts';
import { ErrorReply, type Reply } from '../../resp/reply.ts';

const RENEWAL_SHARE = 1 / 5;
/** The pause after a renewal that has failed. */
const RETRY_SHARE = 1 / 20;
const SURPLUS_SHARE = 1 / 4;
const TRUSTED_SHARE = 2 / 3;

/** A time on both clocks, because the monotonic one stands still while the machine is suspended. */
export interface Instant {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

export function instantOf(clock: Clock): Instant {
  return { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
}

export function hasPassed({ monotonicMs, wallMs }: Instant, clock: Clock): boolean {
  return clock.monotonicMs() >= monotonicMs || clock.wallMs() >= wallMs;
}

function later({ monotonicMs, wallMs }: Instant, byMs: number): Instant {
  return { monotonicMs: monotonicMs + byMs, wallMs: wallMs + byMs };
}

/** The PX that the leader is asked for. */
export function withSurplus(ttlMs: number): number {
  return Math.ceil(ttlMs * (1 + SURPLUS_SHARE));
}

export interface KeptLeaseHost {
  readonly platform: { readonly clock: Clock; readonly timers: Timers };
  /** For how long the node has been unable to hear from the client. */
  unheardMs(): number;
  /** True while the client repeats its request, which may itself end this lease and begin another. */
  isBeingReplaced(): boolean;
  /** Sends a renewal, whose reply is the token. Never rejects. */
  extend(ttlMs: number): Promise<Reply>;
}

export class KeptLease {
  readonly ttlMs: number;
  readonly #host: KeptLeaseHost;
  readonly #token: number;
  #state: 'granted' | 'renewing' | 'ended' = 'granted';
  /** When the last confirmed request was sent. */
  #sent: Instant;
  #timer: TimerHandle | null = null;

  constructor(host: KeptLeaseHost, grant: { readonly ttlMs: number; readonly token: number; readonly sent: Instant }) {
    this.#host = host;
    this.ttlMs = grant.ttlMs;
    this.#token = grant.token;
    this.#sent = grant.sent;
  }

  /** The connection must be closed by then. Only a renewal changes it. */
  get trustedUntil(): Instant {
    return later(this.#sent, this.ttlMs * TRUSTED_SHARE);
  }

  /** A reply does not say when during a long wait the lease began. A renewal gives it a known start. */
  async confirm(): Promise<boolean> {
    const { clock } = this.#host.platform;
    if (!hasPassed(later(this.#sent, this.ttlMs * RENEWAL_SHARE), clock)) return true;
    return (await this.#renew()) === 'held' && !hasPassed(this.trustedUntil, clock);
  }

  /** Renews the lease until `stop`, or until the owner turns out not to hold it any more. */
  start(onLost: () => void): void {
    this.#state = 'renewing';
    this.#renewAfter(this.#untilDueMs(), onLost);
  }

  stop(): void {
    this.#state = 'ended';
    this.#timer?.cancel();
  }

  /** Stops, and lets the lease end PX from now. */
  async leave(): Promise<void> {
    const wasRenewing = this.#state === 'renewing';
    this.stop();
    if (!wasRenewing) return;
    // The caller may be within a completion, during which the cluster must not be entered.
    await new Promise((resolve) => this.#host.platform.timers.endOfTick(() => resolve(this.#host.extend(this.ttlMs))));
  }

  #renewAfter(delayMs: number, onLost: () => void): void {
    const renew = async (): Promise<void> => {
      const outcome = this.#host.unheardMs() > this.ttlMs * RENEWAL_SHARE ? 'failed' : await this.#renew();
      if (this.#state !== 'renewing') return;
      if (outcome === 'lost' && !this.#host.isBeingReplaced()) {
        this.stop();
        onLost();
      } else {
        this.#renewAfter(outcome === 'held' ? this.#untilDueMs() : this.ttlMs * RETRY_SHARE, onLost);
      }
    };
    this.#timer = this.#host.platform.timers.after(Math.ceil(delayMs), () => void renew());
  }

  #untilDueMs(): number {
    return Math.max(0, this.#sent.monotonicMs + this.ttlMs * RENEWAL_SHARE - this.#host.platform.clock.monotonicMs());
  }

  async #renew(): Promise<'held' | 'lost' | 'failed'> {
    const sent = instantOf(this.#host.platform.clock);
    const reply = await this.#host.extend(withSurplus(this.ttlMs));
    if (reply instanceof ErrorReply) return 'failed';
    // With another token, the lease has ended and the same owner has acquired it again.
    if (reply !== this.#token) return 'lost';
    this.#sent = sent;
    return 'held';
  }
}
