/**
 * Keeps the answers of log entries that were dropped from memory while their requests may still be repeated.
 * Otherwise a log that takes large values would hold a copy of all that was written during the request window.
 *
 * The entries stay on the disk until their answers are old, because the node may restart.
 */
import type { LogIndex, Term } from '../../base/ids.ts';
import { ENTRY_TYPES, type Entry } from '../../raft/types.ts';
import { UNCOUNTED_ENTRY_BYTES } from '../limits.ts';
import { answersOf, withAnswersOnly } from '../records/entry-format.ts';

/** Entries that were dropped together. */
interface Run {
  readonly last: { readonly index: LogIndex; readonly term: Term };
  /** None was appended after this monotonic time, in ms. */
  readonly appendedMs: number;
  readonly answersOnly: readonly Uint8Array[];
  readonly bytes: number;
  readonly shortBytes: number;
}

export class ShedEntries {
  readonly #runs: Run[] = [];
  #bytes = 0;
  #shortBytes = 0;

  get isEmpty(): boolean {
    return this.#runs.length === 0;
  }

  /** Size of the complete entries, which a restart would read. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The same without long entries. */
  get shortBytes(): number {
    return this.#shortBytes;
  }

  /** The data of entries with the same answers, and without changes. */
  get answersOnly(): readonly Uint8Array[] {
    return this.#runs.flatMap(({ answersOnly }) => answersOnly);
  }

  add(entries: readonly Entry[], appendedMs: number): void {
    const last = entries.at(-1);
    if (last === undefined) return;
    const answersOnly = entries
      .filter(({ type, data }) => type === ENTRY_TYPES.normal && data.length > 0 && answersOf(data).count > 0)
      .map(({ data }) => withAnswersOnly(data));
    const bytes = sizeOf(entries);
    const shortBytes = sizeOf(entries.filter(({ data }) => data.length < UNCOUNTED_ENTRY_BYTES));
    this.#runs.push({ last: { index: last.index, term: last.term }, appendedMs, answersOnly, bytes, shortBytes });
    this.#bytes += bytes;
    this.#shortBytes += shortBytes;
  }

  /**
   * Forgets the entries that were appended before this monotonic time. Returns the last of them; null if there is none.
   */
  forgetBefore(ms: number): Run['last'] | null {
    let last: Run['last'] | null = null;
    for (let [run] = this.#runs; run !== undefined && run.appendedMs < ms; [run] = this.#runs) {
      this.#runs.shift();
      this.#bytes -= run.bytes;
      this.#shortBytes -= run.shortBytes;
      ({ last } = run);
    }
    return last;
  }
}

function sizeOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { data }) => sum + data.length, 0);
}
