/**
 * The time by which the leases of a lock are judged, whether KAHUNA.LOCK or a library has taken it.
 *
 * Problem. A renewal may reach the leader in time and wait there until the lease is over. Only its evaluation shows
 * whether a request is a renewal, because it may be any script.
 *
 * Idea. The clock of a lock shows the arrival of the oldest write that may still renew it. Such a write is in one of
 * three states: unread in a socket (arrival-clock.ts), waiting at the leader (a *stop*, in this file), or refused and
 * about to be sent again (refused-renewals.ts). A new lease counts from the partition's time, as always.
 *
 * Invariant. The clock of a lock never goes back, and moves only between evaluations. So the end of a lease is one
 * event in the serial order, and a lease that one request has seen ended is not renewed by another. This holds because
 * a write enters each state with a time that is no earlier than the clock.
 *
 * Rivals cannot keep the lease of a dead holder alive, because each holds the clock only at its own arrival, or at that
 * of a write that was refused shortly before.
 *
 * Names are compared without their namespace, because a script may use a name in any of them. They are indexed only
 * when a clock is read, so a queue of ordinary writes costs little.
 *
 * A transaction that has locked a key stops the clock in that namespace only (records/key-locks.ts). So does one
 * that its coordinator reports as under way (noticed-renewals.ts).
 */
import { Deadlines } from '../../../base/time/deadlines.ts';
import { TransientMap } from '../../../base/maps/transient-map.ts';
import { EXAMINED_KEYS_MAX, leaseWrites } from '../../../commands/locks/renewals.ts';
import { callsOf, type Job } from '../job.ts';
import { ArrivalClock } from './arrival-clock.ts';
import { NoticedRenewals } from './noticed-renewals.ts';
import { RefusedRenewals } from './refused-renewals.ts';
import type { KeyName } from '../../records/transaction-parts.ts';

/** Stands for every lock. No lock has this name. */
const ANY_NAME = '';

interface Stop {
  readonly job: Job;
  readonly arrivedMs: number;
  readonly names: string[];
  /** The clocks that it stops: those of its keys, all until its keys are known, or all because it has too many keys. */
  scope: 'named' | 'unknown' | 'all';
}

export class LeaseClocks {
  readonly noticed = new NoticedRenewals();
  readonly #stops = new TransientMap<Job, Stop>();
  readonly #unindexed = new TransientMap<Stop, true>();
  /** By name: its stops, each with the time that it holds. */
  readonly #byName = new TransientMap<string, Deadlines<Stop>>();
  #ended: Stop[] = [];
  readonly #refused = new RefusedRenewals();
  readonly #arrivals: ArrivalClock;

  constructor(inputDelayMs: () => number) {
    this.#arrivals = new ArrivalClock(inputDelayMs);
  }

