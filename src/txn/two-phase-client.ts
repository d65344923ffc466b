/**
 * The coordinator's side of two-phase commit, with one function for each step: read, lock, confirm, commit, release.
 * coordinator.ts describes how they work together.
 */
import { assert, mustExist } from '../base/assert.ts';
import type { GroupId, Timestamp } from '../base/ids.ts';
import { encode } from '../base/schema.ts';
import type { DataCommand } from '../commands/framework/spec.ts';
import {
  checkSpec,
  commitSpec,
  lockSpec,
  prepareSpec,
  readSpec,
  releaseSpec,
  renewSpec,
  statusSpec,
} from '../partition/evaluate/steps/participant.ts';
import type { Step } from '../partition/evaluate/steps/transaction-steps.ts';
import { CHECK_REQUEST, type Intent, KEY_NAMES, type Outcome } from '../partition/records/transaction-messages.ts';
import type { KeyCheck, KeyName, KeyWrite, TransactionId } from '../partition/records/transaction-parts.ts';
import { transactionTooLarge, tryAgain } from '../resp/errors.ts';
import { isWrongPartition } from '../resp/wrong-partition.ts';
import { ErrorReply, type Reply, ReplyError } from '../resp/reply.ts';
import { blobSize } from '../values/blob.ts';
import { Attempt, byKey } from './attempt.ts';
import { ClosedTimestamps } from './closed-timestamps.ts';
import { Decisions } from './decisions.ts';
import { CONFLICT_PAUSE_MAX_MS, CONFLICT_PAUSE_STEP_MS, WRITTEN_BYTES_MAX } from './limits.ts';
import { type Mark, type Participants, type PartitionStep, stepAlone } from './participants.ts';
import { withStagedValue } from './staging.ts';
import { RemoteRequester } from './remote-requester.ts';
import { fetchedOf, outcomeOf } from './step-replies.ts';
import type { TransactionView } from './transaction-view.ts';
import { elementsSize } from '../partition/evaluate/overlay/write-set.ts';

/** A write of more bytes than this determines which partition is the anchor. */
const LONG_WRITE_BYTES = 64 * 1024;

/** Another transaction interfered; nothing of the attempt remains. */
export const CONFLICT = Symbol('conflict');

/** Keys that lie in one partition. */
interface NamesOfGroup<T extends KeyName> {
  readonly group: GroupId;
  readonly names: T[];
}

/** The share of one partition in what a transaction read and writes. */
interface Share {
  readonly checks: KeyCheck[];
  readonly writes: KeyWrite[];
}

export class TwoPhaseClient {
  readonly #participants: Participants;
  #counter = 0;
  /** The position at which `#byGroup` last put each group. */
  readonly #positions: number[] = [];
  readonly #closed = new ClosedTimestamps();

  readonly decisions: Decisions;
  readonly remoteRequester: RemoteRequester;

  constructor(participants: Participants) {
    this.#participants = participants;
    this.decisions = new Decisions(participants);
    this.remoteRequester = new RemoteRequester(participants, {
      newId: () => this.#newId(),
      goesOn: (attempt) => {
        this.prolong(attempt);
      },
    });
  }

