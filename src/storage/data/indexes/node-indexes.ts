/**
 * The secondary indexes of a data store (types.ts): derives their entries from changes of records, answers reads, and
 * runs the background work. On the hot path: `prepare` once per batch of records.
 *
 * An index holds nothing that the records do not. So a damaged one is built again, and no replica leaves service.
 */
import type { Pacer } from '../../../base/pacer.ts';
import { pooledCopy } from '../../../base/buffer-piece.ts';
import { compareBytes } from '../../../base/bytes.ts';
import { messageOf } from '../../../base/errors.ts';
import { SLOT_COUNT } from '../../../base/ids.ts';
import type { Logger } from '../../../base/log.ts';
import type { Random, TimerHandle, Timers } from '../../../base/platform.ts';
import { isDataDamage } from '../damage.ts';
import { readEntries } from '../key-value-store.ts';
import { allRecords, isKeyRecord, slotEnd } from '../keys.ts';
import type { RecordChange } from '../types.ts';
import type { Background } from './background.ts';
import { buildStage, isBuilt } from './build.ts';
import { EntryWriter, partRange } from './format.ts';
import { StoredIndex } from './stored-index.ts';
import {
  type IndexDefinition,
  type IndexedSlots,
  type Indexes,
  type IndexPage,
  type IndexQuery,
  NO_ENTRY,
} from './types.ts';
import { Upkeep } from './upkeep.ts';

/** The time from a change to the next round of background work, in ms. */
const ROUND_MS = 1_000;
/** The same while a damaged record keeps an index from being built. */
const RETRY_MS = 10_000;
const ALL_SLOTS: IndexedSlots = { first: 0, last: SLOT_COUNT - 1 };
const NO_BYTES = new Uint8Array(0);

export interface IndexOptions {
  readonly definitions: readonly IndexDefinition[];
  readonly timers: Timers;
  readonly pace?: Pacer;
  /** Lets replicas do their background work at different times. Without it, the work is done when it is due. */
  readonly random?: Random;
  /** The size at which the unsorted entries of an index are sorted. They are kept in memory until then. */
  readonly journalBytesMax: number;
  /** Default: always true. */
  readonly hasSpace?: () => boolean;
}

type Parts = Pick<Background, 'store' | 'prefetcher' | 'writer' | 'cpuPace' | 'sync' | 'isExact'> & {
  readonly log: Logger;
};

interface Kept {
  readonly index: StoredIndex;
  readonly upkeep: Upkeep;
  /** The index is not read until its runs are discarded. */
  isDamaged: boolean;
}

export class NodeIndexes implements Indexes {
  readonly #options: IndexOptions | undefined;
  readonly #log: Logger;
  readonly #background: Background;
  readonly #entries = new EntryWriter();
  /** Empty until `open` has ended. */
  #kept: readonly Kept[] = [];
  #opening: Promise<void> | null = null;
  /** The timer of the next round, or of a pause within a round. */
  #timer: { readonly handle: TimerHandle; readonly end: () => void } | null = null;
  #working: Promise<void> | null = null;
  /** Ends the step of work that began after the last pause. */
  #endStep: (() => number) | undefined;
  #isRoundDue = false;
  #isClosed = false;

  constructor(options: IndexOptions | undefined, { log, ...parts }: Parts) {
    this.#options = options;
    this.#log = log;
    this.#background = {
      ...parts,
      random: options?.random,
      isClosed: () => this.#isClosed,
      pause: async (msMin) => {
        const ms = Math.max(msMin, this.#endStep?.() ?? 0);
        if (ms > 0) await this.#pause(ms);
      },
      hasSpace: options?.hasSpace ?? (() => true),
    };
  }

  /** Call it once the store has a format with indexes. If it had one at the start, no record is written before. */
  open(): Promise<void> {
    this.#opening ??= this.#open();
    return this.#opening;
  }

