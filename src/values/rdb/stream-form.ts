/**
 * Streams in a dump (t_stream.c, rdb.c rdbSaveObject, Redis 8.8).
 *
 *   nodes: 16 bytes id, listpack of up to 100 entries | number of entries | last id
 *   since 7.0: first id, greatest deleted id, entries ever added
 *   groups: name, last id, entries read (since 7.0; 2^64 - 1 = unknown)
 *           pending entries: 16 bytes id, time of delivery, deliveries
 *           consumers: name, last seen, last active (since 7.2), 16 bytes id of each of their pending entries
 *           since 8.8: 16 bytes id of each pending entry that XNACK has released, and that no consumer has
 *   since 8.6: duration and size of the records of idempotent XADD
 *              producers: name, and for each record its idempotent id and the id of its entry
 *              entries added with such a record, duplicates refused
 *
 * The listpack of a node begins with its live and deleted entries, the number of fields of its first entry, these
 * fields, and 0. An entry is: flags (1 deleted, 2 with the fields of the first), ms and sequence number minus those of
 * the node's id, its own number of fields and the fields unless flag 2 is set, the values after their fields, and the
 * number of texts of all this.
 */
import { mustExist } from '../../base/assert.ts';
import { latin1Of } from '../../base/latin1.ts';
import { type Int64, parseInt64Text } from '../integer.ts';
import { entriesUpTo } from '../streams/read-counter.ts';
import { ID_BYTES, ID_MIN, msOf, sequenceOf, type StreamId, streamId } from '../streams/stream-id.ts';
import type { DumpReader } from './dump-reader.ts';
import { FORMS } from './format.ts';
import { ListpackWriter, readListpack } from './listpack.ts';
import { malformed } from './malformed.ts';
import { DumpWriter } from './writer.ts';

const DELETED = 1;
const SAME_FIELDS = 2;
/** Redis's defaults of stream-node-max-bytes and stream-node-max-entries. */
const NODE_BYTES_MAX = 4096;
const NODE_ENTRIES_MAX = 100;
/** Stands for an unknown number of entries read by a consumer group. */
const UNKNOWN_COUNT = 2n ** 64n - 1n;

export interface StreamEntry {
  readonly id: StreamId;
  /** Alternating fields and values. */
  readonly texts: readonly string[];
}

export interface DumpedPending {
  readonly id: StreamId;
  /** Wall-clock time, like all times here. */
  readonly deliveredAtMs: number;
  readonly count: Int64;
  readonly consumer: string;
}

/** A pending entry that XNACK has released. It has no consumer and no time of delivery. */
export interface DumpedReleased {
  readonly id: StreamId;
  readonly count: Int64;
}

export interface DumpedConsumer {
  readonly name: string;
  readonly seenAtMs: number;
  /** -1: never. */
  readonly activeAtMs: number;
}

export interface DumpedConsumerGroup {
  readonly name: string;
  readonly lastId: StreamId;
  /** -1: not known. */
  readonly entriesRead: Int64;
  readonly pending: readonly DumpedPending[];
  readonly consumers: readonly DumpedConsumer[];
  /** In the order of their release. They are not in `pending`. */
  readonly released?: readonly DumpedReleased[];
}

export interface DumpedProducer {
  readonly name: string;
  /** The oldest first. */
  readonly records: readonly { readonly idempotentId: string; readonly id: StreamId }[];
}

/** What a stream knows of idempotent XADD. */
export interface DumpedIdempotence {
  readonly durationSeconds: number;
  readonly recordsMax: number;
  readonly producers: readonly DumpedProducer[];
  readonly addedCount: Int64;
  readonly duplicateCount: Int64;
}

export interface DumpedStream {
  /** In the order of their ids; can be read once. */
  readonly entries: Iterable<StreamEntry>;
  readonly lastId: StreamId;
  readonly maxDeletedId: StreamId;
  readonly entriesAdded: Int64;
  readonly groups: readonly DumpedConsumerGroup[];
  readonly idempotence?: DumpedIdempotence;
}

// ---------------------------------------------------------------------------------------------------------------
// Reading

interface Node {
  readonly id: StreamId;
  readonly listpack: Uint8Array;
}

