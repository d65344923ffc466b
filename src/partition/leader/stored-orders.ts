/**
 * Stores the members of large sorted sets in the order of their scores (values/collections/stored-order.ts), when a
 * command has asked for that order. The records are written like the content of large values, in short entries between
 * those of other requests. The sorted set may change meanwhile.
 */
import { mustExist } from '../../base/assert.ts';
import { ORDER_END } from '../../values/collections/element-table.ts';
import type { LargeCollection } from '../../values/collections/large.ts';
import type { Batch } from '../evaluate/batch.ts';
import { moveMember } from '../evaluate/record-writer.ts';
import type { ResidentKey } from '../evaluate/resident.ts';
import type { StagingTarget, StagedWrites } from './staged-writes.ts';
import type { Scheduler } from './scheduler.ts';
import type { LeaderHost } from './leader-host.ts';
import type { Evaluator } from './evaluator.ts';

/**
 * Minimum size for a stored order, as a multiple of `zset-max-listpack-entries`: 16,384 members by default. Smaller
 * sets load quickly, and a stored order costs two more records for each change of a score.
 */
const LISTPACKS_MIN = 128;
const MEMBERS_PER_STEP = 16;

export class StoredOrders {
  readonly #host: LeaderHost;
  readonly #evaluator: Evaluator;
  readonly #staged: StagedWrites;
  readonly #scheduler: Scheduler;
  /**
   * Only one order is stored at a time, since its sorted set stays in memory. The next command that needs another order
   * starts storing it.
   */
  #isStoring = false;

  constructor(
    host: LeaderHost,
    {
      evaluator,
      staged,
      scheduler,
    }: { readonly evaluator: Evaluator; readonly staged: StagedWrites; readonly scheduler: Scheduler },
  ) {
    this.#host = host;
    this.#evaluator = evaluator;
    this.#staged = staged;
    this.#scheduler = scheduler;
  }

  want(resident: ResidentKey, zset: LargeCollection): void {
    const { encodingLimits, readsNewFormat, data } = this.#host;
    if (this.#isStoring || zset.count < LISTPACKS_MIN * encodingLimits()['zset-max-listpack-entries']) return;
    // Where versions are kept, each change would keep those of the order, too.
    if (!readsNewFormat || data.hasHistory || zset.id === '') return;
    const { disks } = this.#host;
    if (disks !== undefined && (disks.isLow || disks.refusalOfSize(zset.bytes) !== null)) return;
    this.#isStoring = true;
    zset.storedOrder = { id: '', reached: 0, isComplete: false };
    resident.pinCount++;
    this.#store(resident, zset).catch((error: unknown) => {
      if (!this.#evaluator.isOver) this.#host.reader.fail(error);
    });
  }

  /** Never resolves if leadership ends first. */
  async #store(resident: ResidentKey, zset: LargeCollection): Promise<void> {
    const slot = this.#host.slotOf(resident.key);
    const isWanted = (): boolean => resident.value === zset && !resident.isDropped && !this.#host.data.hasHistory;
    const id = await this.#staged.write({
      slot,
      next: (batch, target) => writeMembers(batch, target, zset),
      isWanted,
      isLowPriority: true,
    });
    await this.#scheduler.run(this.#attach(resident, zset, () => id !== null && isWanted()));
    resident.pinCount--;
    this.#isStoring = false;
    if (id !== null) this.#staged.release(slot, id);
  }

  /** Attaches the order to the key; called between evaluations. */
  *#attach(
    resident: ResidentKey,
    zset: LargeCollection,
    isWanted: () => boolean,
  ): Generator<undefined, void, undefined> {
    const order = zset.storedOrder;
    zset.storedOrder = null;
    if (order === null || !isWanted()) return;
    this.#evaluator.beginInBackground();
    this.#evaluator.view.changes.keepOrder(resident, zset, order);
    this.#evaluator.keepChanges();
  }
}

/** Writes the records of the next members; false: all have one. */
function writeMembers(batch: Batch, target: StagingTarget, zset: LargeCollection): boolean {
  const { reached } = mustExist(zset.storedOrder, 'the order was begun');
  const { indexes, next } = mustExist(zset.page(reached, MEMBERS_PER_STEP), 'all members are in memory');
  for (const at of indexes)
    moveMember(batch, target, { name: zset.nameAt(at), before: undefined, after: zset.payloadAt(at) });
  zset.storedOrder = { id: target.id, reached: next === 0 ? ORDER_END : next, isComplete: false };
  return next !== 0;
}
