/**
 * Exceptions that end an evaluation without an answer. They pass through command code; the leader state or a
 * coordinator (txn/) catches them.
 */
import { NotResident, type ScanRequest, type WantedElements } from '../../commands/framework/view.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { Namespace } from '../../values/value.ts';
import type { KeyName } from '../records/key-locks.ts';

/** The evaluation must wait until a long value is in memory. */
export class KeyNotResident extends NotResident {
  override readonly kind = 'key';
  readonly namespace: Namespace;
  readonly key: string;
  constructor(namespace: Namespace, key: string) {
    super();
    this.namespace = namespace;
    this.key = key;
  }
}

/** The evaluation must wait until all elements of a collection are in memory. */
export class ElementsNotResident extends NotResident {
  override readonly kind = 'elements';
  readonly namespace: Namespace;
  readonly key: string;
  /** Null: all elements are needed. */
  readonly wanted: WantedElements | null;
  constructor({ namespace, key }: KeyName, wanted: WantedElements | null = null) {
    super();
    this.namespace = namespace;
    this.key = key;
    this.wanted = wanted;
  }
}

/** The evaluation must wait until a range of keys was read. */
export class RangeNotResident extends NotResident {
  override readonly kind = 'range';
  readonly request: ScanRequest;
  constructor(request: ScanRequest) {
    super();
    this.request = request;
  }
}

/**
 * The evaluation must wait for a key that a distributed transaction holds, and then starts again, also within EXEC and
 * scripts.
 */
export class KeyLocked extends NotResident {
  override readonly kind = 'lock';
  readonly namespace: Namespace;
  readonly key: string;
  /** True if it waits until no participant is prepared. Participants that begin later must not overtake it. */
  readonly isForAll: boolean;
  constructor({ namespace, key }: KeyName, isForAll = false) {
    super();
    this.namespace = namespace;
    this.key = key;
    this.isForAll = isForAll;
  }
}

/** The evaluation needs a key of another partition, so a coordinator must run it. */
export class WrongPartition extends NotResident {
  override readonly kind = 'wrongPartition';
}

/** The evaluation waits for one of the keys to change. */
export class WaitForKeys {
  readonly keys: readonly KeyName[];
  readonly deadlineMs: number;
  /** Only a value of this type ends the wait; null: any change does. */
  readonly type: CollectionType | null;
  /** The consumer group that waits for new entries; empty if there is none. */
  readonly group: string;
  constructor(keys: readonly KeyName[], deadlineMs: number, type: CollectionType | null = null, group = '') {
    this.keys = keys;
    this.deadlineMs = deadlineMs;
    this.type = type;
    this.group = group;
  }
}

/** Aborts the whole request with this error. */
export class RequestAborted {
  readonly reply: ErrorReply;
  constructor(reply: ErrorReply) {
    this.reply = reply;
  }
}
