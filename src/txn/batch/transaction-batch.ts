/**
 * One attempt of a group: it locks the keys of its members, evaluates them, and commits them in one two-phase commit.
 *
 * If the contenders of all nodes come here, the keys are usually free, so the group first asks for all of them at once.
 * Otherwise it waits in the leaders' queues only for keys that several members need, and then takes the others without
 * waiting. So a key that one member needs rarely holds up the others. After a conflict it waits for all keys, but only
 * for a short time if its members differ.
 *
 * Most of an attempt on a contended key is spent waiting for the lock, so requests may join until it is granted. The
 * keys are then fetched again, because a TTL must not be measured from a time before its request arrived.
 */
import type { GroupId } from '../../base/ids.ts';
import { allWhenSettled } from '../../base/when-settled.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import { KeyMap } from '../../partition/records/key-map.ts';
import type { KeyName, KeyWrite } from '../../partition/records/transaction-parts.ts';
import { transactionTooLarge } from '../../resp/errors.ts';
import { ErrorReply, ReplyError } from '../../resp/reply.ts';
import { isWrongPartition } from '../../resp/wrong-partition.ts';
import { type Attempt, KeySet } from '../commit/attempt.ts';
import type { Forwarded } from '../commit/committer.ts';
import { FetchedKeys } from '../evaluation/fetched-keys.ts';
import type { Participants } from '../host.ts';
import { isUncertain } from '../step-replies.ts';
import { CONFLICT } from '../commit/two-phase-client.ts';
import { recordedAnswers, withAnswer } from './forwarding.ts';
import { type Evaluated, GroupEvaluation, type GroupTools, GroupView, type Lock } from './batch-evaluation.ts';
import { COMMIT_DELAY_MEMBERS_MIN, FOREIGN_LOCK_TIMEOUTS, GROUP_BYTES_MAX, MEMBERS_MAX } from './limits.ts';
import { ALONE, byAge, type Member, originOf, withOneAnchor } from './member.ts';

/** Where a group finds more members once it has its first locks. Each function returns at most `countMax`. */
export interface Joiners {
  /** Blocked requests for which the fetched keys have elements. */
  blocked(members: readonly Member[], fetched: FetchedKeys, countMax: number): readonly Member[];
  /** Requests that wait for the group, and that `accepts` returns true for. */
  queued(accepts: (member: Member) => boolean, countMax: number): readonly Member[];
}

export class GroupAttempt {
  readonly #tools: GroupTools;
  readonly #view: GroupView;
  readonly #attempt: Attempt;
  readonly #hasGrant: boolean;
  /** The members that have no result yet, oldest first. */
  #members: readonly Member[];
  /** Monotonic ms before which none of the fetched keys was asked for. */
  #askedMs = 0;
  /** The declared keys that it locks. */
  readonly #wanted = new KeySet([]);

  /** `grant`: the attempt that holds the grant of a member which has waited for a key. */
  constructor(tools: GroupTools, members: readonly Member[], grant: Attempt | null) {
    const { participants, twoPhase } = tools;
    this.#tools = tools;
    this.#members = members;
    this.#hasGrant = grant !== null;
    this.#view = new GroupView(participants, new FetchedKeys(participants));
    this.#view.source.partitions = participants;
    const sinceMs = Math.min(...members.map(({ first }) => first.sinceMs));
    const fields = { sessionMark: participants.newMark(), sinceMs, deadlineMs: this.#deadlineMs(), isConfirmed: false };
    this.#attempt = grant?.over(this.#view) ?? twoPhase.begin(this.#view, fields);
    // The session that has waited for the grant may write nothing.
    this.#attempt.sessionMark = fields.sessionMark;
  }

  /** Gives members their results, and returns those that need another attempt. Never rejects. */
  run(joiners: Joiners): Promise<readonly Member[]> {
    return this.#run(async () => ((await this.#lock(joiners)) ? this.#evaluateAndCommit(null) : CONFLICT));
  }

  /** The same for members that have no key in common. If they only set keys, the group takes no locks. */
  runIndependent(): Promise<readonly Member[]> {
    return this.#run(() =>
      this.#evaluateAndCommit(() => this.#tools.twoPhase.lockAtOnce(this.#attempt, keysOf(this.#members))),
    );
  }

