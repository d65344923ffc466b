/**
 * Messages of entries that this replica proposed and had not committed when its leadership ended: events of keys that
 * have expired. They are sent once the entry has committed; never if another entry replaces it.
 */
import type { LogIndex, Term } from '../../base/ids.ts';
import type { Announcement } from '../../commands/framework/publication.ts';

interface EntryAnnouncements {
  readonly index: LogIndex;
  readonly term: Term;
  readonly announcements: readonly Announcement[];
}

export class AnnouncementsOfEntries {
  readonly #publish: (announcements: readonly Announcement[]) => void;
  /** In the order of the log. An entry of an earlier term of this leader may have the index of a later one. */
  #waiting: EntryAnnouncements[] = [];

  constructor(publish: (announcements: readonly Announcement[]) => void) {
    this.#publish = publish;
  }

  add(one: EntryAnnouncements): void {
    this.#waiting.push(one);
  }

  /** Must be called for each committed entry, in order; those that a snapshot has replaced may be missing. */
  committed({ index, term }: { readonly index: LogIndex; readonly term: Term }): void {
    if (this.#waiting.length === 0) return;
    const due = this.#waiting.filter((one) => one.index <= index);
    if (due.length === 0) return;
    this.#waiting = this.#waiting.filter((one) => one.index > index);
    for (const one of due) if (one.index === index && one.term === term) this.#publish(one.announcements);
  }
}
