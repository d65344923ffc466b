/** Reads an RDB file (values/rdb/format.ts) record by record. */
import { atOnce } from '../base/in-steps.ts';
import { Crc64 } from '../values/rdb/crc64.ts';
import { DumpReader } from '../values/rdb/dump-reader.ts';
import { FOOTER_BYTES, OPCODES, VERSION_MAX } from '../values/rdb/format.ts';
import { malformed } from '../values/rdb/malformed.ts';
import { DumpWriter } from '../values/rdb/writer.ts';
import { asBuffer } from '../values/string.ts';
import type { Input, Parsing } from './input.ts';
import { LAYOUTS, readLength, skipParts, skipText } from './value-extent.ts';
import { printable } from './words.ts';

export interface KeyRecord {
  readonly kind: 'key';
  readonly name: Buffer;
  readonly form: number;
  readonly value: Buffer;
  /** In ms since 1970. */
  readonly expiresAtMs: bigint | null;
}

export type SnapshotRecord =
  | KeyRecord
  | { readonly kind: 'database'; readonly database: number }
  | { readonly kind: 'library'; readonly code: Buffer }
  | { readonly kind: 'property'; readonly name: string; readonly value: string };

const HEADER_BYTES = 9;
const VERSION_OF_CHECKSUMS = 5;
const MODULE_FORMS: readonly number[] = [6, 7];
/** The longest argument that RESTORE can get, less form and footer. */
const VALUE_BYTES_MAX = 512 * 1024 ** 2 - 1 - FOOTER_BYTES;

/** Ends after the checksum, and throws there if it is wrong. */
export async function* readSnapshot(input: Input): AsyncGenerator<SnapshotRecord, void, void> {
  const header = await input.read(input.bytes(HEADER_BYTES));
  const version = Number(/^REDIS(\d{4})$/.exec(header.toString('latin1'))?.[1] ?? 0);
  if (version === 0) throw malformed('it does not begin as an RDB file does');
  if (version > VERSION_MAX)
    throw malformed(`it has RDB version ${version}, and the newest known one is ${VERSION_MAX}`);
  const sum = new Crc64();
  sum.add(header, 0, header.length);
  for (;;) {
    const start = input.position;
    const record = await input.read(readRecord(input));
    sum.add(input.since(start), 0, input.position - start);
    if (record === null) break;
    yield record;
  }
  if (version < VERSION_OF_CHECKSUMS) return;
  const stored = await input.read(input.bytes(8));
  if (stored.readBigUInt64LE() === 0n) return;
  if (stored.readUInt32LE(0) !== sum.low || stored.readUInt32LE(4) !== sum.high) {
    throw malformed('it is damaged: the checksum is wrong');
  }
}

/** The argument for RESTORE. */
export function dumpOf({ form, value }: KeyRecord): Buffer {
  const writer = new DumpWriter(form, value.length);
  writer.bytes(value);
  return asBuffer(atOnce(writer.finish()));
}

function* readRecord(input: Input): Parsing<SnapshotRecord | null> {
  let expiresAtMs: bigint | null = null;
  for (;;) {
    const opcode = yield* input.u8();
    switch (opcode) {
      case OPCODES.end:
        return null;
      case OPCODES.database:
        return { kind: 'database', database: yield* readLength(input) };
      case OPCODES.library:
        return { kind: 'library', code: yield* readText(input) };
      case OPCODES.property:
        return { kind: 'property', name: String(yield* readText(input)), value: String(yield* readText(input)) };
      case OPCODES.expiryMs:
        expiresAtMs = (yield* input.bytes(8)).readBigInt64LE();
        break;
      case OPCODES.expirySeconds:
        expiresAtMs = BigInt((yield* input.bytes(4)).readInt32LE()) * 1000n;
        break;
      case OPCODES.frequency:
        yield* input.skip(1);
        break;
      case OPCODES.idleTime:
        yield* readLength(input);
        break;
      case OPCODES.databaseSizes:
        yield* skipParts(input, ['length', 'length']);
        break;
      case OPCODES.slotSizes:
        yield* skipParts(input, ['length', 'length', 'length']);
        break;
      case OPCODES.moduleState:
        throw malformed('it has data of a module, and Kahuna has no modules');
      default:
        return yield* readKey(input, opcode, expiresAtMs);
    }
  }
}

function* readKey(input: Input, form: number, expiresAtMs: bigint | null): Parsing<KeyRecord> {
  if (MODULE_FORMS.includes(form)) {
    throw malformed(`the key "${printable(yield* readText(input))}" belongs to a module, and Kahuna has no modules`);
  }
  const layout = LAYOUTS.get(form);
  if (layout === undefined) throw malformed(`it is damaged, or of a newer Redis: ${form} is no known type of record`);
  const name = yield* readText(input);
  const start = input.position;
  yield* skipParts(input, layout);
  const value = input.since(start);
  if (value.length > VALUE_BYTES_MAX) throw malformed(`the key "${printable(name)}" takes more than 512 MB`);
  return { kind: 'key', name, form, value, expiresAtMs };
}

function* readText(input: Input): Parsing<Buffer> {
  const start = input.position;
  yield* skipText(input);
  return asBuffer(new DumpReader(input.since(start)).text());
}
