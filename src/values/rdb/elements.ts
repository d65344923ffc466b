/** Numbers and characters as Redis's encodings hold them: numbers are signed and little-endian. */
import type { ByteWriter } from '../../base/bytes.ts';
import { writeLatin1 } from '../../base/latin1.ts';
import type { Int64 } from '../integer.ts';

export function fits(number: Int64, bits: number): boolean {
  const limit = 2 ** (bits - 1);
  return number >= -limit && number < limit;
}

export function writeInteger(writer: ByteWriter, number: Int64, size: number): void {
  const unsigned = BigInt.asUintN(64, BigInt(number));
  for (let i = 0; i < size; i++) writer.u8(Number((unsigned >> BigInt(8 * i)) & 0xffn));
}

/** One byte each. */
export function writeCharacters(writer: ByteWriter, text: string): void {
  const at = writer.reserve(text.length);
  writeLatin1(writer.memory, at, text);
}
