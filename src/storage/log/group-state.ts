/**
 * The log's state of one group, without the bytes of its entries; it changes only here. The writer and the replay at
 * the start use the same transitions, so the writer refuses everything that the replay could not accept.
 *
 * A transition that is not allowed changes nothing and returns the reason; null means success. For the writer a refusal
 * is a bug of Kahuna (assertion); for the replay it is damage.
 */
import { copyBytes } from '../../base/bytes.ts';
import { FORGOTTEN, type LogIndex, type Term } from '../../base/ids.ts';
import type { GroupSummary } from './records.ts';
import type { LogCheckpoint, LogHardState } from './types.ts';

const NO_BYTES = new Uint8Array(0);

export type Refusal = string | null;

export class GroupState {
  /** The term never decreases. A vote in a term never changes; FORGOTTEN does not count as a vote. */
  hardState: LogHardState = { term: 0, vote: 0, commit: 0 };
  /** compacted ≤ checkpoint ≤ last. A new group has no checkpoint, and all three are 0. */
  checkpoint: LogCheckpoint = { index: 0, term: 0, state: NO_BYTES };
  /** The last compacted entry; never decreases except by a reset. */
  compacted: { readonly index: LogIndex; readonly term: Term } = { index: 0, term: 0 };
  /** The last entry; `compacted.index` if there are none. */
  lastIndex: LogIndex = 0;
  /**
   * The segments of the live entries: those from `spanFirst[i]` up to the next span's first (or up to the last entry)
   * are in segment `spanSegment[i]`. Both arrays ascend. Entries before the first span were in segments that are freed.
   */
  readonly #spanFirst: LogIndex[] = [];
  readonly #spanSegment: number[] = [];

  /** Oldest segment that holds a live entry of this group; Infinity if none does. */
  get oldestSegment(): number {
    return this.#spanSegment[0] ?? Number.POSITIVE_INFINITY;
  }

  /** The state in the head of a segment; its entries are in earlier segments. */
  static from(summary: GroupSummary, compacted: GroupState['compacted']): GroupState {
    const state = new GroupState();
    state.hardState = summary.hardState;
    state.checkpoint = { ...summary.checkpoint, state: copyBytes(summary.checkpoint.state) };
    state.compacted = compacted;
    state.lastIndex = summary.lastIndex;
    return state;
  }

  /** Entries [first, first + count) are now in `segment`; they replace all entries from `first` on. */
  append(first: LogIndex, count: number, segment: number): Refusal {
    if (first > this.lastIndex + 1) return `entry ${first} leaves a gap after ${this.lastIndex}`;
    if (first <= this.compacted.index) return `entry ${first} was compacted up to ${this.compacted.index}`;
    if (first <= this.checkpoint.index) return `entry ${first} lies under the checkpoint at ${this.checkpoint.index}`;
    if (first <= this.lastIndex) this.#cutSpans(first);
    if (this.#spanSegment.at(-1) !== segment) {
      this.#spanFirst.push(first);
      this.#spanSegment.push(segment);
    }
    this.lastIndex = first + count - 1;
    return null;
  }

  setHardState(next: LogHardState): Refusal {
    const { term, vote } = this.hardState;
    if (next.term < term) return `term ${next.term} falls below ${term}`;
    if (next.term === term && vote !== 0 && vote !== FORGOTTEN && next.vote !== vote)
      return `vote of term ${term} changes from ${vote} to ${next.vote}`;
    this.hardState = next;
    return null;
  }

  compact(upTo: { readonly index: LogIndex; readonly term: Term }): Refusal {
    if (upTo.index < this.compacted.index) return `compaction falls from ${this.compacted.index} to ${upTo.index}`;
    if (upTo.index > this.lastIndex) return `compaction to ${upTo.index} passes the last entry ${this.lastIndex}`;
    if (upTo.index > this.checkpoint.index)
      return `compaction to ${upTo.index} passes the checkpoint ${this.checkpoint.index}`;
    this.compacted = upTo;
    this.#dropSpans(upTo.index);
    return null;
  }

  setCheckpoint(checkpoint: LogCheckpoint): Refusal {
    if (checkpoint.index < this.checkpoint.index)
      return `checkpoint falls from ${this.checkpoint.index} to ${checkpoint.index}`;
    if (checkpoint.index > this.lastIndex)
      return `checkpoint ${checkpoint.index} passes the last entry ${this.lastIndex}`;
    this.checkpoint = checkpoint;
    return null;
  }

  reset(checkpoint: LogCheckpoint): Refusal {
    this.checkpoint = checkpoint;
    this.compacted = { index: checkpoint.index, term: checkpoint.term };
    this.lastIndex = checkpoint.index;
    this.#spanFirst.length = 0;
    this.#spanSegment.length = 0;
    return null;
  }

  /** Removes the spans from `first` on. */
  #cutSpans(first: LogIndex): void {
    while ((this.#spanFirst.at(-1) ?? -1) >= first) {
      this.#spanFirst.pop();
      this.#spanSegment.pop();
    }
  }

  /** Removes the spans whose last entry is at or before `index`. */
  #dropSpans(index: LogIndex): void {
    let gone = 0;
    for (; gone < this.#spanFirst.length; gone++) {
      const spanEnd = this.#spanFirst[gone + 1] ?? this.lastIndex + 1;
      if (spanEnd > index + 1) break;
    }
    if (gone === 0) return;
    this.#spanFirst.splice(0, gone);
    this.#spanSegment.splice(0, gone);
  }
}
