/**
 * Counts the records of KAHUNA.ONCE by user (evaluate/once-usage.ts). That reads them all, so a leader that has
 * inherited records begins only when a user could come near a limit.
 */
import { MvccIterator } from '../../storage/data/mvcc-iterator.ts';
import type { DataSnapshot } from '../../storage/data/types.ts';
import { ONCE_NAMESPACE } from '../../values/value.ts';
import { OnceUsage } from '../evaluate/once-usage.ts';
import { databaseKeyOf, ONCE_RECORDS } from '../records/database-keys.ts';
import type { Evaluator } from './evaluator.ts';
import { COUNT_PAUSE_MS } from './eviction/eviction.ts';
import type { LeaderHost } from './leader-host.ts';

export class OnceCount {
  readonly #host: LeaderHost;
  readonly #evaluator: Evaluator;
  #countsAtMs = 0;

  constructor(host: LeaderHost, evaluator: Evaluator) {
    this.#host = host;
    this.#evaluator = evaluator;
    const { changes, namespaces } = evaluator.view;
    if (namespaces.keyCount(ONCE_NAMESPACE) === 0) changes.onceUsage = new OnceUsage();
  }

  /** Begins the count if it is needed. Call it between evaluations. */
  check(): void {
    const host = this.#host;
    const { changes, namespaces } = this.#evaluator.view;
    if (changes.onceUsage !== null || this.#evaluator.isOpen || this.#evaluator.isOver) return;
    const isNear = 2 * namespaces.keyCount(ONCE_NAMESPACE) >= host.onceRecordsMax() || changes.size !== null;
    if (!isNear || !host.isActive || host.clock.monotonicMs() < this.#countsAtMs) return;
    const usage = new OnceUsage();
    changes.onceUsage = usage;
    // All earlier changes are in the snapshot then, and all later ones are noted in `usage`.
    this.#evaluator.closeBatch();
    host.snapshotAt(host.lastIndex, (snapshot) => {
      if (snapshot !== null) this.#count(usage, snapshot).catch(this.#evaluator.readFailed);
      else {
        changes.onceUsage = null;
        this.#countsAtMs = host.clock.monotonicMs() + COUNT_PAUSE_MS;
      }
    });
  }

  async #count(usage: OnceUsage, snapshot: DataSnapshot): Promise<void> {
    try {
      for await (const page of new MvccIterator(snapshot, { range: this.#host.range, select: ONCE_RECORDS })) {
        if (this.#evaluator.isOver) return;
        for (const record of page) usage.change(databaseKeyOf(record), 1);
      }
    } finally {
      snapshot.release();
    }
  }
}
