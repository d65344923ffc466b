/**
 * Reads earlier versions of keys for evaluations at a partition's leader: KAHUNA.GET … ASOF, KAHUNA.HISTORY and the
 * like, and the reads that nodes make for sessions with KAHUNA.ASOF (as-of-specs.ts).
 *
 * Problem. Older versions are in LevelDB and can only be read asynchronously; LevelDB lags behind what was evaluated;
 * and an answer about a timestamp T must stay true: no later leader may commit anything at or below T.
 *
 * Idea. If the evaluation needs a version that is not loaded, it is aborted, the version is loaded, and the evaluation
 * restarts, as with long values.
 * - Before anything is read as of T, the clock passes T (CommitClock.promise). If no entry contains a timestamp of T or
 *   more yet, the open batch will, and the answer waits for its commit; every later leader starts from there. One such
 *   entry serves all reads of a tick.
 * - If the newest version of the key is not newer than T, it is the answer, however old it is and whether or not
 *   history is kept.
 * - Otherwise the versions are read from a snapshot of LevelDB, taken when it holds everything that was evaluated at or
 *   below T.
 * - Prepared participants may still be committed at or below T. The read waits for them, as any other read does.
 * - Like all answers, this one leaves only when leadership was confirmed after the evaluation.
 *
 * A read as of T uses the database that had the number at T. Revisions and the history of a key are those of the
 * database that has the number now, because SWAPDB takes them along.
 *
 * A key that had expired by T is absent at T, whenever its deletion was committed. The partition's state contains the
 * timestamps of flushes (partition-state.ts), because the records that a flush kills are deleted later, step by step.
 */
import { msOfTimestamp } from '../../base/hlc.ts';
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import { slotOfKey, slotOfPrefix } from '../../base/slots.ts';
import { type PastKey, type PastView, type ScanPage, type ScanRequest } from '../../commands/framework/view.ts';
import { fail, historyGone, historyTooLong } from '../../resp/errors.ts';
import { ErrorReply, ReplyError } from '../../resp/reply.ts';
import type { DataSnapshot, DataStore } from '../../storage/data/types.ts';
import { HistoryGone } from '../../storage/data/versions.ts';
import { hasFieldExpired } from '../../values/collections/field-ttl.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { PackedCollection } from '../../values/collections/packed.ts';
import { latin1, PagedString } from '../../values/string.ts';
import type { Namespace } from '../../values/value.ts';
import { HISTORY_BYTES_MAX } from '../limits.ts';
import type { BackupPage } from '../records/backup/cursor.ts';
import type { BackupSource } from '../records/backup/walk.ts';
import { namespaceAt } from '../records/databases.ts';
import { HistoryScanner } from '../records/history-scan.ts';
import { type ChangedSlots, type ChangesPage, type ChangesWanted, readPastChanges } from '../records/past-changes.ts';
import type { KeyRevision, RevisionValues } from '../records/past-changes-codec.ts';
import { flushedBefore, flushesOf, type PartitionState } from '../records/partition-state.ts';
import type { RecordReader } from '../records/record-reader.ts';
import { isSameRequest } from '../records/scanner.ts';
import { Suspend } from './evaluation-interrupts.ts';
import type { EvaluationView } from './evaluation-view.ts';
import type { Job } from './job.ts';
import type { NewestKey } from './stored-keys.ts';

/** Number of values that are read concurrently, and the total size after which reading stops. */
const REVISIONS_PER_READ = 16;
const REVISIONS_BYTES = 4 * 1024 * 1024;

/** One of the keys that a request reads together. */
interface Wanted {
  readonly namespace: Namespace;
  readonly key: string;
}

export type PastRequest =
  | { readonly kind: 'manyAsOf'; readonly keys: readonly Wanted[]; readonly at: Timestamp }
  | { readonly kind: 'asOf' | 'revision'; readonly namespace: Namespace; readonly key: string; readonly at: Timestamp }
  | { readonly kind: 'history'; readonly namespace: Namespace; readonly key: string; readonly count: number }
  | { readonly kind: 'scan'; readonly scan: ScanRequest; readonly at: Timestamp }
  | { readonly kind: 'backup'; readonly read: BackupRead; readonly wallAheadMs: number }
  | { readonly kind: 'changes'; readonly wanted: ChangesWanted }
  | {
      readonly kind: 'revisions';
      readonly namespace: Namespace;
      readonly names: readonly KeyRevision[];
      /** The other revisions that the command has asked for. */
      readonly known: RevisionsRead;
    };

