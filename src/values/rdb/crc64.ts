/**
 * CRC-64 "Jones", the checksum of Redis's dumps (crc64.c), computed with eight tables of 256 entries as
 * storage/data/crc32c.ts does. A 64-bit number is held as two 32-bit halves, the low one first.
 */
const POLYNOMIAL_LOW = 0xac4bc9b5;
const POLYNOMIAL_HIGH = 0x95ac9329;
const ENTRIES = 256;
/**
 * Table n, entry e: the effect of byte e on the checksum if n others follow it. Each entry takes two array elements.
 */
const TABLES = buildTables();

export class Crc64 {
  #low = 0;
  #high = 0;

  /** Adds the bytes from `start` up to, not including, `end`. */
  add(bytes: Uint8Array, start: number, end: number): void {
    let low = this.#low;
    let high = this.#high;
    let at = start;
    for (const whole = end - 7; at < whole; at += 8) {
      low ^= word(bytes, at);
      high ^= word(bytes, at + 4);
      const nextLow = mixed(low, high, 0);
      high = mixed(low, high, 1);
      low = nextLow;
    }
    for (; at < end; at++) {
      const entry = 2 * ((low ^ (bytes[at] ?? 0)) & 0xff);
      low = ((low >>> 8) | (high << 24)) ^ (TABLES[entry] ?? 0);
      high = (high >>> 8) ^ (TABLES[entry + 1] ?? 0);
    }
    this.#low = low;
    this.#high = high;
  }

  get low(): number {
    return this.#low >>> 0;
  }

  get high(): number {
    return this.#high >>> 0;
  }
}

/** One half of the effect of eight bytes: 0 = the low one. */
function mixed(low: number, high: number, half: 0 | 1): number {
  return (
    entry(7, low & 0xff, half) ^
    entry(6, (low >>> 8) & 0xff, half) ^
    entry(5, (low >>> 16) & 0xff, half) ^
    entry(4, low >>> 24, half) ^
    entry(3, high & 0xff, half) ^
    entry(2, (high >>> 8) & 0xff, half) ^
    entry(1, (high >>> 16) & 0xff, half) ^
    entry(0, high >>> 24, half)
  );
}

function entry(table: number, byte: number, half: 0 | 1): number {
  return TABLES[2 * (table * ENTRIES + byte) + half] ?? 0;
}

function word(bytes: Uint8Array, at: number): number {
  return (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24);
}

function buildTables(): Int32Array {
  const tables = new Int32Array(2 * 8 * ENTRIES);
  for (let byte = 0; byte < ENTRIES; byte++) {
    let low = byte;
    let high = 0;
    for (let bit = 0; bit < 8; bit++) {
      const isOdd = (low & 1) === 1;
      low = (low >>> 1) | (high << 31);
      high >>>= 1;
      if (isOdd) {
        low ^= POLYNOMIAL_LOW;
        high ^= POLYNOMIAL_HIGH;
      }
    }
    tables[2 * byte] = low;
    tables[2 * byte + 1] = high;
  }
  for (let at = 2 * ENTRIES; at < tables.length; at += 2) {
    const low = tables[at - 2 * ENTRIES] ?? 0;
    const high = tables[at - 2 * ENTRIES + 1] ?? 0;
    const added = 2 * (low & 0xff);
    tables[at] = ((low >>> 8) | (high << 24)) ^ (tables[added] ?? 0);
    tables[at + 1] = (high >>> 8) ^ (tables[added + 1] ?? 0);
  }
  return tables;
}