  get memberCount(): number {
    return this.#members.length;
  }

  get hasCombined(): boolean {
    return this.#members.some(({ request }) => request.isCombined === true);
  }

  /** True if the request needs a key that this attempt has locked, or all keys for which it waits in a partition. */
  blocks({ keys }: Member): boolean {
    const { participants } = this.#tools;
    return keys.names.some((name) => {
      if (!this.#wanted.has(name)) return false;
      const group = participants.groupOf(name.key);
      const progress = this.#attempt.participants.get(group);
      if (progress?.isLocked !== true) return false;
      if (!progress.isWaiting) return true;
      return this.#wanted.names.every((other) => keys.has(other) || participants.groupOf(other.key) !== group);
    });
  }

  get hasBlocking(): boolean {
    return this.#members.some(({ request }) => request.call?.command.mayBlock === true);
  }

  /** See TwoPhaseClient.abandon. After true, the attempt applies nothing. */
  abandon(): boolean {
    return this.#tools.twoPhase.abandon(this.#attempt);
  }

  async #run(steps: () => Promise<readonly Member[] | typeof CONFLICT>): Promise<readonly Member[]> {
    const { twoPhase } = this.#tools;
    try {
      const later = await steps();
      if (later !== CONFLICT) return later;
      twoPhase.release(this.#attempt);
    } catch (thrown) {
      twoPhase.release(this.#attempt);
      if (!(thrown instanceof ReplyError && isWrongPartition(thrown.reply))) {
        return this.#fail(thrown);
      }
    } finally {
      twoPhase.remoteRequester.free(this.#attempt);
    }
    for (const member of this.#members) {
      member.conflicts++;
      member.mustQueue = true;
    }
    return this.#members;
  }

  /**
   * After an error reply nothing was applied. If the time of a member was up, the others stay together, and are
   * returned. Otherwise one member may have caused the error, so each of several tries alone.
   */
  #fail(thrown: unknown): readonly Member[] {
    const members = this.#members;
    const mayGoOn = thrown instanceof ReplyError && members.length > 1;
    const left = members.filter(({ request }) => mayGoOn && this.#nowMs() < request.deadlineMs);
    for (const member of members) if (!left.includes(member)) member.reject(thrown);
    if (left.length < members.length) return left;
    for (const { resolve } of left) resolve(ALONE);
    return [];
  }

  /** The earliest deadline of the members, but no more than this many command timeouts from now. */
  #deadlineMs(timeouts = 1): number {
    const { clock, commandTimeoutMs } = this.#tools.participants;
    const latestMs = clock.monotonicMs() + Math.ceil(timeouts * commandTimeoutMs);
    return Math.min(latestMs, ...this.#members.map(({ request }) => request.deadlineMs));
  }

  /** Limits the time for locking these keys, unless every member needs all of them. */
  #limitWaitFor(names: readonly KeyName[]): void {
    const isCommon = this.#members.every(({ keys }) => names.every((name) => keys.has(name)));
    this.#attempt.deadlineMs = this.#deadlineMs(isCommon ? 1 : FOREIGN_LOCK_TIMEOUTS);
  }

  /** Locks the keys of all members, including those that join meanwhile. False after a conflict. */
  async #lock(joiners: Joiners): Promise<boolean> {
    const { participants, twoPhase } = this.#tools;
    const { source } = this.#view;
    if (this.#conflictCount() > 1) await twoPhase.pause(this.#conflictCount());
    const isAtOnce = participants.mayForward && !this.#hasGrant && !this.#members.some(({ mustQueue }) => mustQueue);
    const shared = this.#conflictCount() > 0 || isAtOnce ? [] : sharedKeys(this.#members);
    const awaited = shared.length > 0 ? shared : keysOf(this.#members);
    this.#wanted.addAll(awaited);
    this.#limitWaitFor(awaited);
    this.#askedMs = this.#nowMs();
    // The holder of a grant must not wait for a lock (waiting.ts).
    const isLocked = await (this.#hasGrant || isAtOnce
      ? twoPhase.lockAtOnce(this.#attempt, awaited)
      : this.#queueFor(awaited, joiners));
    // Blocked requests join even after a conflict. Otherwise each would get the grant in turn and fail likewise.
    this.#add(joiners.blocked(this.#members, source, MEMBERS_MAX - this.#members.length));
    if (!isLocked) return false;
    if (this.#hasGrant) this.#admit(joiners, awaited);
    const isStale = this.#isStale();
    const rest = keysOf(this.#members).filter((name) => isStale || !source.has(name));
    if (rest.length > 0) {
      this.#wanted.addAll(rest);
      this.#limitWaitFor(rest);
      if (!(await twoPhase.lockAtOnce(this.#attempt, rest))) return false;
    }
    this.#attempt.deadlineMs = this.#deadlineMs();
    twoPhase.leaveTimeToCommit(this.#attempt);
    return true;
  }

  /**
   * Locks the keys in order. The long wait is usually in the first partition, so requests join after it, and its keys
   * are fetched again while the others are locked.
   */
  async #queueFor(names: readonly KeyName[], joiners: Joiners): Promise<boolean> {
    const { participants, twoPhase } = this.#tools;
    const attempt = this.#attempt;
    const firstGroup = Math.min(...names.map(({ key }) => participants.groupOf(key)));
    const first = names.filter(({ key }) => participants.groupOf(key) === firstGroup);
    const others = names.filter(({ key }) => participants.groupOf(key) !== firstGroup);
    const startMs = this.#nowMs();
    this.#limitWaitFor(first);
    if (!(await twoPhase.lockInOrder(attempt, first))) return false;
    // After a split, the remaining keys may come earlier in the order.
    if (attempt.groups !== participants.groups) return false;
    this.#admit(joiners, names);
    if (others.length === 0) return true;
    const grantedMs = this.#nowMs();
    this.#limitWaitFor(others);
    const locking = [twoPhase.lockInOrder(attempt, others)];
    if (this.#isStale()) {
      this.#askedMs = grantedMs;
      locking.push(twoPhase.lockAtOnce(attempt, first));
    }
    // A release must not overtake a lock request.
    if ((await allWhenSettled(locking)).includes(false)) return false;
    if (this.#nowMs() - grantedMs > grantedMs - startMs) this.#admit(joiners, names);
    return true;
  }

  /** Takes in queued requests. A retry takes none with other keys than `names`, so that these cannot fail it again. */
  #admit(joiners: Joiners, names: readonly KeyName[]): void {
    const awaited = new KeySet(names);
    const isRetry = this.#conflictCount() > 0;
    const hasSameAnchor = withOneAnchor(this.#members);
    const accepts = (member: Member): boolean =>
      ((!isRetry && member.conflicts === 0) || member.keys.names.every((name) => awaited.has(name))) &&
      hasSameAnchor(member);
    this.#add(joiners.queued(accepts, MEMBERS_MAX - this.#members.length));
  }

  /** True if a member has arrived since the fetched keys were asked for. */
  #isStale(): boolean {
    return this.#members.some(({ first }) => first.sinceMs > this.#askedMs);
  }

  #conflictCount(): number {
    return Math.max(...this.#members.map(({ conflicts }) => conflicts));
  }

  #nowMs(): number {
    return this.#tools.participants.clock.monotonicMs();
  }

  #add(members: readonly Member[]): void {
    if (members.length > 0) this.#members = [...this.#members, ...members].sort(byAge);
  }

  /**
   * Returns the members that are left to the next group. Throws ReplyError if nothing was applied. `lock` is given if
   * their keys are not locked yet.
   */
  async #evaluateAndCommit(lock: Lock | null): Promise<readonly Member[] | typeof CONFLICT> {
    const { participants, twoPhase } = this.#tools;
    const [attempt, view] = [this.#attempt, this.#view];
    const evaluation = new GroupEvaluation(this.#tools, attempt, view);
    const later = await evaluation.run(this.#members, lock);
    if (later === CONFLICT) return CONFLICT;
    const { alone } = evaluation;
    const evaluated = evaluation.evaluated.map(withAnswer);
    this.#members = this.#members.filter((member) => !alone.includes(member));
    for (const { resolve } of alone) resolve(ALONE);
    if (view.hasChanged) {
      const writes = anchorFirst(participants, view.keyWrites(), lock === null);
      const forwarded = this.#forwarded(evaluated);
      const isFollowed = evaluated.length >= COMMIT_DELAY_MEMBERS_MIN;
      const timestamp = await twoPhase.commit(attempt, { reads: view.source.reads(), writes, forwarded, isFollowed });
      if (timestamp === CONFLICT) return CONFLICT;
      if (timestamp instanceof ErrorReply && !isUncertain(timestamp)) throw new ReplyError(timestamp);
      // The commit has counted one transaction.
      const otherCount = evaluated.filter(({ mayHaveWritten }) => mayHaveWritten).length - 1;
      participants.stats[timestamp instanceof ErrorReply ? 'uncertain' : 'committed'] += otherCount;
      if (timestamp instanceof ErrorReply) return [...this.#endUncertain(evaluated, timestamp), ...later];
    } else {
      // A request that goes on to wait reveals nothing of what it has read.
      const reveals = evaluated.some(({ result }) => result !== CONFLICT && 'reply' in result);
      if (reveals && !(await twoPhase.confirm(attempt, view.source.reads()))) return CONFLICT;
      if (!attempt.conclude()) return CONFLICT;
      twoPhase.release(attempt);
    }
    if (lock === null) participants.stats.noteContended(attempt.participants.keys(), requestCountOf(evaluated));
    for (const one of evaluated) this.#end(one);
    return later;
  }

  /** Throws ReplyError if the answers are too long for the entry of the decision. */
  #forwarded(evaluated: readonly Evaluated[]): Forwarded | undefined {
    const origin = originOf(evaluated.map(({ member }) => member));
    if (origin === null) return undefined;
    const answers = recordedAnswers(evaluated);
    if (answers.reduce((sum, { reply }) => sum + reply.length, 0) > GROUP_BYTES_MAX)
      throw new ReplyError(transactionTooLarge(GROUP_BYTES_MAX));
    return { group: origin.group, term: origin.term, answers };
  }

  #end({ member, result, mayHaveWritten, publications, hits, misses }: Evaluated): void {
    const { participants } = this.#tools;
    const { group, index } = this.#attempt.sessionMark;
    if (mayHaveWritten && index > 0) member.request.mark.wrote(group, index);
    participants.keyspaceStats.count({ hits, misses });
    participants.publish(publications);
    member.resolve(result);
  }

  /**
   * Returns the members that have written nothing. Their results may rest on changes that were not committed, and they
   * can safely be evaluated again.
   */
  #endUncertain(evaluated: readonly Evaluated[], reply: ErrorReply): readonly Member[] {
    for (const { member, mayHaveWritten } of evaluated) if (mayHaveWritten) member.resolve({ reply });
    return evaluated.filter(({ mayHaveWritten }) => !mayHaveWritten).map(({ member }) => member);
  }
}

/**
 * The first write determines the anchor. It releases its locks first, so contenders choose the partition in which the
 * next group asks for locks first. Others choose one that is led here, which saves a round trip.
 */
function anchorFirst(
  participants: Participants,
  writes: readonly KeyWrite[],
  isContended: boolean,
): readonly KeyWrite[] {
  const groupOf = ({ key }: KeyWrite): GroupId => participants.groupOf(key);
  if (isContended) return writes.toSorted((a, b) => groupOf(a) - groupOf(b));
  const local = writes.find((write) => participants.leaderOf(groupOf(write)) === participants.node);
  return local === undefined ? writes : [local, ...writes.filter((write) => write !== local)];
}

/** A combined pipeline counts as the requests that its client has sent. */
function requestCountOf(evaluated: readonly Evaluated[]): number {
  return evaluated.reduce(
    (sum, { member: { request } }) => sum + (request.isCombined === true ? callsOf(request).length : 1),
    0,
  );
}

export function keysOf(members: readonly Member[]): readonly KeyName[] {
  const all = new KeySet([]);
  for (const { keys } of members) all.addAll(keys.names);
  return all.names;
}

/** The keys that more than one member needs. */
function sharedKeys(members: readonly Member[]): readonly KeyName[] {
  const counts = new KeyMap<number>();
  return members
    .flatMap(({ keys }) => keys.names)
    .filter(({ namespace, key }) => {
      const count = (counts.get(namespace, key) ?? 0) + 1;
      counts.set(namespace, key, count);
      return count === 2;
    });
}
