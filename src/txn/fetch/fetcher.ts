/**
 * Fetches keys and parts of large collections for an attempt, without locks and in one round trip. So a wrong
 * prediction (reconnaissance.ts) blocks nobody. The commit compares the versions of the keys that were used.
 */
import { mustExist } from '../../base/assert.ts';
import type { GroupId } from '../../base/ids.ts';
import { allWhenSettled } from '../../base/when-settled.ts';
import { partsSpec, lockSpec, readSpec } from '../../partition/evaluate/steps/participant.ts';
import { PARTS_ANSWER } from '../../partition/records/collection-parts.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import { type Protocol, type Reply, ReplyError } from '../../resp/reply.ts';
import type { Attempt } from '../commit/attempt.ts';
import type { Participants } from '../host.ts';
import type { Prediction } from './reconnaissance.ts';
import { answerOf, fetchedOf } from '../step-replies.ts';
import type { TwoPhaseClient } from '../commit/two-phase-client.ts';
import type { PredictedPart } from './wanted-parts.ts';

/** Time for which an attempt waits for what it may not need, in command timeouts. */
const PREDICTED_TIMEOUTS = 0.25;

/** What is fetched from one partition. */
interface Share {
  readonly keys: KeyName[];
  readonly parts: PredictedPart[];
}

export class Prefetch {
  readonly #participants: Participants;
  readonly #twoPhase: TwoPhaseClient;
  readonly #attempt: Attempt;

  constructor(participants: Participants, twoPhase: TwoPhaseClient, attempt: Attempt) {
    this.#participants = participants;
    this.#twoPhase = twoPhase;
    this.#attempt = attempt;
  }

  /** False if some of it could not be fetched. The request may not need that, so this is no error. */
  async predicted({ keys, parts, collections }: Prediction, protocol: Protocol): Promise<boolean> {
    const attempt = this.#attempt;
    const { clock, commandTimeoutMs } = this.#participants;
    this.#twoPhase.prolong(attempt);
    try {
      const elements = attempt.view.remote.elementRequestsFor(collections, protocol);
      const answers = await allWhenSettled([
        this.fetch(keys, parts, clock.monotonicMs() + PREDICTED_TIMEOUTS * commandTimeoutMs),
        this.#twoPhase.remoteRequester.ask(attempt, elements),
      ]);
      return !answers.includes(false);
    } catch (thrown) {
      if (thrown instanceof ReplyError) return false;
      throw thrown;
    } finally {
      this.#twoPhase.prolong(attempt);
    }
  }

  /** False after a conflict. Throws ReplyError. */
  async fetch(keys: readonly KeyName[], parts: readonly PredictedPart[], deadlineMs: number): Promise<boolean> {
    const participants = this.#participants;
    const shares = new Map<GroupId, Share>();
    const shareOf = ({ key }: KeyName): Share => {
      const group = participants.groupOf(key);
      const share = shares.get(group) ?? { keys: [], parts: [] };
      shares.set(group, share);
      return share;
    };
    const { mayFetchParts } = participants;
    for (const name of keys) if (!this.#attempt.view.source.has(name)) shareOf(name).keys.push(name);
    if (mayFetchParts) for (const part of parts) shareOf(part.name).parts.push(part);
    const fetching = [...shares].map(([group, share]) =>
      mayFetchParts ? this.#fetchShare(group, share, deadlineMs) : this.#joinAndRead(group, share.keys, deadlineMs),
    );
    return !(await allWhenSettled(fetching)).includes(false);
  }

  async #fetchShare(group: GroupId, { keys, parts }: Share, deadlineMs: number): Promise<boolean> {
    const participants = this.#participants;
    const { id, isConfirmed, view } = this.#attempt;
    const checks = view.source.checksOf(parts.map(({ name }) => name));
    const wanted = parts.map((part, i) => ({ ...part, check: mustExist(checks[i], 'the key was fetched') }));
    const request = { id, isConfirmed, keys, parts: wanted };
    const reply = await participants.step(group, partsSpec, request, { deadlineMs, mark: participants.newMark() });
    const answer = answerOf(PARTS_ANSWER, reply);
    if (!this.#take(group, keys, answer.fetched)) return false;
    for (const [i, { name }] of parts.entries()) {
      const part = answer.parts[i];
      if (part !== undefined) view.source.addPart(name, part);
    }
    return true;
  }

  /**
   * For leaders that do not know `partsSpec`. The attempt first becomes a participant by locking no keys. Otherwise its
   * read could wait for a flush that holds this partition, while the flush waits for the attempt in another one.
   */
  async #joinAndRead(group: GroupId, keys: readonly KeyName[], deadlineMs: number): Promise<boolean> {
    const participants = this.#participants;
    const { id, isConfirmed, leaseUntilMs, mark } = this.#attempt;
    const participant = this.#attempt.participant(group);
    if (!isConfirmed && !participant.isLocked) {
      participant.isLocked = true;
      const leaseMs = Math.max(1, Math.ceil(leaseUntilMs - participants.clock.monotonicMs()));
      const request = { id, waits: false, isConfirmed, leaseMs, keys: [] };
      const joined = await participants.step(group, lockSpec, request, { deadlineMs, mark });
      participant.isLocked = fetchedOf(joined, 0, true).isGranted;
      if (!participant.isLocked) return false;
    }
    const reply = await participants.step(group, readSpec, keys, { deadlineMs, mark: participants.newMark() });
    return this.#take(group, keys, reply);
  }

  #take(group: GroupId, keys: readonly KeyName[], reply: Reply): boolean {
    const fetched = fetchedOf(reply, keys.length, true);
    if (!fetched.isGranted || !this.#attempt.take(group, keys, fetched)) return false;
    this.#attempt.participant(group).heardMs = this.#participants.clock.monotonicMs();
    return true;
  }
}
