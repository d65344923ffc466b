/**
 * Sequences as a value type. The body of the key record is
 *
 *   i64 start | i64 increment | i64 current | u8 HAS bits | [i64 max] | [i64 original increment] |
 *   [i64 original max] | [u64 incarnation] | u64 revision | u64 createdAtMs | u64 updatedAtMs | u32 first page |
 *   u32 number of closed pages | varint number of open answers | answers
 *
 * and a page record holds the answers of a closed page (idempotency.ts). An answer is
 *
 *   varint length and bytes of the id | i64 count (0 = NEXT) | i64 last | u64 atMs | [i64 increment]
 *
 * where a negated count announces the increment. Original parameters and increments of answers exist only after
 * KAHUNA.SEQ UPDATE, and so only from data format 7 on. An incarnation exists from data format 9 on.
 */
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { varintSize } from '../../base/varint.ts';
import { type Assembly, malformed, type Paging, readAll, stringBytes, type TypeDescriptor } from '../descriptor.ts';
import { INT64_MAX, INT64_MIN } from '../integer.ts';
import { asBuffer } from '../string.ts';
import {
  ANSWERS_PER_PAGE,
  type Answer,
  AnswerPage,
  IDEMPOTENCY_ID_BYTES_MAX,
  IdempotencyWindow,
} from './idempotency.ts';
import { Sequence, type SequenceFields } from './sequence.ts';
import { appendLatin1, latin1Of } from '../../base/latin1.ts';

/** The optional fields that a key record has. */
const HAS = { max: 1, original: 2, originalMax: 4, incarnation: 8 } as const;

const SEQUENCE_BYTES = 256;
/** An answer with its two bigints, without its id. */
const ANSWER_BYTES = 136;
/** An entry in the map of its page. */
const ANSWER_INDEX_BYTES = 40;
/** Hot path (bench: compat/bench, KAHUNA.SEQ NEXT): a new writer would allocate memory outside the heap. */
const SCRATCH = new ByteWriter();
const INT64 = new DataView(new ArrayBuffer(8));

const paging: Paging<Sequence, AnswerPage> = {
  firstPage: ({ window }) => window.firstPage,
  pages: ({ window }) => window.closed,
  encodePage(page) {
    const writer = new ByteWriter();
    writeAnswers(writer, page.answers);
    return writer.finishCopy();
  },
  readHeader(reader) {
    const { fields, pageCount } = readBody(reader, true);
    const { firstPage, open } = fields.window;
    const assemble = (): Assembly<Sequence> => {
      const closed: AnswerPage[] = [];
      return {
        add: (payload) => closed.push(readAll(new ByteReader(payload), readPage)),
        value: () => new Sequence({ ...fields, window: new IdempotencyWindow({ firstPage, closed, open }) }),
      };
    };
    return { id: '', firstPage, pageCount, assemble };
  },
};

export const sequenceDescriptor: TypeDescriptor<'sequence', Sequence> = {
  name: 'sequence',
  number: 17,
  allowedFlags: 0,
  size({ max, original, incarnation, window }) {
    let size = 25 + (max === null ? 0 : 8) + 32 + varintSize(window.open.length);
    if (original !== undefined) size += original.max === null ? 8 : 16;
    if (incarnation !== undefined) size += 8;
    for (const { id, increment } of window.open)
      size += varintSize(id.length) + id.length + (increment === undefined ? 24 : 32);
    return size;
  },
  write(target, offset, sequence) {
    const writer = SCRATCH;
    writer.reset();
    writeInt64(writer, sequence.start);
    writeInt64(writer, sequence.increment);
    writeInt64(writer, sequence.current);
    writeOptionalFields(writer, sequence);
    writer.u64(sequence.revision);
    writer.u64(sequence.createdAtMs);
    writer.u64(sequence.updatedAtMs);
    writer.u32(sequence.window.firstPage);
    writer.u32(sequence.window.closed.length);
    writer.varint(sequence.window.open.length);
    writeAnswers(writer, sequence.window.open);
    target.set(writer.finish(), offset);
    return offset + writer.length;
  },
  read: (reader) => new Sequence(readBody(reader, false).fields),
  paging,
  memoryBytes({ window: { open, closed } }) {
    let bytes = SEQUENCE_BYTES;
    for (const answer of open) bytes += ANSWER_BYTES + stringBytes(answer.id);
    // Ids of one client have about the same length, so the first one is used for all.
    const id = closed[0]?.answers[0]?.id ?? '';
    return bytes + closed.length * ANSWERS_PER_PAGE * (ANSWER_BYTES + ANSWER_INDEX_BYTES + stringBytes(id));
  },
  // The maximum does not stop it: it may have been raised since the backup, and may be raised again.
  advanced(sequence, count) {
    const fields: SequenceFields = sequence;
    const { increment, current } = fields;
    const left = ((increment > 0n ? INT64_MAX : INT64_MIN) - current) / increment;
    if (left <= 0n) return sequence;
    return new Sequence({ ...fields, current: current + increment * (left < count ? left : BigInt(count)) });
  },
};

