/**
 * The view through which a command reads and changes keys, synchronously. It has two implementations: the leader's own
 * (partition/evaluate/evaluation-view.ts), and the overlay for all other evaluations (partition/evaluate/overlay/).
 *
 * Any method may throw `NotResident`: the leader then undoes the evaluation, loads the missing keys, and runs the
 * command again from the start. So command code holds no state of its own and never catches `NotResident`.
 */
import type { Timestamp } from '../../base/ids.ts';
import type { Random } from '../../base/platform.ts';
import type { ErrorReply, Protocol, Reply } from '../../resp/reply.ts';
import type { LargeCollection } from '../../values/collections/large.ts';
import type { WantedRange } from '../../values/collections/name-ranges.ts';
import type { WantedSample } from '../../values/collections/samples.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { KeyToken, LockMark } from '../../values/lock-marks.ts';
import type { Lock, Terms } from '../../values/locks/lock.ts';
import type { StoredApart } from '../../values/stored-ids.ts';
import type { ByteRange } from '../../values/string.ts';
import type { Namespace, Value } from '../../values/value.ts';
import type { Args } from './args.ts';
import type { Accesses } from './access-frequency.ts';
import type { EncodingLimits } from './encoding-limits.ts';
import type { Features } from './features.ts';
import type { KeyEventName } from './key-events.ts';
import type { Publication, ScriptReads } from './publication.ts';

/** A live key as the view hands it out. Valid until the evaluation changes the key. */
export interface KeyObject extends Accesses {
  readonly value: Value;
  /** Partition time in ms at which the key expires; 0 = never. */
  readonly expiresAtMs: number;
  readonly lockMark?: LockMark;
  /** Commit timestamp of the last change; what WATCH remembers. */
  readonly version: Timestamp;
  /** Bytes that the resident key is charged for. */
  readonly memoryBytes: number;
}

export interface PutOptions {
  /** What the key was before is not kept for readers of the past, unless history is held. */
  readonly forgetsPast?: boolean;
  /** The key gets the lock hint (values/lock-marks.ts). Otherwise it may keep a hint that it has. */
  readonly hasLockHint?: boolean;
  /** Whether new owners get tokens (locks/key-tokens.ts). By default, the mark of the key decides that. */
  readonly issuesTokens?: boolean;
  /** See collections/replacement.ts. */
  readonly keptTokens?: readonly KeyToken[];
}

export const WITH_LOCK_HINT: PutOptions = { hasLockHint: true };

/** The part of a large collection that a scan asks for; see LargeCollection.page. */
export interface ElementPage {
  readonly cursor: number;
  readonly count: number;
}

/**
 * The part of a large collection that must be in memory: a page of a scan, a range of names, a random sample, all of it
 * with its index (by score, for example), or the counts in its stored order (values/collections/order-counts.ts).
 */
export type WantedElements = ElementPage | WantedRange | WantedMembers | WantedSample | 'index' | 'counts';

/** Members of a sorted set in a range of their stored order; see values/collections/stored-order.ts. */
export interface WantedMembers {
  readonly members: WantedRange;
}

export interface Time {
  /** Partition time: milliseconds since 1970, decided by the leader, never falls. */
  readonly nowMs: number;
  /**
   * The same in the partition of this key, which was looked up before: for the times in its value. Clocks differ, and
   * `nowMs` of several partitions is the latest.
   */
  nowOf(namespace: Namespace, key: string): number;
  /**
   * The time by which the leases of this lock have ended, if it is before `nowOf` because a renewal may be waiting
   * (partition/evaluate/leases/lease-clocks.ts). Commands call `leaseTimeOf` (lookup.ts).
   */
  stoppedClockOf?(namespace: Namespace, key: string): number | undefined;
  /** Time since 1970 as clients know it, in ms. `nowMs` may differ from it by hours: it never steps. */
  readonly wallMs: number;
  /** `wallMs` minus the time of the key's partition, by which the key expires (expiry-time.ts). */
  wallAheadOf(namespace: Namespace, key: string): number;
  /** Commit timestamp that a change made now will carry; in a transaction across partitions it is only approximate. */
  readonly timestamp: Timestamp;
  /** Elements that expire at or before this time may still be in a large collection, and count as absent. 0: none. */
  readonly endedUntilMs: number;
}

