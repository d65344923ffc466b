/**
 * The time by which the leases of a lock are judged, whether KAHUNA.LOCK or a library has taken it.
 *
 * Problem. A renewal may reach the leader in time and wait there until the lease is over. Only its evaluation shows
 * whether a request is a renewal, because it may be any script.
 *
 * Idea. A write that waits *stops the clock* of the locks that it names, at the time of its arrival. All evaluations
 * judge these locks by that clock, so the end of a lease stays one event in the serial order, which merely follows the
 * writes that arrived before it was due. A new lease counts from the partition's time, as always.
 *
 * Requests also wait in the sockets while the thread is blocked. All clocks therefore lag until those have been read.
 *
 * Invariants:
 * - The clock of a lock never goes back, because a stop begins at the time that the clock shows. So a lease that one
 *   request has seen ended is not renewed by another.
 * - A write that arrives after a lease has ended by its clock does not delay that end. So rivals cannot keep the lease
 *   of a dead holder alive, and nothing of a stop is stored.
 * - A refusal keeps the clock at the arrival of the refused write, and not at an earlier time that this write has
 *   inherited. So a series of refused rivals only makes the clock lag.
 * - A stop ends only between evaluations.
 *
 * Names are compared without their namespace, because a script may use a name in any of them. They are indexed only
 * when a clock is read, so a queue of ordinary writes costs little.
 */
import { Deadlines } from '../../base/deadlines.ts';
import { TransientMap } from '../../base/maps/transient-map.ts';
import { EXAMINED_KEYS_MAX, leaseWrites } from '../../commands/locks/renewals.ts';
import { callsOf, type Job } from './job.ts';

/** The client of a renewal that was refused has this long to send it again, in ms. */
export const REPEAT_WITHIN_MS = 2_000;
/** Stands for every lock. No lock has this name. */
const ANY_NAME = '';

interface Stop {
  readonly job: Job;
  readonly arrivedMs: number;
  readonly names: string[];
  /** It has too many keys to index, so it stops all clocks for as long as it waits. */
  isForAll: boolean;
}

interface Refusal {
  readonly atMs: number;
  readonly untilMs: number;
}

export class LeaseClocks {
  readonly #stops = new TransientMap<Job, Stop>();
  readonly #unindexed = new TransientMap<Stop, true>();
  /** By name: its stops, each with the time that it holds. */
  readonly #byName = new TransientMap<string, Deadlines<Stop>>();
  /** By name, in the order of the last refusal. Both times rise within a list. */
  readonly #refused = new Map<string, readonly Refusal[]>();
  #ended: Stop[] = [];
  readonly #inputDelayMs: () => number;
  /** The partition time of the last evaluation, and the time that a clock without stops showed to it. */
  #evaluatedMs = 0;
  #shownMs = 0;

  constructor(inputDelayMs: () => number) {
    this.#inputDelayMs = inputDelayMs;
  }