  /** The clock of the lock of this name, at the partition time `nowMs`. */
  read(name: string, nowMs: number): number {
    if (this.#stops.size === 0 && this.#refused.isEmpty) return this.#arrivals.read(nowMs);
    this.#index();
    const own = this.#byName.get(name)?.nextMs ?? nowMs;
    return Math.min(this.readForArrival(name, nowMs), own, this.#byName.get(ANY_NAME)?.nextMs ?? nowMs);
  }

  /** As `read`, for the lock in one namespace. */
  readKey(name: KeyName, nowMs: number): number {
    const clockMs = this.read(name.key, nowMs);
    return this.noticed.isEmpty ? clockMs : Math.min(clockMs, this.noticed.heldMsOf(name));
  }

  /** The time at which a new write would stop that clock. */
  readForArrival(name: string, nowMs: number): number {
    return this.#refused.backdate(name, this.#arrivals.read(nowMs));
  }

  /** The write begins to wait. If it may use keys that it does not name, it stops all clocks until `narrow`. */
  stop(job: Job, nowMs: number, hasUnknownKeys: boolean): void {
    const scope = hasUnknownKeys ? 'unknown' : 'named';
    const stop: Stop = { job, arrivedMs: this.#arrivals.read(nowMs), names: [], scope };
    this.#stops.set(job, stop);
    this.#unindexed.set(stop, true);
    if (hasUnknownKeys) this.#add(stop, ANY_NAME);
  }

  /** An evaluation has shown that the job waits for these keys, and not for the leader as a whole. */
  narrow(job: Job, names: () => readonly string[]): void {
    const stop = this.#stops.get(job);
    if (stop?.scope !== 'unknown') return;
    stop.scope = 'named';
    this.#delete(stop, ANY_NAME);
    this.#addAll(stop, names());
  }

  /** The job was evaluated, or never will be. */
  end(job: Job): void {
    const stop = this.#stops.get(job);
    if (stop !== undefined) this.#ended.push(stop);
  }

  /**
   * The job is refused. It holds the clock at its own arrival, and not at an earlier time that it has inherited. If no
   * write could run since `blockedSinceMs`, it counts as having arrived then.
   */
  awaitRepetition(job: Job, name: string, nowMs: number, blockedSinceMs: number): void {
    const arrivedMs = this.#stops.get(job)?.arrivedMs ?? this.#arrivals.read(nowMs);
    const heldMs = Math.max(this.read(name, nowMs), Math.min(arrivedMs, blockedSinceMs));
    this.#refused.add(name, heldMs, nowMs, this.#arrivals.shownMs);
  }

  /** Restarts the clocks whose stops have ended. Hot path: it runs before each evaluation. */
  advance(nowMs: number): void {
    this.#advance(nowMs, true);
    if (this.#ended.length !== 0) this.#removeEnded();
    if (!this.#refused.isEmpty) this.#refused.expire(this.#arrivals.shownMs);
    if (this.noticed.isEmpty) return;
    this.noticed.advance(Math.min(this.#arrivals.shownMs, this.#byName.get(ANY_NAME)?.nextMs ?? nowMs));
  }

  /** An evaluation begins, for which every clock that is behind stays where it is. */
  advanceWithStops(nowMs: number): void {
    this.#advance(nowMs, false);
  }

  #advance(nowMs: number, mayCatchUp: boolean): void {
    // A waiting repetition must inherit the time of its refusal before that expires.
    if (!this.#refused.isEmpty) this.#index();
    this.#arrivals.advance(nowMs, mayCatchUp);
  }

  #removeEnded(): void {
    for (const stop of this.#ended) {
      if (this.#stops.get(stop.job) === stop) this.#stops.delete(stop.job);
      this.#unindexed.delete(stop);
      for (const name of stop.names) this.#delete(stop, name);
    }
    this.#ended = [];
  }

  #index(): void {
    if (this.#unindexed.size === 0) return;
    for (const stop of this.#unindexed.keys()) this.#addAll(stop, namedKeys(stop.job));
    this.#unindexed.clear();
  }

  #addAll(stop: Stop, names: Iterable<string>): void {
    let count = 0;
    for (const name of names) {
      if (++count > EXAMINED_KEYS_MAX) {
        stop.scope = 'all';
        this.#add(stop, ANY_NAME);
        return;
      }
      if (name !== ANY_NAME) this.#add(stop, name);
    }
  }

  #add(stop: Stop, name: string): void {
    const stops = this.#byName.get(name) ?? new Deadlines<Stop>();
    this.#byName.set(name, stops);
    // If the name becomes known late, the clock may have passed a refusal that was in force when the write arrived.
    const inheritedMs = this.#refused.backdate(name, Math.max(stop.arrivedMs, this.#arrivals.shownMs));
    stops.set(stop, Math.min(stops.get(stop), stop.arrivedMs, inheritedMs));
    stop.names.push(name);
  }

  #delete(stop: Stop, name: string): void {
    const stops = this.#byName.get(name);
    stops?.delete(stop);
    if (stops?.nextMs === Number.POSITIVE_INFINITY) this.#byName.delete(name);
  }
}

function* namedKeys(job: Job): Generator<string, void, undefined> {
  for (const { command, argv } of callsOf(job)) for (const { key } of leaseWrites(command, argv)) yield key;
}
