/**
 * Refuses a transaction for whose writes this partition has no disk space, or which `max-data-size` does not allow. A
 * participant sees the finished writes, not the commands, so it compares each with the key's present value. It refuses
 * before it prepares: a transaction that is decided is always carried out.
 */
import { DATA_TOO_LARGE } from '../../../resp/data-size-errors.ts';
import { DISK_LOW, fail } from '../../../resp/errors.ts';
import { blobSize } from '../../../values/blob.ts';
import { DATABASE_COUNT } from '../../../values/value.ts';
import type { KeyWrite } from '../../records/transaction-parts.ts';
import type { EvaluationView } from '../evaluation-view.ts';

/** Throws ReplyError. The keys must be free, or held by this transaction. `bytes`: the size of the encoded writes. */
export function mustHaveSpace(view: EvaluationView, writes: readonly KeyWrite[], bytes: number): void {
  const { disks, dataLimit } = view;
  if (disks === undefined) return;
  // The writes are logged twice: when they are prepared, and when they are carried out.
  const refusal = disks.refusalOfSize(2 * bytes);
  if (refusal !== null) fail(refusal);
  if (disks.isLow && writes.some((write) => addsData(view, write))) fail(DISK_LOW);
  if (dataLimit === undefined || dataLimit.limitBytes === 0) return;
  const isTooLarge = bytes > dataLimit.limitBytes;
  if (!isTooLarge && !dataLimit.isFull) return;
  if (!writes.some((write) => write.namespace < DATABASE_COUNT && addsData(view, write))) return;
  if (isTooLarge) fail(DATA_TOO_LARGE);
  dataLimit.mustHaveRoom();
}

/** False if the write deletes the key, shrinks it, or only changes its expiry. */
function addsData(view: EvaluationView, { namespace, key, object, elements, isStaged }: KeyWrite): boolean {
  if (object === null) return false;
  if (isStaged === true) return true;
  if (elements !== undefined) return [...elements.values()].some((payload) => payload !== undefined);
  const present = view.find(namespace, key, 'partial');
  if (present === undefined) return true;
  const growth = blobSize(object) - blobSize(present);
  return growth > 0 || (growth === 0 && object.expiresAtMs === present.expiresAtMs);
}
