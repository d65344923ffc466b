/**
 * Messages between the replicas of a partition while they are compared (scrub.ts).
 *
 *   request: u32 group | u64 comparison | u64 term | u64 index | u32 maximum bytes | u32 length, start | u32 length,
 *   end finding: u32 group | u64 comparison | u64 term | u8 outcome (0 = missed, 1 = hashed, 2 = damaged), and if it is
 *   hashed:
 *            16 bytes hash | u32 records | u8 format of the partition's state | u32 CRC-32 of it | u32 length, end
 *   verdict: u32 group | u64 comparison | u64 term | u64 index | u32 length, start | u32 length, end
 *
 * Little-endian. The hash is that of storage/data/scrub.ts. Another hash needs message kinds of its own, since hashes
 * of two kinds must never be compared. All readers copy what they keep.
 */
import { ByteReader, type ByteWriter, compareBytes, copyBytes } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, LogIndex, Term } from '../../base/ids.ts';

/** Maximum size of a range that a replica hashes at once, in bytes. */
export const REQUEST_BYTES_MAX = 16 * 1024 * 1024;
const HASH_BYTES = 16;

interface ComparisonName {
  readonly group: GroupId;
  /** Number of the leader's comparison, from 1. */
  readonly comparison: number;
  /** Term of the leader. */
  readonly term: Term;
}

/** Half open: [start, end). */
interface KeyRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

/** A leader asks a replica to hash a range as of an applied index. */
export interface ScrubRequest extends ComparisonName, KeyRange {
  readonly index: LogIndex;
  /** Bytes of newest records after which the hash ends, even before the end of the range. */
  readonly bytesMax: number;
}

export interface ScrubHash {
  /** 32 hex digits. */
  readonly hash: string;
  readonly count: number;
  readonly stateFormat: number;
  readonly stateChecksum: number;
  /** Key of the first record that was not hashed, or the end of the range. */
  readonly end: Uint8Array;
}

export interface ScrubFinding extends ComparisonName {
  /** 'damaged': a seal does not match, and the replica has noticed it. */
  readonly found: ScrubHash | 'missed' | 'damaged';
}

/** The receiver's records differ from those of most replicas. */
export interface ScrubVerdict extends ComparisonName, KeyRange {
  readonly index: LogIndex;
}

const OUTCOMES = { missed: 0, hashed: 1, damaged: 2 } as const;

export function writeScrubRequest(writer: ByteWriter, request: ScrubRequest): void {
  writeName(writer, request);
  writer.u64(request.index);
  writer.u32(request.bytesMax);
  writeRange(writer, request);
}

/** Throws KahunaError 'BYTES_MALFORMED' or 'SCRUB_MALFORMED'. */
export function readScrubRequest(payload: Uint8Array): ScrubRequest {
  const reader = new ByteReader(payload);
  const name = readName(reader);
  const index = reader.u64();
  const bytesMax = reader.u32();
  if (bytesMax === 0 || bytesMax > REQUEST_BYTES_MAX) throw malformed(`a request for ${bytesMax} bytes`);
  const range = readRange(reader);
  reader.expectEnd();
  return { ...name, index, bytesMax, ...range };
}

export function writeFinding(writer: ByteWriter, finding: ScrubFinding): void {
  const { found } = finding;
  writeName(writer, finding);
  if (found === 'missed' || found === 'damaged') {
    writer.u8(OUTCOMES[found]);
    return;
  }
  writer.u8(OUTCOMES.hashed);
  writer.bytes(Buffer.from(found.hash, 'hex'));
  writer.u32(found.count);
  writer.u8(found.stateFormat);
  writer.u32(found.stateChecksum);
  writeBytes(writer, found.end);
}

/** Throws KahunaError 'BYTES_MALFORMED' or 'SCRUB_MALFORMED'. */
export function readFinding(payload: Uint8Array): ScrubFinding {
  const reader = new ByteReader(payload);
  const name = readName(reader);
  const found = readFound(reader);
  reader.expectEnd();
  return { ...name, found };
}

function readFound(reader: ByteReader): ScrubFinding['found'] {
  const outcome = reader.u8();
  if (outcome === OUTCOMES.missed) return 'missed';
  if (outcome === OUTCOMES.damaged) return 'damaged';
  if (outcome !== OUTCOMES.hashed) throw malformed(`the outcome ${outcome}`);
  return {
    hash: Buffer.from(reader.bytes(HASH_BYTES)).toString('hex'),
    count: reader.u32(),
    stateFormat: reader.u8(),
    stateChecksum: reader.u32(),
    end: readBytes(reader),
  };
}

export function writeVerdict(writer: ByteWriter, verdict: ScrubVerdict): void {
  writeName(writer, verdict);
  writer.u64(verdict.index);
  writeRange(writer, verdict);
}

/** Throws KahunaError 'BYTES_MALFORMED' or 'SCRUB_MALFORMED'. */
export function readVerdict(payload: Uint8Array): ScrubVerdict {
  const reader = new ByteReader(payload);
  const name = readName(reader);
  const index = reader.u64();
  const range = readRange(reader);
  reader.expectEnd();
  return { ...name, index, ...range };
}

function writeName(writer: ByteWriter, { group, comparison, term }: ComparisonName): void {
  writer.u32(group);
  writer.u64(comparison);
  writer.u64(term);
}

function readName(reader: ByteReader): ComparisonName {
  return { group: reader.u32(), comparison: reader.u64(), term: reader.u64() };
}

function writeRange(writer: ByteWriter, { start, end }: KeyRange): void {
  writeBytes(writer, start);
  writeBytes(writer, end);
}

function readRange(reader: ByteReader): KeyRange {
  const start = readBytes(reader);
  const end = readBytes(reader);
  if (compareBytes(start, end) >= 0) throw malformed('an empty range');
  return { start, end };
}

function writeBytes(writer: ByteWriter, bytes: Uint8Array): void {
  writer.u32(bytes.length);
  writer.bytes(bytes);
}

function readBytes(reader: ByteReader): Uint8Array {
  return copyBytes(reader.bytes(reader.u32()));
}

function malformed(what: string): KahunaError<'SCRUB_MALFORMED'> {
  return new KahunaError('SCRUB_MALFORMED', `another node compares replicas by ${what}`);
}
