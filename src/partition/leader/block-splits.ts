/**
 * Splits the blocks of a sorted set's counts that have grown too large (values/collections/order-counts.ts). Their
 * order keys are read from LevelDB while the sorted set keeps changing. The counts are correct at all times, so a split
 * that is given up only leaves a large block.
 */
import { bareId } from '../../base/subrecord-ids.ts';
import { TimedRead } from '../../storage/data/timed-read.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { OrderCounts } from '../../values/collections/order-counts.ts';
import type { HistoryReads } from '../evaluate/past/history-reads.ts';
import type { ResidentKey } from '../evaluate/cache/resident-key.ts';
import { openCounts, writeCounts } from '../evaluate/stored/stored-counts.ts';
import { readOrderKeys } from '../records/element-reads.ts';
import type { Evaluator } from './evaluator.ts';
import type { LeaderHost } from './leader-host.ts';
import type { Scheduler, Task } from './scheduler.ts';

interface BlockSplitsParts {
  readonly evaluator: Evaluator;
  readonly scheduler: Scheduler;
  readonly past: HistoryReads;
}

export class BlockSplits {
  readonly #host: LeaderHost;
  readonly #parts: BlockSplitsParts;
  readonly #running = new Map<OrderCounts, Promise<void>>();

  constructor(host: LeaderHost, parts: BlockSplitsParts) {
    this.#host = host;
    this.#parts = parts;
  }

  /** Starts `split` in the background, for callers that do not wait for its end. */
  start(resident: ResidentKey): void {
    this.split(resident).catch(this.#parts.evaluator.readFailed);
  }

  /** Splits large blocks of the key's sorted set, or joins a split that is under way. */
  split(resident: ResidentKey): Promise<void> {
    const { counts, id } = orderOf(resident);
    if (counts === null) return Promise.resolve();
    const present = this.#running.get(counts);
    if (present !== undefined) return present;
    resident.pinCount++;
    const running = this.#split(resident, counts, id).finally(() => {
      resident.pinCount--;
      this.#running.delete(counts);
      const isHeld = this.#parts.evaluator.view.residents.holds(resident);
      if (counts.hasLargeBlock && orderOf(resident).counts === counts && isHeld) this.start(resident);
    });
    this.#running.set(counts, running);
    return running;
  }

  async #split(resident: ResidentKey, counts: OrderCounts, id: string): Promise<void> {
    const { evaluator, scheduler, past } = this.#parts;
    const data = new TimedRead(this.#host).source(this.#host.data);
    let wasOver = false;
    const isOver = (): boolean => {
      const order = orderOf(resident);
      const isHeld = evaluator.view.residents.holds(resident);
      return (wasOver ||= evaluator.isOver || !isHeld || order.counts !== counts || bareId(order.id) !== bareId(id));
    };
    const { blocks, index } = await scheduler.run(
      betweenEvaluations(() => ({ blocks: counts.beginSplits(), index: evaluator.lastChangeIndex })),
    );
    if (blocks.length === 0) return;
    await past.reached(index);
    const source = { data, slot: this.#host.slotOf(resident.key), isOver };
    for (const { recount, ...range } of blocks)
      if (!isOver()) await readOrderKeys(source, id, range, (orderKeys) => recount.read(orderKeys));
    if (!isOver()) counts.checkSplits();
    await scheduler.run(betweenEvaluations(() => this.#end(resident, counts, isOver())));
  }

  #end(resident: ResidentKey, counts: OrderCounts, isOver: boolean): void {
    const { evaluator } = this.#parts;
    if (isOver || !(resident.value instanceof LargeCollection)) {
      counts.cancelSplits();
      return;
    }
    openCounts(this.#host, resident, resident.value);
    counts.endSplits();
    evaluator.beginInBackground();
    writeCounts(this.#host, evaluator.batch, resident, evaluator.view.timestamp);
    if (!evaluator.view.hasChanged) return;
    // The key must stay in memory until LevelDB has the new nodes.
    resident.changedIndex = evaluator.batch.index;
    evaluator.keepChanges();
  }
}

/** The counts are null unless the key holds a sorted set whose order is stored, and they were opened. */
function orderOf({ value }: ResidentKey): { readonly counts: OrderCounts | null; readonly id: string } {
  const isOrdered = value instanceof LargeCollection && value.storedOrder?.isComplete === true;
  if (!isOrdered || !(value.counts instanceof OrderCounts)) return { counts: null, id: '' };
  return { counts: value.counts, id: value.storedOrder?.id ?? '' };
}

function* betweenEvaluations<T>(step: () => T): Task<T> {
  yield;
  return step();
}
