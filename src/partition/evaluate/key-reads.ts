/**
 * Reads the leader's keys, uncommitted changes included, and tracks the log entry on which the answer depends. A key
 * that a transaction holds makes the evaluation wait.
 *
 * Hot path (bench: compat/bench, GET and SET). A read is one hash look-up.
 *
 * Invariant: `observedIndex` is the greatest log index whose change the evaluation has seen, absent keys included. Its
 * answer may leave once that index has committed.
 */
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import { isPartialString } from '../../values/string.ts';
import type { Namespace } from '../../values/value.ts';
import { earlierNamespaces } from '../records/databases.ts';
import type { Batch } from './batch.ts';
import type { CommitClock } from './commit-clock.ts';
import type { EvaluationContext } from './evaluation-context.ts';
import type { ChangedState } from './key-changes.ts';
import type { LocalParticipants } from './local-participants.ts';
import type { Namespaces } from './namespaces.ts';
import { RelatedKeys } from './relations/related-keys.ts';
import type { ResidentTable } from './cache/resident.ts';
import type { ResidentKey } from './cache/resident-key.ts';
import type { NewestKey, StoredKeys } from './stored/stored-keys.ts';

export class KeyReads {
  observedIndex: LogIndex = 0;
  readonly related: RelatedKeys;
  readonly #context: EvaluationContext;
  readonly #batch: Batch;
  readonly #residents: ResidentTable;
  readonly #namespaces: Namespaces;
  readonly #clock: CommitClock;
  readonly #stored: StoredKeys;
  readonly #participants: LocalParticipants;

  constructor(context: EvaluationContext, state: ChangedState, stored: StoredKeys, participants: LocalParticipants) {
    this.#context = context;
    this.related = new RelatedKeys(context.host);
    this.#batch = context.batch;
    this.#residents = state.residents;
    this.#namespaces = state.namespaces;
    this.#clock = state.clock;
    this.#stored = stored;
    this.#participants = participants;
  }

  begin(): void {
    this.#stored.begin();
    // The last swap determines which namespace a database number names, so the answer depends on it.
    this.observedIndex = this.#namespaces.swapIndex;
  }

  /** The resident key if the partition has the key, expired or not. Loads it if necessary. */
  resident(namespace: Namespace, key: string): ResidentKey | undefined {
    this.related.note(namespace, key);
    const resident = this.#residents.get(namespace, key);
    if (resident === undefined) {
      this.#participants.passToRead(namespace, key);
      if (this.#stored.isKnownAbsent(namespace, key)) return undefined;
      this.observe(this.#namespaces.flushIndex(namespace));
      return this.#stored.load(namespace, key);
    }
    if (resident.lock !== null) this.#participants.pass(resident.lock, false);
    this.observe(resident.changedIndex);
    return resident;
  }

  observe(index: LogIndex): void {
    if (index > this.observedIndex) this.observedIndex = index;
  }

  /** Counts and scans depend on all changes so far. */
  observeAll(): void {
    this.#participants.passAll();
    this.observeEvaluated();
  }

  /** The answer must wait until everything evaluated so far has committed. */
  observeEvaluated(): void {
    this.observe(this.#batch.index === 0 ? 0 : this.#batch.index - 1);
    if (!this.#batch.isEmpty) this.observe(this.#batch.index);
  }

  /** The evaluation may have observed its own changes, which will not be in any entry. */
  forgetUndone(): void {
    this.observedIndex = Math.min(this.observedIndex, this.evaluatedIndex);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Versions

  /** When the key changed last, or when its database got its present number, whichever is later. */
  changedAt({ namespace, version }: { readonly namespace: Namespace; readonly version: Timestamp }): Timestamp {
    return Math.max(version, this.#namespaces.namedAt(namespace));
  }

  /**
   * A timestamp at or after which the absent key has not existed in the database of this number. As in Redis, a swap
   * changes nothing for a key that neither database has, so the namespaces that had the number before are checked too.
   */
  absentSince(namespace: Namespace, key: string): Timestamp {
    let since = this.#tombstoneOf(namespace, key);
    if (since >= this.#namespaces.namedAt(namespace)) return since;
    const { databases } = this.#namespaces;
    for (const { namespace: earlier, until } of earlierNamespaces(databases, namespace)) {
      if (since >= until) return since;
      const isThere = this.resident(earlier, key)?.value !== undefined;
      const went = this.#tombstoneOf(earlier, key);
      // Events in that namespace after the swap hide the earlier ones.
      if (isThere || went > until) return until;
      since = Math.max(since, went);
    }
    return Math.max(since, databases.earlierSwap);
  }

  /**
   * The time at which an absent key was deleted: from its tombstone, or if that is forgotten, the latest time possible.
   */
  #tombstoneOf(namespace: Namespace, key: string): Timestamp {
    return this.#residents.get(namespace, key)?.version ?? this.#residents.forgottenVersion;
  }

  /**
   * Everything that this leader or a later one evaluates from now on has a version above this one, except prepared
   * participants.
   */
  get settledTimestamp(): Timestamp {
    return this.#context.host.appliedState.lastTimestamp;
  }

  /**
   * Ensures that once the answer may leave, nothing is committed at or below `at` by this leader or a later one, except
   * what was evaluated before. Throws ReplyError if `at` lies in the future. `isNamed`: see CommitClock.promise.
   */
  promise(at: Timestamp, isNamed = false): void {
    if (this.#clock.promise(at, isNamed)) this.observeAll();
    this.#clock.mustNotLagBehind(at);
  }

  /** Index of the entry after which LevelDB holds everything evaluated so far that was committed at or below `at`. */
  settledIndex(at: Timestamp): LogIndex {
    return at <= this.#context.host.appliedState.lastTimestamp ? this.#clock.backdatedIndex : this.evaluatedIndex;
  }

  /** Index of the entry that holds the last change evaluated so far and not undone. */
  get evaluatedIndex(): LogIndex {
    return this.#batch.isEmpty ? this.#batch.index - 1 : this.#batch.index;
  }

  /** The newest state of a key, expired or not, without making it resident. */
  newest(namespace: Namespace, key: string): NewestKey {
    this.related.note(namespace, key);
    const resident = this.#residents.get(namespace, key);
    if (resident === undefined) {
      this.#participants.passToRead(namespace, key);
      this.observe(this.#namespaces.flushIndex(namespace));
      return this.#stored.newest(namespace, key);
    }
    if (resident.lock !== null) this.#participants.pass(resident.lock, false);
    this.observe(resident.changedIndex);
    const { version, value, expiresAtMs, lockMark } = resident;
    return { version, value: isPartialString(value) ? null : value, expiresAtMs, lockMark };
  }
}
