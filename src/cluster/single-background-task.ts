/**
 * A background task that makes remote calls. Its owner starts it again at each check for as long as it is
 * needed.
 */
import { ReplyError } from '../resp/reply.ts';

export class SingleBackgroundTask {
  #isRunning = false;

  /**
   * Does nothing while earlier work runs. A ReplyError ends the work: a leader is missing, and the next check tries
   * again.
   */
  run(work: () => Promise<void>): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    work()
      .catch((error: unknown) => {
        if (!(error instanceof ReplyError)) throw error;
      })
      .finally(() => {
        this.#isRunning = false;
      });
  }
}
