/** Messages between a node that collects the changes since a timestamp, and partitions. On the wire: append-only. */
import * as s from '../../../base/schema.ts';
import { DATABASE_NUMBER } from '../databases.ts';

/** Where a page begins. */
const POSITION: s.Schema<Uint8Array> = s.buffer;

export const CHANGES_SINCE = s.struct({
  /** Changes committed after this timestamp … */
  after: s.timestamp,
  /** … and up to this one. Nothing else may be committed up to it. */
  upTo: s.timestamp,
  database: DATABASE_NUMBER,
  /** Names one key, or all that begin with a text. One character per byte. */
  filter: s.struct({ isPrefix: s.bool, text: s.latin1 }),
  /** `next` of the page before; empty: at the beginning. */
  start: POSITION,
});
export type ChangesSince = s.Infer<typeof CHANGES_SINCE>;

export const CHANGES_PAGE = s.struct({
  /** For `type`, see `typeOfChange`; 0: the key was deleted. */
  changes: s.list(s.struct({ key: s.latin1, timestamp: s.timestamp, type: s.u8 })),
  /** Flushes of the database; the first page has them all. */
  flushes: s.list(s.timestamp),
  /** Empty after the last page. */
  next: POSITION,
});

const KEY_REVISION = s.struct({ key: s.latin1, revision: s.timestamp });
export type KeyRevision = s.Infer<typeof KEY_REVISION>;

/** Versions of keys of one database. */
export const REVISIONS = s.struct({ database: DATABASE_NUMBER, names: s.list(KEY_REVISION) });
export type Revisions = s.Infer<typeof REVISIONS>;

/** The strings that the versions hold, for the first of the names that were asked for. Null: no string, or not kept. */
export const REVISION_VALUES = s.list(s.nullable(s.latin1));
export type RevisionValues = s.Infer<typeof REVISION_VALUES>;
