/**
 * Deletes expired keys and elements at a partition's leader. The deletion is logged when a request finds the key
 * expired, or shortly after its expiry. During CLIENT PAUSE on the leader's node, nothing is deleted in the background
 * or by a client's plain read. Writes, WATCH and internal requests still delete what they find.
 *
 * Only keys in memory are deleted, in the order of the expiry heap. The expiry index names the others
 * (stored-expiries.ts), and they are brought into memory when they are due (expired-records.ts). A key that a flush has
 * removed may still be in the heap; it is skipped.
 *
 * The heap also removes lapsed grants from the locks in memory, so that their expiry is reported (lock-observer.ts).
 */
import type { LogIndex, Slot } from '../../../base/ids.ts';
import { isPauseDue } from '../../../base/pause.ts';
import { bareId } from '../../../base/subrecord-ids.ts';
import { decodeRecordKey, elementNameOf, elementRange, isWithin } from '../../../storage/data/keys.ts';
import { isCollection } from '../../../values/codec.ts';
import { Suspend } from '../../evaluate/evaluation-interrupts.ts';
import type { ExpiredKey } from '../../evaluate/live-keys.ts';
import type { ResidentKey } from '../../evaluate/cache/resident-key.ts';
import { EXPIRED_PER_CYCLE_MAX } from '../../limits.ts';
import type { Evaluator } from '../evaluator.ts';
import type { ExpiredRecords } from './expired-records.ts';
import { ExpiryHeap } from './expiry-heap.ts';
import type { LeaderHost } from '../leader-host.ts';
import type { LeaderTime } from '../leader-time.ts';
import { StoredExpiries } from './stored-expiries.ts';
import { PREFETCHES_MAX } from '../../../storage/data/indexes/types.ts';

/** Pause before elements of a key are looked at again, in ms. */
const BACKED_UP_PAUSE_MS = 100;
/** Pause before a lock whose clock is stopped is looked at again, in ms. */
const OVERDUE_PAUSE_MS = 20;
/** Pause between two checks whether the index has been built, in ms. */
const UNINDEXED_PAUSE_MS = 1_000;
/** Time between two checks whether CLIENT PAUSE has ended, while keys are due, in ms. */
const PAUSED_CHECK_MS = 100;
/** Entries of the index that one cycle checks, obsolete ones included, and the bytes that it loads. */
const CHECKED_PER_CYCLE_MAX = 4 * EXPIRED_PER_CYCLE_MAX;
const LOADED_BYTES_PER_CYCLE_MAX = 4 * 1024 * 1024;
/** Commands that count keys wait at most this long for a new leader to delete the expired ones, in ms. */
const CATCH_UP_MS_MAX = 1_000;

/** A new leader deletes the keys that have expired before it began. */
interface CatchUp {
  /** Partition time at which it began. */
  readonly sinceMs: number;
  readonly waiters: (() => void)[];
}

export class Expiries {
  readonly heap: ExpiryHeap;
  readonly #host: LeaderHost;
  readonly #evaluator: Evaluator;
  readonly #time: LeaderTime;
  readonly #records: ExpiredRecords;
  readonly #stored: StoredExpiries;
  #catchUp: CatchUp | null = null;

  constructor(
    host: LeaderHost,
    evaluator: Evaluator,
    { time, records }: { readonly time: LeaderTime; readonly records: ExpiredRecords },
  ) {
    this.#host = host;
    this.#evaluator = evaluator;
    this.#time = time;
    this.#records = records;
    this.heap = new ExpiryHeap(evaluator.view.residents);
    this.#stored = new StoredExpiries(host);
  }

  /** False while the index is being built. The sweeper finds what has expired outside of memory then. */
  get isIndexed(): boolean {
    return this.#stored.isIndexed;
  }

  /** Called when a new leader inherits keys. None of them is in memory, so their expiries must come from the index. */
  takeUpStored(): void {
    this.#catchUp = { sinceMs: this.#host.time.now(), waiters: [] };
    this.#stored.rewind(0);
    if (this.isIndexed) this.#time.wakeAt(0);
  }