type BackupRead = (source: BackupSource) => Promise<BackupPage>;

/** By `revisionName`. */
type RevisionsRead = Map<string, string | null>;

export interface HistoryHost {
  readonly clock: Clock;
  readonly commandTimeoutMs: number;
  readonly data: DataStore;
  readonly reader: RecordReader;
  readonly slots: { readonly first: number; readonly last: number };
  readonly scanner: { readonly endSlot: number };
  readonly appliedIndex: LogIndex;
  /** As of `appliedIndex`. */
  readonly appliedState: PartitionState;
}

interface Page {
  readonly request: ScanRequest;
  readonly at: Timestamp;
  readonly page: ScanPage | ErrorReply;
}

/** Versions that were read for one job. */
interface Answers {
  readonly keys: Map<string, PastKey | undefined | ErrorReply>;
  readonly histories: Map<string, readonly PastKey[] | ErrorReply>;
  readonly pages: Page[];
  backup: BackupPage | ErrorReply | null;
  changes: ChangesPage | ErrorReply | null;
  revisions: RevisionsRead | null;
  /** Number of pages that the present evaluation has used. */
  position: number;
}

interface Waiter {
  readonly index: LogIndex;
  readonly reached: () => void;
}

export class HistoryReads implements PastView {
  readonly #host: HistoryHost;
  readonly #view: EvaluationView;
  readonly #scanner: HistoryScanner;
  readonly #byJob = new Map<Job, Answers>();
  #active: Answers | null = null;
  #waiters: Waiter[] = [];

  constructor(host: HistoryHost, view: EvaluationView) {
    this.#host = host;
    this.#view = view;
    this.#scanner = new HistoryScanner(host);
  }

  // -------------------------------------------------------------------------------------------------------------
  // The life of an evaluation