interface KeyRef {
  readonly namespace: Namespace;
  readonly key: string;
}

/** Keys that the command names. */
interface Keys {
  /** True while `find` and `peek` count as hits and misses (INFO); set for each command from its spec. */
  countsLookups: boolean;
  /** The version that a change made now will have; 0 if it is not known before the commit. */
  readonly revision: Timestamp;
  /**
   * The live key, or undefined if absent or expired (an expired one is deleted by this call). Counts as an access,
   * unless the client asked for CLIENT NO-TOUCH. With 'partial', the pages of a long string need not be in memory. Such
   * a string can be read or changed where `loadBytes` has loaded it, and can be stored only at its own key.
   */
  find(namespace: Namespace, key: string, loading?: 'partial'): KeyObject | undefined;
  /** Set if strings may be partial: loads these bytes of the string that was found at the key. */
  loadBytes?(namespace: Namespace, key: string, bytes: ByteRange): void;
  /** Like `find` with 'partial', without counting as an access (TTL, OBJECT, TYPE …: Redis's LOOKUP_NOTOUCH). */
  peek(namespace: Namespace, key: string): KeyObject | undefined;
  /**
   * Counts as an access to the key, whatever CLIENT NO-TOUCH says; false if there is no live key. `restored` then
   * replaces what is known of its accesses.
   */
  touch(namespace: Namespace, key: string, restored?: Partial<Accesses>): boolean;
  /** Set if a key can be replaced unread. Reads such a key, to add the mark that its new value will inherit. */
  withInheritedMark?(name: KeyRef, found: KeyObject): KeyObject;
  /** Set if keys are fetched from other nodes: these keys, all different, will be looked up, and come together. */
  expect?(keys: () => readonly KeyRef[]): void;
  /**
   * The version that WATCH remembers, for `isUnchanged`: the last change of a live key, or a timestamp since which the
   * key is absent.
   */
  version(namespace: Namespace, key: string): Timestamp;
  /** False if the key has changed since `version` was asked for, even if it was created and deleted again. */
  isUnchanged(namespace: Namespace, key: string, version: Timestamp): boolean;
  /**
   * Creates or replaces the key. A collection that is not small becomes a large one. `expiresAtMs` 0 = no expiry; a
   * time not after `nowMs` deletes the key at once.
   */
  put(namespace: Namespace, key: string, value: Value, expiresAtMs: number, options?: PutOptions): void;
  /** Deletes the key; false if there was none. */
  remove(namespace: Namespace, key: string): boolean;
}

/** The key must hold a large collection. Commands use Elements (collections/elements.ts), which treats all alike. */
interface LargeElements {
  /** The payload of an element; undefined if there is none, or if it has expired. */
  element(namespace: Namespace, key: string, name: string): string | undefined;
  /**
   * The collection with all of its elements in memory, or what else is wanted. Its index may still have to be built.
   */
  allElements(namespace: Namespace, key: string, wanted?: WantedElements): LargeCollection;
  /** False if a request that loads this many elements, by default all, would be refused. */
  isLoadable(collection: LargeCollection, count?: number): boolean;
  /** The number of elements that have expired by `endedUntilMs` and are not deleted yet. */
  expiredCount(namespace: Namespace, key: string): number;
  /**
   * Sets an element, or removes it (undefined). Returns the collection as it is now. It may be left empty: then the
   * caller removes the key.
   */
  setElement(namespace: Namespace, key: string, name: string, payload: string | undefined): LargeCollection;
  /**
   * Gives the collection, or a long string, and its expiry to another key, and deletes the first key. False, and
   * nothing changes, if the elements or pages would have to be copied.
   */
  moveElements?(from: KeyRef, to: KeyRef, value: StoredApart): boolean;
  /** Sets the state of the collection. */
  setElementState(namespace: Namespace, key: string, state: string): LargeCollection;
}

export interface DatabaseNames {
  /** The namespace that holds the keys of a database, by the database's number. Only a swap changes it. */
  namespaceOf(database: number): Namespace;
  /** The number of the database whose keys the namespace holds. */
  databaseOf(namespace: Namespace): number;
}

