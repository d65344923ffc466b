/**
 * The dump of all libraries (rdb.c rdbFunctionLoad): for each one the opcode and its code, then version and checksum as
 * in other dumps (format.ts). The version is that of Redis 7.0, which has the same form and refuses later ones.
 */
import { atOnce } from '../../base/in-steps.ts';
import { latin1Of } from '../../base/latin1.ts';
import { DumpReader } from './dump-reader.ts';
import { FOOTER_BYTES, OPCODES } from './format.ts';
import { isMalformed } from './malformed.ts';
import { DumpWriter } from './writer.ts';

/** Release candidates of Redis 7.0. */
const LIBRARY_BEFORE_RELEASE = 246;
const VERSION_OF_FUNCTIONS = 10;

/** The codes have one character per byte. */
export function dumpLibraries(codes: readonly string[]): Uint8Array {
  const bytes = codes.reduce((sum, code) => sum + code.length, 0);
  const writer = new DumpWriter(null, bytes, VERSION_OF_FUNCTIONS);
  for (const code of codes) {
    writer.bytes(Uint8Array.of(OPCODES.library));
    writer.text(code);
  }
  return atOnce(writer.finish());
}

/** The codes in a dump with a correct footer, or what is wrong with it. */
export function readLibraries(dump: Uint8Array): readonly string[] | { readonly problem: string } {
  const end = dump.length - FOOTER_BYTES;
  const codes: string[] = [];
  let at = 0;
  while (at < end) {
    const opcode = dump[at];
    if (opcode === LIBRARY_BEFORE_RELEASE) return { problem: 'Pre-GA function format not supported' };
    if (opcode !== OPCODES.library) return { problem: 'given type is not a function' };
    const reader = new DumpReader(dump.subarray(at + 1, end));
    try {
      codes.push(latin1Of(reader.text()));
    } catch (error) {
      if (isMalformed(error)) return { problem: 'Failed loading library payload' };
      throw error;
    }
    at = end - reader.remaining;
  }
  return codes;
}
