/**
 * Pages of the keys of a partition, for evaluations. A page is read at once if that is cheap, and otherwise while the
 * evaluation is suspended (read-results.ts). It is corrected by all changes that it may lack, committed or not, so it
 * is exact at the time of the evaluation.
 *
 * The changed keys are read from the log entries only while a scan needs them.
 *
 * Invariant: an entry is remembered until LevelDB holds it and no pin (range-reads.ts) is older than it. KEYS may read
 * for minutes, so an older page keeps only the names that match its pattern.
 */
import type { LogIndex } from '../../base/ids.ts';
import type { ScanPage, ScanRequest } from '../../commands/framework/view.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import { encodeRecordKey, isWithin } from '../../storage/data/keys.ts';
import { TimedRead } from '../../storage/data/timed-read.ts';
import { typeOf } from '../../values/codec.ts';
import { hasFieldExpired } from '../../values/collections/field-ttl.ts';
import { type Namespace, VALUE_TYPES } from '../../values/value.ts';
import type { Batch } from '../evaluate/batch.ts';
import type { EvaluationView } from '../evaluate/evaluation-view.ts';
import type { ReadResults } from '../evaluate/read-results.ts';
import { keysChangedBy, keysChangedIn } from '../records/changes/changed-keys.ts';
import { answerOf } from '../records/past/past-source.ts';
import { liveKeys, nameOfScan, type ScannedRange } from '../records/scanner.ts';
import type { KeyName } from '../records/transaction-parts.ts';
import type { LeaderHost } from './leader-host.ts';

/** Number of keys among which RANDOMKEY chooses. */
const RANDOM_PAGE_KEYS = 64;

/** A page, read when LevelDB held the entry at `appliedIndex` or a later one. */
interface Page extends ScannedRange {
  readonly appliedIndex: LogIndex;
}

/** An entry whose changes a page may lack. */
interface RecentEntry {
  readonly index: LogIndex;
  readonly data: Uint8Array;
  /** The keys that it changes; null until a scan needs them. */
  names: readonly KeyName[] | null;
}

/** A page that a job has, or is reading. */
interface PageRead {
  readonly request: ScanRequest;
  readonly appliedIndex: LogIndex;
  readonly isOver: () => boolean;
}

interface JobScansParts {
  readonly view: EvaluationView;
  readonly batch: Batch;
  readonly results: ReadResults;
}

export class JobScans {
  readonly #host: LeaderHost;
  readonly #view: EvaluationView;
  readonly #batch: Batch;
  readonly #results: ReadResults;
  #entries: RecentEntry[] = [];
  /** Oldest first. */
  #reads: PageRead[] = [];
  /** Of the entries before `#entries`, the changed keys that one of `#reads` may lack. */
  #matched: { readonly index: LogIndex; readonly names: readonly KeyName[] }[] = [];
  /** The keys that the open batch changes before `position`; null until a scan needs them. */
  #inBatch: { readonly names: KeyName[]; position: number } | null = null;

  constructor(host: LeaderHost, { view, batch, results }: JobScansParts) {
    this.#host = host;
    this.#view = view;
    this.#batch = batch;
    this.#results = results;
  }

