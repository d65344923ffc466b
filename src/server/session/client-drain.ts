/**
 * Drains the clients of a node that shuts down. Each connection is closed once it is idle, so that the client's
 * library can connect to another node, and resend the unanswered requests, none of which has been executed here.
 *
 * - A client that pauses between its requests is disconnected during a pause.
 * - A client that never pauses is disconnected after its next reply.
 * - A command that blocks on a key is cancelled without a reply.
 * - An open transaction may finish first, because it is bound to its connection.
 */
import { sleep } from '../../base/pause.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import type { Cluster } from '../../cluster/api.ts';
import { hasConnectedMajority } from '../../cluster/status.ts';
import type { ClusterSlot } from './pending.ts';
import type { Session } from './session.ts';

/** Time between two checks of all clients, in ms. */
const LOOK_MS = 10;
/** A client that has sent no request for this long is in a pause. A program that has just connected is not. */
const PAUSE_MS = 250;
/** Grace period in which to wait for a pause, in ms; after it, a connection is closed after its next reply. */
const GRACE_MS = 500;
/** After this time, in ms, the drain no longer waits for a pause or for the next reply. */
const HASTY_MS = 1_000;
/** If a partition lacks its majority for this long, the whole cluster is shutting down, and no reply will come. */
const NO_MAJORITY_MS = 2_000;

export interface ClientDrainHost {
  readonly platform: { readonly clock: Clock; readonly timers: Timers };
  readonly cluster: Pick<Cluster, 'isReady' | 'nodes' | 'partitions'>;
  readonly clients: { all(): Iterable<Session> };
}

export class ClientDrain {
  readonly #host: ClientDrainHost;
  /** Commands that are to end without a reply. */
  readonly #unanswered = new WeakSet<ClusterSlot>();
  /** Clients that are disconnected after the reply that they are waiting for. */
  readonly #goingNext = new WeakSet<Session>();
  /** Monotonic ms at which a client was last seen to wait for a reply. */
  readonly #waitedMs = new WeakMap<Session, number>();

  constructor(host: ClientDrainHost) {
    this.#host = host;
  }

  /** Resolves when all clients are disconnected, or when the time is over. */
  async letAllGo(timeoutMs: number): Promise<void> {
    const { platform, cluster, clients } = this.#host;
    const startMs = platform.clock.monotonicMs();
    let readyMs = startMs;
    for (;;) {
      const nowMs = platform.clock.monotonicMs();
      if (cluster.isReady || canElectLeaders(cluster)) readyMs = nowMs;
      if (nowMs - startMs >= timeoutMs || nowMs - readyMs >= NO_MAJORITY_MS) return;
      for (const session of [...clients.all()]) this.#letGo(session, nowMs, nowMs - startMs);
      if ([...clients.all()].length === 0) return;
      await sleep(platform, LOOK_MS);
    }
  }

  #letGo(session: Session, nowMs: number, elapsedMs: number): void {
    const { blockedWork } = session;
    if (blockedWork !== null && session.pendingCount === 1) {
      this.#endWait(session, blockedWork);
    } else if (session.isHeldByPause) {
      if (!session.hasUnanswered) session.shut();
    } else if (session.replicaWait !== null) {
      // WAIT and KAHUNA.WATCH change nothing.
      if (elapsedMs >= GRACE_MS) session.shut();
    } else if (session.hasUnanswered) {
      this.#waitedMs.set(session, nowMs);
      if (elapsedMs >= GRACE_MS) this.#letGoBehindReply(session);
    } else if (!isWithinSomething(session)) {
      const activeMs = Math.max(session.lastActiveMs, this.#waitedMs.get(session) ?? 0);
      if (nowMs - activeMs >= PAUSE_MS || elapsedMs >= HASTY_MS) session.endAfterReplies();
    }
  }

  #letGoBehindReply(session: Session): void {
    if (this.#goingNext.has(session)) return;
    this.#goingNext.add(session);
    session.afterReplies(() => {
      this.#goingNext.delete(session);
      if (!isWithinSomething(session)) session.endAfterReplies();
    });
  }

  /** If the command is being served already, its reply comes first. */
  #endWait(session: Session, work: ClusterSlot): void {
    if (!this.#unanswered.has(work)) {
      this.#unanswered.add(work);
      work.ifUnblocked(() => session.shut());
    }
    void session.context.cluster.unblock(work, 'error');
  }
}

/** A slow disk can make an election take seconds, and the requests that wait for it will still be answered. */
function canElectLeaders(cluster: ClientDrainHost['cluster']): boolean {
  const nodes = cluster.nodes();
  return cluster.partitions().every((partition) => hasConnectedMajority(partition, nodes));
}

/** It is sending a request, or is in a transaction, or between WATCH and EXEC. */
export function isWithinSomething({ inputBytes, transaction, openTransaction, watched }: Session): boolean {
  return inputBytes > 0 || transaction !== null || openTransaction !== null || watched.length > 0;
}

/** An operator who drains this node, or examines it, must keep the connection. */
export function isOperator({ lastEntry, isMonitor }: Session): boolean {
  return isMonitor || lastEntry?.session?.isByOperator === true;
}
