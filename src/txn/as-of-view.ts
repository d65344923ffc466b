/**
 * The view of an evaluation that reads as of a timestamp (KAHUNA.ASOF): keys of any partitions as they were then,
 * fetched from their leaders. A missing key interrupts the evaluation with NotFetched or PageNotFetched; the key is
 * fetched, and the evaluation runs again. Nothing can be changed. The view's time is that timestamp, so keys that had
 * expired by then are absent.
 */
import { assert, mustExist } from '../base/assert.ts';
import { msOfTimestamp } from '../base/hlc.ts';
import type { Timestamp } from '../base/ids.ts';
import { SLOT_COUNT } from '../base/ids.ts';
import type { Random } from '../base/platform.ts';
import type { Args } from '../commands/framework/args.ts';
import type { DataCommand } from '../commands/framework/spec.ts';
import { DEFAULT_ENCODING_LIMITS } from '../commands/framework/encoding-limits.ts';
import {
  type KeyObject,
  NotResident,
  type PastView,
  type RunningScript,
  type Savepoint,
  type ScanPage,
  type ScanRequest,
  type View,
} from '../commands/framework/view.ts';
import { RequestAborted, WaitForKeys } from '../partition/evaluate/evaluation-interrupts.ts';
import type { KeyName } from '../partition/records/key-locks.ts';
import type { ObjectAt } from '../partition/records/as-of-codec.ts';
import { cursorAtSlot } from '../partition/records/scanner.ts';
import { AS_OF_NAMED, AS_OF_READ_ONLY } from '../resp/errors.ts';
import { type ErrorReply, type Protocol, type Reply, ReplyError } from '../resp/reply.ts';
import { fitted, LargeCollection } from '../values/collections/large.ts';
import type { CollectionType } from '../values/collections/types.ts';
import { residentBytes } from '../values/memory.ts';
import type { Namespace, Value } from '../values/value.ts';
import { NotFetched } from './transaction-view.ts';

/** A request for the keys that a namespace had at the timestamp, starting at a cursor. */
export type PageRequest = Pick<ScanRequest, 'namespace' | 'cursor' | 'count' | 'type'>;

export class PageNotFetched extends NotResident {
  override readonly kind = 'page';
  readonly request: PageRequest;
  constructor(request: PageRequest) {
    super();
    this.request = request;
  }
}

/** Keys from which RANDOMKEY chooses, starting at a random slot. */
const RANDOM_PAGE_KEYS = 64;
const NOTHING: Savepoint = { opaque: 'savepoint' };

export class AsOfView implements View {
  readonly nowMs: number;
  readonly random: Random;
  readonly encodingLimits = DEFAULT_ENCODING_LIMITS;
  protocol: Protocol = 2;
  countsLookups = false;
  hits = 0;
  misses = 0;
  script: RunningScript | null = null;
  readonly revision = 0;
  readonly mayWait = false;
  pauses: (() => boolean) | null = null;
  readonly waits = 0;
  remembered = '';
  readonly timestamp: Timestamp;
  readonly past = ITS_OWN_TIMESTAMP;
  readonly #objects = new Map<string, ObjectAt>();
  readonly #pages: { readonly request: PageRequest; readonly page: ScanPage }[] = [];
  /** Stays the same in every evaluation of a request. */
  readonly #randomCursor: bigint;

  constructor(at: Timestamp, random: Random) {
    this.timestamp = at;
    this.nowMs = msOfTimestamp(at);
    this.random = random;
    this.#randomCursor = cursorAtSlot(random.u32() % SLOT_COUNT);
  }

  // -------------------------------------------------------------------------------------------------------------
  // For AsOfReads

  fetched({ namespace, key }: KeyName, object: ObjectAt): void {
    const held = object === null ? null : { ...object, value: fitted(object.value, this.random) };
    this.#objects.set(nameOf(namespace, key), held);
  }

  fetchedPage(request: PageRequest, page: ScanPage): void {
    this.#pages.push({ request, page });
  }

  get mayPause(): boolean {
    return this.pauses !== null;
  }

  get isPauseDue(): boolean {
    return this.pauses?.() ?? false;
  }

  /** Starts a new evaluation. */
  begin(protocol: Protocol): void {
    this.protocol = protocol;
    this.countsLookups = false;
    this.hits = 0;
    this.misses = 0;
    this.script = null;
  }

  // -------------------------------------------------------------------------------------------------------------
  // View

  nowOf(): number {
    return this.nowMs;
  }

  /** Always 0: expired elements were not fetched. */
  endedUntil(): number {
    return 0;
  }

  /** For the past, only the partition's own time is known. */
  get wallMs(): number {
    return this.nowMs;
  }

  wallAheadOf(): number {
    return 0;
  }

  get firstRunMs(): number {
    return this.nowMs;
  }

