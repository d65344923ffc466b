/**
 * The last committed changes of all partitions in one order, that of their commit timestamps.
 *
 * Partitions report their changes independently. A round closes a timestamp in all of them: nothing more can be
 * committed up to it. Then it waits until all reports have arrived, and sorts the changes up to the closed timestamp.
 * So the changes of a cross-partition transaction stay together. Partitions without changes write a small entry for
 * this, but only while other partitions have changes.
 *
 * Bound: CHANGES_BYTES_MAX. The oldest changes are dropped; what comes before `floor` must be read from the history.
 */
import type { GroupId, Timestamp } from '../../base/ids.ts';
import { sleep } from '../../base/pause.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import { whenSettled } from '../../base/when-settled.ts';
import { bytesOfChange } from '../../partition/records/changes/committed-changes.ts';
import type { ChangeListener, KeyChange } from '../api.ts';
import type { LiveTopology } from '../topology.ts';

/** Memory of the ordered changes, and of those that are not in order yet. */
const CHANGES_BYTES_MAX = 32 * 1024 * 1024;
/** Minimum time between the beginnings of two rounds, in ms for each partition, because a round may write to each. */
const ROUND_GAP_MS = 1;
/** Pause after a round that a loss or an undecided transaction has made useless, in ms. */
export const AGAIN_MS = 50;
/** While clients wait, rounds are at most this far apart, in ms. They keep revisions within the retention. */
const RECENT_MS = 1_000;
/** Number of dropped changes at which the array is compacted. */
const DROPPED_MAX = 10_000;

export interface ChangeLogHost {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly topology: Pick<LiveTopology, 'groups'>;
  /**
   * Closes the partition up to this timestamp, or as far as is possible now. Returns the timestamp up to which it is
   * closed. Rejects with ReplyError.
   */
  readonly calls: { close(group: GroupId, at: Timestamp): Promise<Timestamp> };
  /** See ChangeSubscriptions. */
  readonly subscriptions: { fence(group: GroupId): Promise<boolean> };
}

interface Waiting {
  readonly isWanted: (change: KeyChange) => boolean;
  readonly end: (hasCome: boolean) => void;
}

export class ChangeLog implements ChangeListener {
  readonly #host: ChangeLogHost;
  /** In order, all up to `#closed`; the first `#dropped` are gone. */
  #ordered: (KeyChange | null)[] = [];
  #dropped = 0;
  /** By partition, as they were reported. */
  readonly #pending = new Map<GroupId, KeyChange[]>();
  #bytes = 0;
  #pendingBytes = 0;
  /** All changes up to here are known and in order, from `#floor` on. */
  #closed: Timestamp = 0;
  #floor: Timestamp = 0;
  /** Counts losses: a round during which something was lost has closed nothing. */
  #losses = 0;
  #running: Promise<boolean> | null = null;
  #next: Promise<boolean> | null = null;
  #nextRoundMs = 0;
  #recentUntilMs = 0;
  #latest: Timestamp = 0;
  readonly #waiting = new Set<Waiting>();

  /**
   * The changes after `floor` are wanted, if the leaders still have them. That timestamp does not count as closed: it
   * may be the revision of a write, while a prepared transaction can still commit below it.
   */
  constructor(host: ChangeLogHost, floor: Timestamp) {
    this.#host = host;
    this.#floor = floor;
    this.#latest = floor;
  }

  /** The changes after this timestamp are here. */
  get floor(): Timestamp {
    return this.#floor;
  }

  /** The changes up to this timestamp are in order. */
  get closed(): Timestamp {
    return this.#closed;
  }