/** Reads of keys that the command does not name. */
export interface Keyspace {
  /** Live and not yet collected keys in the database, as DBSIZE counts. */
  keyCount(namespace: Namespace): number;
  /** Keys of a namespace in scan order; see ScanRequest. */
  scan(request: ScanRequest): ScanPage;
  /** Some live key of the namespace, each about as likely as any other; undefined if there is none. */
  randomKey(namespace: Namespace): string | undefined;
  /** Set at a leader. */
  expiring?(database: Namespace): ExpiringKeys;
}

export interface ExpiringKeys {
  /** The number of keys with an expiry. */
  readonly count: number;
  /** Their average time to live in ms, from a sample. */
  readonly averageTtlMs: number;
  /** The number of hashes in memory that have a field with an expiry. */
  readonly hashes: number;
}

/** Changes of whole databases, in O(1). */
export interface Databases {
  /** Exchanges what two database numbers mean. */
  swap(first: number, second: number): void;
  /** Deletes all keys of one database, or of all sixteen. Locks, sequences and the records of KAHUNA.ONCE stay. */
  flush(namespace: Namespace | 'all'): void;
}

/** Not every view has these. Asking for one that it lacks ends the command, usually with a ReplyError. */
export interface Capabilities {
  readonly keyspace: Keyspace;
  readonly databases: Databases;
  /** Earlier versions of keys. */
  readonly past: PastView;
}

/**
 * What a key must hold before a blocked command can continue. After a change of the key, the leader checks a condition
 * once for all commands that wait for it, and evaluates them only while it is met.
 */
export interface Condition {
  /** Not empty. Conditions with the same name are equal, except for their `owner` and their requester. */
  readonly name: string;
  /** True if the command changes the key, so that it cannot continue while a transaction holds it. */
  readonly takes: boolean;
  /** The type of collection that is awaited; null if other changes end the wait too. Other nodes are sent this. */
  readonly type: CollectionType | null;
  /** The consumer group that waits for entries. Other nodes are sent this too. */
  readonly consumerGroup?: string;
  /** The command can also continue if the key is a lock with this owner. */
  readonly owner?: string;
  /** What the command asks of a lock. The requester names its place in the queue, also at a later leader. */
  readonly acquisition?: { readonly requester: string; readonly terms: Terms };
  /**
   * Partition time before which the condition is not met, unless the key changes: 0 if it is met, Infinity if never. It
   * is checked again at that time.
   */
  metAtMs(view: View, keyRef: KeyRef): number;
  /**
   * Makes a short change that saves work for this check and later ones; a check itself is undone. The change alters no
   * reply, but WATCH and client tracking see the key's new version.
   */
  tidy?(view: View, keyRef: KeyRef): void;
}

export interface AwaitedKey extends KeyRef {
  /** Without a condition, any change of the key ends the wait. */
  readonly condition?: Condition | undefined;
}

/** What blocking commands need. */
interface Waiting {
  /** False inside EXEC and scripts: a command that would wait replies there as if it had timed out. */
  mayWait: boolean;
  /** True if `mayWait` is false because CLIENT UNBLOCK has ended the wait. */
  readonly isUnblocked?: boolean;
  /**
   * Parks the command until one of these keys, which are all different, meets its condition, or until `deadlineMs`
   * passes, then evaluates it again. `metAtMs`: when a condition will be met without a change. Both are partition
   * times.
   */
  waitFor(keys: readonly AwaitedKey[], deadlineMs: number, metAtMs?: number): never;
  /** Evaluations of this request that ended in `waitFor` before this one; 0 on the first run. */
  readonly waits: number;
  /**
   * Data that a waiting evaluation has left for the next one of its request; empty on the first run, and after
   * a change of leader.
   */
  remembered: string;
  /**
   * `nowMs` of the first evaluation of this request; relative waits count from it. Equals `nowMs` while `waits` is 0.
   */
  readonly firstRunMs: number;
  /** Number of requests that wait for the key; of those that came before this one, if it has waited for it itself. */
  waiterCount(namespace: Namespace, key: string): number;
  /** True if a grant of this lock, whose record the caller has found, would overtake a request that waits for it. */
  hasEarlierWaiter(key: string, lock: Lock | undefined, requester: string): boolean;
  /** The first requests in the queue of the key. */
  firstWaiters(namespace: Namespace, key: string, countMax: number): readonly KeyWaiter[];
}

