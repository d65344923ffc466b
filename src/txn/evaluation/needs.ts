/** The exceptions that interrupt an evaluation at a coordinator. They pass through command code (evaluator.ts). */
import type { Slot } from '../../base/ids.ts';
import { NotResident, type ScanPage, type ScanRequest } from '../../commands/framework/view.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';

/** The evaluation needs something from the leaders of these keys. */
export abstract class Missing extends NotResident {
  readonly names: readonly KeyName[];
  constructor(names: readonly KeyName[]) {
    super();
    this.names = names;
  }
}

export class NotFetched extends Missing {
  override readonly kind = 'fetch';
}

/** The evaluation needs all elements of large collections, and their order if `isIndexed`. */
export class ElementsNotFetched extends Missing {
  override readonly kind = 'copy';
  readonly isIndexed: boolean;
  constructor(names: readonly KeyName[], isIndexed: boolean) {
    super(names);
    this.isIndexed = isIndexed;
  }
}

/** The evaluation needs keys that the partitions have not listed yet. `take` stores them for the next run. */
export class NotListed extends NotResident {
  override readonly kind = 'listing';
  readonly request: ScanRequest;
  readonly take: (page: ScanPage) => void;
  constructor(request: ScanRequest, take: (page: ScanPage) => void) {
    super();
    this.request = request;
    this.take = take;
  }
}

/** A command reads what only a leader has: old versions, or the waiters of a lock. */
export class LeaderNeeded extends NotResident {
  override readonly kind = 'leader';
  /** The past never changes, so the key counts as read only if the command reads the present. */
  readonly time: 'timestamp' | 'revision' | 'present';
  /** Names the partition of a command that has no key. */
  readonly slot: Slot | undefined;
  constructor(time: LeaderNeeded['time'], slot?: Slot) {
    super();
    this.time = time;
    this.slot = slot;
  }
}

/** The request must start again with a commit of its own, or under the global lock. */
export class ScopeNeeded extends NotResident {
  override readonly kind: 'alone' | 'all keys';
  constructor(kind: ScopeNeeded['kind']) {
    super();
    this.kind = kind;
  }
}
