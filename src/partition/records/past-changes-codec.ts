/**
 * Messages between a node that collects the changes since a timestamp, and partitions.
 *
 *   since  u64 after | u64 up to | u8 database | u8 1 = all keys that begin with the text, 0 = one key | varint bytes, text | varint bytes, start
 *   revisions  u8 database | varint n, each: varint bytes, key; u64 revision
 *   values  varint n, each: u8 1 = a string: varint bytes, value; 0 = none
 *   page   varint n, each: varint bytes, key; u64 timestamp; u8 stored type, 0 = deleted | varint n, each: u64 flush | varint bytes, next start
 *
 * Little-endian; on the wire: append-only.
 */
import { ByteReader } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { Timestamp } from '../../base/ids.ts';
import { DATABASE_COUNT } from '../../values/value.ts';
import { beginMessage, endMessage } from './message-writer.ts';
import type { ChangesPage, ChangesWanted, PastChange } from './past-changes.ts';

export type ChangesSince = Omit<ChangesWanted, 'namespace'> & { readonly database: number };

export function encodeChangesSince({ after, upTo, database, filter, start }: ChangesSince): Buffer {
  const writer = beginMessage();
  writer.u64(after);
  writer.u64(upTo);
  writer.u8(database);
  writer.u8(filter.isPrefix ? 1 : 0);
  writer.latin1(filter.text);
  writer.lengthPrefixed(start);
  return endMessage(writer);
}

export function decodeChangesSince(bytes: Uint8Array): ChangesSince {
  const reader = new ByteReader(bytes);
  const after = reader.u64();
  const upTo = reader.u64();
  const database = reader.u8();
  const isPrefix = reader.u8();
  const text = reader.latin1();
  const start = Buffer.from(reader.lengthPrefixed());
  reader.expectEnd();
  if (database >= DATABASE_COUNT) throw malformed(`there is no database ${database}`);
  if (isPrefix > 1) throw malformed('its filter is of no known kind');
  return { after, upTo, database, filter: { isPrefix: isPrefix === 1, text }, start };
}

export function encodeChangesPage({ changes, flushes, next }: ChangesPage): Buffer {
  const writer = beginMessage();
  writer.varint(changes.length);
  for (const { key, timestamp, type } of changes) {
    writer.latin1(key);
    writer.u64(timestamp);
    writer.u8(type);
  }
  writer.varint(flushes.length);
  for (const flush of flushes) writer.u64(flush);
  writer.lengthPrefixed(next);
  return endMessage(writer);
}

export function decodeChangesPage(bytes: Uint8Array): ChangesPage {
  const reader = new ByteReader(bytes);
  const changes: PastChange[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    changes.push({ key: reader.latin1(), timestamp: reader.u64(), type: reader.u8() });
  }
  const flushes: Timestamp[] = [];
  for (let left = reader.varint(); left > 0; left--) flushes.push(reader.u64());
  const next = Buffer.from(reader.lengthPrefixed());
  reader.expectEnd();
  return { changes, flushes, next };
}

/** Versions of keys of one database. */
export interface Revisions {
  readonly database: number;
  readonly names: readonly KeyRevision[];
}

export interface KeyRevision {
  readonly key: string;
  readonly revision: Timestamp;
}

export function encodeRevisions({ database, names }: Revisions): Buffer {
  const writer = beginMessage();
  writer.u8(database);
  writer.varint(names.length);
  for (const { key, revision } of names) {
    writer.latin1(key);
    writer.u64(revision);
  }
  return endMessage(writer);
}

export function decodeRevisions(bytes: Uint8Array): Revisions {
  const reader = new ByteReader(bytes);
  const database = reader.u8();
  const names: KeyRevision[] = [];
  for (let left = reader.varint(); left > 0; left--) names.push({ key: reader.latin1(), revision: reader.u64() });
  reader.expectEnd();
  if (database >= DATABASE_COUNT) throw malformed(`there is no database ${database}`);
  return { database, names };
}

/** The strings that the versions hold, for the first of the names that were asked for. Null: it is no string, or not kept. */
export type RevisionValues = readonly (string | null)[];

export function encodeRevisionValues(values: RevisionValues): Buffer {
  const writer = beginMessage();
  writer.varint(values.length);
  for (const value of values) {
    writer.u8(value === null ? 0 : 1);
    if (value !== null) writer.latin1(value);
  }
  return endMessage(writer);
}

export function decodeRevisionValues(bytes: Uint8Array): RevisionValues {
  const reader = new ByteReader(bytes);
  const values: (string | null)[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    const kind = reader.u8();
    if (kind > 1) throw malformed('a value is of no known kind');
    values.push(kind === 0 ? null : reader.latin1());
  }
  reader.expectEnd();
  return values;
}

function malformed(what: string): KahunaError<'REQUEST_MALFORMED'> {
  return new KahunaError('REQUEST_MALFORMED', `a message about changes cannot be read: ${what}`);
}