export interface KeyWaiter {
  readonly condition: Condition | undefined;
  /** Partition time at which it began to wait. */
  readonly sinceMs: number;
}

/** A command, as far as a view needs to know it. */
export interface Runnable {
  readonly name: string;
  readonly run: (view: View, args: Args) => Reply;
}

/** What EXEC and scripts need to run commands of their own. */
interface Nesting {
  /** In a transaction across partitions, the command may be carried out where its keys lie. */
  run(command: Runnable, args: Args): Reply;
  /** Call it before a command that concerns all keys. It may abort the evaluation if the view lacks partitions. */
  beforeAllKeys(): void;
  /** Call it before a fence. It throws if the view shows the past, and nothing would check the fence again. */
  beforeFence?(): void;
  /** Call it after each command of EXEC. It may abort the evaluation. */
  afterCall?(): void;
  /** Marks the present state; `rollback` returns to it. */
  savepoint(): Savepoint;
  rollback(savepoint: Savepoint): void;
  /** The script in the middle of which the evaluation has paused; null if it is not within a script. */
  script: RunningScript | null;
  /** Set if keys are fetched from other nodes. */
  readonly fetching?: Fetching | undefined;
}

/** How a script or an EXEC runs on a view whose keys are fetched from other nodes (txn/evaluation/evaluator.ts). */
export interface Fetching {
  /** The view guesses the keys that it lacks. Nothing that the request does may be visible outside of the view. */
  readonly isSpeculative: boolean;
  /** True from a call of `suspendable` that has returned undefined until its need is met. */
  readonly isSuspended: boolean;
  /** Counts one unit of a script's work: a command, or an interval of instructions. False if it must stop. */
  countWork(): boolean;
  /**
   * Calls `run`, which runs one command on `keys`. If the command lacks something, the view may undo it and return
   * undefined instead of throwing NotResident. The caller must then pause, and repeat the command afterwards.
   */
  suspendable<T>(run: () => T, keys: () => readonly KeyRef[]): T | undefined;
}

/** The request that is being evaluated. */
interface Request {
  /** Protocol of whoever will read the reply. */
  protocol: Protocol;
  /** Who has sent it (values/locks/client.ts). Empty if it cannot take a lock, or if the cluster cannot store that yet. */
  readonly client: string;
  /** False if the command must finish without pausing. */
  mayPause: boolean;
  /** The evaluation has held the thread for long enough: it continues in a later tick (steps.ts). */
  readonly isPauseDue: boolean;
  /** The message is sent once the changes of the request have committed; never if they are undone. */
  publish(publication: Publication | ScriptReads): void;
  /**
   * Notifies subscribers of what has happened to a key (key-events.ts), as `publish` does. Costs one comparison while
   * nobody wants such events. The view itself emits `new`, `expired` and `keymiss`.
   */
  notify(event: KeyEventName, namespace: Namespace, key: string): void;
  /** Aborts the whole request with this error, EXEC and scripts included: nothing of it is applied. */
  abort(reply: ErrorReply): never;
}

export interface View
  extends Time,
    Keys,
    LargeElements,
    DatabaseNames,
    Capabilities,
    Waiting,
    Nesting,
    Request,
    Features {
  readonly random: Random;
  readonly encodingLimits: EncodingLimits;
  /** The most bytes that the node can afford for one reply, or for a string that is read whole; absent = any. */
  readonly readBytesMax?: number | undefined;
  /** Set if the view shows the ephemeral keys and locks (ephemeral.ts). */
  readonly ephemeral?: EphemeralView | undefined;
  /** Set if changes go to the disks of one partition. Those of other views are checked when they are prepared. */
  readonly disks?: DiskView | undefined;
  /** As `disks`, for `max-data-size`. */
  readonly dataLimit?: DataLimitView | undefined;
  /** As `dataLimit`: throws unless there is room for a new record of KAHUNA.ONCE with this key. */
  mustHaveRoomForOnceRecord?(key: string): void;
  /** Set at a leader: true if its partition has fewer followers than `min-replicas-to-write`. */
  readonly lacksReplicas?: boolean;
}

