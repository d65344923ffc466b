/** Reads an RDB file (values/rdb/format.ts) record by record. */
import { atOnce } from '../base/in-steps.ts';
import { DumpReader } from '../values/rdb/dump-reader.ts';
import {
  FOOTER_BYTES,
  FORMS,
  hasForm,
  hasValkeyNumbers,
  OPCODES,
  UNSUPPORTED_FORMS,
  VERSION,
  VERSION_MAX,
  VERSION_OF_VALKEY,
} from '../values/rdb/format.ts';
import { isMalformed, malformed } from '../values/rdb/malformed.ts';
import { newerVersionOf, openDump } from '../values/rdb/reader.ts';
import { DumpWriter } from '../values/rdb/writer.ts';
import { asBuffer } from '../values/string.ts';
import type { Input, Parsing } from './input.ts';
import { type Layout, LAYOUTS, readLength, SKIPPED, skipParts, skipText } from './verify/value-extent.ts';
import { Crc64 } from '../base/hashes.ts';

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
  /** A key that Kahuna cannot hold. The reason continues a sentence that begins with the key. */
  | { readonly kind: 'unsupported'; readonly name: Buffer; readonly reason: string; readonly isTooLarge?: true }
  /** A sentence for the user about something in the snapshot that is not a key. */
  | { readonly kind: 'remark'; readonly text: string }
  | { readonly kind: 'database'; readonly database: number }
  | { readonly kind: 'library'; readonly code: Buffer }
  | { readonly kind: 'property'; readonly name: string; readonly value: string };

/** A record, and the layout of the bytes after it that nobody needs. */
type Item = readonly [record: SnapshotRecord | null, rest?: Layout];

const HEADER_BYTES = 9;
const VERSION_OF_CHECKSUMS = 5;
/** The longest argument that RESTORE can get, less form and footer. */
const VALUE_BYTES_MAX = 512 * 1024 ** 2 - 1 - FOOTER_BYTES;
const IS_ARRAY = 'is an array';
/** The id of a module's type has nine of these characters, of six bits each, and then a version of ten bits. */
const TYPE_CHARACTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
const TYPE_NAME_LENGTH = 9;

/** Ends after the checksum, and throws there if it is wrong. */
export async function* readSnapshot(input: Input): AsyncGenerator<SnapshotRecord, void, void> {
  const sum = new Crc64();
  let summedTo = input.position;
  const addToSum = (): void => {
    sum.add(input.since(summedTo));
    summedTo = input.position;
  };
  // The data of a module may be larger than memory.
  const discard = (): void => {
    addToSum();
    input.discard();
  };
  const version = versionOf(await input.read(input.bytes(HEADER_BYTES)));
  addToSum();
  for (;;) {
    const [record, rest] = await input.read(readRecord(input, version));
    addToSum();
    if (record === null) break;
    if (rest !== undefined) {
      await input.read(skipParts(input, rest), discard);
      addToSum();
    }
    yield record;
  }
  if (version < VERSION_OF_CHECKSUMS) return;
  const stored = await input.read(input.bytes(8));
  if (stored.readBigUInt64LE() === 0n) return;
  if (!stored.equals(sum.digest())) {
    throw malformed('it is damaged: the checksum is wrong');
  }
}

/** The argument for RESTORE. */
export function dumpOf({ form, value }: KeyRecord): Buffer {
  const writer = new DumpWriter(form, value.length, form === FORMS.hashEndingOfValkey ? VERSION_OF_VALKEY : VERSION);
  writer.bytes(value);
  return asBuffer(atOnce(writer.finish()));
}

/** The reason of an unsupported key with this dump. Null if the type is supported, or the dump damaged. */
export function unsupportedTypeOf(dump: Buffer): string | null {
  try {
    const { form, reader } = openDump(dump);
    if (form === UNSUPPORTED_FORMS.module) return ofModule(typeNameOf(reader));
    return form === UNSUPPORTED_FORMS.array ? IS_ARRAY : null;
  } catch (error) {
    if (isMalformed(error)) return null;
    throw error;
  }
}

/** Throws 'BYTES_MALFORMED' if a logged RESTORE has a dump of a later Redis. */
export function mustKnowVersionOf(dump: Buffer): void {
  const version = newerVersionOf(dump);
  if (version !== null) throw tooNew('it restores a dump of', version, VERSION_MAX);
}

