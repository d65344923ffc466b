/**
 * The contract of View in its simplest form: maps, copies of maps as savepoints, and all keys always in memory.
 *
 * It is stricter than any real view in cases where an error of command code could stay unnoticed: an object that was
 * returned turns to garbage as soon as its key changes; changes are counted, so that a write by a read-only command is
 * found; and a value that is not in canonical form is refused.
 */
import { DEFAULT_ENCODING_LIMITS } from '../../src/commands/framework/encoding-limits.ts';
import { assert } from '../../src/base/assert.ts';
import { msOfTimestamp, nextTimestamp } from '../../src/base/hlc.ts';
import type { Timestamp } from '../../src/base/ids.ts';
import type { Random } from '../../src/base/platform.ts';
import { type Accesses, countAfterAccess } from '../../src/commands/framework/access-frequency.ts';
import type { Args } from '../../src/commands/framework/args.ts';
import type { KeyEventName } from '../../src/commands/framework/key-events.ts';
import type { Publication } from '../../src/commands/framework/publication.ts';
import type {
  ExpiringKeys,
  KeyObject,
  KeyWaiter,
  PastKey,
  PastView,
  PutOptions,
  Runnable,
  RunningScript,
  Savepoint,
  ScanPage,
  ScanRequest,
  View,
} from '../../src/commands/framework/view.ts';
import { markOfWrite } from '../../src/commands/locks/key-tokens.ts';
import { fail, futureTimestamp, historyGone } from '../../src/resp/errors.ts';
import type { ErrorReply, Protocol, Reply } from '../../src/resp/reply.ts';
import { typeOf } from '../../src/values/codec.ts';
import { hasFieldExpired } from '../../src/values/collections/field-ttl.ts';
import { fitted, LargeCollection, packAll, unpack } from '../../src/values/collections/large.ts';
import { PackedCollection } from '../../src/values/collections/packed.ts';
import { residentBytes } from '../../src/values/memory.ts';
import { STRING_INLINE_BYTES_MAX } from '../../src/values/string.ts';
import { DATABASE_COUNT, NAMESPACE_COUNT, type Namespace, VALUE_TYPES, type Value } from '../../src/values/value.ts';
import { SeededRandom } from './seeded-random.ts';

const START_MS = 1_700_000_000_000;

/** Thrown by `waitFor`. */
export class Parked {
  readonly namespace: Namespace;
  readonly key: string;
  readonly deadlineMs: number;
  constructor(namespace: Namespace, key: string, deadlineMs: number) {
    this.namespace = namespace;
    this.key = key;
    this.deadlineMs = deadlineMs;
  }
}

/** Thrown by `abort`. */
export class Aborted {
  readonly reply: ErrorReply;
  constructor(reply: ErrorReply) {
    this.reply = reply;
  }
}

class StoredKey implements KeyObject {
  value: Value;
  expiresAtMs: number;
  lockMark: KeyObject['lockMark'];
  version: Timestamp;
  memoryBytes: number;
  accessedAtSeconds: number;
  accessCount: number;

  constructor(fields: KeyObject) {
    this.value = fields.value;
    this.expiresAtMs = fields.expiresAtMs;
    this.lockMark = fields.lockMark;
    this.version = fields.version;
    this.memoryBytes = fields.memoryBytes;
    this.accessedAtSeconds = fields.accessedAtSeconds;
    this.accessCount = fields.accessCount;
  }

  /** Fills an outdated object with values that no command can expect. */
  spoil(): void {
    this.value = 'an object that was used after its key had changed';
    this.expiresAtMs = Number.NaN;
    this.version = Number.NaN;
    this.memoryBytes = Number.NaN;
  }
}

type Namespaces = readonly Map<string, StoredKey>[];

/** Every version of every key, in order of commit. */
class Log implements PastView {
  floor: Timestamp = 0;
  readonly #view: { readonly nowMs: number };
  entries: (PastKey & { readonly namespace: Namespace; readonly key: string })[] = [];

