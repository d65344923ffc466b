/**
 * The keys of a node that begin with a prefix, in the order of their records, as the index of names has them.
 *
 * Problem. Cursors of SCAN follow the order of records, which is by slot, but the index is ordered by name. So each
 * page needs all names with the prefix.
 *
 * Idea. A prefix with at least one key for each slot needs no index, because a walk over the slots finds a key with
 * each seek. The names of any other prefix are read at once and sorted. The list is kept for further pages and for the
 * other partitions, and each use adds the names that the index has received since.
 *
 * Invariant: a list has every such key that is stored, and perhaps keys that are not.
 */
import { SLOT_COUNT, type Timestamp } from '../../base/ids.ts';
import { latin1Of } from '../../base/latin1.ts';
import { boundsOfPrefix } from '../../storage/data/indexes/bounds.ts';
import { type Indexes, type IndexQuery, PREFETCHES_MAX } from '../../storage/data/indexes/types.ts';
import type { Namespace } from '../../values/value.ts';
import { NAME_LISTS_BYTES_MAX, NAME_LISTS_MAX } from '../limits.ts';
import { NAME_INDEX } from './index-table.ts';

export const LISTED_NAMES_MAX = SLOT_COUNT;
/** Entries of deleted and flushed keys are visited too, until a merge drops them. This limits the reads of a list. */
const READS_MAX = 16;
/** A prefix with too many names is tried again after this many pages. */
const PAGES_UNTIL_RETRY = 256;
/** A list is read again when it may hold more deleted keys than this share, or than DELETED_MIN if that is more. */
const DELETED_SHARE = 1 / 8;
const DELETED_MIN = 8;
/** Memory of a name, without its characters. */
const NAME_BYTES = 40;

export interface NameQuery {
  readonly namespace: Namespace;
  readonly prefix: string;
  /** Keys that were created at or before this timestamp are omitted. */
  readonly flushedAt: Timestamp;
}

type List =
  | {
      readonly kind: 'listed';
      /** Record keys, one character per byte. */
      readonly names: readonly string[];
      readonly bytes: number;
      readonly revision: number;
      readonly deletedCount: number;
    }
  | { readonly kind: 'tooMany'; readonly bytes: number; readonly pagesLeft: number };

const TOO_MANY: List = { kind: 'tooMany', bytes: 0, pagesLeft: PAGES_UNTIL_RETRY };

export class IndexedNames {
  readonly #indexes: Indexes;
  /** The one that was used last comes last. */
  readonly #lists = new Map<string, List>();
  #bytes = 0;

  constructor(indexes: Indexes) {
    this.#indexes = indexes;
  }

  /**
   * Sorted record keys, one character per byte. Null if there are too many, or if the index is not complete. It yields
   * the prefetches to wait for.
   */
  *of({ namespace, prefix, flushedAt }: NameQuery): Generator<Promise<unknown>, readonly string[] | null, undefined> {
    const name = `${namespace} ${flushedAt} ${prefix}`;
    const query = { ...boundsOfPrefix(namespace, prefix), deadUpTo: flushedAt, visitsMax: LISTED_NAMES_MAX + 1 };
    let list = this.#takeUpdated(name, query);
    for (let round = 0; list === null && round < PREFETCHES_MAX; round++) {
      const fetching = this.#indexes.prefetch(NAME_INDEX, query);
      if (fetching === null) break;
      yield fetching;
      // The scan of another partition may have read the list meanwhile.
      list = this.#takeUpdated(name, query);
    }
    list ??= this.#read(query);
    if (list === null) return null;
    this.#lists.set(name, list);
    this.#bytes += name.length + list.bytes;
    for (const oldest of this.#lists.keys()) {
      if (this.#lists.size <= NAME_LISTS_MAX && this.#bytes <= NAME_LISTS_BYTES_MAX) break;
      this.#take(oldest);
    }
    return list.kind === 'listed' ? list.names : null;
  }

  #take(name: string): List | undefined {
    const list = this.#lists.get(name);
    this.#lists.delete(name);
    if (list !== undefined) this.#bytes -= name.length + list.bytes;
    return list;
  }

  /** Null if the list must be read. */
  #takeUpdated(name: string, query: IndexQuery): List | null {
    const list = this.#take(name);
    if (list === undefined) return null;
    if (list.kind === 'tooMany') return list.pagesLeft > 0 ? { ...list, pagesLeft: list.pagesLeft - 1 } : null;
    const page = this.#indexes.read(NAME_INDEX, { ...query, since: list.revision });
    if (page === null || page.next !== null) return null;
    const { entries, revision } = page;
    const deletedCount = list.deletedCount + page.deletionCount;
    if (deletedCount > Math.max(DELETED_MIN, DELETED_SHARE * list.names.length)) return null;
    if (entries.length === 0) return { ...list, revision, deletedCount };
    const names = list.names.concat(entries.map(({ key }) => latin1Of(key)));
    return isTooMany(names) ? null : listOf(names, { revision, deletedCount });
  }

  #read(query: IndexQuery): List | null {
    let names: readonly string[] = [];
    let { start } = query;
    for (let readCount = 0; readCount < READS_MAX; readCount++) {
      const page = this.#indexes.read(NAME_INDEX, { ...query, start });
      if (page === null) return null;
      if (names.length + page.entries.length > LISTED_NAMES_MAX) break;
      names = names.concat(page.entries.map(({ key }) => latin1Of(key)));
      if (isTooMany(names)) break;
      if (page.next === null) return listOf(names, { revision: page.revision, deletedCount: 0 });
      start = page.next;
    }
    return TOO_MANY;
  }
}

function listOf(
  unsorted: readonly string[],
  state: { readonly revision: number; readonly deletedCount: number },
): List {
  const names = unsorted.toSorted().filter((name, at, all) => at === 0 || name !== all[at - 1]);
  return { kind: 'listed', names, bytes: bytesOf(names), ...state };
}

function isTooMany(names: readonly string[]): boolean {
  return names.length > LISTED_NAMES_MAX || bytesOf(names) > NAME_LISTS_BYTES_MAX / 2;
}

function bytesOf(names: readonly string[]): number {
  return names.reduce((sum, name) => sum + NAME_BYTES + name.length, 0);
}
