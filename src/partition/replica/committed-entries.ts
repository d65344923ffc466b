/**
 * Hands each committed entry of a replica to those who wait for it or listen for changes, and to the applier.
 *
 * A leader answers as soon as a majority has synced an entry, even if its own disk has not. The applier must wait for
 * that disk: after a crash, LevelDB would otherwise be ahead of the log.
 */
import { mustExist } from '../../base/assert.ts';
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import type { RaftCore } from '../../raft/core.ts';
import { type Entry, ENTRY_TYPES } from '../../raft/types.ts';
import type { Authors } from '../leader/change-authors.ts';
import type { LeaderState } from '../leader/leader-state.ts';
import { CommittedChanges } from '../records/changes/committed-changes.ts';
import { isLastOfTerm } from '../records/entry-format.ts';
import type { Applier } from './applier.ts';
import type { AnnouncementsOfEntries } from './entry-announcements.ts';
import { MissedChanges } from './missed-changes.ts';

export class CommittedEntries {
  readonly announcements: AnnouncementsOfEntries;
  /** Index of the last entry that was handed to requests and listeners. A snapshot moves it, too. */
  handedIndex: LogIndex;
  /** The same for the applier. It is never above `handedIndex`. */
  enqueuedIndex: LogIndex;
  /** Gets each entry that commits, before its requests are answered; null if nobody listens. */
  onCommit: ((entry: Entry, authors: Authors | null) => void) | null = null;
  readonly #core: RaftCore;
  readonly #applier: Applier;

  constructor(core: RaftCore, applier: Applier, announcements: AnnouncementsOfEntries) {
    this.#core = core;
    this.#applier = applier;
    this.announcements = announcements;
    this.handedIndex = applier.index;
    this.enqueuedIndex = applier.index;
  }

  /** The entry is committed, and durable on this node. */
  take(entry: Entry, leaderState: LeaderState | null): void {
    // A new leader serves once its first entry is applied, and a new group begins with the last one of a term.
    // A change of membership waits until the previous one is applied.
    if (entry.data.length === 0 || entry.type === ENTRY_TYPES.confChange || isLastOfTerm(entry.data))
      this.#applier.prioritizeUpTo(entry.index);
    this.#applier.enqueue(entry);
    this.enqueuedIndex = entry.index;
    if (entry.index > this.handedIndex) this.#hand(entry, leaderState);
  }

  /** Hands out the entries that the followers have committed without this leader's disk. */
  takeUnsynced(leaderState: LeaderState): void {
    while (this.handedIndex < this.#core.commitIndex)
      this.#hand(mustExist(this.#core.entry(this.handedIndex + 1), 'unapplied entries are in memory'), leaderState);
  }

  #hand(entry: Entry, leaderState: LeaderState | null): void {
    if (this.onCommit !== null) this.onCommit(entry, leaderState?.authors.take(entry.index) ?? null);
    this.announcements.committed(entry);
    leaderState?.answers.committed(entry.index);
    this.handedIndex = entry.index;
  }

  /** The entries up to `last` that LevelDB does not hold yet. */
  *unapplied(last: LogIndex): Generator<Entry, void, undefined> {
    for (let index = this.#applier.index + 1; index <= last; index++)
      yield mustExist(this.#core.entry(index), 'unapplied entries are in memory');
  }

  /** Size of the entries in the log that LevelDB does not hold yet, committed or not. */
  get unappliedBytes(): number {
    let bytes = this.#applier.pendingBytes;
    for (let index = this.enqueuedIndex + 1; index <= this.#core.lastIndex; index++)
      bytes += this.#core.entry(index)?.data.length ?? 0;
    return bytes;
  }

  /** Reads the changes of the entries that `onCommit` gets from now on. */
  nextChanges(leaderState: LeaderState | null): CommittedChanges {
    // The open batch may hold changes whose authors were not noted.
    leaderState?.authors.begin(this.#core.lastIndex + (leaderState.batch.isEmpty ? 1 : 2));
    const changes = new CommittedChanges(this.#applier.state);
    for (const { type, data } of this.unapplied(this.handedIndex)) if (type === ENTRY_TYPES.normal) changes.pass(data);
    return changes;
  }

  /** The changes after a timestamp that `onCommit` has missed; null if the log in memory does not contain them all. */
  missedChanges(after: Timestamp): MissedChanges | null {
    return MissedChanges.after({ core: this.#core, applier: this.#applier, handedIndex: this.handedIndex }, after);
  }
}
