/**
 * Start-time fair queuing: the member that has been served least goes first.
 *
 * A member that was idle must not save up credit without bound. So it enters with at least the service of the last
 * member that had its turn, less a head start that puts it before all members that were waiting all the time.
 */
import { Deadlines } from '../../base/time/deadlines.ts';

export class FairQueue<T extends object> {
  readonly #headStart: number;
  readonly #waiting = new Deadlines<T>();
  readonly #service = new WeakMap<T, number>();
  /** The most service with which a member has begun a turn. */
  #level = 0;

  constructor(headStart: number) {
    this.#headStart = headStart;
  }

  get first(): T | undefined {
    return this.#waiting.first;
  }

  /** Does nothing if the member waits already. */
  add(member: T): void {
    if (this.#waiting.has(member)) return;
    const service = Math.max(this.#service.get(member) ?? Number.NEGATIVE_INFINITY, this.#level - this.#headStart);
    this.#service.set(member, service);
    this.#waiting.set(member, service);
  }

  delete(member: T): void {
    this.#waiting.delete(member);
  }

  /** The member has had a turn, in which it got this much service. */
  charge(member: T, amount: number): void {
    const before = this.#service.get(member) ?? this.#level;
    this.#level = Math.max(this.#level, before);
    this.#service.set(member, before + amount);
    if (this.#waiting.has(member)) this.#waiting.set(member, before + amount);
  }
}