  begin(
    view: TransactionView,
    fields: {
      readonly sessionMark: Mark;
      /** Defaults to the present time. */
      readonly sinceMs?: number;
      readonly deadlineMs: number;
      readonly isConfirmed: boolean;
      readonly leaseUntilMs?: number;
    },
  ): Attempt {
    const id = this.#newId();
    const { sessionMark, sinceMs = this.#nowMs, deadlineMs, isConfirmed } = fields;
    const leaseUntilMs = fields.leaseUntilMs ?? deadlineMs + this.#participants.commandTimeoutMs;
    const mark = this.#participants.newMark();
    const { groups } = this.#participants;
    return new Attempt(view, { id, sessionMark, mark, groups, sinceMs, deadlineMs, isConfirmed, leaseUntilMs });
  }

  /** A random pause after this many conflicts, so that attempts which interfere with each other drift apart. */
  pause(conflicts: number): Promise<void> {
    const most = Math.min(CONFLICT_PAUSE_MAX_MS, conflicts * CONFLICT_PAUSE_STEP_MS);
    return new Promise((resolve) => this.#participants.after(this.#participants.random.u32() % (most + 1), resolve));
  }

  #newId(): TransactionId {
    this.#counter++;
    const { node, bootEpoch } = this.#participants;
    return { node, epoch: bootEpoch, counter: this.#counter };
  }

  // -------------------------------------------------------------------------------------------------------------
  // Reading and locking. All of them throw ReplyError if a partition does not answer.

  /** Reads committed objects at the leaders of their partitions. */
  async read(attempt: Attempt, names: readonly KeyName[]): Promise<void> {
    assert(attempt.isConfirmed, 'what is read without locks has committed');
    const shares = this.#byGroup(names);
    if (attempt.participants.size === 0) for (const { group } of shares) this.#noteClosed(attempt, group);
    const parts = shares.map(({ group, names: own }) => ({ group, payload: encode(KEY_NAMES, own) }));
    await this.#readEach(readSpec, parts, attempt, (position, reply) => {
      const { group, names: own } = shares[position] as NamesOfGroup<KeyName>;
      const fetched = fetchedOf(reply, own.length, false);
      this.#closed.heard(group, fetched);
      attempt.participant(group).heardMs = this.#nowMs;
      attempt.take(group, own, fetched);
    });
  }

  /** Compares all later reads of the attempt, in any partition, with the promises known now. */
  noteAllClosed(attempt: Attempt): void {
    for (const group of this.#closed.groups) this.#noteClosed(attempt, group);
  }

  #noteClosed(attempt: Attempt, group: GroupId): void {
    const { term, timestamp } = this.#closed.of(group);
    const participant = attempt.participant(group);
    participant.closedTerm = term;
    participant.closed = timestamp;
  }

