/**
 * Estimates for how long a request blocks a node without a pause (cluster/members/long-steps.ts).
 *
 * A *value* is only copied, or is handled in pages. Any other argument is a *name*: it is hashed, parsed or quoted in
 * one step, often several times. The spec of a command tells them apart.
 *
 * The rates are CPU times on a machine with two cores. test/server/request-stalls.nightly.test.ts checks them for
 * each argument of each command.
 */
import { keyIndicesIfValid } from './key-indices.ts';
import type { CommandSpec } from './spec.ts';

const MB = 1024 * 1024;
/** A request with fewer bytes on the wire needs no estimate. */
export const CHECKED_FROM_BYTES = 256 * 1024;
const WORDS_PER_SECOND = 400_000;
export const NAME_BYTES_PER_SECOND = 64 * MB;
const VALUE_BYTES_PER_SECOND = 512 * MB;
/** A command may handle a few names in one step, so those of this size count together. */
const HUGE_NAME_BYTES = 16 * MB;
const VALUE_NAMES = /^(value|element|pivot|message|arg|serialized-value)$/;

/** About the size of the request on the wire. */
export function wireBytesOf(argv: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const { length } of argv) bytes += length + 6;
  return bytes;
}

/** A step takes at least the time for the longest name, and at most that for all arguments. */
export function longestStepMs(
  spec: CommandSpec,
  argv: readonly Uint8Array[],
): { readonly leastMs: number; readonly mostMs: number } {
  const isKey = new Uint8Array(argv.length);
  for (const at of keyIndicesIfValid(spec, argv)) isKey[at] = 1;
  const isValue = valuePositions(spec, argv.length);
  let leastSeconds = 0;
  let hugeSeconds = 0;
  let mostSeconds = argv.length / WORDS_PER_SECOND;
  argv.forEach(({ length }, at) => {
    const isName = isKey[at] === 1 || !isValue(at);
    mostSeconds += length / (isName ? NAME_BYTES_PER_SECOND : VALUE_BYTES_PER_SECOND);
    if (isName) leastSeconds = Math.max(leastSeconds, length / NAME_BYTES_PER_SECOND);
    if (isName && length >= HUGE_NAME_BYTES) hugeSeconds += length / NAME_BYTES_PER_SECOND;
  });
  return { leastMs: 1_000 * Math.max(leastSeconds, hugeSeconds), mostMs: 1_000 * mostSeconds };
}

/** The same for EXEC, from the memory of its queue, which includes a share for each argument. */
export function longestExecStepMs(memoryBytes: number): number {
  return (1_000 * memoryBytes) / NAME_BYTES_PER_SECOND;
}

/** Tells whether the argument at an index is a value, unless it is a key. */
function valuePositions({ name, valueArguments, args }: CommandSpec, count: number): (at: number) => boolean {
  if (valueArguments === 'last') return (at) => at === count - 1;
  if (valueArguments !== 'by grammar') return () => valueArguments === 'all';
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
