/**
 * The messages with which the changes of an interval are read. As in a backup (cursor.ts), any leader can continue from
 * a cursor. It may point between two versions of a key, or of one of its subrecords. On the wire: append-only.
 */
import type { Slot } from '../../../base/ids.ts';
import * as s from '../../../base/schema.ts';
import { BACKUP_CURSOR } from './cursor.ts';

/** `after` names the key, and the subrecord of it, that are being read. */
export const CHANGE_CURSOR = s.merge(
  s.struct({
    /** The versions of the key up to this timestamp are still to be read; 0 = none. */
    headAt: s.timestamp,
    /** The newest version that was read and shares its subrecords with the one at `headAt`; 0 if there is none. */
    runEnd: s.timestamp,
    /** As `headAt`, for the subrecord. */
    subkeyAt: s.timestamp,
  }),
  BACKUP_CURSOR,
);
export type ChangeCursor = s.Infer<typeof CHANGE_CURSOR>;

export const CHANGE_REQUEST = s.struct({ after: s.timestamp, upTo: s.timestamp, cursor: CHANGE_CURSOR });
export type ChangeRequest = s.Infer<typeof CHANGE_REQUEST>;

/** The timestamps above `after`, up to and including `upTo`. */
export type Interval = Omit<ChangeRequest, 'cursor'>;

export function changeCursorAt(slot: Slot): ChangeCursor {
  return { slot, after: null, headAt: 0, runEnd: 0, subkeyAt: 0 };
}
