/**
 * Records which client has changed a key, for CLIENT TRACKING NOLOOP. Authors are kept from evaluation to commit, and
 * only while the partition's changes have a listener. A key has no author if several clients change it in one log
 * entry, or if something other than a request does.
 */
import type { LogIndex } from '../../base/ids.ts';
import type { Job } from '../evaluate/job.ts';

/** The number of the client that has changed each key; 0 if no client has, or more than one. */
export type Authors = ReadonlyMap<string, number>;

const CLIENTS_PER_NODE = 2 ** 32;

/** The cluster-wide number of a client. `sessionOrder`: that of its requests. */
export function authorNumber(node: number, sessionOrder: number): number {
  return node * CLIENTS_PER_NODE + (sessionOrder % CLIENTS_PER_NODE);
}

/** 0 if no client's session has sent the job. */
export function authorOf(job: Job): number {
  return job.isStep || job.sessionOrder % CLIENTS_PER_NODE === 0 ? 0 : authorNumber(job.node, job.sessionOrder);
}

export class ChangeAuthors {
  readonly #entries = new Map<LogIndex, Map<string, number>>();
  /** The first entry of which every change was noted. */
  #first: LogIndex = 0;

  /** Starts recording, because the changes now have a listener. */
  begin(first: LogIndex): void {
    this.#entries.clear();
    this.#first = first;
  }

  note(index: LogIndex, keys: Iterable<string>, author: number): void {
    if (index < this.#first) return;
    let authors = this.#entries.get(index);
    if (authors === undefined) {
      authors = new Map();
      this.#entries.set(index, authors);
    }
    for (const key of keys) authors.set(key, (authors.get(key) ?? author) === author ? author : 0);
  }

  /** Removes and returns the authors of the entry that commits. */
  take(index: LogIndex): Authors | null {
    const authors = this.#entries.get(index) ?? null;
    this.#entries.delete(index);
    return authors;
  }
}