  async #open(): Promise<void> {
    if (this.#options === undefined) return;
    const kept: Kept[] = [];
    for (const definition of this.#options.definitions) {
      const index = await this.#load(definition, this.#options.journalBytesMax);
      kept.push({ index, upkeep: new Upkeep(index, this.#background), isDamaged: false });
    }
    this.#kept = kept;
    if (this.#unbuilt().length > 0 || kept.some(({ index }) => index.nextId > 0)) this.#workSoon();
  }

  async #load(definition: IndexDefinition, journalBytesMax: number): Promise<StoredIndex> {
    const { store, writer, cpuPace, sync } = this.#background;
    const storage = { store, writer, cpuPace, journalBytesMax, flushed: () => this.#workSoon() };
    const index = new StoredIndex(definition, storage);
    try {
      await index.load();
      // Without progress, all records are indexed again, and the stored entries may be stale (recovery.ts).
      if (index.indexedUpTo.length > 0 || index.nextId === 0) return index;
    } catch (error) {
      if (!isDataDamage(error)) throw error;
      this.#logDamage(definition, error);
    }
    for (const part of ['progress', 'run', 'piece', 'block'] as const) {
      await store.clear(partRange(part, definition.id));
      await sync();
    }
    return new StoredIndex(definition, storage);
  }

  /** Lets the indexes of a store without records be complete at once. No batch may be in progress. */
  async completeIfEmpty(): Promise<void> {
    const { store, writer } = this.#background;
    const unbuilt = this.#unbuilt();
    if (unbuilt.length === 0 || (await readEntries(store, { ...allRecords(), keysOnly: true }, 1)).length > 0) return;
    const batch = store.batch();
    for (const index of unbuilt) {
      index.indexedUpTo = allRecords().end;
      index.saveProgress(batch, index.indexedUpTo);
    }
    await writer.writeAsync(batch);
  }

  /** Derives the entries of changes. Call the result, if there is one, when the changes are in the store. */
  prepare(changes: readonly RecordChange[]): (() => void) | null {
    if (changes.length === 0 || this.#kept.length === 0) return null;
    let added: [StoredIndex, Uint8Array][] | null = null;
    for (const { index, upkeep } of this.#kept) {
      const entries = this.#entriesOf(index, changes);
      if (entries !== null) (added ??= []).push([index, pooledCopy(entries)]);
      // Overwriting a record makes no entry of an index by key obsolete.
      if (entries === null && (index.definition.isByKey || index.runs.length === 0)) continue;
      upkeep.changed(changes.length);
      this.#workSoon();
    }
    const prepared = added;
    if (prepared === null) return null;
    return () => {
      for (const [index, entries] of prepared) index.add(entries);
    };
  }

  get isOpen(): boolean {
    return this.#kept.length > 0;
  }

  /** Writes the entries that are only in memory. */
  async save(): Promise<void> {
    for (const { index } of this.#kept) await index.save();
  }

  /** Null if there are none. The result is valid until the next call. */
  #entriesOf({ definition, recentPositions }: StoredIndex, changes: readonly RecordChange[]): Uint8Array | null {
    const entries = this.#entries;
    for (const change of changes) {
      const { key, sealed, replaces } = change;
      if (sealed === null && change.wasAbsent === true) continue;
      let position = NO_ENTRY;
      if (definition.isByKey) {
        const isOverwrite = sealed !== null && replaces !== 0 && change.isReplacedUnknown !== true;
        if (!isOverwrite) position = definition.positionOf(key, sealed ?? NO_BYTES);
      } else if (sealed !== null) {
        position = definition.positionOf(key, sealed);
        if (position !== NO_ENTRY) recentPositions.remember(change.timestamp, position);
      } else if (isKeyRecord(key)) {
        // `replaces` is exact only for these records.
        position = recentPositions.take(replaces);
      }
      if (position !== NO_ENTRY) entries.add(definition, change, position);
    }
    return entries.length === 0 ? null : entries.take();
  }

  /** Ranges of records were emptied. */
  cleared(): void {
    for (const { upkeep } of this.#kept) upkeep.changed(Number.POSITIVE_INFINITY);
    this.#workSoon();
  }

  isComplete(definition: IndexDefinition, slots: IndexedSlots): boolean {
    return this.#completeOne(definition, slots) !== undefined;
  }

  prefetch(definition: IndexDefinition, query: IndexQuery): Promise<unknown> | null {
    const { prefetcher } = this.#background;
    return prefetcher.isActive ? this.#use(definition, query, (index) => index.prefetch(query, prefetcher)) : null;
  }

  read(definition: IndexDefinition, query: IndexQuery): IndexPage | null {
    return this.#use(definition, query, (index) => {
      const { cancelledCount } = index;
      const page = index.read(query);
      if (index.cancelledCount > cancelledCount) this.#workSoon();
      return page;
    });
  }

  /** Null if the index is not complete, or turns out to be damaged. */
  #use<T>(definition: IndexDefinition, { slots = ALL_SLOTS }: IndexQuery, use: (index: StoredIndex) => T): T | null {
    const kept = this.#completeOne(definition, slots);
    if (kept === undefined) return null;
    try {
      return use(kept.index);
    } catch (error) {
      this.#damaged(kept, error);
      return null;
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.handle.cancel();
    this.#timer?.end();
    await this.#opening;
    await this.#working;
  }

  /** Resolves when the journals that are being written are in the store. */
  async settled(): Promise<void> {
    for (const { index } of this.#kept) await index.settled();
  }

  #completeOne(definition: IndexDefinition, { last }: IndexedSlots): Kept | undefined {
    const kept = this.#kept.find(({ index }) => index.definition === definition);
    const isComplete = kept?.isDamaged === false && compareBytes(kept.index.indexedUpTo, slotEnd(last)) >= 0;
    return isComplete && !this.#isClosed ? kept : undefined;
  }

  #unbuilt(): readonly StoredIndex[] {
    return this.#kept.map(({ index }) => index).filter((index) => !isBuilt(index));
  }

  // -------------------------------------------------------------------------------------------------------------
  // Background work

  #workSoon(): void {
    this.#isRoundDue = true;
    if (this.#working !== null || this.#isClosed || this.#kept.length === 0) return;
    this.#working = this.#work().catch((error: unknown) => this.#background.writer.fail('indexing failed', error));
  }

  async #work(): Promise<void> {
    for (let pauseMs = ROUND_MS; this.#isRoundDue;) {
      await this.#pause(pauseMs);
      if (this.#isClosed) break;
      this.#isRoundDue = false;
      for (const kept of this.#kept) await this.#keepUp(kept);
      pauseMs = await this.#build();
    }
    this.#working = null;
  }

  async #keepUp(kept: Kept): Promise<void> {
    try {
      if (!kept.isDamaged && (await kept.upkeep.round())) this.#isRoundDue = true;
    } catch (error) {
      this.#damaged(kept, error);
    }
    if (!kept.isDamaged || this.#isClosed) return;
    await kept.upkeep.discard();
    kept.index.indexedUpTo = NO_BYTES;
    kept.isDamaged = false;
  }

  /** Returns the pause before the next round. */
  async #build(): Promise<number> {
    const unbuilt = this.#unbuilt();
    const { hasSpace } = this.#background;
    if (unbuilt.length > 0) this.#isRoundDue = true;
    if (unbuilt.length === 0 || this.#isClosed || !hasSpace()) return ROUND_MS;
    try {
      await buildStage(unbuilt, this.#background, (records) => {
        for (const index of unbuilt) index.add(this.#entriesOf(index, records) ?? NO_BYTES);
      });
    } catch (error) {
      if (!isDataDamage(error)) throw error;
      this.#log.warn('indexing waits until a damaged record is replaced', { error: messageOf(error) });
      return RETRY_MS;
    }
    if (this.#unbuilt().length === 0) this.#log.info('the stored records are indexed');
    return 0;
  }

  #damaged(kept: Kept, error: unknown): void {
    if (!isDataDamage(error)) throw error;
    this.#logDamage(kept.index.definition, error);
    kept.isDamaged = true;
    this.#workSoon();
  }

  #logDamage({ id }: IndexDefinition, error: unknown): void {
    this.#log.warn('an index is damaged, and is built again', { index: id, error: messageOf(error) });
  }

  async #pause(ms: number): Promise<void> {
    const timers = this.#options?.timers;
    if (this.#isClosed || timers === undefined) return;
    await new Promise<void>((end) => {
      this.#timer = { handle: timers.after(ms, end), end };
    });
    this.#endStep = this.#options?.pace?.beginStep();
  }
}
