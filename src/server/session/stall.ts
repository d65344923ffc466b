/** Reasons for which a session does not dispatch. They are bits, because several may hold at once. */
export const STALL = {
  /** A command that the later ones must wait for: blocking, or a session command that has not settled. */
  barrier: 1,
  /** Too many commands, or bytes of them, are pending. */
  pending: 2,
  /** The client does not read its replies. */
  output: 4,
  /** CLIENT PAUSE, or a switchover. */
  paused: 8,
  /** A command whose reply depends on all earlier ones: WAIT. */
  earlier: 16,
  /** The session yields to other sessions until the next tick. */
  tick: 32,
  /** Its user has sent more commands than `user-limits` allows. */
  rate: 64,
  /** The process was frozen, and the client may have left (sentinel/freeze-watch.ts). */
  thawing: 128,
  /** Its command needs the next version of the cluster, which is about to begin. */
  version: 256,
  /** The node has as many requests in flight as it may (admission/admission.ts). */
  admission: 512,
} as const;

/** The reasons that only slow a client down. They end soon, whatever the client does. */
export const PACING = STALL.pending | STALL.earlier | STALL.tick | STALL.admission;

/** The reasons that hold for one session. */
export class Stalls {
  /** Bits of STALL. */
  bits = 0;
  readonly #onLifted: () => void;

  /** `onLifted` is called when nothing keeps the session from continuing at the end of the tick. */
  constructor(onLifted: () => void) {
    this.#onLifted = onLifted;
  }

  get isEmpty(): boolean {
    return this.bits === 0;
  }

  /** True if no reason outlasts this tick. */
  get endsWithTick(): boolean {
    return (this.bits & ~STALL.tick) === 0;
  }

  has(reason: number): boolean {
    return (this.bits & reason) !== 0;
  }

  add(reason: number): void {
    this.bits |= reason;
  }

  lift(reason: number): void {
    if (!this.has(reason)) return;
    this.remove(reason);
    if (this.endsWithTick) this.#onLifted();
  }

  /** As `lift`, for a caller that continues the session itself. */
  remove(reason: number): void {
    this.bits &= ~reason;
  }
}