  begin(job: Job | null): void {
    if (this.#byJob.size === 0) {
      this.#active = null;
      return;
    }
    this.#active = job === null ? null : (this.#byJob.get(job) ?? null);
    if (this.#active !== null) this.#active.position = 0;
  }

  finish(job: Job): void {
    if (this.#byJob.size !== 0) this.#byJob.delete(job);
  }

  /** Reads the versions that the job's last evaluation lacked. Rejects if the data is damaged. */
  async #load(job: Job, request: PastRequest, settledIndex: LogIndex): Promise<void> {
    const answers = this.#answersOf(job);
    // `settledIndex` may include changes of the evaluation itself. They were undone, and no entry may come for them.
    await this.reached(Math.min(settledIndex, this.#view.evaluatedIndex));
    const snapshot = this.#host.data.snapshot();
    // Taken in the same tick as the snapshot: both must be as of the same index.
    const state = this.#host.appliedState;
    try {
      switch (request.kind) {
        case 'manyAsOf':
          for (const { namespace, key } of request.keys) {
            const one = { kind: 'asOf', namespace, key, at: request.at } as const;
            answers.keys.set(nameOf(one), await answerOf(this.#keyAsOf(snapshot, state, one)));
          }
          return;
        case 'asOf':
          answers.keys.set(nameOf(request), await answerOf(this.#keyAsOf(snapshot, state, request)));
          return;
        case 'revision':
          answers.keys.set(nameOf(request), await answerOf(this.#revision(snapshot, request)));
          return;
        case 'history':
          answers.histories.set(nameOf(request), await answerOf(this.#history(snapshot, state, request)));
          return;
        case 'backup': {
          const { reader, slots } = this.#host;
          const { read, wallAheadMs } = request;
          const source = { snapshot, state, reader, wallAheadMs, slots: { first: slots.first, last: slots.last } };
          answers.backup = await answerOf(read(source));
          return;
        }
        case 'changes': {
          // On a slow disk a full page would miss its deadline, on every attempt.
          const { clock, commandTimeoutMs } = this.#host;
          const untilMs = clock.monotonicMs() + commandTimeoutMs / 4;
          const slots = { ...this.#slotsOf(request.wanted), isLate: () => clock.monotonicMs() > untilMs };
          answers.changes = await answerOf(readPastChanges(snapshot, state, request.wanted, slots));
          return;
        }
        case 'revisions': {
          const { known: revisions, names } = request;
          const values = await this.#revisions(snapshot, request);
          for (const [i, value] of values.entries()) revisions.set(revisionName(names[i]), value);
          answers.revisions = revisions;
          return;
        }
        case 'scan': {
          const page = await answerOf(this.#scanner.scan(snapshot, state, request));
          answers.pages[answers.position] = { request: request.scan, at: request.at, page };
          answers.pages.length = answers.position + 1;
        }
      }
    } finally {
      snapshot.release();
    }
  }

  /** LevelDB holds everything up to `index`. */
  applied(index: LogIndex): void {
    if (this.#waiters.length === 0) return;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) {
      if (waiter.index <= index) waiter.reached();
      else this.#waiters.push(waiter);
    }
  }

  clear(): void {
    this.#byJob.clear();
    this.#active = null;
    this.#waiters = [];
  }

  // -------------------------------------------------------------------------------------------------------------
  // PastView

  keyAt(named: Namespace, key: string, at: Timestamp): PastKey | undefined {
    this.#view.promise(at, true);
    const namespace = this.#namespaceAt(named, at);
    const request = { kind: 'asOf', namespace, key, at } as const;
    if (this.#active?.keys.has(nameOf(request)) === true) return known(this.#active.keys.get(nameOf(request)));
    const newest = this.#view.newest(namespace, key);
    if (isAnswer(newest) && newest.version <= at) return liveAt(newest, at);
    throw this.#missing(request, at);
  }

  /** The same as `keyAt` for each key, but reads all missing ones together. */
  keysAt(named: readonly Wanted[], at: Timestamp): readonly (PastKey | undefined)[] {
    this.#view.promise(at);
    const keys = named.map(({ namespace, key }) => ({ namespace: this.#namespaceAt(namespace, at), key }));
    const found: (PastKey | undefined)[] = [];
    const missing: Wanted[] = [];
    for (const { namespace, key } of keys) {
      const name = nameOf({ kind: 'asOf', namespace, key, at });
      const newest = this.#view.newest(namespace, key);
      if (this.#active?.keys.has(name) === true) found.push(known(this.#active.keys.get(name)));
      else if (isAnswer(newest) && newest.version <= at && !(newest.value instanceof LargeCollection))
        found.push(liveAt(newest, at));
      else missing.push({ namespace, key });
    }
    if (missing.length > 0) throw this.#missing({ kind: 'manyAsOf', keys: missing, at }, at);
    return found;
  }

  revision(namespace: Namespace, key: string, revision: Timestamp): PastKey | undefined {
    const newest = this.#view.newest(namespace, key);
    if (isAnswer(newest) && newest.version === revision) return newest.value === undefined ? undefined : newest;
    const request = { kind: 'revision', namespace, key, at: revision } as const;
    if (this.#active?.keys.has(nameOf(request)) === true) return known(this.#active.keys.get(nameOf(request)));
    throw this.#missing(request);
  }

  history(namespace: Namespace, key: string, count: number): readonly PastKey[] {
    // Waits for prepared participants, which may have been acknowledged.
    this.#view.newest(namespace, key);
    const request = { kind: 'history', namespace, key, count } as const;
    const found = this.#active?.histories.get(nameOf(request));
    if (found !== undefined) return known(found);
    throw this.#missing(request);
  }

  scanAt(named: ScanRequest, at: Timestamp, isNamed = true): ScanPage {
    this.#view.promise(at, isNamed);
    const scan = { ...named, namespace: this.#namespaceAt(named.namespace, at) };
    this.#view.participants.passAll();
    const answers = this.#active;
    const next = answers?.pages[answers.position];
    if (answers === null || next === undefined || next.at !== at || !isSameRequest(next.request, scan)) {
      throw this.#missing({ kind: 'scan', scan, at }, at);
    }
    answers.position++;
    return known(next.page);
  }

  /** Lets `read` make a page of a backup or an archive, from a snapshot that has everything up to `at`. */
  backupPage(at: Timestamp, read: BackupRead): BackupPage {
    const view = this.#view;
    view.promise(at);
    // Participants that were prepared after the timestamp also commit after it: a long backup does not wait for them,
    // nor they for it.
    if (view.participants.locks.preparedFloor <= at) view.participants.passAll();
    const page = this.#active?.backup ?? null;
    if (page === null) throw this.#missing({ kind: 'backup', read, wallAheadMs: view.wallAheadOf() }, at);
    return known(page);
  }

  /** A page of the changes in a closed time range: nothing more can be committed in it. */
  changes(wanted: ChangesWanted): ChangesPage {
    const known = this.#active?.changes;
    if (known instanceof ErrorReply) return fail(known);
    if (known === null || known === undefined) throw this.#missing({ kind: 'changes', wanted }, wanted.upTo);
    return known;
  }

  /**
   * The string values of revisions, for as many of the names as fit into an answer. All revisions were committed. Those
   * that are still the newest are in memory, and neither LevelDB nor the locks of transactions matter to them.
   */
  revisions(namespace: Namespace, names: readonly KeyRevision[]): RevisionValues {
    const known = this.#active?.revisions ?? this.#newestOf(namespace, names);
    const values: (string | null)[] = [];
    for (let bytes = 0; values.length < names.length && bytes < REVISIONS_BYTES; ) {
      const value = known.get(revisionName(names[values.length]));
      if (value === undefined) break;
      values.push(value);
      bytes += value?.length ?? 0;
    }
    const isRead = this.#active !== null && values.length > 0;
    const missing =
      isRead || values.length === names.length ? [] : names.filter((name) => !known.has(revisionName(name)));
    if (missing.length === 0) return values;
    const last = Math.max(...missing.map(({ revision }) => revision));
    throw this.#missing({ kind: 'revisions', namespace, names: missing, known }, last);
  }

  #newestOf(namespace: Namespace, names: readonly KeyRevision[]): RevisionsRead {
    const known: RevisionsRead = new Map();
    for (const name of names) {
      const resident = this.#view.residents.get(namespace, name.key);
      if (resident?.version === name.revision && typeof resident.value === 'string')
        known.set(revisionName(name), resident.value);
    }
    return known;
  }

  #slotsOf({ filter: { isPrefix, text } }: ChangesWanted): ChangedSlots {
    return { ...this.#host.slots, only: isPrefix ? slotOfPrefix(text) : slotOfKey(text) };
  }

  get floor(): Timestamp {
    return this.#host.data.historyFloor;
  }

  /** True while this node keeps older versions. */
  get isKept(): boolean {
    return this.#host.data.keepsHistory;
  }

  // -------------------------------------------------------------------------------------------------------------

  /** The namespace that had, at that time, the database number that `namespace` has now. */
  #namespaceAt(namespace: Namespace, at: Timestamp): Namespace {
    const { databases } = this.#view.namespaces;
    return namespaceAt(databases, namespace, at) ?? fail(historyGone(at, databases.earlierSwap));
  }

  #missing(request: PastRequest, at: Timestamp = Number.MAX_SAFE_INTEGER): Suspend {
    const settledIndex = this.#view.settledIndex(at);
    return new Suspend({ kind: 'read', read: (job) => this.#load(job, request, settledIndex) });
  }

  #answersOf(job: Job): Answers {
    const present = this.#byJob.get(job);
    if (present !== undefined) return present;
    const answers: Answers = {
      keys: new Map(),
      histories: new Map(),
      pages: [],
      backup: null,
      changes: null,
      revisions: null,
      position: 0,
    };
    this.#byJob.set(job, answers);
    return answers;
  }

  /** Resolves when LevelDB holds everything up to `index`; never resolves if leadership ends first. */
  reached(index: LogIndex): Promise<void> {
    if (this.#host.appliedIndex >= index) return Promise.resolve();
    return new Promise<void>((resolve) => {
      this.#waiters.push({ index, reached: resolve });
    });
  }

  async #keyAsOf(
    snapshot: DataSnapshot,
    state: PartitionState,
    { namespace, key, at }: PastRequest & { readonly kind: 'asOf' | 'revision' },
  ): Promise<PastKey | undefined> {
    const found = await this.#host.reader.readPastKey(snapshot, { namespace, key }, at);
    if (found === undefined) return undefined;
    const { value, expiresAtMs, timestamp } = found;
    const flushedAt = flushedBefore(state, namespace, at);
    if (flushedAt === null) throw new HistoryGone(at, flushesOf(state, namespace).from);
    const live = timestamp <= flushedAt ? undefined : liveAt({ value, expiresAtMs, version: timestamp }, at);
    if (live === undefined || !(value instanceof LargeCollection)) return live;
    const loaded = await this.#host.reader.readElementsAt(snapshot, { key, head: value }, at);
    return loaded.count === 0 ? undefined : { ...live, value: loaded };
  }

  async #revisions(
    snapshot: DataSnapshot,
    { namespace, names }: PastRequest & { readonly kind: 'revisions' },
  ): Promise<RevisionValues> {
    const values: (string | null)[] = [];
    for (let bytes = 0; values.length < names.length && bytes < REVISIONS_BYTES; ) {
      const next = names.slice(values.length, values.length + REVISIONS_PER_READ);
      const read = next.map(async ({ key, revision }) => {
        const found = await answerOf(this.#revision(snapshot, { kind: 'revision', namespace, key, at: revision }));
        const value = found instanceof ErrorReply ? undefined : found?.value;
        if (typeof value === 'string') return value;
        return value instanceof PagedString ? latin1(value.joined()) : null;
      });
      for (const value of await Promise.all(read)) {
        values.push(value);
        bytes += value?.length ?? 0;
      }
    }
    return values;
  }

  async #revision(
    snapshot: DataSnapshot,
    { namespace, key, at }: PastRequest & { readonly kind: 'asOf' | 'revision' },
  ): Promise<PastKey | undefined> {
    const floor = snapshot.historyFloor;
    const found = await this.#host.reader.readPastKey(snapshot, { namespace, key }, Math.max(at, floor));
    if (found?.timestamp === at) return { value: found.value, expiresAtMs: found.expiresAtMs, version: at };
    if (at < floor) throw new HistoryGone(at, floor);
    return undefined;
  }

  async #history(
    snapshot: DataSnapshot,
    state: PartitionState,
    { namespace, key, count }: PastRequest & { readonly kind: 'history' },
  ): Promise<readonly PastKey[]> {
    const wanted = { upTo: Number.MAX_SAFE_INTEGER - 1, countMax: count + 1, bytesMax: HISTORY_BYTES_MAX };
    const { versions, isCut } = await this.#host.reader.readVersions(snapshot, { namespace, key }, wanted);
    const { from, timestamps } = flushesOf(state, namespace);
    const shown: PastKey[] = [];
    // From the oldest to the newest: a flush deletes the version before it, and the sweep only removes versions that
    // were already deleted.
    for (const version of [...versions].reverse()) {
      if (version.version <= from) continue;
      const before = shown.at(-1);
      if (before?.value !== undefined) pushFlush(shown, timestamps, { from: before.version, to: version.version });
      const isGoneAlready = shown.length > 0 && shown.at(-1)?.value === undefined;
      if (version.value !== undefined || !isGoneAlready) shown.push(version);
    }
    const last = shown.at(-1);
    if (last?.value !== undefined) pushFlush(shown, timestamps, { from: last.version, to: Number.MAX_SAFE_INTEGER });
    if (isCut && shown.length < count) fail(historyTooLong(HISTORY_BYTES_MAX));
    return shown.reverse().slice(0, count);
  }
}

/** Adds a deletion if a flush between `from` (inclusive) and `to` deleted the key. */
function pushFlush(
  shown: PastKey[],
  timestamps: readonly Timestamp[],
  { from, to }: { readonly from: Timestamp; readonly to: Timestamp },
): void {
  const flushedAt = timestamps.find((keyAsOf) => keyAsOf >= from && keyAsOf < to);
  if (flushedAt !== undefined) shown.push({ value: undefined, expiresAtMs: 0, version: flushedAt });
}

function isAnswer(newest: NewestKey): newest is NewestKey & PastKey {
  return newest.value !== null;
}

/** The version without what had expired at that time; undefined if the key was deleted or expired. */
function liveAt(found: PastKey, at: Timestamp): PastKey | undefined {
  const atMs = msOfTimestamp(at);
  if (found.value === undefined || hasFieldExpired(found.expiresAtMs, atMs)) return undefined;
  // The elements of a large collection are checked for expiry when they are read.
  if (!(found.value instanceof PackedCollection)) return found;
  const value = found.value.withoutEnded(atMs);
  return value.count === 0 ? undefined : { ...found, value };
}

/** Turns a refusal ("not kept any more") into an answer. */
async function answerOf<T>(reading: Promise<T>): Promise<T | ErrorReply> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof HistoryGone) return historyGone(error.at, error.oldest);
    if (error instanceof ReplyError) return error.reply;
    throw error;
  }
}

function known<T>(answer: T | ErrorReply): T {
  return isError(answer) ? fail(answer) : answer;
}

function isError(answer: unknown): answer is ErrorReply {
  return answer instanceof ErrorReply;
}

function revisionName(name: KeyRevision | undefined): string {
  return name === undefined ? '' : `${name.revision} ${name.key}`;
}

function nameOf(
  request: Exclude<PastRequest, { kind: 'scan' | 'manyAsOf' | 'backup' | 'changes' | 'revisions' }>,
): string {
  const keyAsOf = request.kind === 'history' ? request.count : request.at;
  return `${request.kind} ${keyAsOf} ${request.namespace} ${request.key}`;
}
