/**
 * Finds out whether index entries are obsolete, by reading their records.
 *
 * A key whose TTL is refreshed constantly leaves an entry each time, and a point read costs about as much as the write
 * did. So a check remembers the positions that it has read. That is safe only for entries that were in the index when
 * the check was created: if their record changes afterwards, it gets a new entry.
 */
import { isDataDamage } from '../damage.ts';
import { PREFETCH_COUNT } from '../prefetcher.ts';
import { openRecord } from '../records.ts';
import type { Background } from './background.ts';
import { getPosition, POSITION_BYTES } from './bounds.ts';
import { bytesOf, decodeEntry, entryEnd, HEAD_BYTES, isDeletionAt } from './format.ts';
import { type IndexDefinition, NO_ENTRY } from './types.ts';

/** Memory for remembered positions, and what one takes besides its key. */
const REMEMBERED_BYTES_MAX = 8 * 1024 * 1024;
const POSITION_MEMORY_BYTES = 80;

export class EntryCheck {
  /** The point reads so far. */
  readCount = 0;
  readonly #definition: IndexDefinition;
  readonly #background: Pick<Background, 'store' | 'prefetcher' | 'isExact'>;
  /** By the sort key without its position. */
  readonly #positions = new Map<string, number>();
  #rememberedBytes = 0;

  constructor(definition: IndexDefinition, background: Pick<Background, 'store' | 'prefetcher' | 'isExact'>) {
    this.#definition = definition;
    this.#background = background;
  }

  /** If the record of the entry at `start` is cold, prefetches it with those of the next entries. */
  prefetch(view: DataView, start: number, count = PREFETCH_COUNT): Promise<unknown> | null {
    const { prefetcher } = this.#background;
    if (!prefetcher.isActive || !prefetcher.isCold(decodeEntry(this.#definition, view, start).key)) return null;
    const keys: Uint8Array[] = [];
    for (let at = start; at < view.byteLength && keys.length < count; at = entryEnd(view, at))
      keys.push(decodeEntry(this.#definition, view, at).key);
    return prefetcher.fetch(keys);
  }

  isObsolete(view: DataView, at: number): boolean {
    if (isDeletionAt(view, at)) return true;
    if (this.#definition.isByKey) return this.#read(view, at) === NO_ENTRY;
    const bytes = bytesOf(view);
    const name = bytes.toString('latin1', at + HEAD_BYTES + POSITION_BYTES, entryEnd(view, at));
    let position = this.#positions.get(name);
    if (position === undefined) {
      position = this.#read(view, at);
      if (position === undefined) return false;
      this.#remember(name, position);
    }
    return position !== getPosition(bytes, at + HEAD_BYTES);
  }

  /** The present position of an entry's record; undefined if the store cannot tell. */
  #read(view: DataView, at: number): number | undefined {
    if (!this.#background.isExact()) return undefined;
    const { key } = decodeEntry(this.#definition, view, at);
    this.readCount++;
    try {
      const sealed = this.#background.store.getSync(key);
      if (sealed === undefined) return NO_ENTRY;
      if (this.#definition.isByKey) return 0;
      openRecord(key, sealed);
      return this.#definition.positionOf(key, sealed);
    } catch (error) {
      // The record's replica notices the damage when it reads the record.
      if (isDataDamage(error)) return undefined;
      throw error;
    }
  }

  #remember(name: string, position: number): void {
    if (this.#rememberedBytes > REMEMBERED_BYTES_MAX) {
      this.#positions.clear();
      this.#rememberedBytes = 0;
    }
    this.#positions.set(name, position);
    this.#rememberedBytes += name.length + POSITION_MEMORY_BYTES;
  }
}
