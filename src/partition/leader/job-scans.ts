/**
 * Iterations over the keys of a partition, for evaluations, which cannot wait. A page is read from LevelDB while
 * the evaluation is suspended; then the evaluation starts again. The page is corrected by all changes since the read
 * began, committed or not, so it is exact at the time of the evaluation.
 *
 * Invariant: a change is remembered until LevelDB holds it and no page is older than it.
 */
import type { LogIndex } from '../../base/ids.ts';
import type { ScanPage, ScanRequest } from '../../commands/framework/view.ts';
import type { Namespace } from '../../values/value.ts';
import type { EvaluationView } from '../evaluate/evaluation-view.ts';
import type { Job } from '../evaluate/job.ts';
import type { ResidentKey } from '../evaluate/resident.ts';
import { recordKeyOf } from '../records/record-reader.ts';
import { isSameRequest, isWithin, type ScannedRange } from '../records/scanner.ts';
import type { LeaderHost } from './leader-host.ts';

/** Number of keys among which RANDOMKEY chooses. */
const RANDOM_PAGE_KEYS = 64;

/** Pages read for one job, in the order in which its evaluation asked for them. */
interface Pages {
  readonly ranges: ScannedRange[];
  position: number;
  /** Applied index of the job's oldest page. Later changes are still needed. */
  readonly floor: LogIndex;
  /** Where RANDOMKEY started. */
  randomCursor: bigint | null;
}

/** Keys changed by the entry at `index`. Until that entry is applied, LevelDB does not have these changes. */
interface Touched {
  readonly index: LogIndex;
  readonly keys: readonly ResidentKey[];
}

export class JobScans {
  readonly #host: LeaderHost;
  readonly #view: EvaluationView;
  readonly #byJob = new Map<Job, Pages>();
  /** Pages of the job that is being evaluated. */
  #active: Pages | null = null;
  /** The random cursor of the present evaluation. */
  #randomCursor: bigint | null = null;
  #touchedInBatch: ResidentKey[] = [];
  #touched: Touched[] = [];

  constructor(host: LeaderHost, view: EvaluationView) {
    this.#host = host;
    this.#view = view;
  }

  // -------------------------------------------------------------------------------------------------------------
  // The life of an evaluation

  begin(job: Job | null): void {
    this.#active = job === null || this.#byJob.size === 0 ? null : (this.#byJob.get(job) ?? null);
    if (this.#active !== null) this.#active.position = 0;
    this.#randomCursor = null;
  }

  finish(job: Job): void {
    this.#byJob.delete(job);
  }

  /** Reads the page that the job's last evaluation lacked. */
  async load(job: Job, request: ScanRequest): Promise<void> {
    const { appliedIndex, scanner } = this.#host;
    const pages = this.#byJob.get(job) ?? {
      ranges: [],
      position: 0,
      floor: appliedIndex,
      randomCursor: this.#randomCursor,
    };
    this.#byJob.set(job, pages);
    const range = await scanner.scan(request, appliedIndex);
    pages.ranges[pages.position] = range;
    pages.ranges.length = pages.position + 1;
  }

  /** RANDOMKEY: chooses from one page of keys, which begins at a random position. */
  randomKey(namespace: Namespace): string | undefined {
    const { random, scanner } = this.#host;
    let cursor = this.#drawCursor();
    for (let hasWrapped = false; ; ) {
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

  /** The same cursor in every evaluation of a job. */
  #drawCursor(): bigint {
    const drawn =
      this.#active?.randomCursor ?? this.#randomCursor ?? this.#host.scanner.randomCursor(this.#host.random);
    if (this.#active !== null) this.#active.randomCursor = drawn;
    this.#randomCursor = drawn;
    return drawn;
  }

  /** The next page of the present evaluation; undefined if it has to be loaded. */
  next(request: ScanRequest, nowMs: number): ScanPage | undefined {
    const pages = this.#active;
    const range = pages?.ranges[pages.position];
    if (pages === null || range === undefined || !isSameRequest(range.request, request)) return undefined;
    pages.position++;
    return this.#upToDate(range, request, nowMs);
  }

  /** Applies all changes since the page's applied index to the page. */
  #upToDate(range: ScannedRange, request: ScanRequest, nowMs: number): ScanPage {
    const changed = new Set<string>();
    const lists: (readonly ResidentKey[])[] = this.#touched
      .filter((touched) => touched.index > range.appliedIndex)
      .map((touched) => touched.keys);
    lists.push(this.#touchedInBatch, this.#view.changes.touched);
    for (const list of lists) {
      for (const resident of list) if (resident.namespace === request.namespace) changed.add(resident.key);
    }
    const flushedAt = this.#view.namespaces.flushedAt(request.namespace);
    const keys: string[] = [];
    for (const found of range.keys) {
      if (changed.has(found.key) || found.timestamp <= flushedAt) continue;
      if (found.expiresAtMs !== 0 && found.expiresAtMs <= nowMs) continue;
      if (request.type === undefined || found.type === request.type) keys.push(found.key);
    }
    for (const key of changed) {
      if (!isWithin(range, recordKeyOf(this.#host.slotOf(key), request.namespace, key)) || !request.matches(key))
        continue;
      const present = this.#view.peek(request.namespace, key);
      if (present === undefined) continue;
      if (request.type === undefined || this.#host.reader.typeOf(present.value) === request.type) keys.push(key);
    }
    return { keys, next: range.next };
  }

  // -------------------------------------------------------------------------------------------------------------
  // Changes since pages were read

  /** An evaluation whose changes are kept has changed the key. */
  touched(resident: ResidentKey): void {
    this.#touchedInBatch.push(resident);
  }

  /** The open batch became the entry at `index`. */
  batchClosed(index: LogIndex): void {
    this.#touched.push({ index, keys: this.#touchedInBatch });
    this.#touchedInBatch = [];
  }

  /** LevelDB holds everything up to `index`. */
  applied(index: LogIndex): void {
    let floor = index;
    for (const pages of this.#byJob.values()) floor = Math.min(floor, pages.floor);
    let count = 0;
    while (count < this.#touched.length && (this.#touched[count] as Touched).index <= floor) count++;
    if (count > 0) this.#touched.splice(0, count);
  }

  clear(): void {
    this.#byJob.clear();
    this.#active = null;
    this.#touched = [];
    this.#touchedInBatch = [];
  }
}
