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
import type { SweepTarget } from '../sweeper.ts';

const LOCK_RECORDS = selectKeys(LOCK_NAMESPACE);
const PAGE_RECORDS = 48;
const PAGE_BUDGET = { entries: 1_000, bytes: 2 * 1024 * 1024 };
/** Pause after a page while the records are within their bound, in ms. A walk at full speed delays requests. */
const PAGE_PAUSE_MS = 20;
/** Pause after a walk, and before a page that could not be handled is read again, in ms. */
const PAUSE_MS = 250;
const RECOUNT_MS = 10 * 60_000;

type CollectorHost = Pick<
  LeaderHost,
  'data' | 'range' | 'clock' | 'hasFeature' | 'ephemeral' | 'isExpiryPaused' | 'lockRecordsMax'
>;

interface CollectorParts {
  readonly evaluator: Evaluator;
  readonly target: Pick<SweepTarget, 'isBusy' | 'isOver' | 'wakeAt'>;
  /** The store cannot be read. */
  readonly failed: (error: unknown) => void;
}

interface Walk {
  position: Uint8Array;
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
    const { target, failed } = this.#parts;
    if (this.#host.clock.monotonicMs() < this.#nextMs) {
      target.wakeAt(this.#nextMs);
      return;
    }
    this.#nextMs = Number.POSITIVE_INFINITY;
    this.#step((this.#walk ??= { position: this.#host.range.start, keptCount: 0 })).then(
      (pauseMs) => {
        if (target.isOver) return;
        this.#nextMs = this.#host.clock.monotonicMs() + pauseMs;
        this.check();
      },
      (error: unknown) => {
        if (!target.isOver) failed(error);
      },
    );
  }

  #hasTooMany(): boolean {
    const host = this.#host;
    const count = this.#parts.evaluator.view.namespaces.keyCount(LOCK_NAMESPACE);
    if (count <= host.lockRecordsMax()) return false;
    if (count <= host.lockRecordsMax() + 2 * this.#keptCount && host.clock.monotonicMs() < this.#recountAtMs) {
      this.#parts.target.wakeAt(this.#recountAtMs);
      return false;
    }
    // A leader of an earlier release ignores the token floors, and would repeat the tokens of a deleted record.
    return host.ephemeral === undefined && host.hasFeature('tokenFloors');
  }

  /** Returns the pause before the next step, in ms. */
  async #step(walk: Walk): Promise<number> {
    const { data, range, clock } = this.#host;
    const { evaluator, target } = this.#parts;
    const { versions, cursor } = await readPage(data, {
      range: { start: walk.position, end: range.end },
      select: LOCK_RECORDS,
      keysOnly: true,
      countMax: PAGE_RECORDS,
      budget: { ...PAGE_BUDGET },
    });
    if (target.isOver || target.isBusy || this.#host.isExpiryPaused === true) return PAUSE_MS;
    const sinceMs = clock.monotonicMs();
    // Each name has its own evaluation, so that a transaction that holds one does not stop the walk.
    for (const [i, { key }] of versions.entries()) {
      if (i > 0 && isPauseDue(clock, sinceMs)) {
        walk.position = key;
        return 0;
      }
      evaluator.changeInBackground((view) => {
        if (!collectLock(view, decodeRecordKey(key).key)) walk.keptCount++;
      });
    }
    if (cursor !== null) {
      walk.position = cursor.next;
      return this.#hasTooMany() ? 0 : PAGE_PAUSE_MS;
    }
    this.#keptCount = walk.keptCount;
    this.#recountAtMs = clock.monotonicMs() + RECOUNT_MS;
    this.#walk = null;
    return PAUSE_MS;
  }
}
