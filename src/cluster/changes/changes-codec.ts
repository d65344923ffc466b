/**
 * Messages about committed changes (changes.ts). Integers are little-endian; on the wire: append-only.
 *
 *   wanted   u32 group | u64 term | u64 number of the subscription, 0 = none from now on | u64 timestamp after which all changes
 *            are wanted, 0 = only those to come
 *   fence    u32 group | u64 number of the subscription | u64 number of the fence
 *   report   u32 group | u64 number of the subscription | u8 kind, then
 *              1 began    u64 greatest timestamp of what was committed before
 *              2 ended
 *              4 fenced   u64 number of the fence
 *              3 changes  to the end of the message: each u8 kind | u8 database | u64 timestamp, then
 *                           1 set, 2 deleted   key, after its length | u8 stored type, 0 = deleted | u64 the client that did it, 0 =
 *                                              unknown
 *                           3 flushed          nothing; database 255 = all
 *                           4 swapped          u8 the other database
 *   taken    u32 bytes of reports
 *
 * The decoders throw KahunaError 'BYTES_MALFORMED' or 'CHANGES_MALFORMED'.
 */
import { ByteReader, type ByteWriter } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, Term, Timestamp } from '../../base/ids.ts';
import { readLatin1 } from '../../base/latin1.ts';
import { type KeyChange, type NamedChange, withAuthor } from '../../partition/records/committed-changes.ts';

const REPORTS = { began: 1, ended: 2, changes: 3, fenced: 4 } as const;
const CHANGES = { set: 1, deleted: 2, flushed: 3, swapped: 4 } as const;
const ALL = 255;

/** Bytes of a report before its content. */
export const REPORT_HEAD_BYTES = 12;

export interface Wanted {
  readonly group: GroupId;
  readonly term: Term;
  /** 0: the sender unsubscribes. */
  readonly number: number;
  /** Also requests the changes since this timestamp, if the leader still has them all; 0: only future changes. */
  readonly after: Timestamp;
}

export function writeWanted(writer: ByteWriter, { group, term, number, after }: Wanted): void {
  writer.u32(group);
  writer.u64(term);
  writer.u64(number);
  writer.u64(after);
}

export function readWanted(payload: Uint8Array): Wanted {
  const reader = new ByteReader(payload);
  const wanted = { group: reader.u32(), term: reader.u64(), number: reader.u64(), after: reader.u64() };
  reader.expectEnd();
  return wanted;
}

/** Asks for a report when everything was reported that has committed by now. */
export interface Fence {
  readonly group: GroupId;
  readonly number: number;
  readonly fence: number;
}

export function writeFence(writer: ByteWriter, { group, number, fence }: Fence): void {
  writer.u32(group);
  writer.u64(number);
  writer.u64(fence);
}

export function readFence(payload: Uint8Array): Fence {
  const reader = new ByteReader(payload);
  const fence = { group: reader.u32(), number: reader.u64(), fence: reader.u64() };
  reader.expectEnd();
  return fence;
}

export type ReportContent =
  | { readonly kind: 'began'; readonly from: Timestamp }
  | { readonly kind: 'ended' }
  | { readonly kind: 'fenced'; readonly fence: number }
  | { readonly kind: 'changes'; readonly changes: readonly KeyChange[] };

export interface Report {
  readonly group: GroupId;
  readonly number: number;
  readonly content: ReportContent;
}

/** `content`: as `writeContent` wrote it. */
export function writeReport(
  writer: ByteWriter,
  { group, number, content }: Omit<Report, 'content'> & { readonly content: Uint8Array },
): void {
  writer.u32(group);
  writer.u64(number);
  writer.bytes(content);
}

export function writeContent(writer: ByteWriter, content: ReportContent): void {
  writer.u8(REPORTS[content.kind]);
  if (content.kind === 'began') writer.u64(content.from);
  if (content.kind === 'fenced') writer.u64(content.fence);
  if (content.kind === 'changes') for (const change of content.changes) writeChange(writer, change);
}

function writeChange(writer: ByteWriter, change: KeyChange): void {
  writer.u8(CHANGES[change.kind]);
  writer.u8(change.database ?? ALL);
  writer.u64(change.timestamp);
  if ('key' in change) {
    writer.latin1(change.key);
    writer.u8(change.type ?? 0);
    writer.u64(change.by ?? 0);
  } else if ('other' in change) {
    writer.u8(change.other);
  }
}

export function readReport(payload: Uint8Array): Report {
  const reader = new ByteReader(payload);
  return { group: reader.u32(), number: reader.u64(), content: readContent(reader) };
}

function readContent(reader: ByteReader): ReportContent {
  const kind = reader.u8();
  if (kind === REPORTS.changes) {
    const changes: KeyChange[] = [];
    while (reader.remaining > 0) changes.push(readChange(reader));
    return { kind: 'changes', changes };
  }
  const content = readShort(reader, kind);
  reader.expectEnd();
  return content;
}

function readShort(reader: ByteReader, kind: number): ReportContent {
  if (kind === REPORTS.began) return { kind: 'began', from: reader.u64() };
  if (kind === REPORTS.ended) return { kind: 'ended' };
  if (kind === REPORTS.fenced) return { kind: 'fenced', fence: reader.u64() };
  throw malformed(`a report is of unknown kind ${kind}`);
}

function readChange(reader: ByteReader): KeyChange {
  const kind = reader.u8();
  const database = reader.u8();
  const timestamp = reader.u64();
  switch (kind) {
    case CHANGES.set:
      return readNamed(reader, { kind: 'set', database, timestamp });
    case CHANGES.deleted:
      return readNamed(reader, { kind: 'deleted', database, timestamp });
    case CHANGES.flushed:
      return { kind: 'flushed', database: database === ALL ? null : database, timestamp };
    case CHANGES.swapped:
      return { kind: 'swapped', database, other: reader.u8(), timestamp };
    default:
      throw malformed(`a change is of unknown kind ${kind}`);
  }
}

function readNamed(reader: ByteReader, change: Pick<NamedChange, 'kind' | 'database' | 'timestamp'>): NamedChange {
  const key = readLatin1(reader);
  const type = reader.u8();
  return withAuthor(type === 0 ? { ...change, key } : { ...change, key, type }, reader.u64());
}

function malformed(what: string): KahunaError<'CHANGES_MALFORMED'> {
  return new KahunaError('CHANGES_MALFORMED', what);
}
