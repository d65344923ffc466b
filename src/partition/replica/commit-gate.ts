/**
 * Keeps a leader from committing an entry until a majority of all nodes knows its timestamps (revision-order.ts). The
 * round runs beside the replication. Every reply, read and report of a change waits for the commit, so none of them can
 * reveal a revision that a later write would not learn.
 */
import { mustExist } from '../../base/assert.ts';
import type { LogIndex, Term } from '../../base/ids.ts';
import type { RaftCore } from '../../raft/core.ts';
import { ENTRY_TYPES } from '../../raft/types.ts';
import { decodeHeader } from '../records/entry-format.ts';
import type { RevisionOrder } from '../revision-order.ts';

export class CommitGate {
  readonly #core: RaftCore;
  readonly #order: RevisionOrder;
  readonly #wake: () => void;
  /** The entries after `after` wait for the round. In ascending order. */
  #waiting: { readonly after: LogIndex; readonly round: number }[] = [];
  #term: Term = 0;
  #seenIndex: LogIndex = 0;

  constructor(core: RaftCore, order: RevisionOrder, wake: () => void) {
    this.#core = core;
    this.#order = order;
    this.#wake = wake;
  }

  /** Must be called before each Ready, because new entries can commit once that has sent or stored them. */
  update(): void {
    const core = this.#core;
    const order = this.#order;
    if (core.role !== 'leader') return;
    if (core.term !== this.#term) {
      this.#term = core.term;
      this.#waiting = [];
      // The previous leader may not have published the entries that it left uncommitted.
      this.#seenIndex = core.commitIndex;
    }
    const waiting = this.#waiting;
    if (core.lastIndex > this.#seenIndex && order.isActive) {
      let highest = 0;
      for (let index = this.#seenIndex + 1; index <= core.lastIndex; index++) {
        const { type, data } = mustExist(core.entry(index), 'uncommitted entries are in memory');
        if (type === ENTRY_TYPES.normal && data.length > 0)
          highest = Math.max(highest, decodeHeader(data).lastTimestamp);
      }
      order.observe(highest);
      if (highest > 0) waiting.push({ after: this.#seenIndex, round: order.nextRound() });
    }
    this.#seenIndex = core.lastIndex;
    while (waiting[0] !== undefined && (waiting[0].round <= order.publishedRound || !order.isActive)) waiting.shift();
    if (waiting.length > 0) order.onProgress(this.#wake);
    core.limitCommit(waiting[0]?.after ?? Number.POSITIVE_INFINITY);
  }
}
