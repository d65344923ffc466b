/**
 * The changes of the last entries, for a node that has missed some because a link or a leader was lost. The log keeps
 * the last entries in memory for followers that return, so most losses cost no search through the history.
 *
 * After a failure, all nodes ask for those of all partitions at the same time, and there may be tens of thousands of
 * entries. So they are read in small pieces: a leader that is stalled by this would lose its leadership, and all would
 * ask again.
 */
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import type { RaftCore } from '../../raft/core.ts';
import { ENTRY_TYPES } from '../../raft/types.ts';
import { CommittedChanges, type KeyChange } from '../records/changes/committed-changes.ts';
import { decodeHeader } from '../records/entry-format.ts';
import type { Applier } from './applier.ts';

/** A piece ends after this many entries or changes: about a millisecond of work. */
const PIECE_MAX = 200;

export interface MissedChangesHost {
  readonly core: Pick<RaftCore, 'entry'>;
  readonly applier: Pick<Applier, 'state'>;
  /** Index of the last entry to be read. */
  readonly handedIndex: LogIndex;
}

export class MissedChanges {
  readonly #core: MissedChangesHost['core'];
  readonly #after: Timestamp;
  readonly #reader: CommittedChanges;
  readonly #last: LogIndex;
  #next: LogIndex;

  private constructor({ core, applier, handedIndex }: MissedChangesHost, after: Timestamp, first: LogIndex) {
    this.#core = core;
    this.#after = after;
    this.#reader = new CommittedChanges(applier.state);
    this.#last = handedIndex;
    this.#next = first;
  }

  /** Null if the entries are not all in memory, or cannot be read without earlier ones. */
  static after(host: MissedChangesHost, after: Timestamp): MissedChanges | null {
    const { flushedAt, databases } = host.applier.state;
    // The state is the one after these entries: without flushes and swaps, it was the same before them.
    if (Math.max(...flushedAt, ...databases.namedAt) > after) return null;
    const first = firstAfter(host, after);
    return first === null ? null : new MissedChanges(host, after, first);
  }

  get isAtEnd(): boolean {
    return this.#next > this.#last;
  }

  /** The next changes; null if they are not in memory any more, or if an entry has more than `bytesMax` of them. */
  next(bytesMax: number): readonly KeyChange[] | null {
    const missed: KeyChange[] = [];
    for (let entries = 0; !this.isAtEnd && entries < PIECE_MAX && missed.length < PIECE_MAX; entries++) {
      const entry = this.#core.entry(this.#next++);
      const changes = entry?.type === ENTRY_TYPES.normal ? this.#reader.take(entry.data, bytesMax) : [];
      if (entry === undefined || changes === null) return null;
      for (const change of changes) if (change.timestamp > this.#after) missed.push(change);
    }
    return missed;
  }
}

/** The first entry that may hold a later change; null if it is not certain that it is in memory. */
function firstAfter(host: MissedChangesHost, after: Timestamp): LogIndex | null {
  // No entry has a greater timestamp than a later one, and those that are not in memory come first.
  let [before, first] = [0, host.handedIndex + 1];
  while (first - before > 1) {
    const middle = Math.floor((before + first) / 2);
    if ((timestampAt(host, middle) ?? 0) > after) first = middle;
    else before = middle;
  }
  return before === 0 || timestampAt(host, before) !== null ? first : null;
}

/** The timestamp of the entry, or of the next that has one; null if it is not in memory. */
function timestampAt({ core, handedIndex }: MissedChangesHost, from: LogIndex): Timestamp | null {
  for (let index = from; index <= handedIndex; index++) {
    const entry = core.entry(index);
    if (entry === undefined) return null;
    if (entry.type === ENTRY_TYPES.normal && entry.data.length > 0) return decodeHeader(entry.data).lastTimestamp;
  }
  return Number.POSITIVE_INFINITY;
}