  constructor(view: { readonly nowMs: number }) {
    this.#view = view;
  }

  keyAt(namespace: Namespace, key: string, at: Timestamp): PastKey | undefined {
    this.#checkMoment(at);
    const found = this.#of(namespace, key).findLast(({ version }) => version <= at);
    if (found?.value === undefined) return undefined;
    return found.expiresAtMs !== 0 && found.expiresAtMs <= msOfTimestamp(at) ? undefined : found;
  }

  revision(namespace: Namespace, key: string, revision: Timestamp): PastKey | undefined {
    const found = this.#of(namespace, key).findLast(({ version }) => version === revision);
    if (found === undefined && revision < this.floor) fail(historyGone(revision, this.floor));
    return found?.value === undefined ? undefined : found;
  }

  history(namespace: Namespace, key: string, count: number): readonly PastKey[] {
    const versions = this.#of(namespace, key).reverse();
    const last = versions.findIndex(({ version }) => version <= this.floor);
    return (last === -1 ? versions : versions.slice(0, last + 1)).slice(0, count);
  }

  scanAt(request: ScanRequest, at: Timestamp): ScanPage {
    this.#checkMoment(at);
    const names = [
      ...new Set(this.entries.filter(({ namespace }) => namespace === request.namespace).map(({ key }) => key)),
    ].sort();
    const keys = names.slice(Number(request.cursor), Number(request.cursor) + request.count);
    const end = Number(request.cursor) + keys.length;
    return {
      keys: keys.filter((key) => request.matches(key) && this.keyAt(request.namespace, key, at) !== undefined),
      next: end >= names.length ? 0n : BigInt(end),
    };
  }

  #checkMoment(at: Timestamp): void {
    const aheadMs = msOfTimestamp(at) - this.#view.nowMs;
    if (aheadMs > 60_000) fail(futureTimestamp(aheadMs));
    if (at < this.floor) fail(historyGone(at, this.floor));
  }

  /** Of several changes at one timestamp, only the last one counts. */
  #of(namespace: Namespace, key: string): PastKey[] {
    const all = this.entries.filter((entry) => entry.namespace === namespace && entry.key === key);
    return all.filter(({ version }, i) => all[i + 1]?.version !== version);
  }
}

export class MemoryView implements View {
  readonly #absentVersions = new Map<string, Timestamp>();
  nowMs = START_MS;
  firstRunMs = START_MS;
  readonly nowOf = (): number => this.nowMs;
  wallAheadMs = 0;
  readonly wallAheadOf = (): number => this.wallAheadMs;
  protocol: Protocol = 2;
  client = '';
  mayWait = true;
  mayPause = false;
  /** If set, an evaluation that may pause does so at every chance. */
  isSliceOver = false;
  readonly endedUntilMs = 0;
  readonly keyspace = this;
  readonly databases = this;
  countsLookups = false;
  script: RunningScript | null = null;
  waits = 0;
  remembered = '';
  readonly random: Random = new SeededRandom(1);
  encodingLimits = DEFAULT_ENCODING_LIMITS;
  /** Calls of `put`, `remove` that found something, and `flush`. */
  changeCount = 0;
  /** Waiting requests by resource name. */
  readonly waiters = new Map<string, number>();
  #namespaces: Namespaces = emptyNamespaces();
  #lastTimestamp: Timestamp = 0;
  readonly past = new Log(this);
  /** Last key of each page that was returned; the cursor is the index plus one. */
  readonly #pages: string[] = [];

  get isPauseDue(): boolean {
    return this.mayPause && this.isSliceOver;
  }

  get wallMs(): number {
    return this.nowMs + this.wallAheadMs;
  }

