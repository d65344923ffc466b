/**
 * The leases that one connection keeps alive (kept-lease.ts).
 *
 * The protocol has no way to tell a client that it has lost a lock, other than closing its connection. So the invariant
 * is: while the connection is open and runs commands, each of its leases is trusted. An alarm closes it when a lease is
 * overdue. After a pause of the process, input may be handled before that alarm, so each command checks too.
 */
import { Alarm } from '../../base/time/alarm.ts';
import type { Logger } from '../../base/log.ts';
import type { Platform } from '../../base/platform.ts';
import type { LeaseName } from '../../commands/locks/keepalive.ts';
import { hasPassed, type Instant, type KeptLease } from './kept-lease.ts';

const NEVER: Instant = { monotonicMs: Number.POSITIVE_INFINITY, wallMs: Number.POSITIVE_INFINITY };

/** The leases that all connections of a node keep or wait for. */
export interface KeptLeaseTotal {
  count: number;
}

export interface KeptLeasesHost {
  readonly id: number;
  readonly unheardMs: number;
  readonly context: {
    readonly platform: Pick<Platform, 'clock' | 'timers'>;
    readonly log: Logger;
    readonly keptLeaseTotal: KeptLeaseTotal;
  };
  /** Closes the connection, which calls `close`. */
  kill(): void;
}

export class KeptLeases {
  readonly #host: KeptLeasesHost;
  readonly #leases = new Map<string, KeptLease>();
  readonly #alarm: Alarm;
  /** No lease is overdue before this. Renewals do not update it, so it may be too early. */
  #checkAt = NEVER;
  /** Leases for which a request is under way, and how many of them are new. */
  #reserved: ReadonlySet<string> = new Set();
  #reservedCount = 0;
  /** The share of this connection in the node's total. */
  #countedCount = 0;

  constructor(host: KeptLeasesHost) {
    this.#host = host;
    this.#alarm = new Alarm(host.context.platform, {
      gapMs: 0,
      ring: () => {
        if (!this.closeIfOverdue()) this.#alarm.at(this.#checkAt.monotonicMs);
      },
    });
  }

  get count(): number {
    return this.#leases.size;
  }

  /** Undefined if the lease is not kept here. */
  ttlOf(name: LeaseName): number | undefined {
    return this.#leases.get(keyOf(name))?.ttlMs;
  }

  /** Replaces the previous reservation: a connection has at most one such request under way. */
  reserve(names: readonly LeaseName[]): void {
    const keys = names.map(keyOf);
    this.#reserved = new Set(keys);
    this.#reservedCount = keys.filter((key) => !this.#leases.has(key)).length;
    this.#recount();
  }

  isReserved(name: LeaseName): boolean {
    return this.#reserved.has(keyOf(name));
  }

  keep(name: LeaseName, lease: KeptLease): void {
    const key = keyOf(name);
    this.#leases.get(key)?.stop();
    this.#leases.set(key, lease);
    this.#recount();
    this.#checkAt = earlier(this.#checkAt, lease.trustedUntil);
    this.#alarm.at(this.#checkAt.monotonicMs);
    lease.start(() => this.#disconnect('is no longer held'));
  }

  /** The client releases the lease. */
  forget(name: LeaseName): void {
    const key = keyOf(name);
    this.#leases.get(key)?.stop();
    this.#leases.delete(key);
    this.#recount();
  }

  /** True if it has closed the connection. */
  closeIfOverdue(): boolean {
    const { clock } = this.#host.context.platform;
    if (!hasPassed(this.#checkAt, clock)) return false;
    this.#checkAt = [...this.#leases.values()].map(({ trustedUntil }) => trustedUntil).reduce(earlier, NEVER);
    if (!hasPassed(this.#checkAt, clock)) return false;
    const isUnheard = this.#host.unheardMs > 0;
    this.#disconnect(isUnheard ? 'was not renewed while its requests were backed up' : 'could not be renewed in time');
    return true;
  }

  /** The connection has ended or was reset. Each lease lasts for its PX from now. Never rejects. */
  close(): Promise<unknown> {
    this.#alarm.close();
    const renewals = [...this.#leases.values()].map((lease) => lease.leave());
    this.#leases.clear();
    this.reserve([]);
    return Promise.all(renewals);
  }

  #disconnect(reason: string): void {
    this.#host.context.log.warn(`a client was closed: its lock or key with KEEPALIVE ${reason}`, {
      client: this.#host.id,
    });
    this.#host.kill();
  }

  #recount(): void {
    const count = this.#leases.size + this.#reservedCount;
    this.#host.context.keptLeaseTotal.count += count - this.#countedCount;
    this.#countedCount = count;
  }
}

function keyOf({ family, resource, owner, database }: LeaseName): string {
  return `${family} ${database} ${resource.length} ${resource}${owner}`;
}

function earlier(one: Instant, other: Instant): Instant {
  return { monotonicMs: Math.min(one.monotonicMs, other.monotonicMs), wallMs: Math.min(one.wallMs, other.wallMs) };
}
