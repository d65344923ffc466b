/**
 * The bytes of a message between the members of a group. Hot path: one message per follower and event-loop tick
 * (benchmark: test/raft/throughput.bench.ts); the header is fixed, so encoding is a series of stores.
 *
 *     u8  version 1
 *     u8  type (MESSAGE_TYPES)
 *     u8  flags: 1 = reject, 2 = has a snapshot; the others are 0
 *     u8  0
 *     u32 from, u32 to                                      1 … 2^32 - 1
 *     u64 term, logTerm, index, commit, rejectHint, context  each below 2^53
 *     f64 senderTimeMs                                      finite, not negative
 *     u32 n, then n entries: u64 term | u8 type | u32 length | data     (indexes follow from `index`)
 *     if flagged: u64 index | u64 term | configuration (conf-codec.ts)
 *
 * Everything is big-endian.
 *
 * The decoder trusts nothing: lengths, ranges, the order of terms and the content of configuration entries are checked,
 * and any mistake throws KahunaError, so that a broken peer loses its link and cannot crash this node.
 */
import { ByteReader, type ByteWriter, copyBytes } from '../base/bytes.ts';
import type { LogIndex, Term } from '../base/ids.ts';
import { decodeConfChange, malformed, readConfState, readNode, writeConfState } from './conf-codec.ts';
import { isMessageType, NO_ENTRIES } from './messages.ts';
import { ENTRY_TYPES, MESSAGE_TYPES } from './types.ts';
import type { Entry, EntryType, Message, MessageType, SnapshotMetadata } from './types.ts';
import { violated } from './violation.ts';

const VERSION = 1;
const FLAG_REJECT = 1;
const FLAG_SNAPSHOT = 2;
/**
 * Size of the smallest entry: a count that cannot fit into the remaining bytes is refused before anything is allocated.
 */
const ENTRY_HEADER_BYTES = 13;

/** Appends the bytes of `message` to the content of `writer`. */
export function encodeMessage(message: Message, writer: ByteWriter): void {
  writer.u8(VERSION);
  writer.u8(message.type);
  writer.u8((message.reject ? FLAG_REJECT : 0) | (message.snapshot === null ? 0 : FLAG_SNAPSHOT));
  writer.u8(0);
  writer.u32be(message.from);
  writer.u32be(message.to);
  writer.u64be(message.term);
  writer.u64be(message.logTerm);
  writer.u64be(message.index);
  writer.u64be(message.commit);
  writer.u64be(message.rejectHint);
  writer.u64be(message.context);
  writer.f64be(message.senderTimeMs);
  writer.u32be(message.entries.length);
  let index = message.index;
  for (const entry of message.entries) {
    index++;
    if (entry.index !== index) violated(`entry ${entry.index} stands where ${index} belongs`);
    writer.u64be(entry.term);
    writer.u8(entry.type);
    writer.u32be(entry.data.length);
    // Entries never change, so a link need not copy a long one.
    writer.constant(entry.data);
  }
  const { snapshot } = message;
  if (snapshot === null) return;
  writer.u64be(snapshot.index);
  writer.u64be(snapshot.term);
  writeConfState(writer, snapshot.confState);
}

/**
 * Decodes a message that fills `bytes` from `start` on. Copies the parts that it keeps, unless `isOwned`. Throws
 * KahunaError.
 */
