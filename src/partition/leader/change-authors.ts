/**
 * Which client has changed a key, for CLIENT TRACKING NOLOOP. Kept only while somebody listens to the changes of the partition, from their
 * evaluation to their commit. If several clients change a key in one log entry, or something besides a request does, nobody is its author.
 */
import type { LogIndex } from '../../base/ids.ts';
import type { Job } from '../evaluate/job.ts';
import { isStep } from './job-refusals.ts';

/** By key; 0 = nobody, or several. */
export type Authors = ReadonlyMap<string, number>;

const CLIENTS_PER_NODE = 2 ** 32;

/** The number of a client among those of all nodes. `strand`: that of its requests. */
export function authorNumber(node: number, sessionOrder: number): number {
  return node * CLIENTS_PER_NODE + (sessionOrder % CLIENTS_PER_NODE);
}

/** 0 if no client's session has sent the job. */
export function authorOf(job: Job): number {
  return isStep(job) || job.sessionOrder % CLIENTS_PER_NODE === 0 ? 0 : authorNumber(job.node, job.sessionOrder);
}

export class ChangeAuthors {
  readonly #entries = new Map<LogIndex, Map<string, number>>();
  /** The first entry of which every change was noted. */
  #first: LogIndex = 0;

  /** Somebody begins to listen. */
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

  /** Those of the entry that commits. */
  take(index: LogIndex): Authors | null {
    const authors = this.#entries.get(index) ?? null;
    this.#entries.delete(index);
    return authors;
  }
}