export function readStream(reader: DumpReader, form: number): DumpedStream {
  const nodes = times(reader.length(), () => ({ id: readNodeId(reader), listpack: reader.text() }));
  // Early releases of Redis 5 stored wrong lengths, which later ones carry along. The nodes have the truth.
  reader.u64();
  const length = nodes.reduce((count, node) => count + liveCountOf(node), 0);
  const lastId = readId(reader);
  const isSince7 = form !== FORMS.stream5;
  if (isSince7) readId(reader);
  const maxDeletedId = isSince7 ? readId(reader) : ID_MIN;
  const entriesAdded = isSince7 ? reader.u64() : length;
  const groups = times(reader.length(), () => readGroup(reader, form));
  if (new Set(groups.map(({ name }) => name)).size < groups.length) throw malformed('two groups have the same name');
  return {
    entries: entriesOf(nodes, lastId),
    lastId,
    maxDeletedId,
    entriesAdded: entriesAdded < length ? length : entriesAdded,
    groups: isSince7 ? groups : withEntriesRead(groups, { nodes, length, lastId }),
    ...(form >= FORMS.stream86 && { idempotence: readIdempotence(reader) }),
  };
}

/** Before Redis 7.0, neither streams nor consumer groups counted their entries. */
function withEntriesRead(
  groups: readonly DumpedConsumerGroup[],
  { nodes, length, lastId }: { readonly nodes: readonly Node[]; readonly length: number; readonly lastId: StreamId },
): readonly DumpedConsumerGroup[] {
  const [first] = entriesOf(nodes, lastId);
  const counts = { length, entriesAdded: length, lastId, maxDeletedId: ID_MIN, firstId: first?.id };
  return groups.map((group) => ({ ...group, entriesRead: entriesUpTo(counts, group.lastId) }));
}

function readIdempotence(reader: DumpReader): DumpedIdempotence {
  const durationSeconds = reader.length();
  const recordsMax = reader.length();
  const producers = times(reader.length(), () => ({
    name: latin1Of(reader.text()),
    records: times(reader.length(), () => ({ idempotentId: latin1Of(reader.text()), id: readId(reader) })),
  }));
  return { durationSeconds, recordsMax, producers, addedCount: reader.u64(), duplicateCount: reader.u64() };
}

/** `entriesIn` checks this number. */
function liveCountOf({ listpack }: Node): number {
  const [count] = readListpack(listpack);
  return Number(count);
}

function times<T>(count: number, read: (at: number) => T): readonly T[] {
  const all: T[] = [];
  for (let i = 0; i < count; i++) all.push(read(i));
  return all;
}

/** With its length, unlike the ids of pending entries. */
function readNodeId(reader: DumpReader): StreamId {
  const id = latin1Of(reader.text());
  if (id.length !== ID_BYTES) throw malformed('an id has other than 16 bytes');
  return id;
}

function readId(reader: DumpReader): StreamId {
  const ms = reader.u64();
  return streamId(ms, reader.u64());
}

function readGroup(reader: DumpReader, form: number): DumpedConsumerGroup {
  const name = latin1Of(reader.text());
  const lastId = readId(reader);
  const read = form === FORMS.stream5 ? UNKNOWN_COUNT : reader.u64();
  const delivered = new Map(
    times(
      reader.length(),
      () => [reader.raw(ID_BYTES), { deliveredAtMs: reader.time(), count: reader.u64() }] as const,
    ),
  );
  const takeNext = (): Omit<DumpedPending, 'consumer'> => {
    const id = reader.raw(ID_BYTES);
    const found = delivered.get(id);
    if (found === undefined) throw malformed('an entry is not pending, or has two owners');
    delivered.delete(id);
    return { id, ...found };
  };
  const pending: DumpedPending[] = [];
  const consumers = times(reader.length(), () => {
    const consumer = latin1Of(reader.text());
    const seenAtMs = reader.time();
    const activeAtMs = form >= FORMS.stream ? reader.time() : seenAtMs;
    for (const entry of times(reader.length(), takeNext)) pending.push({ ...entry, consumer });
    return { name: consumer, seenAtMs, activeAtMs };
  });
  const released = form >= FORMS.stream88 ? times(reader.length(), takeNext) : [];
  if (delivered.size > 0) throw malformed('a pending entry has no consumer');
  return { name, lastId, entriesRead: read === UNKNOWN_COUNT ? -1 : read, pending, consumers, released };
}

