/**
 * Stops a command before its lease can end. If renewals fail, the command gets SIGTERM while it still has time to end
 * by itself. It gets SIGKILL when the lease is no longer trusted, which is at once if a renewal finds the lock lost.
 */
import type { Lease } from '../../client/lease.ts';
import { onAbort } from '../../client/waiting.ts';
import type { ProcessTree } from './process-tree.ts';

/** The time between SIGTERM and SIGKILL, as a share of the lease. */
export const GRACE_SHARE = 0.2;
/** The lease is polled, because timers stand still while the machine is suspended. */
const POLL_SHARE = 0.02;
const POLL_MS_MAX = 100;

export class LeaseGuard {
  readonly #poll: NodeJS.Timeout;
  readonly #stopListening: () => void;
  #kill: NodeJS.Timeout | undefined;
  #hasStopped = false;

  constructor(lease: Pick<Lease, 'signal' | 'remainingMs'>, ttlMs: number, processTree: Pick<ProcessTree, 'signal'>) {
    const graceMs = ttlMs * GRACE_SHARE;
    const stop = (signal: NodeJS.Signals): void => {
      clearInterval(this.#poll);
      this.#hasStopped = true;
      processTree.signal(signal);
    };
    const check = (): void => {
      // Reading the time that remains may fire the signal.
      if (lease.remainingMs > graceMs || this.#hasStopped) return;
      stop('SIGTERM');
      // A renewal may still succeed, but a command that was told to end must not go on.
      this.#kill = setTimeout(() => stop('SIGKILL'), graceMs);
    };
    this.#poll = setInterval(check, Math.min(POLL_MS_MAX, ttlMs * POLL_SHARE));
    this.#stopListening = onAbort(lease.signal, () => stop('SIGKILL'));
  }

  /** True if the guard has sent a signal. */
  get hasStopped(): boolean {
    return this.#hasStopped;
  }

  close(): void {
    clearInterval(this.#poll);
    clearTimeout(this.#kill);
    this.#stopListening();
  }
}
