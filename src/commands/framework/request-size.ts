/**
 * Limits on the size of a request, so that none keeps a node from sending its heartbeats.
 *
 * A *value* is only copied, or is handled in pages, so it may be very long. Any other argument is a *name*: it is
 * hashed, parsed or quoted in one step, often several times. The grammar of a command tells them apart.
 *
 * The client's node checks requests, and the script runner the calls of scripts.
 * test/server/request-stalls.nightly.test.ts measures each command at these limits.
 */
import { ErrorReply } from '../../resp/reply.ts';
import { keyIndicesIfValid } from './key-indices.ts';
import type { ArgSpec, CommandGroup, CommandSpec } from './spec.ts';

const MB = 1024 * 1024;
/** No request reaches a limit that has fewer bytes on the wire, so most requests need no check. */
export const CHECKED_FROM_BYTES = 256 * 1024;
/** Shorter names are sliced by their number. */
const LONG_NAME_BYTES = 256 * 1024;
/** Locks and streams store a name in several records, so they have lower limits. */
const NAMES_BYTES_MAX: Partial<Record<CommandGroup, number>> = { kahuna: 8 * MB, stream: 16 * MB };
const KEYS_BYTES_MAX = 64 * MB;
/** V8 hashes longer strings by their length alone, so a Map compares each with all others of that length. */
const HASHED_BYTES_MAX = 16_383;
const COMPARED_BYTES_MAX = 1024 * MB;
/** The commands of these groups read all their keys or entry ids before their first pause. */
const LISTS_READ_AT_ONCE: readonly CommandGroup[] = ['list', 'set', 'sorted-set', 'stream'];
const READ_AT_ONCE_WORDS_MAX = 524_288;
const VALUE_NAMES = /^(value|element|pivot|message|arg|serialized-value)$/;

interface SizeLimits {
  readonly wordsMax: number;
  /** Of all long names together. */
  readonly namesBytesMax: number;
  /** Of all long values together. */
  readonly valuesBytesMax: number;
}

export function sizeLimitsOf({ group, args, hiddenKeys, wordsMax }: CommandSpec): SizeLimits {
  const hasElements = group === 'hash' || group === 'list' || group === 'stream';
  const hasList = hasArgument(
    args,
    ({ multiple, type, name }) => multiple === true && (type === 'key' || name === 'id'),
  );
  const isReadAtOnce =
    group === 'bitmap' ||
    group === 'scripting' ||
    hiddenKeys.length > 0 ||
    (hasList && LISTS_READ_AT_ONCE.includes(group));
  return {
    wordsMax: isReadAtOnce ? Math.min(wordsMax, READ_AT_ONCE_WORDS_MAX) : wordsMax,
    namesBytesMax: NAMES_BYTES_MAX[group] ?? 32 * MB,
    valuesBytesMax: hasElements ? 256 * MB : Number.POSITIVE_INFINITY,
  };
}

function hasArgument(args: readonly ArgSpec[], isWanted: (arg: ArgSpec) => boolean): boolean {
  return args.some((arg) => isWanted(arg) || hasArgument(arg.args ?? [], isWanted));
}

export function requestTooLarge(limit: string): ErrorReply {
  return new ErrorReply(`ERR request too large (${limit})`);
}

/** About the size of the request on the wire. */
export function wireBytesOf(argv: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const { length } of argv) bytes += length + 6;
  return bytes;
}

/** The error for a request that exceeds a limit; else null. */
export function sizeRefusal(spec: CommandSpec, argv: readonly Uint8Array[]): ErrorReply | null {
  const { wordsMax, namesBytesMax, valuesBytesMax } = sizeLimitsOf(spec);
  if (argv.length > wordsMax) return requestTooLarge(`at most ${wordsMax} arguments`);
  const isKey = new Uint8Array(argv.length);
  for (const at of keyIndicesIfValid(spec, argv)) isKey[at] = 1;
  const isValue = valuePositions(spec, argv.length);
  const keyLengths: number[] = [];
  let namesBytes = 0;
  let valuesBytes = 0;
  argv.forEach(({ length }, at) => {
    if (isKey[at] === 0 && isValue(at)) {
      if (length > LONG_NAME_BYTES) valuesBytes += length;
      return;
    }
    if (length > LONG_NAME_BYTES) namesBytes += length;
    if (isKey[at] === 1 || spec.group === 'pubsub') keyLengths.push(length);
  });
  if (namesBytes > namesBytesMax) return requestTooLarge(`at most ${namesBytesMax} bytes of long names`);
  if (valuesBytes > valuesBytesMax) return requestTooLarge(`at most ${valuesBytesMax} bytes of long elements`);
  return keysRefusal(keyLengths);
}

function keysRefusal(lengths: readonly number[]): ErrorReply | null {
  const counts = new Map<number, number>();
  let bytes = 0;
  let comparedBytes = 0;
  for (const length of lengths) {
    bytes += length;
    if (length <= HASHED_BYTES_MAX) continue;
    const count = counts.get(length) ?? 0;
    counts.set(length, count + 1);
    comparedBytes += count * length;
  }
  if (bytes > KEYS_BYTES_MAX) return requestTooLarge(`at most ${KEYS_BYTES_MAX} bytes of keys or channels`);
  return comparedBytes > COMPARED_BYTES_MAX ? requestTooLarge('too many long keys or channels of equal length') : null;
}

/** Tells whether the argument at an index is a value, unless it is a key. */
function valuePositions({ name, group, keys, args }: CommandSpec, count: number): (at: number) => boolean {
  // Their options compare values, and they parse nothing but numbers, whose length is checked first.
  if (group === 'string' || hasArgument(args, (arg) => arg.token === 'IFEQ')) return () => true;
  // The cursor of a backup contains a stored key, whatever its length is.
  if (name.startsWith('KAHUNA.BACKUP|') && args.at(-1)?.name === 'cursor') return (at) => at === count - 1;
  if (group === 'hyperloglog' || (keys.first === 0 && (group === 'server' || group === 'kahuna'))) return () => false;
  const start = name.includes('|') ? 2 : 1;
  let last = args.at(-1);
  const hasPairs = last?.type === 'block';
  while (last?.type === 'block') last = last.args?.at(-1);
  if (hasPairs && last?.name === 'value') return (at) => (count - at) % 2 === 1;
  const isValue = args.map((arg) => arg.type === 'string' && VALUE_NAMES.test(arg.name));
  const isList = last?.multiple === true && isValue.at(-1) === true;
  // The keys of a script may be missing.
  const listFrom = start + args.slice(0, -1).filter((arg) => arg.optional !== true).length;
  return (at) => (isList && at >= listFrom) || isValue[at - start] === true;
}
