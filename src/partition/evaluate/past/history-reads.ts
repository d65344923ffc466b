/**
 * Reads earlier versions of keys for evaluations at a partition's leader: KAHUNA.GET … ASOF, KAHUNA.HISTORY and the
 * like, and the reads that nodes make for sessions with KAHUNA.ASOF (as-of-specs.ts).
 *
 * Problem. Older versions are in LevelDB and can only be read asynchronously; LevelDB lags behind what was evaluated;
 * and an answer about a timestamp T must stay true: no later leader may commit anything at or below T.
 *
 * Idea. If the evaluation needs a version that is not loaded, it is suspended until the version is read
 * (read-results.ts).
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
 */
import type { LogIndex, Timestamp } from '../../../base/ids.ts';
import type { PastKey, PastView, ScanPage, ScanRequest } from '../../../commands/framework/view.ts';
import { fail, historyGone, loadTooLarge } from '../../../resp/errors.ts';
import { CONCURRENT_READS_MAX } from '../../../storage/data/listed-iterator.ts';
import type { DataStore } from '../../../storage/data/types.ts';
import { TimedRead } from '../../../storage/data/timed-read.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import type { Namespace } from '../../../values/value.ts';
import type { ChangeRequest } from '../../records/backup/change-cursor.ts';
import { readChangePage } from '../../records/backup/change-walk.ts';
import type { BackupPage, BackupRequest } from '../../records/backup/cursor.ts';
import type { BackupSource } from '../../records/backup/page-writer.ts';
import { readBackupPage } from '../../records/backup/walk.ts';
import { ChangeLists } from '../../records/changes/changed-records.ts';
import { namespaceAt } from '../../records/databases.ts';
import {
  CHANGES_BUDGET,
  type ChangesPage,
  type ChangesWanted,
  readPastChanges,
} from '../../records/past/past-changes.ts';
import type { KeyRevision, RevisionValues } from '../../records/past/past-changes-codec.ts';
import {
  fitting,
  liveAt,
  REVISIONS_PER_READ,
  readHistory,
  readKeyAt,
  readKeysAt,
  readRevision,
  readRevisionValues,
} from '../../records/past/past-keys.ts';
import { answerOf, type PastSource } from '../../records/past/past-source.ts';
import { nameOfScan, type Scanner } from '../../records/scanner.ts';
import type { KeyName } from '../../records/transaction-parts.ts';
import type { EvaluationHost } from '../evaluation-context.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import type { ReadResults } from '../read-results.ts';
import type { NewestKey } from '../stored/stored-keys.ts';

/** As the timestamp of a read: it needs everything that was evaluated so far. */
const NOW = Number.MAX_SAFE_INTEGER;

export interface HistoryHost extends EvaluationHost {
  readonly data: DataStore;
  readonly scanner: Scanner;
  readonly budget: { readonly loadBytesMax: number };
  readonly isActive: boolean;
  readonly baseLatencyMs: number;
}

interface Waiter {
  readonly index: LogIndex;
  readonly reached: () => void;
}

export class HistoryReads implements PastView {
  readonly #host: HistoryHost;
  readonly #view: EvaluationView;
  readonly #results: ReadResults;
  readonly #lists: ChangeLists;
  #waiters: Waiter[] = [];

  constructor(host: HistoryHost, view: EvaluationView, results: ReadResults) {
    this.#host = host;
    this.#view = view;
    this.#results = results;
    this.#lists = new ChangeLists(host);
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
    this.#waiters = [];
  }

  // -------------------------------------------------------------------------------------------------------------
  // PastView