  /** True if all values read are still current and committed: then all were current at one instant. */
  async confirm(attempt: Attempt, reads: readonly KeyCheck[]): Promise<boolean> {
    if (attempt.groups !== this.#participants.groups) return false;
    const parts = this.#byGroup(reads).map(({ group, names: checks }) => ({
      group,
      payload: encode(CHECK_REQUEST, { term: attempt.participant(group).term, checks }),
    }));
    let isUnchanged = true;
    await this.#readEach(checkSpec, parts, attempt, (_position, reply) => {
      if (Number(reply) !== 1) isUnchanged = false;
    });
    return isUnchanged;
  }

  /** Locks keys without waiting. False if a key was taken; some of the others may be locked then. */
  async lockAtOnce(attempt: Attempt, names: readonly KeyName[]): Promise<boolean> {
    const granted = await Promise.allSettled(
      this.#byGroup(names).map(({ group, names: own }) => this.#lock(attempt, group, { names: own, waits: false })),
    );
    // Wait for all answers first: a release must not overtake a lock request.
    for (const one of granted) if (one.status === 'rejected') throw one.reason;
    return granted.every((one) => one.status === 'fulfilled' && one.value);
  }

  /**
   * Locks by partition, and within each by key. All transactions wait in this order, so no cycle can form. If this
   * throws, the attempt holds no locks.
   */
  async lockInOrder(attempt: Attempt, keys: readonly KeyName[]): Promise<boolean> {
    const groups = this.#byGroup(keys).sort((a, b) => a.group - b.group);
    try {
      for (const { group, names } of groups) {
        if (!(await this.#lock(attempt, group, { names: [...names].sort(byKey), waits: true }))) return false;
      }
      return true;
    } catch (thrown) {
      this.release(attempt);
      throw thrown;
    }
  }

  async #lock(
    attempt: Attempt,
    group: GroupId,
    { names, waits }: { readonly names: readonly KeyName[]; readonly waits: boolean },
  ): Promise<boolean> {
    const { id, isConfirmed } = attempt;
    const leaseMs = Math.max(1, Math.ceil(attempt.leaseUntilMs - this.#nowMs));
    const keys = names.map((name) => ({ ...name, mode: 'write' as const }));
    const participant = attempt.participant(group);
    participant.isLocked = true;
    participant.isWaiting = waits;
    const request = { id, waits, isConfirmed, leaseMs, keys };
    // The attempt's mark orders its steps: a release arrives after the lock request.
    const { deadlineMs, mark, sinceMs } = attempt;
    const reply = await this.#participants.step(group, lockSpec, request, { deadlineMs, mark, sinceMs });
    participant.isWaiting = false;
    const fetched = fetchedOf(reply, names.length, true);
    this.#closed.heard(group, fetched);
    participant.heardMs = this.#nowMs;
    if (fetched.isGranted) return attempt.take(group, names, fetched);
    participant.isLocked = false;
    return false;
  }

  /** Gives an attempt that has waited as much time as a new one. */
  renew(attempt: Attempt): void {
    attempt.deadlineMs = this.#laterMs;
    attempt.leaseUntilMs = attempt.deadlineMs + this.#participants.commandTimeoutMs;
  }

  /**
   * Gives a long evaluation its initial time limit again. Its locks, and the requests that wait for them, are extended
   * too.
   */
  prolong(attempt: Attempt): void {
    const { commandTimeoutMs } = this.#participants;
    if (attempt.deadlineMs - this.#nowMs > commandTimeoutMs / 2) return;
    const { id, mark } = attempt;
    attempt.deadlineMs = this.#laterMs;
    attempt.leaseUntilMs = attempt.deadlineMs + commandTimeoutMs;
    const renewal = { id, leaseMs: 2 * commandTimeoutMs };
    for (const [group, participant] of attempt.participants) {
      // If this step is lost and the lock expires, the prepare step detects that.
      if (participant.isLocked)
        void this.#participants.step(group, renewSpec, renewal, { deadlineMs: this.#laterMs, mark });
    }
  }

  /** Releases the attempt's locks, except in partitions `but`, where it is prepared or committed. */
  release({ id, mark, participants }: Attempt, but: readonly GroupId[] = []): void {
    for (const [group, participant] of participants) {
      if (!participant.isLocked || but.includes(group)) continue;
      participant.isLocked = false;
      // This mark queues behind a lock request that is still waiting, so locks already held are released first, with a
      // mark of their own.
      const marks = participant.isWaiting ? [this.#participants.newMark(), mark] : [mark];
      for (const one of marks) {
        // If the release is lost, the lock expires with its lease.
        void this.#participants.step(group, releaseSpec, [id], { deadlineMs: this.#laterMs, mark: one });
      }
    }
  }

  // -------------------------------------------------------------------------------------------------------------
  // Committing

  /**
   * Prepares and decides; the participants carry out the decision after the answer. Returns the commit timestamp. After
   * CONFLICT and after an error nothing of the transaction remains, except that after UNCERTAIN the outcome is unknown.
   */
  async commit(
    attempt: Attempt,
    { reads, writes: changes }: { readonly reads: readonly KeyCheck[]; readonly writes: readonly KeyWrite[] },
  ): Promise<Timestamp | ErrorReply | typeof CONFLICT> {
    const { id, mark } = attempt;
    const writes = await withStagedValue(changes, {
      participants: this.#participants,
      attempt,
      goesOn: () => {
        this.prolong(attempt);
      },
    });
    if (writes === null) {
      this.release(attempt);
      return CONFLICT;
    }
    if (writes.reduce((sum, write) => sum + sizeOf(write), 0) > WRITTEN_BYTES_MAX) {
      this.release(attempt);
      return transactionTooLarge(WRITTEN_BYTES_MAX);
    }
    const shares = this.#shares(reads, writes);
    if (attempt.groups !== this.#participants.groups) {
      this.release(attempt);
      return CONFLICT;
    }
    const anchor = this.#participants.groupOf(decisive(writes).key);
    const others = [...shares.keys()].filter((group) => group !== anchor);
    const decideByMs = this.#decideBy(attempt, anchor);
    const intentOf = (group: GroupId): Intent => {
      const { checks, writes: own } = mustExist(shares.get(group), 'a participant has a share');
      const term = checks.length === 0 ? 0 : attempt.participant(group).term;
      return { id, anchor, term, decideByMs, checks, writes: own };
    };
    const prepared = await Promise.all(
      others.map((group) => this.#stepOnce(group, prepareSpec, intentOf(group), attempt, mark)),
    );
    const refusal = prepared.find((outcome) => outcome instanceof ErrorReply || !outcome.isDone);
    if (refusal !== undefined) return this.#abort(attempt, others, refusal);
    const timestampMin = Math.max(0, ...prepared.map((outcome) => (outcome as Outcome).timestamp));
    const commitMark = this.#participants.newMark();
    const settled = this.decisions.takeSettled(anchor);
    const request = { timestampMin, participants: others, settled, intent: intentOf(anchor) };
    const decided = await this.#stepOnce(anchor, commitSpec, request, attempt, commitMark);
    if (decided instanceof ErrorReply || !decided.isDone) {
      this.decisions.addSettled(anchor, settled);
      if (decided instanceof ErrorReply && isUncertain(decided)) {
        this.#participants.stats.uncertain++;
        this.#settleUnknown(attempt, anchor, { others, decideByMs }).catch((error: unknown) => {
          this.#participants.log.error('settling a transaction failed', { error });
        });
        return decided;
      }
      return this.#abort(attempt, others, decided);
    }
    this.#participants.stats.committed++;
    attempt.sessionMark.wrote(commitMark.group, commitMark.index);
    this.release(attempt, [...others, anchor]);
    this.decisions.commit(id, anchor, others, decided.timestamp);
    return decided.timestamp;
  }

  /**
   * The deadline for the decision, in the anchor's time. If the anchor has not answered yet, it uses the local clock; a
   * wrong clock then only costs an attempt.
   */
  #decideBy(attempt: Attempt, anchor: GroupId): number {
    const participant = attempt.participants.get(anchor);
    const [thenMs, heardMs] =
      participant === undefined || participant.nowMs === 0
        ? [Math.floor(this.#participants.clock.wallMs()), this.#nowMs]
        : [participant.nowMs, participant.heardMs];
    return thenMs + Math.max(0, Math.ceil(attempt.deadlineMs - heardMs));
  }

  #abort(attempt: Attempt, others: readonly GroupId[], why: Outcome | ErrorReply): ErrorReply | typeof CONFLICT {
    this.#participants.stats.conflicts++;
    this.decisions.abort(attempt.id, others);
    this.release(attempt, others);
    if (!(why instanceof ErrorReply)) return CONFLICT;
    if (isTransient(why) && this.#nowMs < attempt.deadlineMs) return CONFLICT;
    return isUncertain(why) ? tryAgain('a partition did not answer in time; nothing was applied') : why;
  }

  /**
   * Runs after the client was told that the outcome is unknown. Asks the anchor, which decides to abort if it has not
   * decided. So the keys are free as soon as the anchor can be reached. If it cannot, the prepared participants ask it
   * later.
   */
  async #settleUnknown(
    attempt: Attempt,
    anchor: GroupId,
    { others, decideByMs }: { readonly others: readonly GroupId[]; readonly decideByMs: number },
  ): Promise<void> {
    const { id } = attempt;
    const status = outcomeOf(await stepAlone(this.#participants, anchor, statusSpec, { id, decideByMs }));
    this.release(attempt, others);
    if (status instanceof ErrorReply) return;
    if (status.isDone) this.decisions.commit(id, anchor, others, status.timestamp);
    else this.decisions.abort(id, others);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Pieces

  get #nowMs(): number {
    return this.#participants.clock.monotonicMs();
  }

  get #laterMs(): number {
    return this.#nowMs + this.#participants.commandTimeoutMs;
  }

  /** Number of partitions in which the keys lie. */
  groupCount(names: readonly KeyName[]): number {
    return this.#byGroup(names).length;
  }

  /** Groups keys by partition, in order of first mention. */
  #byGroup<T extends KeyName>(names: readonly T[]): NamesOfGroup<T>[] {
    const found: NamesOfGroup<T>[] = [];
    for (const name of names) {
      const group = this.#participants.groupOf(name.key);
      // The position may be missing, or left by an earlier call.
      const present = found[this.#positions[group] ?? 0];
      if (present?.group === group) {
        present.names.push(name);
      } else {
        this.#positions[group] = found.length;
        found.push({ group, names: [name] });
      }
    }
    return found;
  }

  #shares(reads: readonly KeyCheck[], writes: readonly KeyWrite[]): Map<GroupId, Share> {
    const shares = new Map<GroupId, Share>();
    const shareOf = (key: string): Share => {
      const group = this.#participants.groupOf(key);
      const share = shares.get(group) ?? { checks: [], writes: [] };
      shares.set(group, share);
      return share;
    };
    for (const check of reads) shareOf(check.key).checks.push(check);
    for (const write of writes) shareOf(write.key).writes.push(write);
    return shares;
  }

  /**
   * Calls `take` for each answer; it may throw ReplyError. After all answers, throws the first ReplyError if there was
   * any.
   */
  async #readEach(
    spec: DataCommand,
    parts: readonly PartitionStep[],
    { deadlineMs }: Attempt,
    take: (position: number, reply: Reply) => void,
  ): Promise<void> {
    const failures: ReplyError[] = [];
    await this.#participants.readEach(spec, parts, deadlineMs, (position, reply) => {
      try {
        if (reply instanceof ErrorReply) failures.push(new ReplyError(reply));
        else take(position, reply);
      } catch (thrown) {
        if (!(thrown instanceof ReplyError)) throw thrown;
        failures.push(thrown);
      }
    });
    if (failures[0] !== undefined) throw failures[0];
  }

  async #stepOnce<T>(
    group: GroupId,
    step: Step<T>,
    request: NoInfer<T>,
    { deadlineMs }: Attempt,
    mark: Mark,
  ): Promise<Outcome | ErrorReply> {
    return outcomeOf(await this.#participants.step(group, step, request, { deadlineMs, mark }));
  }
}

/**
 * The anchor stores its writes once; the other participants store them in their prepare record as well. So the
 * partition with the longest write should be the anchor.
 */
function decisive(writes: readonly KeyWrite[]): KeyWrite {
  // The elements of a staged value are already in its partition.
  const stagedValue = writes.find(({ isStaged }) => isStaged);
  if (stagedValue !== undefined) return stagedValue;
  let chosen = mustExist(writes[0], 'a commit writes something');
  let most = LONG_WRITE_BYTES;
  for (const write of writes) {
    const bytes = sizeOf(write);
    if (bytes > most) [chosen, most] = [write, bytes];
  }
  return chosen;
}

/** Names count too, because they may be long. */
function sizeOf({ key, object, elements }: KeyWrite): number {
  return key.length + (object === null ? 0 : blobSize(object)) + elementsSize(elements ?? []);
}

export function isUncertain({ text }: ErrorReply): boolean {
  return text.startsWith('UNCERTAIN');
}

/** True if the same step may succeed when it is retried. */
function isTransient(error: ErrorReply): boolean {
  return (
    isUncertain(error) ||
    isWrongPartition(error) ||
    error.text.startsWith('TRYAGAIN') ||
    error.text.startsWith('CLUSTERDOWN')
  );
}
