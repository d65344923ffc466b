/**
 * WAIT and WAITAOF at the entry node: they end when enough replicas have the session's last write on disk, when the
 * time is over, at CLIENT UNBLOCK, or when the client leaves. Each request to the cluster lasts at most a second, so
 * that the cluster forgets clients that have left.
 */
import { UNBLOCKED } from '../resp/errors.ts';
import { ReplyError } from '../resp/reply.ts';
import type { Session } from './session/session.ts';

const ROUND_MS = 1_000;

/** One wait of one session, which holds it in `replicaWait` meanwhile. */
export class WaitCommand {
  readonly #session: Session;
  #isOver = false;
  #onEnd: (isError: boolean) => void = () => undefined;

  constructor(session: Session) {
    this.#session = session;
  }

  /**
   * Resolves with the number of replicas; `timeoutMs` 0 waits indefinitely. Rejects with ReplyError if it was ended
   * with an error.
   */
  async run(count: number, timeoutMs: number): Promise<number> {
    const session = this.#session;
    session.replicaWait = this;
    try {
      return await new Promise<number>((resolve, reject) => {
        this.#onEnd = (isError) => {
          if (isError) reject(new ReplyError(UNBLOCKED));
          else resolve(this.#ask(0, 1));
        };
        this.#runRounds(count, timeoutMs).then(resolve, reject);
      });
    } finally {
      this.#isOver = true;
      session.replicaWait = null;
    }
  }

  /** CLIENT UNBLOCK: ends the wait with an error, or as its timeout would, with the present number. */
  end(isError: boolean): void {
    this.#onEnd(isError);
  }

  async #runRounds(count: number, timeoutMs: number): Promise<number> {
    const { clock } = this.#session.context.platform;
    const deadlineMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : clock.monotonicMs() + timeoutMs;
    let reached = 0;
    for (;;) {
      const startedMs = clock.monotonicMs();
      const roundMs = Math.max(1, Math.min(deadlineMs - startedMs, ROUND_MS));
      reached = Math.max(reached, await this.#ask(count, roundMs));
      const nowMs = clock.monotonicMs();
      if (reached >= count || nowMs >= deadlineMs || this.#isOver || this.#session.isClosed) return reached;
      // An answer long before the timeout means that the cluster is closing and waits no more.
      if (nowMs - startedMs < roundMs / 2) return reached;
    }
  }

  #ask(count: number, timeoutMs: number): Promise<number> {
    return this.#session.context.cluster.waitForReplicas(this.#session.mark, count, timeoutMs);
  }
}
