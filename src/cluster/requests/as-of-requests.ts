/**
 * Requests of sessions that read as of a past timestamp (KAHUNA.ASOF). This node evaluates them itself, whichever
 * partitions they concern.
 */
import type { Timestamp } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import { tryAgain } from '../../resp/errors.ts';
import type { AsOfReads } from '../../txn/as-of-reads.ts';
import type { Work } from '../api.ts';

export class AsOfRequests {
  readonly #reads: AsOfReads;
  readonly #log: Logger;

  constructor(reads: AsOfReads, log: Logger) {
    this.#reads = reads;
    this.#log = log;
  }

  submit(work: Work, at: Timestamp): void {
    this.#reads.run(work, at).then(
      (reply) => {
        work.complete(reply);
      },
      (error: unknown) => {
        this.#log.error('an as-of read failed', { error });
        work.complete(tryAgain('an internal error; the log of the node tells the cause'));
      },
    );
  }
}