function* entriesOf(nodes: readonly Node[], lastId: StreamId): Generator<StreamEntry, void, undefined> {
  let before: StreamId | undefined;
  for (const node of nodes) {
    for (const entry of entriesIn(node)) {
      if ((before !== undefined && entry.id <= before) || entry.id > lastId)
        throw malformed('ids of a stream do not rise');
      before = entry.id;
      yield entry;
    }
  }
}

function* entriesIn({ id, listpack }: Node): Generator<StreamEntry, void, undefined> {
  const texts = readListpack(listpack);
  const text = (): string => {
    const next = texts.next();
    if (next.done === true) throw malformed('a node of a stream is cut');
    return next.value;
  };
  const integer = (): Int64 => {
    const value = parseInt64Text(text());
    if (value === undefined) throw malformed('a text where a node of a stream has a number');
    return value;
  };
  const live = Number(integer());
  const deleted = Number(integer());
  const fields = times(Number(integer()), text);
  if (integer() !== 0) throw malformed('the fields of a node do not end');
  let count = 0;
  for (let i = 0; i < live + deleted; i++) {
    const flags = Number(integer());
    const ms = sum(msOf(id), integer());
    const sequence = sum(sequenceOf(id), integer());
    const hasSameFields = (flags & SAME_FIELDS) !== 0;
    const fieldCount = hasSameFields ? fields.length : Number(integer());
    const own = times(fieldCount, (at) => [hasSameFields ? (fields[at] ?? '') : text(), text()]).flat();
    if (integer() !== textCount(fieldCount, hasSameFields)) throw malformed('an entry of a stream has another size');
    if ((flags & DELETED) !== 0) continue;
    count++;
    yield { id: streamId(ms, sequence), texts: own };
  }
  if (count !== live || texts.next().done !== true)
    throw malformed('a node of a stream has other entries than it says');
}

/** In unsigned 64-bit arithmetic. */
function sum(a: Int64, b: Int64): Int64 {
  const value = BigInt.asUintN(64, BigInt(a) + BigInt(b));
  return value > Number.MAX_SAFE_INTEGER ? value : Number(value);
}

/** Texts of an entry before this number itself. */
function textCount(fieldCount: number, hasSameFields: boolean): number {
  return 3 + (hasSameFields ? fieldCount : 2 * fieldCount + 1);
}

// ---------------------------------------------------------------------------------------------------------------
// Writing

/** Divides entries into nodes as XADD does. */
export class StreamNodes {
  readonly nodes: Node[] = [];
  readonly #packed = new ListpackWriter();
  #id: StreamId = ID_MIN;
  #fields: readonly string[] = [];
  #count = 0;

