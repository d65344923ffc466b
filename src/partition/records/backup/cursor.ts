/**
 * The messages with which a backup is read. A cursor fully describes its position, so any leader can continue from it,
 * even after a split. On the wire: append-only.
 */
import * as s from '../../../base/schema.ts';
import { METADATA_SLOT } from '../../../storage/data/keys.ts';
import { ONCE_NAMESPACE } from '../../../values/value.ts';

export const BACKUP_CURSOR = s.struct({
  slot: s.range(s.slot, 0, METADATA_SLOT),
  /**
   * The last subrecord that was read; without a subkey, the entire key was read. Null: nothing of the slot was read.
   */
  after: s.map(
    s.trailing(s.struct({ namespace: s.range(s.u8, 0, ONCE_NAMESPACE), key: s.latin1, subkey: s.latin1 })),
    (after) => after ?? null,
    (after) => after ?? undefined,
  ),
});
export type BackupCursor = s.Infer<typeof BACKUP_CURSOR>;

export const BACKUP_REQUEST = s.struct({ at: s.timestamp, cursor: BACKUP_CURSOR });
export type BackupRequest = s.Infer<typeof BACKUP_REQUEST>;

export const BACKUP_PAGE = s.struct({
  /** The encoded cursor; null at the end. */
  next: s.map(
    s.bytes,
    (cursor) => (cursor.length === 0 ? null : cursor),
    (cursor) => cursor ?? new Uint8Array(0),
  ),
  /** See entries.ts. */
  entries: s.rest,
});
export type BackupPage = s.Infer<typeof BACKUP_PAGE>;
