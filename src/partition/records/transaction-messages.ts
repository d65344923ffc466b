/**
 * The messages between a coordinator and the partitions of a distributed transaction. Intents and decisions are also
 * stored, as the records of open transactions.
 *
 * On disk and on the wire: append-only.
 */
import * as s from '../../base/schema.ts';
import { COLLECTION_TYPES } from '../../values/collections/types.ts';
import { BLOB } from '../../values/blob.ts';
import { PackedCollection } from '../../values/collections/packed.ts';
import { RECORDED_ANSWERS } from './entry-format.ts';
import { FETCHED_OBJECT, KEY_CHECK, KEY_NAME, KEY_WRITE, NAMESPACE, TRANSACTION_ID } from './transaction-parts.ts';

export const TRANSACTION_IDS = s.list(TRANSACTION_ID);
export const KEY_NAMES = s.list(KEY_NAME);
const KEY_CHECKS = s.list(KEY_CHECK);
export const KEY_WRITES = s.list(KEY_WRITE);

// ---------------------------------------------------------------------------------------------------------------
// Reading, locking and waiting

const LOCK_MODE = s.enumeration(['read', 'write']);
export type LockMode = s.Infer<typeof LOCK_MODE>;

export const LOCK_REQUEST = s.merge(
  s.struct({ id: TRANSACTION_ID }),
  s.flags({
    /** False: if a key is locked, answer so at once and lock none. */
    waits: 1,
    /** True if a client will see the objects before the transaction ends. */
    isConfirmed: 2,
  }),
  s.struct({ leaseMs: s.u32, keys: s.list(s.struct({ namespace: NAMESPACE, key: s.latin1, mode: LOCK_MODE })) }),
);
export type LockRequest = s.Infer<typeof LOCK_REQUEST>;

const LOCK_WAIT = s.struct({ waiter: TRANSACTION_ID, isInteractive: s.bool, holder: TRANSACTION_ID });
export type LockWait = s.Infer<typeof LOCK_WAIT>;
export const LOCK_WAITS = s.list(LOCK_WAIT);

export const FETCHED = s.struct({
  /** False if the keys were not locked, for example because another transaction holds one. */
  hasObjects: s.bool,
  term: s.term,
  /**
   * This leader and later ones evaluate nothing at or below this timestamp from now on, except prepared participants.
   */
  settled: s.timestamp,
  nowMs: s.u64,
  /** Wall-clock time as the leader knows it. */
  wallMs: s.u64,
  objects: s.list(FETCHED_OBJECT),
  /** Everything that the leader of this term evaluates after its answer has a version above this one. */
  closed: s.timestamp,
});
export type Fetched = s.Infer<typeof FETCHED>;

/** `term` is as in an intent. */
export const CHECK_REQUEST = s.struct({ term: s.term, checks: KEY_CHECKS });

export const RENEW_REQUEST = s.struct({ id: TRANSACTION_ID, leaseMs: s.u64 });

/** `request` numbers the requests of the coordinator. */
const NOTICED_KEY = s.struct({ namespace: NAMESPACE, key: s.latin1, request: s.u64, ageMs: s.u64 });
export type NoticedKey = s.Infer<typeof NOTICED_KEY>;
/** `id` names the coordinator, and orders its notices. */
export const RENEWAL_NOTICE = s.struct({ id: TRANSACTION_ID, keys: s.list(NOTICED_KEY) });

/** Null: any change ends the wait. */
const AWAITED_TYPE = s.enumeration([null, ...COLLECTION_TYPES]);

export const AWAIT_REQUEST = s.struct({
  id: TRANSACTION_ID,
  /** The caller wants the reservation of the key. */
  takes: s.bool,
  type: AWAITED_TYPE,
  /** The total time that the client may wait; Infinity = no limit. */
  waitMs: s.map(
    s.u64,
    (ms) => (ms === Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : ms),
    (ms) => Math.min(Math.ceil(ms), Number.MAX_SAFE_INTEGER),
  ),
  /** The consumer group that waits for entries (`groupConditionOf` in commands/streams/conditions.ts); empty: none. */
  consumerGroup: s.latin1,
  /** The keys, with the versions at which they had nothing for the client. */
  keys: KEY_CHECKS,
});
export type AwaitRequest = s.Infer<typeof AWAIT_REQUEST>;