  /** The clock of the lock of this name, at the partition time `nowMs`. */
  read(name: string, nowMs: number): number {
    const arrivalMs = this.#arrivalAt(nowMs);
    if (this.#stops.size === 0 && this.#refused.size === 0) return arrivalMs;
    this.#index();
    const own = this.#byName.get(name)?.nextMs ?? nowMs;
    return Math.min(this.#refusedAt(name, arrivalMs), own, this.#byName.get(ANY_NAME)?.nextMs ?? nowMs);
  }

  /** The time at which a new write would stop that clock. */
  readForArrival(name: string, nowMs: number): number {
    return this.#refusedAt(name, this.#arrivalAt(nowMs));
  }

  /** The earliest time at which a request may have arrived that is read at `nowMs`. It is fixed within an evaluation. */
  #arrivalAt(nowMs: number): number {
    if (nowMs <= this.#evaluatedMs) return Math.min(nowMs, this.#shownMs);
    // An earlier leader may have seen any lease end that was over at the first evaluation of this one.
    return this.#evaluatedMs === 0 ? nowMs : Math.max(this.#shownMs, nowMs - this.#inputDelayMs());
  }

  #refusedAt(name: string, nowMs: number): number {
    return Math.min(nowMs, this.#refused.get(name)?.find(({ untilMs }) => nowMs < untilMs)?.atMs ?? nowMs);
  }

  /** The write begins to wait. If it may use keys that it does not name, it stops all clocks until `narrow`. */
  stop(job: Job, nowMs: number, hasUnknownKeys: boolean): void {
    const stop: Stop = { job, arrivedMs: this.#arrivalAt(nowMs), names: [], isForAll: false };
    this.#stops.set(job, stop);
    this.#unindexed.set(stop, true);
    if (hasUnknownKeys) this.#add(stop, ANY_NAME);
  }

  /** An evaluation has shown that the job waits for these keys, and not for the leader as a whole. */
  narrow(job: Job, names: () => readonly string[]): void {
    const stop = this.#stops.get(job);
    if (stop === undefined || stop.isForAll || !this.#delete(stop, ANY_NAME)) return;
    this.#addAll(stop, names());
  }

  /** The job was evaluated, or never will be. */
  end(job: Job): void {
    const stop = this.#stops.get(job);
    if (stop !== undefined) this.#ended.push(stop);
  }

  /**
   * Keeps the clock at the arrival of the refused job for REPEAT_WITHIN_MS, and for the writes that arrive meanwhile. If
   * no write could run since `blockedSinceMs`, the job counts as having arrived then.
   */
  awaitRepetition(job: Job, name: string, nowMs: number, blockedSinceMs: number): void {
    const arrivedMs = this.#stops.get(job)?.arrivedMs ?? this.#arrivalAt(nowMs);
    const atMs = Math.max(this.read(name, nowMs), Math.min(arrivedMs, blockedSinceMs));
    const untilMs = nowMs + REPEAT_WITHIN_MS;
    const earlier = this.#refused.get(name) ?? [];
    const last = earlier.at(-1);
    if (last?.untilMs === untilMs && last.atMs <= atMs) return;
    this.#refused.delete(name);
    this.#refused.set(name, [
      ...earlier.filter((one) => one.untilMs > this.#shownMs && one.atMs < atMs),
      { atMs, untilMs },
    ]);
  }

  /** Restarts the clocks whose stops have ended. Hot path: it runs before each evaluation. */
  advance(nowMs: number): void {
    this.#show(nowMs);
    if (this.#ended.length !== 0) this.#removeEnded();
    if (this.#refused.size !== 0) this.#removeRefused(this.#shownMs);
  }

  /** An evaluation begins, for which all stops stay in force, and so does a lag of all clocks. */
  advanceWithStops(nowMs: number): void {
    if (this.#shownMs === this.#evaluatedMs) this.#show(nowMs);
    else this.#evaluatedMs = Math.max(this.#evaluatedMs, nowMs);
  }

  #show(nowMs: number): void {
    if (nowMs <= this.#evaluatedMs) return;
    this.#shownMs = this.#arrivalAt(nowMs);
    this.#evaluatedMs = nowMs;
  }

  #removeEnded(): void {
    for (const stop of this.#ended) {
      if (this.#stops.get(stop.job) === stop) this.#stops.delete(stop.job);
      this.#unindexed.delete(stop);
      for (const name of stop.names) this.#delete(stop, name);
    }
    this.#ended = [];
  }

  #removeRefused(nowMs: number): void {
    this.#index();
    for (const [name, refusals] of this.#refused) {
      if (refusals.some(({ untilMs }) => untilMs > nowMs)) return;
      this.#refused.delete(name);
    }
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
        stop.isForAll = true;
        this.#add(stop, ANY_NAME);
        return;
      }
      if (name !== ANY_NAME) this.#add(stop, name);
    }
  }

  #add(stop: Stop, name: string): void {
    const stops = this.#byName.get(name) ?? new Deadlines<Stop>();
    this.#byName.set(name, stops);
    stops.set(stop, this.#refusedAt(name, stop.arrivedMs));
    stop.names.push(name);
  }

  #delete(stop: Stop, name: string): boolean {
    const stops = this.#byName.get(name);
    if (stops === undefined || stops.get(stop) === Number.POSITIVE_INFINITY) return false;
    stops.delete(stop);
    if (stops.nextMs === Number.POSITIVE_INFINITY) this.#byName.delete(name);
    return true;
  }
}

function* namedKeys(job: Job): Generator<string, void, undefined> {
  for (const { command, argv } of callsOf(job)) for (const { key } of leaseWrites(command, argv)) yield key;
}