  keyAt(named: Namespace, key: string, at: Timestamp): PastKey | undefined {
    this.#view.reads.promise(at, true);
    const wanted = { namespace: this.#namespaceAt(named, at), key };
    const name = nameOf('asOf', at, wanted);
    const newest = this.#results.has(name) ? null : this.#view.reads.newest(wanted.namespace, key);
    if (isAnswer(newest) && newest.version <= at) return liveAt(newest, at);
    return this.#answer(name, at, (source) => readKeyAt(this.#limited(source), wanted, at));
  }

  /**
   * The same as `keyAt` for each key, in one round of reads. The keys that are found in memory become part of its
   * result, because they may have changed when the evaluation starts again. An evaluation may call this only once.
   */
  keysAt(named: readonly KeyName[], at: Timestamp): readonly (PastKey | undefined)[] {
    this.#view.reads.promise(at);
    const found: (PastKey | undefined)[] = [];
    const missing: (KeyName & { readonly position: number })[] = [];
    if (!this.#results.has('keys')) {
      for (const [position, { namespace, key }] of named.entries()) {
        const wanted = { namespace: this.#namespaceAt(namespace, at), key, position };
        const newest = this.#view.reads.newest(wanted.namespace, key);
        const isInMemory = isAnswer(newest) && newest.version <= at && !(newest.value instanceof LargeCollection);
        found.push(isInMemory ? liveAt(newest, at) : undefined);
        if (!isInMemory) missing.push(wanted);
      }
      if (missing.length === 0) return found;
    }
    const complete = async (source: PastSource): Promise<readonly (PastKey | undefined)[]> => {
      const read = await readKeysAt(this.#limited(source), missing, at);
      for (const [i, { position }] of missing.entries()) found[position] = read[i];
      return found;
    };
    return this.#answer('keys', at, complete, Math.min(missing.length, CONCURRENT_READS_MAX));
  }

  revision(namespace: Namespace, key: string, revision: Timestamp): PastKey | undefined {
    const newest = this.#view.reads.newest(namespace, key);
    if (isAnswer(newest) && newest.version === revision) return newest.value === undefined ? undefined : newest;
    const wanted = { namespace, key };
    return this.#answer(nameOf('revision', revision, wanted), NOW, (source) => readRevision(source, wanted, revision));
  }

  history(namespace: Namespace, key: string, count: number): readonly PastKey[] {
    // Waits for prepared participants, which may have been acknowledged.
    this.#view.reads.newest(namespace, key);
    const wanted = { namespace, key };
    return this.#answer(nameOf('history', count, wanted), NOW, (source) => readHistory(source, wanted, count));
  }

  scanAt(named: ScanRequest, at: Timestamp, isNamed = true): ScanPage {
    this.#view.reads.promise(at, isNamed);
    const scan = { ...named, namespace: this.#namespaceAt(named.namespace, at) };
    this.#view.participants.passPreparedUpTo(at);
    return this.#answer(`${at} ${nameOfScan(scan)}`, at, (source) => this.#host.scanner.scanAt(source, scan, at));
  }

  backupPage(request: BackupRequest): BackupPage {
    return this.#backupPage(request.at, (source) => readBackupPage(source, request), 1);
  }

  archivePage(request: ChangeRequest): BackupPage {
    return this.#backupPage(
      request.upTo,
      (source) => readChangePage(source, request, this.#lists),
      CONCURRENT_READS_MAX,
    );
  }

  /** Lets `read` make a page of a backup or an archive, from a snapshot that has everything up to `at`. */
  #backupPage(at: Timestamp, read: (source: BackupSource) => Promise<BackupPage>, concurrency: number): BackupPage {
    const view = this.#view;
    view.reads.promise(at);
    this.#view.participants.passPreparedUpTo(at);
    const times = { wallAheadMs: view.wallAheadOf(), baseLatencyMs: this.#host.baseLatencyMs };
    return this.#answer('backup', at, (source) => read({ ...source, ...times }), concurrency);
  }

  /** A page of the changes in a closed time range: nothing more can be committed in it. */
  changes(wanted: ChangesWanted): ChangesPage {
    const read = (source: PastSource): Promise<ChangesPage> => {
      // On a slow disk, watchers should not wait for a full page.
      const budget = { ...CHANGES_BUDGET, isLate: new TimedRead(this.#host).isLate };
      return readPastChanges(source, wanted, { budget, lists: this.#lists });
    };
    return this.#answer('changes', wanted.upTo, read, wanted.filter.isPrefix ? CONCURRENT_READS_MAX : 1);
  }

  /**
   * The string values of revisions, for as many of the names as fit into an answer. All revisions were committed. Those
   * that are still the newest are in memory, and neither LevelDB nor the locks of transactions matter to them.
   */
  revisions(namespace: Namespace, names: readonly KeyRevision[]): RevisionValues {
    const inMemory = names.map(({ key, revision }) => {
      const resident = this.#view.residents.peek(namespace, key);
      return resident?.version === revision && typeof resident.value === 'string' ? resident.value : undefined;
    });
    if (inMemory.every((value) => value !== undefined)) return fitting(inMemory);
    const last = Math.max(...names.filter((_, i) => inMemory[i] === undefined).map(({ revision }) => revision));
    const read = (source: PastSource): Promise<RevisionValues> =>
      readRevisionValues(source, { namespace, names, inMemory });
    return this.#answer('revisions', last, read, Math.min(names.length, REVISIONS_PER_READ));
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

  /**
   * The result of `read`, which is kept under `name`. Throws Suspend until it has been read. `read` gets a snapshot of
   * everything that has been evaluated up to `at` by now, which serves `concurrency` reads at a time.
   */
  #answer<T>(name: string, at: Timestamp, read: (source: PastSource) => Promise<T>, concurrency = 1): T {
    const settledIndex = this.#view.reads.settledIndex(at);
    return this.#results.result<T>(name, async (isOver) => {
      // `settledIndex` may include changes of the evaluation itself. They were undone, and no entry may come for them.
      await this.reached(Math.min(settledIndex, this.#view.reads.evaluatedIndex));
      const { data, appliedState: state, slots } = this.#host;
      const snapshot = new TimedRead(this.#host, isOver).snapshot(data.snapshot(concurrency));
      try {
        return await answerOf(read({ snapshot, state, slots: { ...slots }, slotOf: (key) => this.#host.slotOf(key) }));
      } finally {
        snapshot.release();
      }
    });
  }

  #limited(source: PastSource): PastSource {
    const { loadBytesMax } = this.#host.budget;
    let bytes = 0;
    const reserve = (added: number): void => {
      bytes += added;
      if (bytes > loadBytesMax) fail(loadTooLarge(loadBytesMax));
    };
    return { ...source, reserve };
  }

  /** Resolves when LevelDB holds everything up to `index`; never resolves if leadership ends first. */
  reached(index: LogIndex): Promise<void> {
    if (this.#host.appliedIndex >= index) return Promise.resolve();
    this.#host.prioritizeUpTo(index);
    return new Promise<void>((resolve) => {
      this.#waiters.push({ index, reached: resolve });
    });
  }
}

function isAnswer(newest: NewestKey | null): newest is NewestKey & PastKey {
  return newest !== null && newest.value !== null;
}

function nameOf(kind: string, number: number, { namespace, key }: KeyName): string {
  return `${kind} ${number} ${namespace} ${key}`;
}
