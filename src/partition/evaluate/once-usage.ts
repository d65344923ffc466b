/**
 * The records of KAHUNA.ONCE in one partition, by user, including uncommitted changes. Records cannot be evicted, so
 * each user has limits of its own, and cannot use up the room of the others. All sequences count as one user.
 *
 * Like the size of the data, it is the sum of a count (leader/once-count.ts) and of the changes since. It is too low
 * until the count is complete.
 */
import { SLOT_COUNT } from '../../base/ids.ts';
import { isUser, ownerOfRecord } from '../../commands/once/record.ts';
import { idsFull } from '../../commands/sequences/errors.ts';
import { ONCE_SHARE_FULL } from '../../resp/data-size-errors.ts';
import { fail } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { storedSize } from '../../values/stored-size.ts';
import type { Value } from '../../values/value.ts';
import type { EvaluationHost } from './evaluation-context.ts';

const ONCE_FULL = new ErrorReply(
  "ONCEFULL the partition of this id holds 'once-max-records' records of this user; nothing was applied. Try again when some have expired",
);

/** The share of `max-data-size` that the records of one user may take once half of it is used. */
const USER_SHARE = 1 / 4;

export class OnceUsage {
  readonly #byUser = new Map<string, { count: number; bytes: number }>();
  #bytes = 0;

  /** A record was found or written (1), or is about to be replaced or deleted (-1). */
  change({ key, value }: { readonly key: string; readonly value: Value | undefined }, sign: 1 | -1): void {
    if (value === undefined) return;
    const user = ownerOfRecord(key);
    const bytes = sign * storedSize(key, value);
    const usage = this.#byUser.get(user) ?? { count: 0, bytes: 0 };
    usage.count += sign;
    usage.bytes += bytes;
    this.#bytes += bytes;
    if (usage.count === 0 && usage.bytes === 0) this.#byUser.delete(user);
    else this.#byUser.set(user, usage);
  }

  /** Throws ReplyError if the record of this key may not be added, and NotResident while eviction makes room. */
  mustHaveRoom(key: string, host: Pick<EvaluationHost, 'onceRecordsMax' | 'dataLimit' | 'slots'>): void {
    const owner = ownerOfRecord(key);
    const { count = 0, bytes = 0 } = this.#byUser.get(owner) ?? {};
    if (count >= host.onceRecordsMax()) fail(isUser(owner) ? ONCE_FULL : idsFull("'once-max-records'"));
    const { dataLimit, slots } = host;
    if (dataLimit?.isHalfFull !== true) return;
    const shareBytes = (USER_SHARE * dataLimit.limitBytes * (slots.last - slots.first + 1)) / SLOT_COUNT;
    if (bytes >= shareBytes) fail(isUser(owner) ? ONCE_SHARE_FULL : idsFull("their share of 'max-data-size'"));
    // Below that, a request can still delete keys or release a lock in a full database.
    if (this.#bytes >= shareBytes) dataLimit.mustHaveRoom();
  }
}