  find(namespace: Namespace, key: string): KeyObject | undefined {
    const name = nameOf(namespace, key);
    if (!this.#objects.has(name)) throw new NotFetched({ namespace, key });
    const found = this.#objects.get(name) ?? null;
    if (this.countsLookups) {
      if (found === null) this.misses++;
      else this.hits++;
    }
    if (found === null) return undefined;
    const { value, expiresAtMs, version } = found;
    const memoryBytes = residentBytes(key, value);
    return { value, expiresAtMs, version, memoryBytes, accessedAtSeconds: Math.floor(this.nowMs / 1_000) };
  }

  peek(namespace: Namespace, key: string): KeyObject | undefined {
    return this.find(namespace, key);
  }

  touch(namespace: Namespace, key: string): boolean {
    return this.find(namespace, key) !== undefined;
  }

  expect(keys: () => readonly KeyName[]): void {
    const missing = keys().filter(({ namespace, key }) => !this.#objects.has(nameOf(namespace, key)));
    if (missing.length > 0) throw new NotFetched(...missing);
  }

  version(namespace: Namespace, key: string): Timestamp {
    return this.find(namespace, key)?.version ?? 0;
  }

  isUnchanged(namespace: Namespace, key: string, version: Timestamp): boolean {
    return this.version(namespace, key) === version;
  }

  put(_namespace: Namespace, _key: string, _value: Value, _expiresAtMs: number): never {
    return refuse();
  }

  element(namespace: Namespace, key: string, name: string): string | undefined {
    return this.allElements(namespace, key).find(name) ?? undefined;
  }

  /** Fetched collections have all of their elements. */
  allElements(namespace: Namespace, key: string): LargeCollection {
    const value = this.#objects.get(nameOf(namespace, key))?.value;
    assert(value instanceof LargeCollection && value.isFullyLoaded, 'a large collection was fully loaded');
    return value;
  }

  setElement(): never {
    return refuse();
  }

  setElementState(): never {
    return refuse();
  }

  remove(namespace: Namespace, key: string): false {
    return this.find(namespace, key) === undefined ? false : refuse();
  }

  flush(): never {
    return refuse();
  }

  swap(): never {
    return refuse();
  }

  /** The partitions translate the database number to its namespace at that timestamp. */
  namespaceOf(database: number): Namespace {
    return database;
  }

  databaseOf(namespace: Namespace): number {
    return namespace;
  }

  run(command: DataCommand, args: Args, through: View = this): Reply {
    return command.run(through, args);
  }

  beforeAllKeys(): void {
    // The view covers all partitions.
  }

  randomKey(namespace: Namespace): string | undefined {
    let cursor = this.#randomCursor;
    for (let hasWrapped = false; ; ) {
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

  expiring(): { readonly count: number; readonly averageTtlMs: number } {
    return { count: 0, averageTtlMs: 0 };
  }

  scan(request: ScanRequest): ScanPage {
    const { keys, next } = this.#page(request);
    return { keys: keys.filter((key) => request.matches(key)), next };
  }

  savepoint(): Savepoint {
    return NOTHING;
  }

  rollback(_savepoint: Savepoint): void {
    // Nothing was changed.
  }

  publish(): never {
    throw new ReplyError(AS_OF_READ_ONLY);
  }

  notify(): void {
    // Reads of the past cause no keyspace events.
  }

  abort(reply: ErrorReply): never {
    throw new RequestAborted(reply);
  }

  waitFor(namespace: Namespace, key: string, deadlineMs: number): never {
    throw new WaitForKeys([{ namespace, key }], deadlineMs);
  }

  waitForAny(keys: readonly KeyName[], type: CollectionType | null, deadlineMs: number): never {
    throw new WaitForKeys(keys, deadlineMs, type);
  }

  waiterCount(): number {
    return 0;
  }

  // -------------------------------------------------------------------------------------------------------------

  /** All pages show the same snapshot, so a page that was fetched once can be used again. */
  #page({ namespace, cursor, count, type }: PageRequest): ScanPage {
    const request = { namespace, cursor, count, ...(type === undefined ? {} : { type }) };
    const found = this.#pages.find(({ request: other }) => isSame(other, request));
    if (found === undefined) throw new PageNotFetched(request);
    return mustExist(found.page, 'a fetched page is kept');
  }
}

/** A command that names its own timestamp is refused on a connection that already reads as of another. */
const ITS_OWN_TIMESTAMP: PastView = {
  keyAt: refuseNamed,
  revision: refuseNamed,
  history: refuseNamed,
  scanAt: refuseNamed,
  get floor(): never {
    return refuseNamed();
  },
};

function isSame(a: PageRequest, b: PageRequest): boolean {
  return a.namespace === b.namespace && a.cursor === b.cursor && a.count === b.count && a.type === b.type;
}

function refuse(): never {
  throw new ReplyError(AS_OF_READ_ONLY);
}

function refuseNamed(): never {
  throw new ReplyError(AS_OF_NAMED);
}

function nameOf(namespace: Namespace, key: string): string {
  return `${namespace}:${key}`;
}
