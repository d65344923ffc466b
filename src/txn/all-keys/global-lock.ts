/**
 * The keys of an EXEC or a script that reads or changes all keys: KEYS, SCAN, RANDOMKEY, DBSIZE, flushes and SWAPDB.
 *
 * Problem: its answer depends on keys that it cannot name in advance, so key locks do not prevent phantoms. Checking
 * afterwards that nothing has changed would never succeed under steady writes.
 *
 * Idea: as Redis does, let nothing else run in the meantime. The attempt first takes the partition lock of every
 * partition, which keeps out other cross-partition transactions, and then the *global lock*, which makes all other
 * requests wait (partition/evaluate/partition-wide/global-lock-specs.ts). At the commit, each partition checks that lock
 * instead of the versions of keys.
 *
 * Why this is strictly serializable: a global lock that was lost is never regained, so each partition is unchanged from
 * then until the decision.
 *
 * All methods wait for all of their steps, even if one fails, because no step may be sent once the attempt has ended.
 */
import { mustExist } from '../../base/assert.ts';
import { type GroupId, type Slot, SLOT_COUNT } from '../../base/ids.ts';
import { allWhenSettled } from '../../base/when-settled.ts';
import type { NotResident } from '../../commands/framework/view.ts';
import type { ScanPage, ScanRequest } from '../../commands/framework/view.ts';
import {
  fetchSpec,
  globalLockSpec,
  listSpec,
  stillSpec,
} from '../../partition/evaluate/partition-wide/global-lock-specs.ts';
import type { Step } from '../../partition/evaluate/steps/transaction-steps.ts';
import { GLOBAL_LOCK_ANSWER } from '../../partition/records/global-lock-codec.ts';
import { globalLockKey, type PartitionWideChange } from '../../partition/records/open-transactions.ts';
import { cursorAtSlot, slotOfCursor } from '../../partition/records/scanner.ts';
import type { KeyName, KeyWrite, TransactionId } from '../../partition/records/transaction-parts.ts';
import { allKeysTooLarge, fail } from '../../resp/errors.ts';
import { TRANSACTION_NAMESPACE } from '../../values/value.ts';
import type { Attempt } from '../commit/attempt.ts';
import type { Changes } from '../commit/committer.ts';
import type { TransactionTools } from '../commit/two-phase-client.ts';
import { fetchedBytes } from '../evaluation/fetched-keys.ts';
import { NotFetched, NotListed } from '../evaluation/needs.ts';
import { writesOf } from '../evaluation/write-encoding.ts';
import type { KeyAccess } from '../fetch/fetcher.ts';
import { keysByGroup } from '../keys.ts';
import { FETCHED_KEY_BYTES } from '../limits.ts';
import { answerOf, CONFLICT } from '../step-replies.ts';
import type { LockedKeyspace } from './locked-keyspace.ts';

/** Keys that a partition looks at for one answer. */
const LISTED_PER_STEP = 20_000;
/** Memory of a key that was listed, besides its name. */
const LISTED_KEY_BYTES = 100;
/**
 * Number of listed keys that are prefetched with the first one that is needed. It quadruples with each further fetch.
 */
const PREFETCH_KEYS_MIN = 32;
const PREFETCH_GROWTH = 4;
const PREFETCH_KEYS_MAX = 100_000;
/** Bytes of their values in one answer. */
const PREFETCH_BYTES_MAX = 16 * 1024 * 1024;

export class GlobalLock implements KeyAccess {
  readonly #tools: TransactionTools;
  readonly #attempt: Attempt;
  readonly #source: LockedKeyspace;
  /** In order of their slots: the partitions, their partition locks, and their last slots. */
  readonly #groups: readonly GroupId[];
  readonly #locks: readonly KeyName[];
  readonly #lastSlots: Slot[] = [];
  /** The keys that are fetched with the first one that is needed. */
  #declared: readonly KeyName[] = [];
  #bytes = 0;
  #prefetchCount = PREFETCH_KEYS_MIN;

