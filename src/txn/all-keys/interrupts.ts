/**
 * Exceptions that interrupt an evaluation that concerns all keys. They pass through command code and through
 * `evaluate`.
 */
import { NotResident, type ScanPage, type ScanRequest } from '../../commands/framework/view.ts';

/** The request must be evaluated under the global lock (attempt.ts). */
export class AllKeysNeeded extends NotResident {
  override readonly kind = 'all keys';
}

/** The evaluation needs keys that the partitions have not listed yet. */
export class NotListed extends NotResident {
  override readonly kind = 'listing';
  readonly request: ScanRequest;
  /** Stores the answer for the next evaluation. */
  readonly take: (page: ScanPage) => void;
  constructor(request: ScanRequest, take: (page: ScanPage) => void) {
    super();
    this.request = request;
    this.take = take;
  }
}
