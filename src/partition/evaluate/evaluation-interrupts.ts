/**
 * Exceptions that end an evaluation without an answer. They pass through command code; the leader or a coordinator
 * (txn/) catches them.
 */
import { type AwaitedKey, NotResident, type WantedElements } from '../../commands/framework/view.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { ByteRange } from '../../values/string.ts';
import type { KeyName } from '../records/transaction-parts.ts';
import type { Job } from './job.ts';

/** A blocking command needs one of its keys to change. */
export interface ChangeNeed {
  readonly kind: 'change';
  readonly keys: readonly AwaitedKey[];
  /** Partition time at which the command times out. */
  readonly deadlineMs: number;
  /** Partition time at which a condition will be met although its key does not change; Infinity if none will. */
  readonly metAtMs: number;
  /** Only a value of this type ends the wait; null: other changes do too. */
  readonly type: CollectionType | null;
  /** The consumer group that waits for new entries; empty if there is none. */
  readonly consumerGroup: string;
}

/** A cross-partition transaction must release a key. */
export interface ReleaseNeed {
  readonly kind: 'release';
  /** With a condition, the request is woken only by a release after which the key meets it. */
  readonly name: AwaitedKey;
  /** True if no participant may be prepared. Participants that begin later must not overtake the request. */
  readonly isForAll: boolean;
}

/** Elements of a large collection; all of them if `wanted` is null. */
export interface ElementsNeed {
  readonly kind: 'elements';
  readonly name: KeyName;
  readonly wanted: WantedElements | null;
  /** What the following commands of the request need from other collections. */
  readonly later?: readonly ElementsNeed[];
}

/** Data must be read from the store. */
export type DataNeed =
  /** Records that must be prefetched (stored/cold-reads.ts). */
  | { readonly kind: 'cold'; readonly read: (job: Job) => Promise<unknown> }
  /** A long value that is no string. */
  | { readonly kind: 'key'; readonly name: KeyName }
  /** Pages of a long string. */
  | { readonly kind: 'pages'; readonly name: KeyName; readonly bytes: ByteRange }
  | ElementsNeed
  /** Any other data. `read` keeps its result for the next evaluation of the job. */
  | { readonly kind: 'read'; readonly read: (job: Job) => Promise<void> };

/** A write that adds data needs eviction to bring the data below `max-data-size`. */
interface EvictionNeed {
  readonly kind: 'eviction';
}

export type Need = ChangeNeed | ReleaseNeed | DataNeed | EvictionNeed;

/** The evaluation is undone, and starts again when its need is met, also within EXEC and scripts. */
export class Suspend extends NotResident {
  override readonly kind = 'suspend';
  readonly need: Need;
  constructor(need: Need) {
    super();
    this.need = need;
  }
}

/** True if the exception suspends the evaluation for a need of this kind. */
export function isSuspend<K extends Need['kind']>(
  thrown: unknown,
  kind: K,
): thrown is Suspend & { readonly need: { readonly kind: K } } {
  return thrown instanceof Suspend && thrown.need.kind === kind;
}

export function untilChanged(
  keys: readonly AwaitedKey[],
  deadlineMs: number,
  metAtMs = Number.POSITIVE_INFINITY,
): Suspend {
  const { type = null, consumerGroup = '' } = keys[0]?.condition ?? {};
  return new Suspend({ kind: 'change', keys, deadlineMs, metAtMs, type, consumerGroup });
}

export function untilReleased({ namespace, key, condition }: AwaitedKey, isForAll = false): Suspend {
  return new Suspend({ kind: 'release', name: { namespace, key, condition }, isForAll });
}

/** The evaluation needs a key of another partition, so a coordinator must run it. */
export class WrongPartition extends NotResident {
  override readonly kind = 'wrongPartition';
}

/** Aborts the whole request with this error. */
export class RequestAborted {
  readonly reply: ErrorReply;
  constructor(reply: ErrorReply) {
    this.reply = reply;
  }
}
