/** The work of a request with KEEPALIVE in the cluster: the same request without the option, and its renewals. */
import { assert, mustExist } from '../../base/assert.ts';
import { decodedReply } from '../../cluster/requests/decoded-reply.ts';
import { WriteMark } from '../../cluster/work.ts';
import type { Call } from '../../commands/framework/call.ts';
import {
  extendRequest,
  keyRenewal,
  type LeaseName,
  plainRequest,
  readLeaseRequest,
} from '../../commands/locks/keepalive.ts';
import { ErrorReply, type Reply } from '../../resp/reply.ts';
import { callOf, refusalOf as accessRefusal } from '../access/session-access.ts';
import { KEPT_PROBE_IDLE_MS } from '../limits.ts';
import type { Request } from '../wrapped-command.ts';
import { type Instant, instantOf, KeptLease, type KeptLeaseHost, withSurplus } from './kept-lease.ts';
import { KeptLeases } from './kept-leases.ts';
import { ClusterSlot } from './pending.ts';
import type { Session } from './session.ts';
import { STALL } from './stall.ts';

const GRANT_UNCONFIRMED = new ErrorReply(
  'UNCERTAIN the lease was granted, but could not be renewed in time and is not kept alive; repeat the command',
);

/** The session's later commands wait for its reply, so that a RELEASE behind it finds the lease. */
export class KeepAliveWork extends ClusterSlot {
  readonly call: Call;
  readonly #session: Session;
  readonly #leases: KeptLeases;
  readonly #names: readonly LeaseName[];
  readonly #ttlMs: number;
  readonly #sent: Instant;

  /** The request has been admitted (keepalive-admission.ts), and is submitted in the same tick. */
  constructor(session: Session, { entry, argv }: Request, waitMs: number) {
    super(session, entry, argv, waitMs);
    const { names, ttl } = readLeaseRequest(entry.spec, argv, session.database);
    assert(ttl !== null, 'KEEPALIVE has a PX');
    const plain = plainRequest(entry.spec, argv, ttl.at, withSurplus(ttl.ms));
    this.call = callOf(session, { user: session.user, entry, argv: plain }, session.database);
    this.#session = session;
    this.#names = names;
    this.#ttlMs = ttl.ms;
    this.#sent = instantOf(session.context.platform.clock);
    this.#leases = session.keptLeases ?? new KeptLeases(session);
    this.#leases.reserve(names);
    session.setKeptLeases(this.#leases);
    session.stall(STALL.barrier);
    // Already now, so that a client that vanishes while it waits is not granted the lock.
    session.connection.probeWhenIdle(KEPT_PROBE_IDLE_MS);
  }

  get transaction(): null {
    return null;
  }

  override complete(reply: Reply): void {
    this.#answer(reply).catch((error: unknown) => this.#session.fail(error));
  }

  async #answer(reply: Reply): Promise<void> {
    const session = this.#session;
    const granted = tokensIn(decodedReply(reply)).map((token, i) => {
      const name = mustExist(this.#names[i], 'each token belongs to a resource');
      const lease = new KeptLease(renewalsOf(session, name, token), {
        ttlMs: this.#ttlMs,
        token,
        sent: this.#sent,
      });
      return { name, lease };
    });
    // The cluster must not be entered while it completes work.
    await Promise.resolve();
    const isConfirmed = (await Promise.all(granted.map(({ lease }) => lease.confirm()))).every(Boolean);
    if (session.isClosed) return;
    this.#leases.reserve([]);
    if (isConfirmed) for (const { name, lease } of granted) this.#leases.keep(name, lease);
    session.unstall(STALL.barrier);
    session.completed(this, isConfirmed ? reply : GRANT_UNCONFIRMED);
  }
}

/** None if the request was refused. */
function tokensIn(reply: Reply): readonly number[] {
  const items: readonly unknown[] = Array.isArray(reply) ? reply : [reply];
  return items.filter((item) => typeof item === 'number');
}

/** Each lease has its own order of requests, so that its renewals wait neither for a blocked client nor for each other. */
function renewalsOf(session: Session, name: LeaseName, token: number): KeptLeaseHost {
  const { cluster, platform, table } = session.context;
  const mark = new WriteMark();
  const extend = (ttlMs: number): Promise<Reply> => {
    const argv = extendRequest(name, ttlMs);
    const entry = mustExist(table.resolve(argv), 'EXTEND is a command');
    const refusal = accessRefusal(session, entry, argv);
    if (refusal !== null) return Promise.resolve(refusal);
    return new Promise((resolve) => {
      cluster.submit({
        call: keyRenewal(name, ttlMs, token) ?? callOf(session, { user: session.user, entry, argv }, 0),
        transaction: null,
        protocol: 2,
        isNoTouch: false,
        deadlineMs: platform.clock.monotonicMs() + session.commandTimeoutMs,
        mark,
        complete: (reply) => resolve(decodedReply(reply)),
      });
    });
  };
  const isBeingReplaced = (): boolean => session.keptLeases?.isReserved(name) === true;
  return { platform, extend, isBeingReplaced, unheardMs: () => session.unheardMs };
}