  constructor(tools: TransactionTools, attempt: Attempt, source: LockedKeyspace) {
    const { partitions } = tools.host;
    this.#tools = tools;
    this.#attempt = attempt;
    this.#source = source;
    this.#locks = partitions.lockablePartitions.map((partition) => ({
      namespace: TRANSACTION_NAMESPACE,
      key: globalLockKey(partition, attempt.id),
    }));
    this.#groups = this.#locks.map(({ key }) => partitions.groupOf(key));
  }

  async open(keys: readonly KeyName[], isOrdered: boolean): Promise<void> {
    const { host, twoPhase } = this.#tools;
    this.#declared = keys;
    await twoPhase.mustLock(this.#attempt, this.#locks, isOrdered);
    this.#attempt.globallyLockedAtMs = host.clock.monotonicMs();
    await this.#askAll(globalLockSpec);
    this.#attempt.trace?.lap('global lock');
  }

  async supply(need: NotResident): Promise<void> {
    if (need instanceof NotListed) need.take(await this.#list(need.request));
    else if (need instanceof NotFetched) {
      await this.#fetch([...need.names, ...this.#declared]);
      this.#declared = [];
    } else await this.#tools.twoPhase.remoteRequester.supply(this.#attempt, need);
    this.#attempt.trace?.lap(need.kind);
  }

  changes(): Changes {
    this.#tools.twoPhase.mustProlong(this.#attempt);
    const { view } = this.#attempt;
    const { changed } = this.#source;
    const everywhere = (change: PartitionWideChange): readonly KeyWrite[] =>
      writesOf(change, this.#tools.host.partitions);
    // The flushes have made the other deletions.
    const isLeft = ({ namespace, object, forgetsPast }: KeyWrite): boolean =>
      object !== null || forgetsPast === true || !changed.isFlushed(namespace);
    const flushes = changed.flushes.flatMap(everywhere);
    const writes = [...flushes, ...view.keyWrites().filter(isLeft), ...changed.swaps.flatMap(everywhere)];
    // Flushes get the commit timestamp, and the other changes get the next one.
    const at = view.chosenRevision !== undefined && flushes.length > 0 ? view.chosenRevision - 1 : view.chosenRevision;
    return { reads: this.#locks.map((name) => ({ ...name, version: 0 })), writes, at };
  }

  confirm(): Promise<void> {
    return this.#askAll(stillSpec);
  }

  retryKeys(): readonly KeyName[] {
    return [];
  }

  async #askAll(step: Step<TransactionId>): Promise<void> {
    await allWhenSettled(this.#groups.map((_, index) => this.#ask(index, step, this.#attempt.id)));
  }

  /**
   * Fetches the keys. A script that needs a listed key usually needs the following ones next, so they are prefetched.
   */
  async #fetch(needed: readonly KeyName[]): Promise<void> {
    const [attempt, groups] = [this.#attempt, this.#groups];
    const { partitions } = this.#tools.host;
    const neededIn = keysByGroup(needed, partitions);
    const prefetchIn = keysByGroup(this.#prefetch(needed), partitions);
    const asked = [...new Set([...neededIn.keys(), ...prefetchIn.keys()])];
    const bytes = Math.min(PREFETCH_BYTES_MAX, Math.floor(this.#bytesLeft() / 2 / asked.length));
    await allWhenSettled(
      asked.map(async (group) => {
        const own = neededIn.get(group) ?? [];
        const keys = [...own, ...(prefetchIn.get(group) ?? [])];
        if (!groups.includes(group)) fail(CONFLICT);
        const request = { id: attempt.id, keys, neededCount: own.length, bytes };
        await this.#ask(groups.indexOf(group), fetchSpec, request, keys);
      }),
    );
  }

  #prefetch([first]: readonly KeyName[]): readonly KeyName[] {
    const source = this.#source;
    const countMax = Math.min(this.#prefetchCount, this.#bytesLeft() / 4 / FETCHED_KEY_BYTES);
    const names: KeyName[] = [];
    for (const name of first === undefined ? [] : source.listings.following(first)) {
      if (names.length >= countMax) break;
      if (!source.has(name)) names.push(name);
    }
    if (names.length > 0) this.#prefetchCount = Math.min(PREFETCH_KEYS_MAX, this.#prefetchCount * PREFETCH_GROWTH);
    return names;
  }

  /** The stored keys from the cursor on, through as many partitions as `count` reaches. */
  async #list(request: ScanRequest): Promise<ScanPage> {
    const pages = await allWhenSettled(
      this.#sharesOf(request).map(({ index, ...share }) => this.#listIn(index, { ...request, ...share })),
    );
    // A partition may end its page early, if it has many other records.
    const unfinished = pages.findIndex(({ isComplete }) => !isComplete);
    const used = unfinished === -1 ? pages : pages.slice(0, unfinished + 1);
    return { keys: used.flatMap(({ keys }) => keys), next: used.at(-1)?.next ?? 0n };
  }

  #sharesOf({ namespace, cursor, count }: ScanRequest): readonly { index: number; cursor: bigint; count: number }[] {
    const shares = [];
    let left = count;
    for (const [index, lastSlot] of this.#lastSlots.entries()) {
      if (left <= 0) break;
      if (lastSlot < slotOfCursor(cursor)) continue;
      const keyCount = this.#source.listings.censuses[index]?.[namespace]?.keyCount ?? 0;
      shares.push({ index, cursor, count: keyCount === 0 ? 0 : left });
      left -= keyCount;
    }
    return shares;
  }

  /**
   * A `count` of 0 means that the partition has no keys. The partition starts at its first slot if the cursor lies
   * before that.
   */
  async #listIn(index: number, request: ScanRequest): Promise<ScanPage & { readonly isComplete: boolean }> {
    const lastSlot = mustExist(this.#lastSlots[index], 'a globally locked partition has reported its slots');
    const pages: (readonly string[])[] = [];
    let { cursor, count: left } = request;
    while (left > 0) {
      const count = Math.min(left, LISTED_PER_STEP);
      const page = await this.#ask(index, listSpec, { ...request, id: this.#attempt.id, cursor, count });
      this.#count(page.keys.reduce((sum, key) => sum + key.length + LISTED_KEY_BYTES, 0));
      this.#source.listings.note(request.namespace, page.keys);
      pages.push(page.keys);
      cursor = page.next;
      left -= count;
      if (cursor === 0n || slotOfCursor(cursor) > lastSlot) break;
      if (left <= 0) return { keys: pages.flat(), next: cursor, isComplete: false };
    }
    return {
      keys: pages.flat(),
      next: lastSlot === SLOT_COUNT - 1 ? 0n : cursorAtSlot(lastSlot + 1),
      isComplete: true,
    };
  }

  /** `keys`: the keys whose objects were requested. */
  async #ask<T>(index: number, step: Step<T>, request: T, keys: readonly KeyName[] = []): Promise<ScanPage> {
    const [attempt, source] = [this.#attempt, this.#source];
    this.#tools.twoPhase.mustProlong(attempt);
    const group = mustExist(this.#groups[index], 'the partition is one of the attempt');
    const { deadlineMs, mark } = attempt;
    const reply = await this.#tools.host.leaders.step(group, step, request, { deadlineMs, mark });
    const answer = answerOf(GLOBAL_LOCK_ANSWER, reply) ?? fail(CONFLICT);
    const names = keys.slice(0, answer.fetched.objects.length);
    if (!attempt.take(group, names, answer.fetched, this.#tools.host.clock.monotonicMs())) fail(CONFLICT);
    this.#lastSlots[index] = answer.lastSlot;
    source.listings.censuses[index] = answer.namespaces;
    this.#count(fetchedBytes(source, names));
    return answer.page;
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytesLeft() < 0) fail(allKeysTooLarge(this.#tools.host.readBytesMax));
  }

  #bytesLeft(): number {
    return this.#tools.host.readBytesMax - this.#bytes;
  }
}
