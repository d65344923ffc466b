/**
 * Messages that a request has published, and events of the keys that it has changed, carried by its answer. The node of
 * the client takes them from the answer and sends them to the subscribers: so they are sent after the commit, and once,
 * since repeated requests get the answer that was logged.
 *
 *   u8 1 (no reply begins so) | varint number of messages | messages | reply
 *   message: u8 (1 = for a shard channel) | channel | payload (both after their lengths, as varints)
 *   event: u8 2 | u16 class | u8 database | name | key
 *   reads of a script: u8 3 | reader | varint number of keys, 0 if they are too many to list | keys
 */
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import { appendLatin1, readLatin1 } from '../../base/latin1.ts';
import {
  type Announcement,
  type Broadcast,
  isKeyEvent,
  isScriptReads,
  type ScriptReads,
} from '../../commands/framework/publication.ts';
import { EncodedReply, type Reply } from '../../resp/reply.ts';

const CARRIER = 1;
const EVENT = 2;
const SCRIPT_READS = 3;

export function writeAnnouncement(writer: ByteWriter, announcement: Broadcast): void {
  if (isKeyEvent(announcement)) {
    writer.u8(EVENT);
    writer.u16(announcement.eventClass);
    writer.u8(announcement.database);
    appendLatin1(writer, announcement.name);
    appendLatin1(writer, announcement.key);
    return;
  }
  const { channel, payload, isSharded } = announcement;
  writer.u8(isSharded ? 1 : 0);
  writer.lengthPrefixed(channel);
  writer.varint(payload.length);
  writer.constant(payload);
}

/** The result refers to the reader's bytes. Throws KahunaError 'BYTES_MALFORMED' or 'PUBLICATION_MALFORMED'. */
export function readAnnouncement(reader: ByteReader, kind = reader.u8()): Broadcast {
  if (kind === EVENT) {
    return { eventClass: reader.u16(), database: reader.u8(), name: readLatin1(reader), key: readLatin1(reader) };
  }
  if (kind > 1) throw new KahunaError('PUBLICATION_MALFORMED', `there is no kind ${kind} of channels`);
  return { isSharded: kind === 1, channel: reader.lengthPrefixed(), payload: reader.lengthPrefixed() };
}

function writeScriptReads(writer: ByteWriter, { reader, keys }: ScriptReads): void {
  writer.u8(SCRIPT_READS);
  appendLatin1(writer, reader);
  writer.varint(keys?.length ?? 0);
  for (const key of keys ?? []) appendLatin1(writer, key);
}

function readScriptReads(bytes: ByteReader): ScriptReads {
  const reader = readLatin1(bytes);
  const keys: string[] = [];
  for (let left = bytes.varint(); left > 0; left--) keys.push(readLatin1(bytes));
  return { reader, keys: keys.length === 0 ? null : keys };
}

export function withPublications(publications: readonly Announcement[], reply: Uint8Array): EncodedReply {
  const writer = new ByteWriter(256);
  writer.u8(CARRIER);
  writer.varint(publications.length);
  for (const one of publications) {
    if (isScriptReads(one)) writeScriptReads(writer, one);
    else writeAnnouncement(writer, one);
  }
  writer.bytes(reply);
  return new EncodedReply(writer.finish());
}

/** Called once per request. */
export function hasPublications(reply: Reply): reply is EncodedReply {
  return reply instanceof EncodedReply && reply.bytes[0] === CARRIER;
}

/** Throws as `readAnnouncement`. */
export function splitPublications(answer: EncodedReply): {
  readonly publications: readonly Announcement[];
  readonly reply: EncodedReply;
} {
  if (answer.bytes[0] !== CARRIER) return { publications: [], reply: answer };
  const reader = new ByteReader(answer.bytes);
  reader.u8();
  const publications: Announcement[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    const kind = reader.u8();
    publications.push(kind === SCRIPT_READS ? readScriptReads(reader) : readAnnouncement(reader, kind));
  }
  return { publications, reply: new EncodedReply(reader.rest()) };
}