  add({ id, texts }: StreamEntry): void {
    const bytes = texts.reduce((all, text) => all + text.length, 0);
    const isFull = this.#packed.byteLength + bytes >= NODE_BYTES_MAX || this.#count === NODE_ENTRIES_MAX;
    if (this.#count > 0 && isFull) this.end();
    const fields = texts.filter((_, i) => i % 2 === 0);
    if (this.#count === 0) this.#begin(id, fields);
    const isSame = fields.length === this.#fields.length && fields.every((field, i) => field === this.#fields[i]);
    const packed = this.#packed;
    packed.add(isSame ? String(SAME_FIELDS) : '0');
    packed.add(difference(msOf(id), msOf(this.#id)));
    packed.add(difference(sequenceOf(id), sequenceOf(this.#id)));
    if (!isSame) packed.add(String(fields.length));
    for (const [i, text] of texts.entries()) if (!isSame || i % 2 === 1) packed.add(text);
    packed.add(String(textCount(fields.length, isSame)));
    packed.setFirst(++this.#count);
  }

  /** After the last entry. */
  end(): void {
    if (this.#count === 0) return;
    this.nodes.push({ id: this.#id, listpack: Buffer.from(this.#packed.finish()) });
    this.#packed.reset();
    this.#count = 0;
  }

  #begin(id: StreamId, fields: readonly string[]): void {
    this.#id = id;
    this.#fields = fields;
    for (const text of ['0', '0', String(fields.length), ...fields, '0']) this.#packed.add(text);
  }
}

function difference(a: Int64, b: Int64): string {
  return String(BigInt.asIntN(64, BigInt(a) - BigInt(b)));
}

/** The versions of dumps of Redis 8.6 and 8.8. */
const VERSION_8_6 = 13;
const VERSION_8_8 = 14;

/** Begins a dump in the form of Redis 7.2, or in the oldest later one that loses nothing. */
export function writerFor(stream: {
  readonly groups: readonly DumpedConsumerGroup[];
  readonly isIdempotent: boolean;
}): {
  readonly writer: DumpWriter;
  readonly form: number;
} {
  if (stream.groups.some(({ released = [] }) => released.length > 0))
    return { writer: new DumpWriter(FORMS.stream88, 0, VERSION_8_8), form: FORMS.stream88 };
  if (stream.isIdempotent) return { writer: new DumpWriter(FORMS.stream86, 0, VERSION_8_6), form: FORMS.stream86 };
  return { writer: new DumpWriter(FORMS.stream, 0), form: FORMS.stream };
}

/** All but the entries, which are in `nodes`. */
export function writeStream(
  writer: DumpWriter,
  nodes: readonly Node[],
  stream: Omit<DumpedStream, 'entries'> & {
    readonly length: number;
    readonly firstId: StreamId;
    readonly form?: number;
  },
): void {
  const { form = FORMS.stream } = stream;
  writer.length(nodes.length);
  for (const { id, listpack } of nodes) {
    writer.length(ID_BYTES);
    writer.raw(id);
    writer.blob(listpack);
  }
  writer.length(stream.length);
  for (const id of [stream.lastId, stream.firstId, stream.maxDeletedId]) writeId(writer, id);
  writer.u64(stream.entriesAdded);
  writer.length(stream.groups.length);
  for (const group of stream.groups) writeGroup(writer, group, form);
  if (form >= FORMS.stream86) writeIdempotence(writer, mustExist(stream.idempotence, 'the form has this part'));
}

function writeIdempotence(writer: DumpWriter, idempotence: DumpedIdempotence): void {
  writer.length(idempotence.durationSeconds);
  writer.length(idempotence.recordsMax);
  writer.length(idempotence.producers.length);
  for (const { name, records } of idempotence.producers) {
    writer.text(name);
    writer.length(records.length);
    for (const { idempotentId, id } of records) {
      writer.text(idempotentId);
      writeId(writer, id);
    }
  }
  writer.u64(idempotence.addedCount);
  writer.u64(idempotence.duplicateCount);
}

function writeId(writer: DumpWriter, id: StreamId): void {
  writer.u64(msOf(id));
  writer.u64(sequenceOf(id));
}

function writeGroup(
  writer: DumpWriter,
  { name, lastId, entriesRead, pending, consumers, released = [] }: DumpedConsumerGroup,
  form: number,
): void {
  writer.text(name);
  writeId(writer, lastId);
  writer.u64(entriesRead === -1 ? UNKNOWN_COUNT : entriesRead);
  writer.length(pending.length + released.length);
  const ids = new Map<string, StreamId[]>(consumers.map((consumer) => [consumer.name, []]));
  const all = [...pending, ...released.map((entry) => ({ ...entry, deliveredAtMs: 0, consumer: null }))];
  for (const { id, deliveredAtMs, count, consumer } of all.sort((a, b) => (a.id < b.id ? -1 : 1))) {
    writer.raw(id);
    writer.time(deliveredAtMs);
    writer.u64(count);
    if (consumer !== null) ids.get(consumer)?.push(id);
  }
  writer.length(consumers.length);
  for (const consumer of consumers) {
    const own = ids.get(consumer.name) ?? [];
    writer.text(consumer.name);
    writer.time(consumer.seenAtMs);
    if (form >= FORMS.stream) writer.time(consumer.activeAtMs);
    writer.length(own.length);
    for (const id of own) writer.raw(id);
  }
  if (form < FORMS.stream88) return;
  writer.length(released.length);
  for (const { id } of released) writer.raw(id);
}