// ---------------------------------------------------------------------------------------------------------------
// Large collections

/** A command for the partition in which its keys lie. */
const SENT_CALL = s.struct({
  database: NAMESPACE,
  /** The name of its command spec. */
  name: s.latin1,
  argv: s.list(s.buffer),
});
export type SentCall = s.Infer<typeof SENT_CALL>;

/** Commands that a partition evaluates for a transaction, on top of what the transaction has written there. */
export const CALL_REQUEST = s.struct({
  id: TRANSACTION_ID,
  /** True if a client will see the answer before the transaction ends. */
  isConfirmed: s.bool,
  /** As in an intent. */
  term: s.term,
  protocol: s.enumeration([2, 3], 2),
  /** The keys of the calls: nothing is evaluated if one has changed. */
  checks: KEY_CHECKS,
  /** The transaction's changes of these keys so far. */
  writes: KEY_WRITES,
  calls: s.list(SENT_CALL),
});
export type CallRequest = s.Infer<typeof CALL_REQUEST>;

export const CALL_ANSWER = s.struct({
  /** False if a key has changed; there is nothing else then. */
  isCurrent: s.bool,
  /** In RESP, one for each call. */
  replies: s.list<Uint8Array>(s.buffer),
  /** All changes of the transaction to the keys: those of the request, and those that the calls have made. */
  writes: KEY_WRITES,
});

const ELEMENTS = s.map(
  BLOB,
  ({ value }) => (value instanceof PackedCollection ? value : s.refuse('its elements are no collection')),
  (value) => ({ value, expiresAtMs: 0 }),
);

/** Asks for elements of a copy that the leader makes with the first request, and keeps under the id for the others. */
export const COPY_REQUEST = s.struct({
  id: TRANSACTION_ID,
  /** As in a request with calls. */
  isConfirmed: s.bool,
  term: s.term,
  /** The key of a large collection: it is not copied if it has changed. */
  check: KEY_CHECK,
  /** Position of the first element that is wanted; 0 for a new copy. */
  position: s.u64,
});
export type CopyRequest = s.Infer<typeof COPY_REQUEST>;

export interface CopyAnswer {
  /** Position after the last of these elements; 0 = there is no other. */
  readonly next: number;
  /** Null: all elements of this page have expired. */
  readonly elements: PackedCollection | null;
}

const COPY_OUTCOME = s.enumeration(['noCopy', 'elements', 'noElements']);

/** Null: there is no such copy, or the key has changed. */
export const COPY_ANSWER: s.Schema<CopyAnswer | null> = {
  write(writer, answer) {
    COPY_OUTCOME.write(writer, answer === null ? 'noCopy' : answer.elements === null ? 'noElements' : 'elements');
    if (answer === null) return;
    writer.u64(answer.next);
    if (answer.elements !== null) ELEMENTS.write(writer, answer.elements);
  },
  read(reader) {
    const outcome = COPY_OUTCOME.read(reader);
    if (outcome === 'noCopy') return null;
    return { next: reader.u64(), elements: outcome === 'elements' ? ELEMENTS.read(reader) : null };
  },
};

const STAGE_FLAGS = s.flags({ hasElements: 1, isLast: 2 });

/** Without elements, a request only asks for the progress. */
const STAGED_PAGE: s.Schema<{ readonly elements: PackedCollection | null; readonly isLast: boolean }> = {
  write(writer, { elements, isLast }) {
    STAGE_FLAGS.write(writer, { hasElements: elements !== null, isLast });
    if (elements !== null) ELEMENTS.write(writer, elements);
  },
  read(reader) {
    const { hasElements, isLast } = STAGE_FLAGS.read(reader);
    return { elements: hasElements ? ELEMENTS.read(reader) : null, isLast };
  },
};

/** Elements of a collection that a transaction will give to a key; `position` counts those that were sent before. */
export const STAGE_REQUEST = s.merge(s.struct({ id: TRANSACTION_ID, name: KEY_NAME, position: s.u64 }), STAGED_PAGE);
export type StageRequest = s.Infer<typeof STAGE_REQUEST>;

