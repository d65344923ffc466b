/**
 * Finds out when a replica that has just been opened has caught up with its group.
 *
 * Problem. A follower's commit index never exceeds its own log, so the follower cannot see how far behind it is.
 *
 * Idea. It asks its leader for a read index, and applies up to that. Clients write meanwhile, so it repeats this until
 * one round takes no longer than an election timeout (Ongaro's thesis, §4.2.1).
 *
 * Invariant: a replica that has caught up has applied all that was committed an election timeout before it did so.
 */
import type { LogIndex } from '../../base/ids.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { Ready } from '../../raft/types.ts';

/** A leader numbers its own rounds of reads from 1 (leader/read-rounds.ts). */
const CONTEXT = 0;

type Progress =
  { readonly phase: 'unasked' | 'asked' | 'done' } | { readonly phase: 'applying'; readonly index: LogIndex };

interface CatchingReplica {
  readonly core: Pick<RaftCore, 'forwardReadIndex' | 'commitIndex' | 'electionTicks'>;
  readonly appliedIndex: LogIndex;
  readonly isServing: boolean;
  readonly quiescence: { readonly isQuiesced: boolean };
  readonly wake: () => void;
}

export class CatchUp {
  readonly #replica: CatchingReplica;
  #progress: Progress = { phase: 'unasked' };
  #roundTicks = 0;

  constructor(replica: CatchingReplica) {
    this.#replica = replica;
  }

  get isDone(): boolean {
    const { core, appliedIndex, isServing, quiescence } = this.#replica;
    // A quiesced replica gets no ticks, but it has the whole log.
    return this.#progress.phase === 'done' || isServing || (quiescence.isQuiesced && appliedIndex >= core.commitIndex);
  }

  /** Called for each Raft tick. */
  tick(): void {
    const progress = this.#progress;
    if (progress.phase === 'done') return;
    const { core, appliedIndex, isServing, wake } = this.#replica;
    const isRoundOver = progress.phase === 'applying' && appliedIndex >= progress.index;
    this.#roundTicks++;
    if (isServing || (isRoundOver && this.#roundTicks <= core.electionTicks)) {
      this.#progress = { phase: 'done' };
    } else if ((isRoundOver || progress.phase === 'unasked') && core.forwardReadIndex(CONTEXT)) {
      this.#progress = { phase: 'asked' };
      this.#roundTicks = 0;
      wake();
    }
  }

  take({ readStates, readsDropped }: Ready): void {
    if (this.#progress.phase !== 'asked') return;
    const answer = readStates.find(({ context }) => context === CONTEXT);
    if (answer !== undefined) this.#progress = { phase: 'applying', index: answer.index };
    else if (readsDropped.includes(CONTEXT)) this.#progress = { phase: 'unasked' };
  }
}
