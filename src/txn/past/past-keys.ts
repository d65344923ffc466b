/**
 * Keys of any partitions as they were at a timestamp (KAHUNA.ASOF), fetched from their leaders. What is missing
 * interrupts the evaluation with NotFetched or NotListed; it is fetched, and the evaluation continues. The time
 * is that of the timestamp, so keys that had expired by then are absent.
 */
import { msOfTimestamp } from '../../base/hlc.ts';
import { SLOT_COUNT, type Timestamp } from '../../base/ids.ts';
import type { Random } from '../../base/platform.ts';
import { DEFAULT_ENCODING_LIMITS } from '../../commands/framework/encoding-limits.ts';
import type { Features } from '../../commands/framework/features.ts';
import type { Keyspace, ScanPage, ScanRequest } from '../../commands/framework/view.ts';
import { FENCE_IN_PAST } from '../../commands/locks/errors.ts';
import type { Refusable } from '../../partition/evaluate/overlay/key-source.ts';
import { Snapshot } from '../../partition/evaluate/overlay/snapshot.ts';
import type { ObjectAt } from '../../partition/records/past/as-of-codec.ts';
import { cursorAtSlot } from '../../partition/records/scanner.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { AS_OF_NAMED, AS_OF_READ_ONLY, fail } from '../../resp/errors.ts';
import type { ValueBlob } from '../../values/blob.ts';
import { fitted } from '../../values/collections/large.ts';
import type { Namespace } from '../../values/value.ts';
import type { KnownKeys } from '../evaluation/fetched-keys.ts';
import { LeaderNeeded, NotFetched, NotListed } from '../evaluation/needs.ts';

/** A request for the keys that a namespace had at the timestamp, starting at a cursor. */
export type PageRequest = Pick<ScanRequest, 'namespace' | 'cursor' | 'count' | 'type'>;

/** Keys from which RANDOMKEY chooses, starting at a random slot. */
const RANDOM_PAGE_KEYS = 64;

export class PastKeys extends Snapshot implements KnownKeys, Keyspace {
  readonly random: Random;
  readonly features: Features;
  readonly encodingLimits = DEFAULT_ENCODING_LIMITS;
  /** Expired elements were not fetched. */
  readonly endedUntilMs = 0;
  readonly events = { classes: 0, hasNew: false };
  readonly changeable = 'none';
  readonly keyspace: Keyspace = this;
  /** True in a transaction, which can send a read of other revisions to a leader. */
  mayAskLeader = false;
  /** All pages show the same snapshot, so a page that was fetched once can be used again. */
  readonly #pages = new Map<string, ScanPage>();
  /** Stays the same in every evaluation of a request. */
  readonly #randomCursor: bigint;

  constructor(at: Timestamp, random: Random, features: Features) {
    // For the past, only the partition's own time is known.
    super({ nowMs: msOfTimestamp(at), wallMs: msOfTimestamp(at), timestamp: at });
    this.random = random;
    this.features = features;
    this.#randomCursor = cursorAtSlot(random.u32() % SLOT_COUNT);
  }

  add({ namespace, key }: KeyName, found: ObjectAt): void {
    const object = found === null ? null : { ...found, value: fitted(found.value, this.random) };
    this.objects.set(namespace, key, { object, version: found?.version ?? 0 });
  }

  objectAt({ namespace, key }: KeyName): ValueBlob | null {
    return this.objects.get(namespace, key)?.object ?? null;
  }

  override miss(names: readonly KeyName[]): never {
    throw new NotFetched(names);
  }

  /** A command that names its own timestamp is refused after KAHUNA.ASOF, and sent to a leader in a transaction. */
  refuse(what: Refusable): never {
    if (what === 'past' && this.mayAskLeader) throw new LeaderNeeded('revision');
    return fail(what === 'past' ? AS_OF_NAMED : AS_OF_READ_ONLY);
  }

  beforeFence(): never {
    return this.mayAskLeader ? this.refuse('past') : fail(FENCE_IN_PAST);
  }

  randomKey(namespace: Namespace): string | undefined {
    let cursor = this.#randomCursor;
    for (let hasWrapped = false; ;) {
      const { keys, next } = this.#page({ namespace, cursor, count: RANDOM_PAGE_KEYS });
      if (keys.length > 0) return keys[this.random.u32() % keys.length];
      cursor = next;
      if (cursor !== 0n) continue;
      if (hasWrapped) return undefined;
      hasWrapped = true;
    }
  }

  keyCount(namespace: Namespace): number {
    return this.#page({ namespace, cursor: 0n, count: Number.POSITIVE_INFINITY }).keys.length;
  }

  scan(request: ScanRequest): ScanPage {
    const { keys, next } = this.#page(request);
    return { keys: keys.filter((key) => request.matches(key)), next };
  }

  #page(request: PageRequest): ScanPage {
    const page = this.#pages.get(nameOf(request));
    if (page !== undefined) return page;
    const unfiltered = { ...request, matches: () => true, filter: '*' };
    throw new NotListed(unfiltered, (listed) => this.#pages.set(nameOf(request), listed));
  }
}

function nameOf({ namespace, cursor, count, type = -1 }: PageRequest): string {
  return `${namespace} ${cursor} ${count} ${type}`;
}
