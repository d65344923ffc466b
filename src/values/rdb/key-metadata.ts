/**
 * Since Redis 8.6, modules can attach data to a key of any type. It precedes the form, in a dump and in an RDB file:
 *
 *   `keyMetadata` | number of classes | for each class: u32 id and flags, then the values of a module (format.ts)
 */
import type { DumpReader } from './dump-reader.ts';
import { hasValkeyNumbers, METADATA_CLASS_BYTES, MODULE_VALUES, MODULE_VALUES_END, OPCODES } from './format.ts';
import { malformed } from './malformed.ts';

/** In the lowest byte of a class: a server without the module may drop the data. */
const MAY_BE_IGNORED = 1;

/** Reads the form of a dump, and skips the metadata before it. Refuses metadata that its module calls essential. */
export function readForm(reader: DumpReader, version: number): number {
  const first = reader.u8();
  if (first !== OPCODES.keyMetadata || hasValkeyNumbers(version)) return first;
  for (let left = reader.length(); left > 0; left--) {
    const flags = reader.raw(METADATA_CLASS_BYTES).charCodeAt(0);
    if ((flags & MAY_BE_IGNORED) === 0) throw malformed('the metadata of a key needs its module');
    skipModuleValues(reader);
  }
  return reader.u8();
}

function skipModuleValues(reader: DumpReader): void {
  for (let tag = reader.length(); tag !== MODULE_VALUES_END; tag = reader.length()) {
    const value = MODULE_VALUES[tag];
    if (value === undefined) throw malformed(`${tag} begins no value of a module`);
    if (value === 'length') reader.u64();
    else if (value === 'text') reader.text();
    else reader.raw(value);
  }
}
