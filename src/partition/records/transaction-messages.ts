/**
 * The messages between a coordinator and the partitions of a distributed transaction, and the records of open
 * transactions. transaction-codec.ts has their bytes.
 */
import type { GroupId, Term, Timestamp } from '../../base/ids.ts';
import type { Protocol } from '../../resp/reply.ts';
import type { PackedCollection } from '../../values/collections/packed.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { Namespace } from '../../values/value.ts';
import type { ValueBlob } from '../../values/blob.ts';
import type { KeyName, LockMode, TransactionId } from './key-locks.ts';

/** A key and the version that the transaction has read; absent keys have a version too. */
export interface KeyCheck extends KeyName {
  readonly version: Timestamp;
}

/** Elements that are set, or removed (undefined). */
export type ElementChanges = ReadonlyMap<string, string | undefined>;

/** The new object of a key; null = the key is deleted. */
export interface KeyWrite extends KeyName {
  readonly object: ValueBlob | null;
  /** Readers of the past find no earlier version. */
  readonly forgetsPast?: true;
  /**
   * The key keeps its large collection, of which only these elements change; `object` has the new head. Without it, the
   * key gets a value of its own.
   */
  readonly elements?: ElementChanges;
  /** The key gets a large collection that was staged, and of which `object` has the head. */
  readonly isStaged?: true;
}

/** A command for the partition in which its keys lie. */
export interface SentCall {
  /** The name of its command spec. */
  readonly name: string;
  readonly argv: readonly Buffer[];
  readonly database: Namespace;
}

/** Commands that a partition evaluates for a transaction, on top of what the transaction has written there. */
export interface CallRequest {
  readonly id: TransactionId;
  /** True if a client will see the answer before the transaction ends. */
  readonly isConfirmed: boolean;
  /** As in Intent. */
  readonly term: Term;
  readonly protocol: Protocol;
  /** The keys of the calls: nothing is evaluated if one has changed. */
  readonly checks: readonly KeyCheck[];
  /** The transaction's changes of these keys so far. */
  readonly writes: readonly KeyWrite[];
  /** Without any, the answer has the fully loaded objects of the keys. */
  readonly calls: readonly SentCall[];
}

export interface CallAnswer {
  /** False if a key has changed; there is nothing else then. */
  readonly isCurrent: boolean;
  /** In RESP, one for each call. */
  readonly replies: readonly Uint8Array[];
  /** All changes of the transaction to the keys: those of the request, and those that the calls have made. */
  readonly writes: readonly KeyWrite[];
}

/** Asks for elements of a copy that the leader makes with the first request, and keeps under the id for the others. */
export interface CopyRequest {
  readonly id: TransactionId;
  /** As in CallRequest. */
  readonly isConfirmed: boolean;
  readonly term: Term;
  /** The key of a large collection: it is not copied if it has changed. */
  readonly check: KeyCheck;
  /** Position of the first element that is wanted; 0 for a new copy. */
  readonly position: number;
}

export interface CopyAnswer {
  /** Position after the last of these elements; 0 = there is no other. */
  readonly next: number;
  /** Null: all elements of this page have expired. */
  readonly elements: PackedCollection | null;
}

/** Elements of a collection that a transaction will give to a key. */
export interface StageRequest {
  readonly id: TransactionId;
  readonly name: KeyName;
  /** Elements that were sent before. */
  readonly position: number;
  /** Null: only asks for the progress. */
  readonly elements: PackedCollection | null;
  readonly isLast: boolean;
}

export interface LockRequest {
  readonly id: TransactionId;
  /** False: if a key is locked, answer so at once and lock none. */
  readonly waits: boolean;
  /** True if a client will see the objects before the transaction ends. */
  readonly isConfirmed: boolean;
  readonly leaseMs: number;
  readonly keys: readonly (KeyName & { readonly mode: LockMode })[];
}

export interface AwaitRequest {
  readonly id: TransactionId;
  /** The caller wants the grant of the key. */
  readonly takes: boolean;
  /** Null: any change ends the wait. */
  readonly type: CollectionType | null;
  /** The consumer group that waits for new entries; empty: none. */
  readonly group: string;
  /** The total time that the client may wait; Infinity = no limit. */
  readonly waitMs: number;
  /** The keys, with the versions at which they had nothing for the client. */
  readonly keys: readonly KeyCheck[];
}

export interface FetchedObject {
  /** For an absent key: the time of its deletion, or a later one. */
  readonly version: Timestamp;
  readonly object: ValueBlob | null;
  /** The swap that gave the database its number, if it came after `version`. */
  readonly namedAt?: Timestamp;
}

export interface Fetched {
  /** False if a key was locked; there are no objects then. */
  readonly isGranted: boolean;
  readonly term: Term;
  /** Everything that the leader of this term evaluates after its answer has a version above this one. */
  readonly closed: Timestamp;
  /**
   * This leader and later ones evaluate nothing at or below this timestamp from now on, except prepared participants.
   */
  readonly settled: Timestamp;
  readonly nowMs: number;
  /** Wall-clock time as the leader knows it. */
  readonly wallMs: number;
  readonly objects: readonly FetchedObject[];
}

/** What a participant prepares: keys that must not have changed since they were read, and the changes to make. */
export interface Intent {
  readonly id: TransactionId;
  readonly anchor: GroupId;
  /** Term of the leader that has returned uncommitted objects. 0 if all had committed: their versions are unique. */
  readonly term: Term;
  /** Time of the anchor after which it accepts no commit. */
  readonly decideByMs: number;
  readonly checks: readonly KeyCheck[];
  readonly writes: readonly KeyWrite[];
}

export interface CommitRequest {
  readonly timestampMin: Timestamp;
  readonly participants: readonly GroupId[];
  /** Earlier decisions of the same coordinator that every participant has carried out. */
  readonly settled: readonly TransactionId[];
  readonly intent: Intent;
}

export interface Outcome {
  readonly isDone: boolean;
  readonly timestamp: Timestamp;
}

export interface Decision {
  /** 0 = aborted. */
  readonly timestamp: Timestamp;
  readonly participants: readonly GroupId[];
}

/**
 * The later of two timestamps: the last change of the object, and the swap that gave its database the number. Checks
 * compare it.
 */
export function changeOf({ version, namedAt = 0 }: FetchedObject): Timestamp {
  return Math.max(version, namedAt);
}
