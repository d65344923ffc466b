/**
 * Messages between nodes about publishers and subscribers.
 *
 *   publication   u64 number (0 = nobody waits for the answer) | message as in records/publications.ts
 *   demand        u64 number | u32 bits of notify-keyspace-events
 *   taken         u64 number | u32 receivers | u32 bytes that were taken
 *   query         u64 number | u8 kind (index in KINDS) | u8 1 if names follow: their counts are asked for | names
 *   answer        u64 number | names, or the counts in the order of the query, as varints
 *   names         varint number | each after its length
 *
 * The decoders throw KahunaError 'BYTES_MALFORMED' or 'PUBLICATION_MALFORMED'.
 */
import { ByteReader, type ByteWriter } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import { readLatin1 } from '../../base/latin1.ts';
import type { Announcement } from '../../commands/framework/publication.ts';
import { readAnnouncement, writeAnnouncement } from '../../partition/records/publications.ts';
import type { Subscribed } from '../api.ts';

export interface NumberedPublication {
  readonly number: number;
  readonly publication: Announcement;
}

export function writeNumbered(writer: ByteWriter, { number, publication }: NumberedPublication): void {
  writer.u64(number);
  writeAnnouncement(writer, publication);
}

/** The result refers to the payload. */
export function readNumbered(payload: Uint8Array): NumberedPublication {
  const reader = new ByteReader(payload);
  const number = reader.u64();
  const publication = readAnnouncement(reader);
  reader.expectEnd();
  return { number, publication };
}

export interface Demand {
  readonly number: number;
  readonly bits: number;
}

export function writeDemand(writer: ByteWriter, { number, bits }: Demand): void {
  writer.u64(number);
  writer.u32(bits);
}

/** A later version may add to the message. */
export function readDemand(payload: Uint8Array): Demand {
  const reader = new ByteReader(payload);
  return { number: reader.u64(), bits: reader.u32() };
}

export interface Taken {
  readonly number: number;
  readonly receivers: number;
  readonly bytes: number;
}

export function writeTaken(writer: ByteWriter, { number, receivers, bytes }: Taken): void {
  writer.u64(number);
  writer.u32(receivers);
  writer.u32(bytes);
}

export function readTaken(payload: Uint8Array): Taken {
  const reader = new ByteReader(payload);
  const taken = { number: reader.u64(), receivers: reader.u32(), bytes: reader.u32() };
  reader.expectEnd();
  return taken;
}

const KINDS: readonly Subscribed[] = ['channels', 'patterns', 'shardChannels'];

export interface SubscriptionQuery {
  readonly number: number;
  readonly of: Subscribed;
  /** Null: asks for all names. */
  readonly names: readonly string[] | null;
}

export function writeQuery(writer: ByteWriter, { number, of, names }: SubscriptionQuery): void {
  writer.u64(number);
  writer.u8(KINDS.indexOf(of));
  writer.u8(names === null ? 0 : 1);
  if (names !== null) writeNames(writer, names);
}

export function readQuery(payload: Uint8Array): SubscriptionQuery {
  const reader = new ByteReader(payload);
  const number = reader.u64();
  const [of, hasNames] = [KINDS[reader.u8()], reader.u8()];
  if (of === undefined || hasNames > 1) throw new KahunaError('PUBLICATION_MALFORMED', 'a query is of no known kind');
  const names = hasNames === 0 ? null : readNames(reader);
  reader.expectEnd();
  return { number, of, names };
}

export function writeNames(writer: ByteWriter, names: readonly string[]): void {
  writer.varint(names.length);
  for (const name of names) writer.latin1(name);
}

export function readNames(reader: ByteReader): readonly string[] {
  const names: string[] = [];
  for (let left = reader.varint(); left > 0; left--) names.push(readLatin1(reader));
  return names;
}
