/**
 * The waits of WAIT, WAITAOF and KAHUNA.WATCH at the entry node. They end when their condition holds, when the time is
 * over, at CLIENT UNBLOCK, or when the client leaves. Each request to the cluster lasts at most a second, so that the
 * cluster forgets clients that have left.
 */
import { UNBLOCKED } from '../resp/errors.ts';
import { ReplyError } from '../resp/reply.ts';
import type { Session } from './session/session.ts';

const ROUND_MS = 1_000;

interface Wait<T> {
  /** Waits in rounds, and begins no further one once `isOver` is true. */
  readonly rounds: (isOver: () => boolean) => Promise<T>;
  /** The result without waiting. */
  readonly now: () => Promise<T>;
}

/**
 * One wait of one session, which holds it in `replicaWait` meanwhile. CLIENT UNBLOCK ends it with an error, so that it
 * rejects with ReplyError, or as its timeout would.
 */
export async function waitUnlessUnblocked<T>(session: Session, { rounds, now }: Wait<T>): Promise<T> {
  let isOver = false;
  try {
    return await new Promise<T>((resolve, reject) => {
      const end = (isError: boolean): void => {
        if (isError) reject(new ReplyError(UNBLOCKED));
        else now().then(resolve, reject);
      };
      session.replicaWait = { end };
      rounds(() => isOver || session.isClosed).then(resolve, reject);
    });
  } finally {
    isOver = true;
    session.replicaWait = null;
  }
}

/** Resolves with the number of replicas; `timeoutMs` 0 waits indefinitely. */
export function waitForReplicas(session: Session, count: number, timeoutMs: number): Promise<number> {
  const { cluster, platform } = session.context;
  const deadlineMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : platform.clock.monotonicMs() + timeoutMs;
  const rounds = async (isOver: () => boolean): Promise<number> => {
    let reached = 0;
    for (;;) {
      const startedMs = platform.clock.monotonicMs();
      const roundMs = Math.max(1, Math.min(deadlineMs - startedMs, ROUND_MS));
      reached = Math.max(reached, await cluster.waitForReplicas(session.mark, count, roundMs));
      const nowMs = platform.clock.monotonicMs();
      if (reached >= count || nowMs >= deadlineMs || isOver()) return reached;
      // An answer long before the timeout means that the cluster is closing and waits no more.
      if (nowMs - startedMs < roundMs / 2) return reached;
    }
  };
  return waitUnlessUnblocked(session, { rounds, now: () => cluster.waitForReplicas(session.mark, 0, 1) });
}
