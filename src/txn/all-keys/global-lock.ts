/**
 * Sends the steps of one attempt to the partitions in which it holds the global lock
 * (partition/evaluate/partition-wide/global-lock-specs.ts), and passes their answers to its source. All methods throw
 * GlobalLockLost, or ReplyError if a partition does not answer or a limit is exceeded. They wait for all of their
 * steps, even if one fails: no step may be sent once the attempt has ended.
 */
import { mustExist } from '../../base/assert.ts';
import { type GroupId, SLOT_COUNT, type Slot } from '../../base/ids.ts';
import { allWhenSettled } from '../../base/when-settled.ts';
import type { ScanPage, ScanRequest } from '../../commands/framework/view.ts';
import {
  fetchSpec,
  globalLockSpec,
  listSpec,
  stillSpec,
} from '../../partition/evaluate/partition-wide/global-lock-specs.ts';
import type { Step } from '../../partition/evaluate/steps/transaction-steps.ts';
import { cursorAtSlot, slotOfCursor } from '../../partition/records/scanner.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { allKeysTooLarge } from '../../resp/errors.ts';
import { ReplyError } from '../../resp/reply.ts';
import type { Attempt } from '../commit/attempt.ts';
import { fetchedBytes } from '../evaluation/fetched-keys.ts';
import { keysByGroup } from '../keys.ts';
import { FETCHED_KEY_BYTES, READ_BYTES_MAX } from '../limits.ts';
import type { Participants } from '../host.ts';
import { globalLockOf } from '../step-replies.ts';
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

/** The attempt has lost the global lock in a partition, because the partition's leader or slots have changed. */
export class GlobalLockLost extends Error {
  override readonly name = 'HaltLost';
}

export interface GlobalLockOptions {
  readonly attempt: Attempt;
  readonly source: LockedKeyspace;
  /** In order of their slots. The attempt has locked them. */
  readonly groups: readonly GroupId[];
  /** Called before each step; may throw. */
  readonly goesOn: () => void;
}

export class GlobalLock {
  readonly #participants: Participants;
  readonly #options: GlobalLockOptions;
  /** By partition. */
  readonly #lastSlots: Slot[] = [];
  #bytes = 0;
  #prefetchCount = PREFETCH_KEYS_MIN;

  constructor(participants: Participants, options: GlobalLockOptions) {
    this.#participants = participants;
    this.#options = options;
  }

  async acquire(): Promise<void> {
    const { attempt, groups } = this.#options;
    await allWhenSettled(
      groups.map(async (group, index) => {
        await this.#ask(index, globalLockSpec, attempt.id);
        attempt.participant(group).heardMs = this.#participants.clock.monotonicMs();
      }),
    );
  }

  /** Resolves if every partition has held the global lock without interruption. */
  async confirm(): Promise<void> {
    const { attempt, groups } = this.#options;
    await allWhenSettled(groups.map((_, index) => this.#ask(index, stillSpec, attempt.id)));
  }

  /**
   * Fetches the keys. A script that needs a listed key usually needs the following ones next, so they are prefetched.
   */
  async fetch(needed: readonly KeyName[]): Promise<void> {
    const { attempt, groups } = this.#options;
    const groupOf = (key: string): GroupId => this.#participants.groupOf(key);
    const neededIn = keysByGroup(needed, groupOf);
    const prefetchIn = keysByGroup(this.#prefetch(needed), groupOf);
    const asked = [...new Set([...neededIn.keys(), ...prefetchIn.keys()])];
    const bytes = Math.min(PREFETCH_BYTES_MAX, Math.floor((READ_BYTES_MAX - this.#bytes) / 2 / asked.length));
    await allWhenSettled(
      asked.map(async (group) => {
        const own = neededIn.get(group) ?? [];
        const keys = [...own, ...(prefetchIn.get(group) ?? [])];
        if (!groups.includes(group)) throw new GlobalLockLost();
        const request = { id: attempt.id, keys, neededCount: own.length, bytes };
        await this.#ask(groups.indexOf(group), fetchSpec, request, keys);
      }),
    );
  }

  #prefetch([first]: readonly KeyName[]): readonly KeyName[] {
    const { source } = this.#options;
    const countMax = Math.min(this.#prefetchCount, (READ_BYTES_MAX - this.#bytes) / 4 / FETCHED_KEY_BYTES);
    const names: KeyName[] = [];
    for (const name of first === undefined ? [] : source.listings.following(first)) {
      if (names.length >= countMax) break;
      if (!source.has(name)) names.push(name);
    }
    if (names.length > 0) this.#prefetchCount = Math.min(PREFETCH_KEYS_MAX, this.#prefetchCount * PREFETCH_GROWTH);
    return names;
  }

  /** The stored keys from the cursor on, through as many partitions as `count` reaches. */
  async list(request: ScanRequest): Promise<ScanPage> {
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
      const keyCount = this.#options.source.listings.censuses[index]?.[namespace]?.keyCount ?? 0;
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
      const page = await this.#ask(index, listSpec, { ...request, id: this.#options.attempt.id, cursor, count });
      this.#count(page.keys.reduce((sum, key) => sum + key.length + LISTED_KEY_BYTES, 0));
      this.#options.source.listings.note(request.namespace, page.keys);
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
    const { attempt, source, groups, goesOn } = this.#options;
    goesOn();
    const group = mustExist(groups[index], 'the partition is one of the attempt');
    const { deadlineMs, mark } = attempt;
    const reply = await this.#participants.step(group, step, request, { deadlineMs, mark });
    const answer = globalLockOf(reply, keys.length);
    const names = keys.slice(0, answer?.fetched.objects.length);
    if (answer === null || !attempt.take(group, names, answer.fetched)) throw new GlobalLockLost();
    this.#lastSlots[index] = answer.lastSlot;
    source.listings.censuses[index] = answer.namespaces;
    this.#count(fetchedBytes(source, names));
    return answer.page;
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > READ_BYTES_MAX) throw new ReplyError(allKeysTooLarge(READ_BYTES_MAX));
  }
}