export interface DiskView {
  /** The error for a command that the free space does not allow; null if it may run. */
  refusalOf(command: { readonly name: string; readonly flags: readonly string[] }, nowMs?: number): ErrorReply | null;
  /** Aborts the whole request with this error, and rolls back all its changes. */
  abort(refusal: ErrorReply): never;
}

export interface DataLimitView {
  /** True if `mustHaveRoom` would throw. */
  readonly isFull: boolean;
  /** Throws NotResident while eviction is making room, and ReplyError if it cannot. */
  mustHaveRoom(): void;
}

export interface EphemeralView {
  /** The class takes more memory than it may. */
  readonly isFull: boolean;
  /** The next fencing token: above `last`, and above all that were granted before a loss. Throws ReplyError. */
  tokenAfter(last: number): number;
}

/** A running script, as requests that wait for its end see it. */
export interface RunningScript {
  /** It has run for longer than `lua-time-limit`: other requests are refused instead of waiting. */
  readonly isSlow: boolean;
  readonly kind: ScriptKind;
  /** The error of the requests that are refused. */
  readonly busyReply: ErrorReply;
  /** The function, or the SHA1 of the script. */
  readonly name: string;
  /** The request of a function. */
  readonly argv: readonly Buffer[];
  /** Monotonic ms of its first pause; valid only if there is a clock for slow scripts. */
  readonly startedMs: number;
  /**
   * Kills the script, unless it has written something or is of the other kind. Returns the reply to SCRIPT KILL or
   * FUNCTION KILL.
   */
  kill(kind: ScriptKind): Reply;
}

export type ScriptKind = 'SCRIPT' | 'FUNCTION';

/** A version of a key. */
export interface PastKey {
  /** Undefined: the key was deleted. */
  readonly value: Value | undefined;
  /** Partition time in ms at which the key expires; 0 = never. */
  readonly expiresAtMs: number;
  readonly lockMark?: LockMark;
  /** Commit timestamp of the version: its revision. */
  readonly version: Timestamp;
}

/**
 * Keys as they were at an earlier timestamp. Changes of the present evaluation are not included. Only `keyAt` and
 * `scanAt` distinguish keys that had expired, but were not deleted yet, from live ones. All methods throw ReplyError
 * HISTORYGONE for a timestamp whose versions are deleted.
 */
export interface PastView {
  /** The key as it was at a timestamp: undefined if it was absent, or had expired by then. */
  keyAt(namespace: Namespace, key: string, at: Timestamp): PastKey | undefined;
  /** The version that was committed at exactly this timestamp; undefined if none was. */
  revision(namespace: Namespace, key: string, revision: Timestamp): PastKey | undefined;
  /** Versions of the key that are kept, the newest first, deletions among them; at most `count`. */
  history(namespace: Namespace, key: string, count: number): readonly PastKey[];
  /** As `Keyspace.scan`, for the keys that existed at a timestamp. */
  scanAt(request: ScanRequest, at: Timestamp): ScanPage;
}

export type Savepoint = { readonly opaque: 'savepoint' };

export interface ScanRequest {
  readonly namespace: Namespace;
  /** 0n starts; otherwise what an earlier page returned as `next`. */
  readonly cursor: bigint;
  /** Keys to look at, at least 1; Infinity for all. Keys without the literal prefix of `filter` need not count. */
  readonly count: number;
  /** Is asked for each key before it is loaded; one character per byte. */
  readonly matches: (key: string) => boolean;
  /** The glob pattern that lets through the same keys as `matches`. */
  readonly filter: string;
  /** If set, only keys of this stored type (see VALUE_TYPES). */
  readonly type?: number;
}

export interface ScanPage {
  readonly keys: readonly string[];
  /** 0n when the scan is complete. */
  readonly next: bigint;
}

/** Thrown through command code by the view; carries what must be loaded. Only the evaluator may catch it. */
export abstract class NotResident {
  abstract readonly kind: string;
}