  /** The highest timestamp that is known not to lie in the future. */
  get latest(): Timestamp {
    return Math.max(this.#latest, this.#closed);
  }

  /** True if a round has succeeded lately, and nothing was lost since. */
  get isRecent(): boolean {
    return this.#host.clock.monotonicMs() < this.#recentUntilMs;
  }

  /** The changes after a timestamp that is not below `floor`, in order, up to `closed`. */
  *after(timestamp: Timestamp): Generator<KeyChange, void, undefined> {
    const start = positionAfter(this.#ordered, timestamp, this.#dropped);
    for (let i = start; i < this.#ordered.length; i++) yield this.#ordered[i] as KeyChange;
  }

  /**
   * Resolves with true when a wanted change has come that is not in order yet, or may have been lost; with false after
   * `forMs`. Other changes cause no round.
   */
  async changes(forMs: number, isWanted: (change: KeyChange) => boolean): Promise<boolean> {
    for (const changes of this.#pending.values()) if (changes.some(isWanted)) return true;
    return new Promise<boolean>((resolve) => {
      const waiting: Waiting = {
        isWanted,
        end: (hasCome) => {
          timer.cancel();
          this.#waiting.delete(waiting);
          resolve(hasCome);
        },
      };
      const timer = this.#host.timers.after(forMs, () => {
        waiting.end(false);
      });
      this.#waiting.add(waiting);
    });
  }

  #noteLoss(): void {
    this.#losses++;
    this.#recentUntilMs = 0;
    for (const { end } of this.#waiting) end(true);
  }

  // -------------------------------------------------------------------------------------------------------------
  // ChangeListener

  known(): Timestamp {
    return Math.max(this.#closed, this.#floor);
  }

  changed(partition: GroupId, changes: readonly KeyChange[]): void {
    const pending = this.#pending.getOrInsert(partition, []);
    for (const change of changes) {
      // Reported again.
      if (change.timestamp <= this.known()) continue;
      pending.push(change);
      this.#latest = Math.max(this.#latest, change.timestamp);
      this.#pendingBytes += bytesOfChange(change);
    }
    for (const { isWanted, end } of this.#waiting) if (changes.some(isWanted)) end(true);
    if (this.#pendingBytes > CHANGES_BYTES_MAX) this.#forgetAll();
  }

  lost(partition: GroupId): void {
    for (const change of this.#pending.get(partition) ?? []) this.#pendingBytes -= bytesOfChange(change);
    this.#pending.delete(partition);
    this.#noteLoss();
  }

  began(_partition: GroupId, from: Timestamp): void {
    if (from > this.#closed) this.#raiseFloor(from);
  }

  /** Too many changes wait for a partition that cannot be closed. */
  #forgetAll(): void {
    this.#pending.clear();
    this.#pendingBytes = 0;
    this.#raiseFloor(this.latest);
    this.#noteLoss();
  }

  // -------------------------------------------------------------------------------------------------------------
  // Rounds

  /**
   * Waits for a round that begins after this call. Everything acknowledged before the call is then in order, unless an
   * undecided transaction holds it back. Resolves with false if changes were lost. Rejects with ReplyError if a
   * partition does not answer.
   */
  round(): Promise<boolean> {
    if (this.#running === null) {
      this.#running = this.#run().finally(() => {
        this.#running = null;
      });
      return this.#running;
    }
    this.#next ??= whenSettled(this.#running).then(() => {
      this.#next = null;
      return this.round();
    });
    return this.#next;
  }

  async #run(): Promise<boolean> {
    const host = this.#host;
    const waitMs = this.#nextRoundMs - host.clock.monotonicMs();
    if (waitMs >= 1) await sleep(host, waitMs);
    const { groups } = host.topology;
    this.#nextRoundMs = host.clock.monotonicMs() + ROUND_GAP_MS * groups.length;
    const losses = this.#losses;
    const closed = await Promise.all(groups.map((group) => host.calls.close(group, this.#latest)));
    // At least 1, even before the first write, because clients cannot resume from 0.
    const wanted = Math.max(1, ...closed);
    const again = closed.map(async (at, i) => (at >= wanted ? at : host.calls.close(groups[i] ?? 0, wanted)));
    const upTo = Math.min(...(await Promise.all(again)));
    const have = await Promise.all(groups.map((group) => host.subscriptions.fence(group)));
    if (losses !== this.#losses || have.includes(false) || groups !== host.topology.groups) return false;
    if (upTo > this.#closed) this.#order(upTo);
    else if (upTo < wanted) this.#nextRoundMs += AGAIN_MS;
    this.#recentUntilMs = host.clock.monotonicMs() + RECENT_MS;
    return true;
  }

  /** All changes up to here have arrived. */
  #order(upTo: Timestamp): void {
    const due: KeyChange[] = [];
    for (const [group, changes] of this.#pending) {
      const left: KeyChange[] = [];
      for (const change of changes) (change.timestamp > upTo ? left : due).push(change);
      this.#pending.set(group, left);
    }
    for (const change of inOrder(due)) {
      this.#ordered.push(change);
      this.#bytes += bytesOfChange(change);
    }
    for (const change of due) this.#pendingBytes -= bytesOfChange(change);
    this.#closed = upTo;
    if (this.#bytes > CHANGES_BYTES_MAX) this.#dropOldest();
  }

  #dropOldest(): void {
    let at = this.#dropped;
    for (let bytes = this.#bytes; bytes > CHANGES_BYTES_MAX && at < this.#ordered.length; at++) {
      bytes -= bytesOfChange(this.#ordered[at] as KeyChange);
    }
    this.#raiseFloor(this.#ordered[at - 1]?.timestamp ?? this.#closed);
  }

  #raiseFloor(floor: Timestamp): void {
    if (floor <= this.#floor) return;
    this.#floor = floor;
    for (;;) {
      const change = this.#ordered[this.#dropped] ?? null;
      if (change === null || change.timestamp > floor) break;
      this.#bytes -= bytesOfChange(change);
      this.#ordered[this.#dropped] = null;
      this.#dropped++;
    }
    if (this.#dropped < DROPPED_MAX && this.#dropped < this.#ordered.length) return;
    this.#ordered = this.#ordered.slice(this.#dropped);
    this.#dropped = 0;
  }
}

/** The index of the first ordered change after the timestamp. Changes before index `from` are ignored. */
export function positionAfter(ordered: readonly (KeyChange | null)[], timestamp: Timestamp, from = 0): number {
  let [low, high] = [from, ordered.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ordered[middle]?.timestamp ?? 0) <= timestamp) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Sorted by timestamp and then by key, so that the order is the same at every node, from memory and from the history.
 * Of several changes of a key within one transaction the last one counts, and each partition reports a flush. A flush
 * sorts last, because it deletes the keys of its own timestamp.
 */
export function inOrder(changes: readonly KeyChange[]): readonly KeyChange[] {
  const sorted = changes.toSorted((a, b) => a.timestamp - b.timestamp);
  const kept: KeyChange[] = [];
  for (let start = 0; start < sorted.length;) {
    const timestamp = sorted[start]?.timestamp;
    let end = start + 1;
    while (sorted[end]?.timestamp === timestamp) end++;
    if (end === start + 1) kept.push(sorted[start] as KeyChange);
    else {
      const byName = new Map(sorted.slice(start, end).map((change) => [nameOf(change), change]));
      for (const [, change] of [...byName].sort(([a], [b]) => (a < b ? -1 : 1))) kept.push(change);
    }
    start = end;
  }
  return kept;
}

function nameOf(change: KeyChange): string {
  if ('key' in change) return `${change.database} ${change.key}`;
  return change.kind === 'swapped'
    ? `swapped ${change.database} ${change.other}`
    : `flushed ${change.database ?? 'all'}`;
}
