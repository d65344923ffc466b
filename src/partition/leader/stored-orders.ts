/**
 * Stores the members of large sorted sets in the order of their scores (values/collections/stored-order.ts), when a
 * command has asked for that order. The records are staged like the content of large values (staged-writes.ts), by an
 * idle task. The sorted set may change meanwhile.
 */
import { mustExist } from '../../base/assert.ts';
import type { Timestamp } from '../../base/ids.ts';
import { besideId } from '../../base/subrecord-ids.ts';
import { ORDER_END } from '../../values/collections/element-table.ts';
import { type LargeCollection, newCollectionId } from '../../values/collections/large.ts';
import type { Batch } from '../evaluate/batch.ts';
import { moveMember } from '../evaluate/record-writer.ts';
import type { ResidentKey } from '../evaluate/resident-key.ts';
import type { Evaluator } from './evaluator.ts';
import type { LeaderHost } from './leader-host.ts';
import type { Scheduler, Task } from './scheduler.ts';
import type { StagedWrites } from './staged-writes.ts';

/**
 * Minimum size for a stored order, as a multiple of `zset-max-listpack-entries`: 16,384 members by default. Smaller
 * sets load quickly, and a stored order costs two more records for each change of a score.
 */
const LISTPACKS_MIN = 128;
const MEMBERS_PER_STEP = 16;

interface StoredOrdersParts {
  readonly evaluator: Evaluator;
  readonly scheduler: Scheduler;
  readonly staged: StagedWrites;
}

export class StoredOrders {
  readonly #host: LeaderHost;
  readonly #parts: StoredOrdersParts;
  /**
   * Only one order is stored at a time, since its sorted set stays in memory. The next command that needs another order
   * starts storing it.
   */
  #isStoring = false;

  constructor(host: LeaderHost, parts: StoredOrdersParts) {
    this.#host = host;
    this.#parts = parts;
  }

  want(resident: ResidentKey, zset: LargeCollection): void {
    const { encodingLimits, readsNewFormat, data, disks } = this.#host;
    if (this.#isStoring || zset.count < LISTPACKS_MIN * encodingLimits()['zset-max-listpack-entries']) return;
    // Where versions are kept, each change would keep those of the order, too.
    if (!readsNewFormat || data.hasHistory || zset.id === '') return;
    if (disks !== undefined && (disks.isLow || disks.refusalOfSize(zset.bytes) !== null)) return;
    this.#isStoring = true;
    zset.storedOrder = { id: '', reached: 0, isComplete: false };
    resident.pinCount++;
    this.#parts.scheduler.add(this.#store(resident, zset), 'idle');
  }

  *#store(resident: ResidentKey, zset: LargeCollection): Task {
    const { evaluator, staged } = this.#parts;
    const slot = this.#host.slotOf(resident.key);
    const id = besideId(newCollectionId(this.#host.random), zset.id);
    const isWanted = (): boolean =>
      resident.value === zset && zset.storedOrder !== null && !resident.isDropped && !this.#host.data.hasHistory;
    const writeNext = (batch: Batch, timestamp: Timestamp): boolean => {
      if (!isWanted()) return false;
      const { reached } = mustExist(zset.storedOrder, 'the order was begun');
      const { indexes, next } = mustExist(zset.page(reached, MEMBERS_PER_STEP), 'all members are in memory');
      const target = { slot, id, timestamp };
      for (const at of indexes)
        moveMember(batch, target, { name: zset.nameAt(at), before: undefined, after: zset.payloadAt(at) });
      zset.storedOrder = { id, reached: next === 0 ? ORDER_END : next, isComplete: false };
      return next !== 0;
    };
    yield* staged.write(this, { slot, id, writeNext });
    const order = isWanted() ? zset.storedOrder : null;
    zset.storedOrder = null;
    if (order !== null) {
      evaluator.beginInBackground();
      evaluator.view.changes.keepOrder(resident, zset, order);
      evaluator.keepChanges();
    }
    resident.pinCount--;
    staged.release(this);
    this.#isStoring = false;
  }
}