  get timestamp(): Timestamp {
    return nextTimestamp(this.#lastTimestamp, this.nowMs);
  }

  get revision(): Timestamp {
    return this.timestamp;
  }

  /** Lets partition time pass, as between two requests. */
  advance(ms: number): void {
    this.nowMs += ms;
    if (this.waits === 0) this.firstRunMs = this.nowMs;
  }

  find(namespace: Namespace, key: string): KeyObject | undefined {
    const stored = this.#live(namespace, key);
    if (stored === undefined) return undefined;
    const handedOut = new StoredKey(stored);
    this.touch(namespace, key);
    return this.#track(namespace, key, handedOut);
  }

  touch(namespace: Namespace, key: string, restored?: Partial<Accesses>): boolean {
    const stored = this.#live(namespace, key);
    if (stored === undefined) return false;
    const accessedAtSeconds = Math.floor(this.nowMs / 1000);
    const accessCount = countAfterAccess(stored, accessedAtSeconds, () => this.encodingLimits);
    Object.assign(stored, { accessedAtSeconds, accessCount }, restored);
    return true;
  }

  peek(namespace: Namespace, key: string): KeyObject | undefined {
    const stored = this.#live(namespace, key);
    return stored === undefined ? undefined : this.#track(namespace, key, new StoredKey(stored));
  }

  version(namespace: Namespace, key: string): Timestamp {
    return this.#live(namespace, key)?.version ?? this.#absentVersions.get(`${namespace}:${key}`) ?? 0;
  }

  isUnchanged(namespace: Namespace, key: string, version: Timestamp): boolean {
    return this.version(namespace, key) === version;
  }

  put(namespace: Namespace, key: string, given: Value, expiresAtMs: number, options: PutOptions = {}): void {
    const value = fitted(given, this.random);
    assert(Number.isSafeInteger(expiresAtMs), `${expiresAtMs} is no time of expiry`);
    assert(typeof value !== 'string' || value.length <= STRING_INLINE_BYTES_MAX, 'a long string must be paged');
    // biome-ignore lint: the whole range of a byte
    assert(typeof value !== 'string' || /^[\x00-\xff]*$/.test(value), 'a string holds one byte a character');
    this.changeCount += 1;
    this.#spoil(namespace, key);
    this.#lastTimestamp = this.timestamp;
    const keys = this.#namespace(namespace);
    if (expiresAtMs !== 0 && expiresAtMs <= this.nowMs) {
      this.#absentVersions.set(`${namespace}:${key}`, this.#lastTimestamp);
      keys.delete(key);
      this.past.entries.push({ namespace, key, version: this.#lastTimestamp, value: undefined, expiresAtMs: 0 });
      return;
    }
    if (options.forgetsPast)
      this.past.entries = this.past.entries.filter((entry) => entry.namespace !== namespace || entry.key !== key);
    this.past.entries.push({ namespace, key, version: this.#lastTimestamp, value, expiresAtMs });
    const memoryBytes = residentBytes(key, value, expiresAtMs);
    const version = this.#lastTimestamp;
    const before = this.#live(namespace, key);
    const lockMark = markOfWrite(this, { ...options, namespace, key, before, value, expiresAtMs });
    keys.set(
      key,
      new StoredKey({
        value,
        expiresAtMs,
        lockMark,
        version,
        memoryBytes,
        accessedAtSeconds: Math.floor(this.nowMs / 1000),
        accessCount: 5,
      }),
    );
  }

  remove(namespace: Namespace, key: string): boolean {
    const isLive = this.#live(namespace, key) !== undefined;
    if (isLive) this.changeCount += 1;
    this.#spoil(namespace, key);
    this.#namespace(namespace).delete(key);
    if (isLive) {
      this.#lastTimestamp = this.timestamp;
      this.#absentVersions.set(`${namespace}:${key}`, this.#lastTimestamp);
      this.past.entries.push({ namespace, key, version: this.#lastTimestamp, value: undefined, expiresAtMs: 0 });
    }
    return isLive;
  }

  element(namespace: Namespace, key: string, name: string): string | undefined {
    return this.allElements(namespace, key).find(name) ?? undefined;
  }

  allElements(namespace: Namespace, key: string): LargeCollection {
    const value = this.#live(namespace, key)?.value;
    assert(value instanceof LargeCollection, 'only large collections have elements of their own');
    return value;
  }

  isLoadable(): boolean {
    return true;
  }

  expiredCount(namespace: Namespace, key: string): number {
    return this.allElements(namespace, key).endedCount(this.endedUntilMs);
  }

  /** Copies the collection for each change, so that copies of the maps keep their content. */
  setElement(namespace: Namespace, key: string, name: string, payload: string | undefined): LargeCollection {
    const copy = unpack(packAll(this.allElements(namespace, key)), 1);
    copy.set(name, payload);
    this.put(namespace, key, copy, this.#live(namespace, key)?.expiresAtMs ?? 0);
    return copy;
  }

  setElementState(namespace: Namespace, key: string, state: string): LargeCollection {
    const copy = unpack(packAll(this.allElements(namespace, key)), 1);
    copy.state = state;
    this.put(namespace, key, copy, this.#live(namespace, key)?.expiresAtMs ?? 0);
    return copy;
  }

  beforeAllKeys(): void {
    // All keys are in memory.
  }

  randomKey(namespace: Namespace): string | undefined {
    const keys = this.keysOf(namespace);
    return keys[this.random.u32() % Math.max(1, keys.length)];
  }

  keyCount(namespace: Namespace): number {
    return this.#namespace(namespace).size;
  }

  expiring(database: Namespace): ExpiringKeys {
    const left = [...this.#namespace(database).values()].flatMap(({ expiresAtMs }) =>
      expiresAtMs === 0 ? [] : [expiresAtMs - this.nowMs],
    );
    const sum = left.reduce((a, b) => a + b, 0);
    return { count: left.length, averageTtlMs: left.length === 0 ? 0 : Math.round(sum / left.length), hashes: 0 };
  }

  scan(request: ScanRequest): ScanPage {
    const all = this.keysOf(request.namespace);
    const after = request.cursor === 0n ? undefined : this.#pages[Number(request.cursor) - 1];
    const start = after === undefined ? 0 : all.findIndex((key) => key > after);
    const looked = start === -1 ? [] : all.slice(start, start + request.count);
    const last = looked.at(-1);
    const isEnd = last === undefined || last === all.at(-1);
    return {
      keys: looked.filter((key) => request.matches(key) && this.#hasType(request.namespace, key, request.type)),
      next: isEnd ? 0n : BigInt(this.#pages.push(last)),
    };
  }

  namespaceOf(database: number): Namespace {
    return database;
  }

  databaseOf(namespace: Namespace): number {
    return namespace;
  }

  swap(first: number, second: number): void {
    this.changeCount += 1;
    const exchanged: Readonly<Record<number, number>> = { [first]: second, [second]: first };
    this.#namespaces = this.#namespaces.map((_, namespace) => this.#namespace(exchanged[namespace] ?? namespace));
  }

  run(command: Runnable, args: Args): Reply {
    return command.run(this, args);
  }

  flush(namespace: Namespace | 'all'): void {
    this.changeCount += 1;
    for (let database = 0; database < DATABASE_COUNT; database++) {
      if (namespace === 'all' || namespace === database) this.#namespace(database).clear();
    }
  }

  savepoint(): Savepoint {
    return new Copy(
      this.#namespaces.map((keys) => new Map([...keys].map(([key, stored]) => [key, new StoredKey(stored)]))),
      this.past.entries.slice(),
      this.published.length,
      this.events.length,
    );
  }

  rollback(savepoint: Savepoint): void {
    assert(savepoint instanceof Copy, 'a savepoint of another view');
    this.#namespaces = savepoint.namespaces;
    this.past.entries = [...savepoint.entries];
    this.published.length = savepoint.publishedCount;
    this.events.length = savepoint.eventCount;
  }

  readonly published: Publication[] = [];

  publish({ channel, payload, isSharded }: Publication): void {
    this.published.push({ channel: Buffer.from(channel), payload: Buffer.from(payload), isSharded });
  }

  /** Events as `name database key`. */
  readonly events: string[] = [];

  notify(event: KeyEventName, namespace: Namespace, key: string): void {
    this.events.push(`${event} ${namespace} ${key}`);
  }

  abort(reply: ErrorReply): never {
    throw new Aborted(reply);
  }

  waitFor([first]: Parameters<View['waitFor']>[0], deadlineMs: number, metAtMs = deadlineMs): never {
    assert(this.mayWait, 'nothing may wait here');
    assert(first !== undefined, 'a command waits for some key');
    throw new Parked(first.namespace, first.key, Math.min(deadlineMs, metAtMs));
  }

  hasFeature = (): boolean => true;

  hasEarlierWaiter(key: string): boolean {
    return this.waits === 0 && (this.waiters.get(key) ?? 0) > 0;
  }

  waiterCount(_namespace: Namespace, key: string): number {
    return this.waiters.get(key) ?? 0;
  }

  /** test/server/console.test.ts has real queues. */
  firstWaiters(): readonly KeyWaiter[] {
    return [];
  }

  /** Live keys in order. */
  keysOf(namespace: Namespace): string[] {
    return [...this.#namespace(namespace).keys()].filter((key) => this.#live(namespace, key) !== undefined).sort();
  }

  readonly #handedOut = new Map<string, StoredKey[]>();

  #track(namespace: Namespace, key: string, handedOut: StoredKey): StoredKey {
    const name = `${namespace} ${key}`;
    const known = this.#handedOut.get(name);
    if (known === undefined) this.#handedOut.set(name, [handedOut]);
    else known.push(handedOut);
    return handedOut;
  }

  #spoil(namespace: Namespace, key: string): void {
    const name = `${namespace} ${key}`;
    for (const object of this.#handedOut.get(name) ?? []) object.spoil();
    this.#handedOut.delete(name);
  }

  #live(namespace: Namespace, key: string): StoredKey | undefined {
    const stored = this.#namespace(namespace).get(key);
    if (stored === undefined) return undefined;
    const value = withoutEnded(stored.value, this.nowMs);
    if (value === undefined || (stored.expiresAtMs !== 0 && stored.expiresAtMs <= this.nowMs)) {
      this.#namespace(namespace).delete(key);
      return undefined;
    }
    stored.value = value;
    return stored;
  }

  #hasType(namespace: Namespace, key: string, type: number | undefined): boolean {
    if (type === undefined) return true;
    const stored = this.#live(namespace, key);
    return stored !== undefined && VALUE_TYPES[typeOf(stored.value)] === type;
  }

  #namespace(namespace: Namespace): Map<string, StoredKey> {
    const keys = this.#namespaces[namespace];
    assert(keys !== undefined, `there is no namespace ${namespace}`);
    return keys;
  }
}

class Copy {
  readonly opaque = 'savepoint' as const;
  readonly namespaces: Namespaces;
  readonly entries: Log['entries'];
  readonly publishedCount: number;
  readonly eventCount: number;
  constructor(namespaces: Namespaces, entries: Log['entries'], publishedCount: number, eventCount: number) {
    this.namespaces = namespaces;
    this.entries = entries;
    this.publishedCount = publishedCount;
    this.eventCount = eventCount;
  }
}

function emptyNamespaces(): Namespaces {
  return Array.from({ length: NAMESPACE_COUNT }, () => new Map<string, StoredKey>());
}

/** The value without elements that have expired; undefined if none is left. A large collection must be fully loaded. */
function withoutEnded<T>(
  value: T | PackedCollection | LargeCollection,
  nowMs: number,
): T | PackedCollection | LargeCollection | undefined {
  if (!(value instanceof PackedCollection || value instanceof LargeCollection)) return value;
  if (!hasFieldExpired(value.nextFieldExpiryMs, nowMs)) return value;
  const left = value instanceof PackedCollection ? value.withoutEnded(nowMs) : packAll(value, nowMs);
  if (left.count === 0) return undefined;
  return value instanceof PackedCollection ? left : unpack(left, value.seed);
}
