/**
 * The idempotent id that `XADD … IDMPAUTO` derives from an entry. It equals that of Redis 8.8, so that a producer's
 * retry is recognized after an import or an export. The order of the fields does not matter.
 */
import { ENTRIES_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { xxh128 } from '../../base/hashes.ts';

const LENGTH_BYTES = 8;

export function* autoIdempotentId(texts: readonly string[]): InSteps<string> {
  const sum = { low: 0n, high: 0n };
  const xor = { low: 0n, high: 0n };
  for (let i = 0; i < texts.length; i += 2) {
    if (i > 0 && i % ENTRIES_PER_STEP === 0) yield;
    const { low, high } = xxh128(bytesOfPair(texts[i] ?? '', texts[i + 1] ?? ''));
    sum.low += low;
    sum.high += high;
    xor.low ^= low;
    xor.high ^= high;
  }
  const id = Buffer.allocUnsafe(16);
  id.writeBigUInt64LE(mixed(sum.low, xor.high), 0);
  id.writeBigUInt64LE(mixed(sum.high, xor.low), 8);
  return id.toString('latin1');
}

function bytesOfPair(field: string, value: string): Buffer {
  const bytes = Buffer.allocUnsafe(field.length + LENGTH_BYTES + value.length);
  bytes.write(field, 0, 'latin1');
  bytes.writeBigUInt64LE(BigInt(field.length), field.length);
  bytes.write(value, field.length + LENGTH_BYTES, 'latin1');
  return bytes;
}

function mixed(sum: bigint, xor: bigint): bigint {
  return BigInt.asUintN(64, sum ^ ((xor << 1n) | (xor >> 63n)));
}
