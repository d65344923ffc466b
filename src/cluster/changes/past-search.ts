/**
 * Searches the history of all partitions for changes that the log in memory (change-log.ts) does not have. A search
 * reads all matching keys that have changed, so it collects many changes at once, and the watcher's next requests are
 * answered from its result. Requests do not wait for the end of a long search: it continues in the background, and a
 * repeated request joins it.
 *
 * A leader reads the versions of a key newest first, and refuses if they are too many. The search then covers a shorter
 * time. After a search that had to end early, the next one covers at most twice as much time, so that the work of
 * catching up is in proportion to the changes.
 *
 * Bounds: the oldest CHANGES_MAX changes per search; SEARCHES_MAX searches, of which one runs at a time; about
 * KEPT_CHANGES_MAX changes in their results.
 */
import { rethrowIfBug } from '../../base/assert.ts';
import type { GroupId, Timestamp } from '../../base/ids.ts';
import { slotOfKey, slotOfPrefix } from '../../base/slots.ts';
import { type ChangesPage, type KeyFilter, TOO_MANY_VERSIONS } from '../../partition/records/past/past-changes.ts';
import { fail, tryAgain } from '../../resp/errors.ts';
import { ErrorReply, ReplyError } from '../../resp/reply.ts';
import type { KeyChange } from '../api.ts';
import type { GroupCalls } from '../requests/group-calls.ts';
import type { LiveTopology } from '../topology.ts';
import { inOrder } from './change-log.ts';

const tooManyChangesAt = (at: number): ErrorReply =>
  new ErrorReply(
    `HISTORYGONE the transaction at ${at} has changed too many keys; read them again, and resume from there`,
  );

const CHANGES_MAX = 20_000;
/** Changes that are put in order at once: some milliseconds of work. */
const ADDED_MAX = 4_000;
/** Changes of one transaction stay together, up to this number. */
const TRANSACTION_CHANGES_MAX = 200_000;
/** After a split or merge, all watchers of a node may search at once. */
export const SEARCHES_MAX = 1_000;
const KEPT_CHANGES_MAX = 8 * CHANGES_MAX;

export interface PastSearchHost {
  readonly topology: Pick<LiveTopology, 'groups' | 'groupOfSlot'>;
  readonly calls: Pick<GroupCalls, 'changes'>;
}

export interface Searched {
  readonly database: number;
  readonly filter: KeyFilter;
  readonly after: Timestamp;
  /** Nothing more can be committed up to here. */
  readonly upTo: Timestamp;
}

/** All changes after `after` and up to `upTo`, in order. */
export interface Found {
  readonly after: Timestamp;
  readonly upTo: Timestamp;
  readonly changes: readonly KeyChange[];
  /** True if it ends before the time that was asked for. */
  readonly isShortened: boolean;
}

interface Search {
  readonly name: string;
  readonly after: Timestamp;
  /** Null while it runs. */
  found: Found | null;
  readonly done: Promise<Found>;
}

export class PastSearch {
  readonly #host: PastSearchHost;
  /** The most recently used search comes last. */
  readonly #searches = new Set<Search>();
  #last: Promise<unknown> = Promise.resolve();

  constructor(host: PastSearchHost) {
    this.#host = host;
  }

  /** Joins the search that has the changes after `searched.after`, or begins one. Rejects with ReplyError. */
  async find(searched: Searched): Promise<Found> {
    const { after } = searched;
    const name = nameOf(searched);
    const isFitting = (search: Search): boolean =>
      search.name === name && (search.found === null ? search.after === after : has(search.found, after));
    const search = this.#searches.values().find(isFitting) ?? this.#begin(name, searched);
    this.#searches.delete(search);
    this.#searches.add(search);
    return search.done;
  }

  /** The changes after this timestamp that an earlier search has found; null if none has. */
  found(wanted: Pick<Searched, 'database' | 'filter'>, after: Timestamp): Found | null {
    const name = nameOf(wanted);
    const isFitting = ({ name: other, found }: Search): boolean =>
      other === name && found !== null && has(found, after);
    return this.#searches.values().find(isFitting)?.found ?? null;
  }