export function decodeMessage(bytes: Uint8Array, isOwned = false, start = 0): Message {
  const reader = new ByteReader(bytes, start);
  const version = reader.u8();
  if (version !== VERSION) malformed(`version ${version}, known is ${VERSION}`);
  const type = reader.u8();
  if (!isMessageType(type)) malformed(`message type ${type}`);
  const flags = reader.u8();
  if (flags > (FLAG_REJECT | FLAG_SNAPSHOT)) malformed(`flags ${flags}`);
  if (reader.u8() !== 0) malformed('reserved byte is set');
  const from = readNode(reader);
  const to = readNode(reader);
  const term = reader.u64be();
  const logTerm = reader.u64be();
  const index = reader.u64be();
  const commit = reader.u64be();
  const rejectHint = reader.u64be();
  const context = reader.u64be();
  const senderTimeMs = reader.f64be();
  if (!Number.isFinite(senderTimeMs) || senderTimeMs < 0) malformed(`leader time ${senderTimeMs}`);
  if (term === 0) malformed('term 0');
  if (logTerm > term) malformed(`log term ${logTerm} above term ${term}`);
  const entries = readEntries(reader, type, { term, logTerm, index }, isOwned);
  const snapshot = (flags & FLAG_SNAPSHOT) === 0 ? null : readSnapshot(reader, term);
  if ((snapshot !== null) !== (type === MESSAGE_TYPES.snapshot)) malformed('snapshot missing or out of place');
  reader.expectEnd();
  return {
    type,
    from,
    to,
    term,
    logTerm,
    index,
    commit,
    entries,
    reject: (flags & FLAG_REJECT) !== 0,
    rejectHint,
    context,
    snapshot,
    senderTimeMs,
  };
}

interface EntryBounds {
  readonly term: Term;
  readonly logTerm: Term;
  readonly index: LogIndex;
}

function readEntries(reader: ByteReader, type: MessageType, before: EntryBounds, isOwned: boolean): readonly Entry[] {
  const count = reader.u32be();
  if (count === 0) return NO_ENTRIES;
  if (type !== MESSAGE_TYPES.append) malformed('entries out of place');
  if (count > reader.remaining / ENTRY_HEADER_BYTES) malformed(`${count} entries in ${reader.remaining} bytes`);
  if (before.index + count > Number.MAX_SAFE_INTEGER) malformed('log index of more than 53 bits');
  // Entries of one message are dropped from the log at about the same time, so they may share their memory.
  // One copy serves all of them, because memory outside the heap costs more to allocate than to fill.
  const shift = isOwned ? 0 : reader.position;
  const own = isOwned ? reader.memory : slabCopy(reader.memory.subarray(shift));
  const entries: Entry[] = [];
  let last = before.logTerm;
  for (let i = 1; i <= count; i++) {
    const term = reader.u64be();
    if (term < last || term > before.term || term === 0) malformed(`entry of term ${term} after term ${last}`);
    last = term;
    const entryType = readEntryType(reader);
    const length = reader.u32be();
    reader.skip(length);
    const data = own.subarray(reader.position - shift - length, reader.position - shift);
    if (entryType === ENTRY_TYPES.confChange) decodeConfChange(data);
    entries.push({ term, index: before.index + i, type: entryType, data });
  }
  return entries;
}

function readEntryType(reader: ByteReader): EntryType {
  const type = reader.u8();
  if (type === ENTRY_TYPES.normal || type === ENTRY_TYPES.confChange) return type;
  return malformed(`entry type ${type}`);
}

function readSnapshot(reader: ByteReader, messageTerm: Term): SnapshotMetadata {
  const index = reader.u64be();
  const term = reader.u64be();
  if (index === 0 || term === 0 || term > messageTerm) malformed(`snapshot at ${index} of term ${term}`);
  const confState = readConfState(reader);
  if (confState.voters.length === 0) malformed('snapshot without voters');
  return { index, term, confState };
}

const SLAB_BYTES = 16 * 1024;
let slab = new Uint8Array(0);
let used = 0;

/**
 * Small copies share a slab, which is freed when none of them is in use; copies made together are usually freed
 * together.
 */
function slabCopy(bytes: Uint8Array): Uint8Array {
  if (bytes.length > SLAB_BYTES / 8) return copyBytes(bytes);
  if (used + bytes.length > slab.length) {
    slab = new Uint8Array(SLAB_BYTES);
    used = 0;
  }
  slab.set(bytes, used);
  used += bytes.length;
  return slab.subarray(used - bytes.length, used);
}