function tooNew(subject: string, version: number, newest: number): Error {
  return malformed(
    `${subject} RDB version ${version}, and the newest known one is ${newest}. Let the source write its data as ` +
      'commands: stop its writers, run CONFIG SET aof-use-rdb-preamble no appendonly yes and BGREWRITEAOF, ' +
      'and import its appendonlydir when the rewrite has ended',
  );
}

function versionOf(header: Buffer): number {
  const [, ofRedis, ofValkey] = /^(?:REDIS(\d{4})|VALKEY(\d{3}))$/.exec(header.toString('latin1')) ?? [];
  const version = Number(ofRedis ?? ofValkey ?? 0);
  if (version === 0) throw malformed('it does not begin as an RDB file does');
  const newest = ofRedis === undefined ? VERSION_OF_VALKEY : VERSION_MAX;
  if (version > newest) throw tooNew('it has', version, newest);
  return version;
}

function* readRecord(input: Input, version: number): Parsing<Item> {
  let expiresAtMs: bigint | null = null;
  for (;;) {
    const opcode = yield* input.u8();
    switch (opcode) {
      case OPCODES.end:
        return [null];
      case OPCODES.database:
        return [{ kind: 'database', database: yield* readLength(input) }];
      case OPCODES.library:
        return [{ kind: 'library', code: yield* readText(input) }];
      case OPCODES.property:
        return [{ kind: 'property', name: String(yield* readText(input)), value: String(yield* readText(input)) }];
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
      case OPCODES.moduleState: {
        const text = `Left out the auxiliary data of the module type ${yield* readTypeName(input)}.`;
        return [{ kind: 'remark', text }, SKIPPED.module];
      }
      case OPCODES.keyMetadata:
        if (hasValkeyNumbers(version)) return [{ kind: 'remark', text: RECEIVING_SLOTS }, SKIPPED.slotImport];
        yield* skipParts(input, SKIPPED.keyMetadata);
        break;
      default:
        return yield* readKey(input, { form: opcode, version, expiresAtMs });
    }
  }
}

const RECEIVING_SLOTS =
  'The node was receiving slots, and has only some of their keys. Import the file of their former owner afterwards.';

function* readKey(
  input: Input,
  { form, version, expiresAtMs }: Pick<KeyRecord, 'form' | 'expiresAtMs'> & { readonly version: number },
): Parsing<Item> {
  const layout = LAYOUTS.get(form);
  if (!hasForm(version, form) || layout === undefined) {
    throw malformed(`it is damaged, or of a newer Redis: ${form} is no known type of record`);
  }
  const name = yield* readText(input);
  if (form === UNSUPPORTED_FORMS.array) return [{ kind: 'unsupported', name, reason: IS_ARRAY }, layout];
  if (form === UNSUPPORTED_FORMS.module) {
    return [{ kind: 'unsupported', name, reason: ofModule(yield* readTypeName(input)) }, layout];
  }
  const start = input.position;
  yield* skipParts(input, layout);
  const value = input.since(start);
  if (value.length > VALUE_BYTES_MAX)
    return [{ kind: 'unsupported', name, reason: 'takes more than 512 MB', isTooLarge: true }];
  return [{ kind: 'key', name, form, value, expiresAtMs }];
}

function* readText(input: Input): Parsing<Buffer> {
  const start = input.position;
  yield* skipText(input);
  return asBuffer(new DumpReader(input.since(start)).text());
}

function* readTypeName(input: Input): Parsing<string> {
  const start = input.position;
  yield* readLength(input);
  return typeNameOf(new DumpReader(input.since(start)));
}

function typeNameOf(reader: DumpReader): string {
  const id = BigInt(reader.u64());
  const characterAt = (at: number): string => TYPE_CHARACTERS.charAt(Number((id >> BigInt(58 - 6 * at)) & 63n));
  return Array.from({ length: TYPE_NAME_LENGTH }, (_, at) => characterAt(at)).join('');
}

function ofModule(typeName: string): string {
  return typeName === 'vectorset' ? 'is a vector set' : `has the module type ${typeName}`;
}