  #begin(name: string, searched: Searched): Search {
    const before = this.found(searched, searched.after - 1);
    this.#makeRoom(0);
    if (this.#searches.size === SEARCHES_MAX) fail(tryAgain('too many watchers are searching the history'));
    const isBusy = before?.isShortened === true && before.changes.length > 0;
    const spanMax = isBusy ? 2 * (before.upTo - before.after) : Number.POSITIVE_INFINITY;
    // While this search was queued, another may have found the same changes.
    const done = this.#last.then(() => this.found(searched, searched.after) ?? this.#search(searched, spanMax));
    const search: Search = { name, after: searched.after, found: null, done };
    this.#last = done.then(
      (found) => {
        this.#makeRoom(found.changes.length);
        search.found = found;
      },
      (error: unknown) => {
        // The caller gets the error through `done`.
        this.#searches.delete(search);
        rethrowIfBug(error);
      },
    );
    return search;
  }

  /** Forgets the least recently used results. A queued search must stay, or a retry would queue it again. */
  #makeRoom(addedCount: number): void {
    let count = this.#searches.values().reduce((sum, { found }) => sum + (found?.changes.length ?? 0), addedCount);
    for (const search of this.#searches) {
      if (count <= KEPT_CHANGES_MAX && this.#searches.size < SEARCHES_MAX) return;
      if (search.found === null) continue;
      count -= search.found.changes.length;
      this.#searches.delete(search);
    }
  }

  clear(): void {
    this.#searches.clear();
  }

  async #search(searched: Searched, spanMax: number): Promise<Found> {
    const { database, filter, after } = searched;
    const { groups } = this.#host.topology;
    const oldest = new OldestChanges(Math.min(searched.upTo, after + spanMax));
    const read = async (group: GroupId): Promise<void> => {
      for (let start: Uint8Array = new Uint8Array(0); ;) {
        const { upTo } = oldest;
        const page = await this.#host.calls.changes(group, { database, filter, after, upTo, start }).catch(noPage);
        if (page === null) {
          oldest.upTo = Math.min(oldest.upTo, after + Math.ceil((upTo - after) / 2));
          continue;
        }
        oldest.add(page, database);
        if (page.next.length === 0) return;
        start = page.next;
      }
    };
    const slot = filter.isPrefix ? slotOfPrefix(filter.text) : slotOfKey(filter.text);
    await Promise.all((slot === null ? groups : [this.#host.topology.groupOfSlot(slot)]).map(read));
    if (groups !== this.#host.topology.groups) return this.#search(searched, spanMax);
    oldest.trim();
    const isShortened = oldest.upTo < searched.upTo;
    // What a transaction writes after a flush has the next revision, and must stay with it.
    const last = oldest.changes.at(-1);
    if (isShortened && last?.kind === 'flushed' && last.timestamp === oldest.upTo && oldest.upTo - 1 > after) {
      oldest.upTo--;
      oldest.trim();
    }
    return { after, upTo: oldest.upTo, changes: oldest.changes, isShortened };
  }
}

function noPage(error: unknown): null {
  if (error instanceof ReplyError && error.reply.text === TOO_MANY_VERSIONS.text) return null;
  throw error;
}

function nameOf({ database, filter }: Pick<Searched, 'database' | 'filter'>): string {
  return `${database} ${String(filter.isPrefix)} ${filter.text}`;
}

function has(found: Found, after: Timestamp): boolean {
  return found.after <= after && after < found.upTo;
}

/** The oldest changes so far. What is dropped lowers `upTo`, so later pages are shorter. */
class OldestChanges {
  upTo: Timestamp;
  changes: readonly KeyChange[] = [];
  #added: KeyChange[] = [];

  constructor(upTo: Timestamp) {
    this.upTo = upTo;
  }

  add({ changes, flushes }: ChangesPage, database: number): void {
    for (const { key, timestamp, type } of changes) {
      this.#added.push(
        type === 0 ? { kind: 'deleted', database, key, timestamp } : { kind: 'set', database, key, type, timestamp },
      );
    }
    for (const timestamp of flushes) this.#added.push({ kind: 'flushed', database, timestamp });
    if (this.#added.length >= ADDED_MAX) this.trim();
  }

  trim(): void {
    const all = inOrder([...this.changes, ...this.#added]).filter(({ timestamp }) => timestamp <= this.upTo);
    this.#added = [];
    const last = all[CHANGES_MAX - 1];
    if (last === undefined || all.length === CHANGES_MAX) {
      this.changes = all;
      return;
    }
    this.upTo = last.timestamp;
    this.changes = all.filter(({ timestamp }) => timestamp <= last.timestamp);
    if (this.changes.length > TRANSACTION_CHANGES_MAX) throw new ReplyError(tooManyChangesAt(last.timestamp));
  }
}
