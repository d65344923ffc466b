/**
 * Ziplists (ziplist.c), the form of small collections before Redis 7.
 *
 *   u32 bytes | u32 offset of the last entry | u16 texts, 65,535 = unknown | entries, each after the length of the one
 *   before | 0xff
 */
import { CompactReader, END, checkCount } from './compact-reader.ts';
import { malformed } from './malformed.ts';

const LONG_LENGTH = 0xfe;
const INTEGER_SIZES: Readonly<Record<number, number>> = { 0xc0: 2, 0xd0: 4, 0xe0: 8, 0xf0: 3, 0xfe: 1 };

export function* readZiplist(bytes: Uint8Array): Generator<string, void, undefined> {
  const cursor = new CompactReader(bytes);
  if (cursor.u32() !== bytes.length) throw malformed('a ziplist has another length than it says');
  const lastAt = cursor.u32();
  const announced = cursor.u16();
  let count = 0;
  let start = cursor.at;
  let before = 0;
  while (bytes[cursor.at] !== END) {
    start = cursor.at;
    const first = cursor.u8();
    if ((first === LONG_LENGTH ? cursor.u32() : first) !== before) throw malformed('lengths in a ziplist contradict');
    const text = readEntry(cursor);
    before = cursor.at - start;
    count++;
    yield text;
  }
  cursor.end();
  if (lastAt !== start) throw malformed('a ziplist does not know its last entry');
  checkCount(count, announced);
}

function readEntry(cursor: CompactReader): string {
  const first = cursor.u8();
  if (first < 0x40) return cursor.text(first);
  if (first < 0x80) return cursor.text(((first & 0x3f) << 8) | cursor.u8());
  if (first === 0x80) return cursor.text(cursor.u32BigEndian());
  const size = INTEGER_SIZES[first];
  if (size !== undefined) return cursor.integer(size);
  // 0 to 12 in the byte itself.
  if (first > 0xf0 && first < 0xfe) return String(first - 0xf1);
  throw malformed(`unknown entry ${first} in a ziplist`);
}
