/**
 * Bounds the records of free locks (`lock-max-records`).
 *
 * A walk over the partition's lock records deletes those that are not in use, through the log
 * (commands/locks/lock-tokens.ts says why tokens still rise). It begins when the records exceed the setting by twice the
 * number that the last walk had to keep. So a record costs a constant amount of work however many locks are held, and a
 * partition with few names never loses a record. The kept locks may be free by now, so their number is forgotten after
 * some minutes.
 */
import { isPauseDue } from '../../../base/pause.ts';
import { collectLock } from '../../../commands/locks/lock-tokens.ts';
import { decodeRecordKey } from '../../../storage/data/keys.ts';
import { readPage } from '../../../storage/data/mvcc-iterator.ts';
import { selectKeys } from '../../../storage/data/selectors.ts';
import { LOCK_NAMESPACE } from '../../../values/value.ts';
import type { Evaluator } from '../evaluator.ts';
import type { LeaderHost } from '../leader-host.ts';
import type { SweptKeys } from '../swept-keys.ts';

const LOCK_RECORDS = selectKeys(LOCK_NAMESPACE);
const PAGE_BUDGET = { entries: 1_000, bytes: 2 * 1024 * 1024 };
/**
 * The pace while the records are within their bound. Short steps hardly delay requests. Pages are long, because each
 * takes an iterator, whose finalizer lengthens the next full garbage collection.
 */
const PACED = { pageRecords: 192, stepRecords: 20, pauseMs: 10 };
/** Requests are served while the next page is read. */
const HURRIED = { pageRecords: 48, stepRecords: 48, pauseMs: 0 };
/** Pause after a walk, and while no record can be deleted, in ms. */
const PAUSE_MS = 250;
const RECOUNT_MS = 10 * 60_000;

type CollectorHost = Pick<LeaderHost, 'data' | 'range' | 'clock' | 'ephemeral' | 'isExpiryPaused' | 'lockRecordsMax'>;

interface CollectorParts {
  readonly evaluator: Evaluator;
  readonly target: Pick<SweptKeys, 'isBusy' | 'isOver' | 'wakeAt'>;
}

interface Walk {
  /** Where the next page begins; null after the last one. */
  position: Uint8Array | null;
  /** The rest of the present page. */
  keys: Uint8Array[];
  keptCount: number;
}

export class LockCollector {
  readonly #host: CollectorHost;
  readonly #parts: CollectorParts;
  #walk: Walk | null = null;
  /** The records that the last walk has kept. */
  #keptCount = 0;
  /** Monotonic ms until which that number is trusted. */
  #recountAtMs = 0;
  /** Monotonic ms of the next step; Infinity during one. */
  #nextMs = 0;

  constructor(host: CollectorHost, parts: CollectorParts) {
    this.#host = host;
    this.#parts = parts;
  }

  /** Starts a step if one is needed. Hot path: it is called for each applied batch. */
  check(): void {
    if (this.#nextMs === Number.POSITIVE_INFINITY || (this.#walk === null && !this.#hasTooMany())) return;
    const { evaluator, target } = this.#parts;
    if (this.#host.clock.monotonicMs() < this.#nextMs) {
      target.wakeAt(this.#nextMs);
      return;
    }
    this.#nextMs = Number.POSITIVE_INFINITY;
    this.#step((this.#walk ??= { position: this.#host.range.start, keys: [], keptCount: 0 })).then((pauseMs) => {
      if (target.isOver) return;
      this.#nextMs = this.#host.clock.monotonicMs() + pauseMs;
      this.check();
    }, evaluator.readFailed);
  }

  #hasTooMany(): boolean {
    const host = this.#host;
    const count = this.#parts.evaluator.view.namespaces.keyCount(LOCK_NAMESPACE);
    if (count <= host.lockRecordsMax()) return false;
    if (count <= host.lockRecordsMax() + 2 * this.#keptCount && host.clock.monotonicMs() < this.#recountAtMs) {
      this.#parts.target.wakeAt(this.#recountAtMs);
      return false;
    }
    return host.ephemeral === undefined;
  }

  /** Returns the pause before the next step, in ms. */
  async #step(walk: Walk): Promise<number> {
    const { clock } = this.#host;
    const { evaluator, target } = this.#parts;
    const { pageRecords, stepRecords, pauseMs } = this.#hasTooMany() ? HURRIED : PACED;
    // The `await` also keeps the evaluations out of the call of `check`.
    await this.#refill(walk, pageRecords);
    if (target.isOver || target.isBusy || this.#host.isExpiryPaused === true) return PAUSE_MS;
    const sinceMs = clock.monotonicMs();
    // Each name has its own evaluation, so that a transaction that holds one does not stop the walk.
    for (const key of walk.keys.slice(0, stepRecords)) {
      walk.keys.shift();
      evaluator.changeInBackground((view) => {
        if (!collectLock(view, decodeRecordKey(key).key)) walk.keptCount++;
      });
      if (isPauseDue(clock, sinceMs)) break;
    }
    // Without a page to read, only a pause lets requests run.
    if (walk.keys.length > 0) return Math.max(1, pauseMs);
    if (walk.position !== null) return pauseMs;
    this.#keptCount = walk.keptCount;
    this.#recountAtMs = clock.monotonicMs() + RECOUNT_MS;
    this.#walk = null;
    return PAUSE_MS;
  }

  async #refill(walk: Walk, countMax: number): Promise<void> {
    if (walk.keys.length > 0 || walk.position === null) return;
    const { versions, cursor } = await readPage(this.#host.data, {
      range: { start: walk.position, end: this.#host.range.end },
      select: LOCK_RECORDS,
      keysOnly: true,
      countMax,
      budget: { ...PAGE_BUDGET },
    });
    walk.keys = versions.map(({ key }) => key);
    walk.position = cursor?.next ?? null;
  }
}