  /** Keys or fields have left memory, or have new records. The first of them expires at this time; 0 = never. */
  expectStored(dueAtMs: number): void {
    if (dueAtMs === 0) return;
    const { nextMs } = this.#stored;
    this.#stored.rewind(dueAtMs);
    if (dueAtMs < nextMs) this.#time.wakeAtTime(dueAtMs);
  }

  /** The key or one of its elements may expire earlier than scheduled. */
  schedule(resident: ResidentKey): void {
    const { dueAtMs, scheduledAtMs } = resident;
    if (dueAtMs === 0 || (scheduledAtMs !== 0 && scheduledAtMs <= dueAtMs)) return;
    const { nextMs } = this.heap;
    this.heap.add(resident);
    if (this.heap.nextMs < nextMs) this.#time.wakeAtTime(this.heap.nextMs);
  }

  /**
   * A failed command within EXEC or a script was undone, and with it the deletion of keys that it found expired:
   * deletes them again.
   */
  deleteAgain(): void {
    const { view } = this.#evaluator;
    view.countsLookups = false;
    this.#deleteEach([...view.live.expired]);
  }

  /**
   * A failed evaluation was undone, but its error may reveal that keys have expired. Logs their deletion before the
   * error leaves, so that no later leader shows them again. Returns the index of that entry; 0 if the evaluation found
   * no expired key.
   */
  deleteSeen(): LogIndex {
    const { view } = this.#evaluator;
    const { expired } = view.live;
    const { own } = view.participants;
    if (expired.length === 0) return 0;
    const { sparesExpired } = this.#evaluator;
    view.live.forgetExpired();
    this.#evaluator.beginInBackground();
    view.participants.own = own;
    if (!sparesExpired || !this.#evaluator.spareExpired(expired)) this.#deleteEach(expired);
    const index = view.reads.evaluatedIndex;
    if (view.hasChanged) this.#evaluator.keepChanges();
    return index;
  }

  #deleteEach(expired: readonly ExpiredKey[]): void {
    const { view } = this.#evaluator;
    for (const { namespace, key } of expired)
      if (view.residents.get(namespace, key) !== undefined) view.peek(namespace, key);
  }