  /** RANDOMKEY: chooses from one page of keys, which begins at a random position unless it has all keys. */
  randomKey(namespace: Namespace): string | undefined {
    const { random, scanner } = this.#host;
    // Each evaluation of a job must begin at the same cursor.
    let cursor =
      this.#view.namespaces.keyCount(namespace) <= RANDOM_PAGE_KEYS
        ? 0n
        : this.#results.result<bigint>('random cursor', () => Promise.resolve(scanner.randomCursor(random)));
    for (let hasWrapped = false; ;) {
      const page = this.#view.keyspace.scan({
        namespace,
        cursor,
        count: RANDOM_PAGE_KEYS,
        matches: () => true,
        filter: '*',
      });
      const key = page.keys[random.u32() % Math.max(1, page.keys.length)];
      if (key !== undefined) return key;
      cursor = page.next;
      if (!scanner.isHere(cursor)) {
        if (hasWrapped) return undefined;
        hasWrapped = true;
        cursor = 0n;
      }
    }
  }

  /** A page with all changes since it was read. Throws Suspend. */
  page(request: ScanRequest, nowMs: number): ScanPage {
    this.#host.hurryApplier();
    const range = this.#uncorrected(request);
    const changed = new Set<string>();
    for (const names of this.#changedAfter(range.appliedIndex)) {
      for (const name of names) if (isWanted(request, name)) changed.add(name.key);
    }
    // A lock that looks expired may be kept alive by a waiting renewal. The page does not show that, so such a key is
    // looked up like a changed one.
    for (const { key, expiresAtMs } of range.keys) {
      if (hasFieldExpired(expiresAtMs, nowMs) && this.#mayBeOverdue({ ...request, key }, expiresAtMs)) changed.add(key);
    }
    const flushedAt = this.#view.namespaces.flushedAt(request.namespace);
    const keys = liveKeys(range, request, { flushedAt, nowMs }).filter((key) => !changed.has(key));
    for (const key of changed) {
      if (!isWithin(encodeRecordKey(this.#host.slotOf(key), request.namespace, key), range)) continue;
      const present = this.#view.peek(request.namespace, key);
      if (present === undefined) continue;
      if (request.type === undefined || VALUE_TYPES[typeOf(present.value)] === request.type) keys.push(key);
    }
    return { keys, next: range.next };
  }

  #mayBeOverdue({ namespace, key }: KeyName, expiresAtMs: number): boolean {
    return (
      expiresAtMs > this.#view.leases.readKey({ namespace, key }, this.#view.nowMs) ||
      this.#view.isOverdue(namespace, key)
    );
  }

  #uncorrected(request: ScanRequest): Page {
    const name = nameOfScan(request);
    const { namespaces } = this.#view;
    const keyCount = namespaces.keyCount(request.namespace);
    const options = { keyCount, flushedAt: namespaces.flushedAt(request.namespace) };
    const range = this.#results.has(name) ? undefined : this.#host.scanner.scanAtOnce(request, options);
    if (range !== undefined) return { ...range, appliedIndex: this.#host.appliedIndex };
    const read = (isOver: () => boolean): Promise<Page | ErrorReply> => answerOf(this.#read(request, keyCount, isOver));
    return this.#results.result<Page>(name, read);
  }

  async #read(request: ScanRequest, keyCount: number, isOver: () => boolean): Promise<Page> {
    const { scanner, appliedIndex, appliedState, budget: memory } = this.#host;
    this.#reads.push({ request, appliedIndex, isOver });
    // The page may serve several evaluations, so it must not depend on a flush that can be undone.
    const flushedAt = appliedState.flushedAt[request.namespace] ?? 0;
    const read = new TimedRead(this.#host, isOver);
    return { ...(await scanner.scan(request, { flushedAt, keyCount, read, memory })), appliedIndex };
  }

  // -------------------------------------------------------------------------------------------------------------
  // Changes since pages were read

  /** The entries after `index` that LevelDB holds. */
  appliedAfter(index: LogIndex): readonly Uint8Array[] {
    const { appliedIndex } = this.#host;
    return this.#entries.filter((entry) => entry.index > index && entry.index <= appliedIndex).map(({ data }) => data);
  }

  /** The keys that the entries after `index` change. */
  *loggedAfter(index: LogIndex): Generator<readonly KeyName[], void, undefined> {
    for (const entry of this.#entries) {
      if (entry.index > index) yield (entry.names ??= keysChangedBy(entry.data));
    }
  }

  /** Includes the changes of the present evaluation. */
  *#changedAfter(index: LogIndex): Generator<readonly KeyName[], void, undefined> {
    for (const older of this.#matched) if (older.index > index) yield older.names;
    yield* this.loggedAfter(index);
    yield this.#namesInBatch();
    yield this.#view.changes.unsaved.keys;
    yield this.#view.changes.touched;
  }

  /** Omits the changes of the present evaluation, which may still be undone. */
  #namesInBatch(): readonly KeyName[] {
    const known = (this.#inBatch ??= { names: [], position: 0 });
    const { startPosition } = this.#view.changes;
    for (const name of keysChangedIn(this.#batch.changes(known.position, startPosition))) known.names.push(name);
    known.position = startPosition;
    return known.names;
  }

  /** The open batch became the entry at `index`. */
  batchClosed(index: LogIndex, data: Uint8Array): void {
    this.#entries.push({ index, data, names: null });
    this.#inBatch = null;
  }

  /** LevelDB holds everything up to `index`, and no pin is older. */
  forgetUpTo(index: LogIndex): void {
    const forgotten = takeUpTo(this.#entries, index);
    if (this.#reads.length === 0) return;
    this.#reads = this.#reads.filter(({ isOver }) => !isOver());
    const oldestIndex = this.#reads[0]?.appliedIndex ?? Number.POSITIVE_INFINITY;
    takeUpTo(this.#matched, oldestIndex);
    if (forgotten.length === 0) return;
    // The pages of one script usually share their pattern.
    const byPattern = new Map(this.#reads.map(({ request }) => [`${request.namespace} ${request.filter}`, request]));
    const requests = [...byPattern.values()];
    for (const entry of forgotten) {
      if (entry.index <= oldestIndex) continue;
      const names = (entry.names ?? keysChangedBy(entry.data)).filter((name) =>
        requests.some((request) => isWanted(request, name)),
      );
      if (names.length > 0) this.#matched.push({ index: entry.index, names });
    }
  }

  clear(): void {
    this.#entries = [];
    this.#reads = [];
    this.#matched = [];
  }
}

function isWanted({ namespace, matches }: ScanRequest, name: KeyName): boolean {
  return name.namespace === namespace && matches(name.key);
}

function takeUpTo<T extends { readonly index: LogIndex }>(ascending: T[], index: LogIndex): readonly T[] {
  const end = ascending.findIndex((one) => one.index > index);
  return ascending.splice(0, end === -1 ? ascending.length : end);
}