// ---------------------------------------------------------------------------------------------------------------
// Two-phase commit

/** What a participant prepares: keys that must not have changed since they were read, and the changes to make. */
export const INTENT = s.struct({
  id: TRANSACTION_ID,
  anchor: s.groupId,
  /** Term of the leader that has returned uncommitted objects. 0 if all had committed: their versions are unique. */
  term: s.term,
  /** Time of the anchor after which it accepts no commit. */
  decideByMs: s.u64,
  checks: KEY_CHECKS,
  writes: KEY_WRITES,
});
export type Intent = s.Infer<typeof INTENT>;

export const COMMIT_REQUEST = s.struct({
  /** The commit timestamp is greater, or equal if the anchor is prepared too. That needs `chosenTimestamps`. */
  timestampMin: s.timestamp,
  participants: s.list(s.groupId),
  /** Earlier decisions of the same coordinator that every participant has carried out. */
  settled: TRANSACTION_IDS,
  intent: INTENT,
  /** The answers to forwarded requests, which the anchor logs with the decision. Needs `forwardedTransactions`. */
  answers: s.trailing(RECORDED_ANSWERS),
  /** The greatest `earlierBy` of the writes in all partitions. */
  earlierByMax: s.trailing(s.u32),
});
export type CommitRequest = s.Infer<typeof COMMIT_REQUEST>;

export const RESOLVE_REQUEST = s.struct({
  id: TRANSACTION_ID,
  /** That of the commit; 0 = aborted. */
  timestamp: s.timestamp,
  /** The next batch is expected soon, so the changes may wait for its entry. Needs `forwardedTransactions`. */
  isDeferrable: s.trailing(s.enumeration([true], 1)),
});
export type ResolveRequest = s.Infer<typeof RESOLVE_REQUEST>;

/** `decideByMs` is as in an intent. */
export const STATUS_REQUEST = s.struct({ id: TRANSACTION_ID, decideByMs: s.u64 });

export const OUTCOME = s.struct({ isDone: s.bool, timestamp: s.timestamp });
export type Outcome = s.Infer<typeof OUTCOME>;

export const DECISION = s.struct({
  /** 0 = aborted. */
  timestamp: s.timestamp,
  participants: s.list(s.groupId),
});
export type Decision = s.Infer<typeof DECISION>;

// ---------------------------------------------------------------------------------------------------------------
// Forwarding a request to the coordinator of its keys

/** What the first evaluation of a blocking request has left for later ones: its partition time, and View.remembered. */
const FIRST_EVALUATION = s.struct({ ms: s.u64, remembered: s.latin1 });

export const FORWARD_REQUEST = s.merge(
  s.flags({
    isExec: 1,
    isNoTouch: 2,
    isCombined: 4,
    /** It was sent because its node is busy, and not because its keys are contended. */
    isIndependent: 8,
  }),
  s.struct({
    protocol: s.enumeration([2, 3], 2),
    calls: s.list(SENT_CALL),
    watched: KEY_CHECKS,
    /** The keys that it names, and those that its evaluations have asked for. */
    keys: KEY_NAMES,
    first: FIRST_EVALUATION,
  }),
);
export type ForwardRequest = s.Infer<typeof FORWARD_REQUEST>;

/**
 * Nothing was applied unless the outcome is `reply`. With `forwardedTraces`, a coordinator may send an array of two
 * replies instead: this answer, and its steps as a status for the slow log.
 */
export const FORWARD_ANSWER = s.union('outcome', {
  /**
   * The reply is in RESP. `hasMetOthers`: another request was using one of its keys when it arrived, or, for an
   * independent request, another busy node uses the coordinator.
   */
  reply: [0, { hasMetOthers: s.bool, reply: s.buffer }],
  /** The request must wait for keys, as in AWAIT_REQUEST. */
  waits: [1, { keys: KEY_CHECKS, type: AWAITED_TYPE, consumerGroup: s.latin1, first: FIRST_EVALUATION }],
  /** The request needs a commit of its own. */
  alone: [2, {}],
  /** The leader that had taken the request was lost, or the link to it, or the request has waited there too long. */
  lost: [3, {}],
});
export type ForwardAnswer = s.Infer<typeof FORWARD_ANSWER>;