  /** Deletes the keys and elements that have expired, and asks to be woken for the next. */
  runDue(): void {
    const nowMs = this.#host.time.now();
    if (this.#host.isExpiryPaused === true) {
      this.#endCatchUp();
      this.#time.wakeAtTime(Math.max(Math.min(this.heap.nextMs, this.#stored.nextMs), nowMs + PAUSED_CHECK_MS));
      return;
    }
    this.#takeUpSkipped();
    // No key can be deleted while a transaction holds the whole partition.
    if (this.#evaluator.view.participants.locks.exclusiveHolder === null) {
      if (this.#stored.nextMs <= nowMs && this.isIndexed) this.#loadDue(nowMs);
      if (this.heap.nextMs <= nowMs) this.#deleteDue();
    }
    if (this.#catchUp !== null) this.#maybeEndCatchUp(this.#catchUp, nowMs);
    this.#time.wakeAtTime(this.heap.nextMs);
    if (this.#stored.nextMs > nowMs || this.isIndexed) this.#time.wakeAtTime(this.#stored.nextMs);
    else this.#time.wakeAtTime(nowMs + UNINDEXED_PAUSE_MS);
  }

  /** The release of a hash schedules it, so this runs soon afterwards. */
  #takeUpSkipped(): void {
    for (const [id, { lock, dueMs }] of this.#records.skipped) {
      if (!lock.admits(null, true)) continue;
      this.#records.skipped.delete(id);
      this.#stored.rewind(dueMs);
    }
  }

  /** Loads no more than one cycle deletes, and nothing while the heap is behind or the log is full. */
  #loadDue(nowMs: number): void {
    if (!this.#host.pressure.takesUpkeep) return;
    const records = this.#records;
    const countEnd = records.loadedCount + EXPIRED_PER_CYCLE_MAX - this.heap.dueCount(nowMs, EXPIRED_PER_CYCLE_MAX);
    const bytesEnd = records.loadedBytes + LOADED_BYTES_PER_CYCLE_MAX;
    const { clock } = this.#host;
    let [checked, startedMs] = [0, 0];
    // A field takes up to three reads, so a whole cycle could take hundreds of ms. The slice begins after the index
    // has been read.
    const hasTime = (): boolean => {
      if (checked++ > 0) return checked <= CHECKED_PER_CYCLE_MAX && !isPauseDue(clock, startedMs);
      startedMs = clock.monotonicMs();
      return true;
    };
    this.#stored.take(
      nowMs,
      ({ key }, before) => records.load(decodeRecordKey(key), nowMs, before),
      () => hasTime() && records.loadedCount < countEnd && records.loadedBytes < bytesEnd,
    );
  }

  #deleteDue(): void {
    const { view } = this.#evaluator;
    this.#evaluator.beginInBackground();
    let count = 0;
    for (const resident of this.heap.takeDue(view.nowMs)) {
      // A key that a transaction holds is scheduled again when it is released (local-participants.ts).
      if (resident.lock?.admits(null, true) === false) continue;
      const before = elementCount(resident);
      // Any number of elements may have expired at once: while the log is full, they wait.
      if (!this.#host.pressure.takesUpkeep && before > 0) this.heap.add(resident, view.nowMs + BACKED_UP_PAUSE_MS);
      else if (view.isOverdue(resident.namespace, resident.key)) this.heap.add(resident, view.nowMs + OVERDUE_PAUSE_MS);
      else if (view.peek(resident.namespace, resident.key) !== undefined) view.changes.dropLapsed(resident, view.nowMs);
      count += resident.value === undefined ? 1 : Math.max(1, before - elementCount(resident));
      if (count >= EXPIRED_PER_CYCLE_MAX) break;
    }
    if (view.hasChanged) this.#evaluator.keepChanges();
  }

  /**
   * The stored names of the fields of a large hash that may have expired outside of memory; null if that is not known.
   * Throws Suspend if they are cold.
   */
  expiredFields({ slot, id }: { readonly slot: Slot; readonly id: string }, nowMs: number): readonly string[] | null {
    this.#takeUpSkipped();
    if (this.#records.skipped.has(bareId(id))) return null;
    if (this.#stored.nextMs > nowMs) return [];
    const range = elementRange(slot, id);
    const { cold } = this.#evaluator.view.stored;
    if (this.#stored.prefetchDue(nowMs) !== null) cold.waitFor(() => this.#prefetchDue(nowMs));
    // Without an answer, the command would have to load the whole hash.
    const due = this.#stored.allDue(nowMs, { mayBlock: true });
    if (due === null) return null;
    const keys = due.map(({ key }) => key).filter((key) => isWithin(key, range));
    cold.guard()?.(keys);
    return keys.map(elementNameOf);
  }

  async #prefetchDue(nowMs: number): Promise<void> {
    for (let count = 0; count < PREFETCHES_MAX && !this.#evaluator.isOver; count++) {
      const prefetching = this.#stored.prefetchDue(nowMs);
      if (prefetching === null) return;
      await prefetching;
    }
  }

  /**
   * Throws Suspend until a new leader has deleted the keys that expired before its term, so that counts of keys do not
   * include them. After a long downtime there may be very many. Later, as in Redis, a key counts until it is deleted.
   */
  mustHaveCaughtUp(): void {
    if (this.#catchUp === null) return;
    const { sinceMs, waiters } = this.#catchUp;
    if (this.#stored.allDue(sinceMs)?.length === 0 && this.heap.nextMs > sinceMs) return;
    if (!this.isIndexed) return;
    const read = (): Promise<void> => new Promise((resolve) => waiters.push(resolve));
    throw new Suspend({ kind: 'read', read });
  }

  #maybeEndCatchUp({ sinceMs }: CatchUp, nowMs: number): void {
    const isBehind = Math.min(this.#stored.nextMs, this.heap.nextMs) <= sinceMs && this.isIndexed;
    if (!isBehind || nowMs >= sinceMs + CATCH_UP_MS_MAX) this.#endCatchUp();
  }

  #endCatchUp(): void {
    const waiters = this.#catchUp?.waiters ?? [];
    this.#catchUp = null;
    for (const resume of waiters) resume();
  }
}

function elementCount({ value }: ResidentKey): number {
  return value !== undefined && isCollection(value) ? value.count : 0;
}
