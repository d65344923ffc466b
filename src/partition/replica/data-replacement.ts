/**
 * Replaces the data of a replica by a copy of another replica's, because it is damaged (cluster/members/quarantine.ts
 * describes the whole procedure), or because the missing entries are gone from the leader's log.
 *
 * Damage concerns only the data, not the log: until a copy has arrived, the replica votes and stores entries, but
 * neither applies them nor serves requests. It leads only to hand its log to a successor, if no other replica can win
 * an election.
 *
 * Invariant: the log continues where the data ends. A copy is as of an entry that is committed here; a snapshot
 * replaces the log as well.
 */
import { assert } from '../../base/assert.ts';
import type { LogIndex, Term } from '../../base/ids.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { LogCheckpoint } from '../../storage/log/types.ts';
import type { PartitionTime } from '../partition-time.ts';
import type { PartitionState } from '../records/partition-state.ts';
import type { Applier } from './applier.ts';
import type { CommittedEntries } from './committed-entries.ts';
import type { LogWindow } from './log-window.ts';

/** See ReplicaHost. */
export interface ReplacementEvents {
  readonly flushed: (done: () => void) => void;
  readonly quarantined: (reason: string) => void;
  readonly rebuilt: () => void;
  readonly appliedMore: () => void;
  /** The applier continues from other data. */
  readonly replaced: () => void;
}

interface ReplacementParts extends ReplacementEvents {
  readonly core: RaftCore;
  readonly applier: Applier;
  readonly commits: CommittedEntries;
  readonly window: LogWindow;
  readonly time: PartitionTime;
  readonly wake: () => void;
}

export class DataReplacement {
  readonly #parts: ReplacementParts;
  /** Why the data must not be used until it was rebuilt; null if it is intact. */
  #damage: string | null = null;
  /** The terms in which the damage was found, and in which this replica has last tried to hand its leadership over. */
  #damagedTerm: Term = 0;
  #transferTerm: Term = 0;

  constructor(parts: ReplacementParts) {
    this.#parts = parts;
  }

  // -------------------------------------------------------------------------------------------------------------
  // Damaged data

  get isQuarantined(): boolean {
    return this.#damage !== null;
  }

  /**
   * Until the copy has arrived, no entry can be applied and dropped. Entries that the replica refuses meanwhile arrive
   * later, or in a snapshot.
   */
  get isLogFull(): boolean {
    return this.isQuarantined && this.#parts.window.excessBytes > this.#parts.window.excessBytesMax;
  }

  /** Takes the replica out of service until its data was replaced. May be called within an evaluation. */
  quarantine(reason: string): void {
    if (this.#damage !== null) return;
    this.#damage = reason;
    this.#damagedTerm = this.#parts.core.term;
    this.#parts.core.bar(true);
    // The batch that is being written came from the log, which is intact.
    void this.#parts.applier.suspend();
    this.#parts.quarantined(reason);
    this.#parts.wake();
  }

  /**
   * A leader with damaged data transfers leadership to the follower with the longest log, or steps down if that is not
   * possible.
   */
  giveUpLeadership(): void {
    const { core } = this.#parts;
    if (core.role !== 'leader' || core.isTransferring) return;
    const { voters } = core.confState;
    const successors = core.followers().filter(({ id, isRecentlyActive }) => isRecentlyActive && voters.includes(id));
    const best = successors.sort((a, b) => b.match - a.match)[0];
    // It was elected for its log, and waits until a follower has received that log. Without answers the core steps
    // down.
    if (core.term > this.#damagedTerm && (best?.match ?? 0) === 0) return;
    const hasFailed = this.#transferTerm === core.term;
    this.#transferTerm = core.term;
    if (hasFailed || best === undefined || !core.transferLeadership(best.id)) core.resign();
  }

  #endQuarantine(): void {
    if (this.#damage === null) return;
    this.#damage = null;
    this.#parts.core.bar(false);
    this.#parts.rebuilt();
  }

  // -------------------------------------------------------------------------------------------------------------
  // Installed copies

  /**
   * Returns whether a copy as of (index, term) can replace the damaged data now. 'later': the local log is not
   * committed that far yet. 'no': the local log would not continue from the copy.
   */
  canRebuildFrom(at: { readonly index: LogIndex; readonly term: Term }): 'now' | 'later' | 'no' {
    if (this.#damage === null || at.index < this.#parts.window.checkpointIndex) return 'no';
    if (at.index > this.#parts.commits.enqueuedIndex) return 'later';
    return this.#parts.core.termAt(at.index) === at.term ? 'now' : 'no';
  }

  /**
   * The copy is in the data store, durably: makes it the checkpoint, then applies the log from there on. Replay from an
   * older checkpoint could apply a split whose records the installation has deleted.
   */
  rebuildFrom(installed: LogCheckpoint, state: PartitionState, done: () => void): void {
    assert(this.canRebuildFrom(installed) === 'now', 'what was installed fits the log');
    const { core, applier, commits, window, time } = this.#parts;
    window.checkpointed(installed);
    this.#parts.flushed(() => {
      window.carried();
      time.logged(state.timeMs);
      applier.resume(installed.index, installed.term, state);
      this.#parts.replaced();
      // Entries that were handed out meanwhile and are part of the copy count as applied.
      if (installed.index > core.appliedIndex) core.applied(installed.index);
      for (const entry of commits.unapplied(commits.enqueuedIndex)) applier.enqueue(entry);
      this.#endQuarantine();
      this.#parts.appliedMore();
      this.#parts.wake();
      done();
    });
  }

  /** A snapshot has replaced the data: resets the log, then informs the core. */
  installed(checkpoint: LogCheckpoint, state: PartitionState, done: () => void): void {
    const { core, applier, commits, window, time } = this.#parts;
    window.resets(checkpoint);
    this.#parts.flushed(() => {
      window.installed();
      time.logged(state.timeMs);
      core.snapshotInstalled(checkpoint.index);
      commits.handedIndex = checkpoint.index;
      commits.enqueuedIndex = checkpoint.index;
      applier.resume(checkpoint.index, checkpoint.term, state);
      this.#parts.replaced();
      core.applied(checkpoint.index);
      this.#endQuarantine();
      this.#parts.appliedMore();
      this.#parts.wake();
      done();
    });
  }
}