/** The window of the result has no closed pages. */
function readBody(reader: ByteReader, isPaged: boolean): { fields: SequenceFields; pageCount: number } {
  const start = readInt64(reader);
  const increment = readInt64(reader);
  const current = readInt64(reader);
  const { max, original, incarnation } = readOptionalFields(reader, start);
  const revision = reader.u64();
  const createdAtMs = reader.u64();
  const updatedAtMs = reader.u64();
  const firstPage = reader.u32();
  const pageCount = reader.u32();
  const openCount = reader.varint();
  if (increment === 0n) throw malformed('a sequence with increment 0');
  if (original !== undefined && original.increment * increment <= 0n) throw malformed('a sequence has turned around');
  if (openCount >= ANSWERS_PER_PAGE) throw malformed(`${openCount} open answers`);
  if (isPaged !== pageCount > 0) throw malformed('a sequence contradicts its flags');
  const window = new IdempotencyWindow({ firstPage, closed: [], open: readAnswers(reader, openCount) });
  const fields = { start, increment, max, original, current, revision, createdAtMs, updatedAtMs, incarnation, window };
  return { fields, pageCount };
}

function writeOptionalFields(writer: ByteWriter, { max, original, incarnation }: Sequence): void {
  const originalBits = original === undefined ? 0 : HAS.original | (original.max === null ? 0 : HAS.originalMax);
  writer.u8((max === null ? 0 : HAS.max) | originalBits | (incarnation === undefined ? 0 : HAS.incarnation));
  if (max !== null) writeInt64(writer, max);
  if (original !== undefined) {
    writeInt64(writer, original.increment);
    if (original.max !== null) writeInt64(writer, original.max);
  }
  if (incarnation !== undefined) writer.u64(incarnation);
}

function readOptionalFields(
  reader: ByteReader,
  start: bigint,
): Pick<SequenceFields, 'max' | 'original' | 'incarnation'> {
  const bits = reader.u8();
  const hasOriginal = (bits & HAS.original) !== 0;
  const known = HAS.max | HAS.incarnation | (hasOriginal ? HAS.original | HAS.originalMax : 0);
  if ((bits & ~known) !== 0) throw malformed(`a sequence with the optional fields ${bits}`);
  const readIf = (bit: number): bigint | null => ((bits & bit) === 0 ? null : readInt64(reader));
  const max = readIf(HAS.max);
  return {
    max,
    original: hasOriginal ? { start, increment: readInt64(reader), max: readIf(HAS.originalMax) } : undefined,
    incarnation: (bits & HAS.incarnation) === 0 ? undefined : reader.u64(),
  };
}

function readPage(reader: ByteReader): AnswerPage {
  return new AnswerPage(readAnswers(reader, ANSWERS_PER_PAGE));
}

function writeAnswers(writer: ByteWriter, answers: readonly Answer[]): void {
  for (const answer of answers) {
    appendLatin1(writer, answer.id);
    const count = answer.count ?? 0n;
    writeInt64(writer, answer.increment === undefined ? count : -count);
    writeInt64(writer, answer.last);
    writer.u64(answer.atMs);
    if (answer.increment !== undefined) writeInt64(writer, answer.increment);
  }
}

function readAnswers(reader: ByteReader, count: number): Answer[] {
  return Array.from({ length: count }, () => {
    const id = latin1Of(reader.lengthPrefixed());
    if (id.length === 0 || id.length > IDEMPOTENCY_ID_BYTES_MAX) throw malformed(`an id of ${id.length} bytes`);
    const stored = readInt64(reader);
    const answer = { id, count: stored === 0n ? null : stored, last: readInt64(reader), atMs: reader.u64() };
    if (stored >= 0n) return answer;
    const increment = readInt64(reader);
    if (increment === 0n || stored === INT64_MIN)
      throw malformed(`an answer for ${-stored} values, ${increment} apart`);
    return { ...answer, count: -stored, increment };
  });
}

function writeInt64(writer: ByteWriter, value: bigint): void {
  INT64.setBigInt64(0, value, true);
  writer.u32(INT64.getUint32(0, true));
  writer.u32(INT64.getUint32(4, true));
}

function readInt64(reader: ByteReader): bigint {
  return asBuffer(reader.bytes(8)).readBigInt64LE();
}
