/**
 * Checks whether a client reads its replies: `client-output-buffer-limit` of Redis, hard and soft.
 */
/**
 * 0 = no limit of that kind. The soft limit is broken if `softBytes` are exceeded for `softSeconds` without a break.
 */
export interface OutputLimit {
  readonly hardBytes: number;
  readonly softBytes: number;
  readonly softSeconds: number;
}

export class OutputGuard {
  /** Monotonic ms since which the soft limit is exceeded; -1 = it is not. */
  #softSinceMs = -1;

  /** The name of the limit that is broken, or null. `ceilingBytes` applies where there is no hard limit. */
  judge(
    bytes: number,
    limit: OutputLimit,
    { nowMs, ceilingBytes }: { readonly nowMs: number; readonly ceilingBytes: number },
  ): 'hard' | 'soft' | 'ceiling' | null {
    if (limit.hardBytes > 0 && bytes > limit.hardBytes) return 'hard';
    if (bytes > ceilingBytes) return 'ceiling';
    if (limit.softBytes === 0 || bytes <= limit.softBytes) {
      this.#softSinceMs = -1;
      return null;
    }
    if (this.#softSinceMs === -1) this.#softSinceMs = nowMs;
    return nowMs - this.#softSinceMs > limit.softSeconds * 1000 ? 'soft' : null;
  }

  drained(): void {
    this.#softSinceMs = -1;
  }
}
