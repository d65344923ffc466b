/** Finds the keys of a request, for routing, COMMAND GETKEYS and KAHUNA.EXPLAIN. */
import { mustExist } from '../../base/assert.ts';
import { ReplyError } from '../../resp/reply.ts';
import type { Namespace } from '../../values/value.ts';
import type { CommandSpec } from './spec.ts';
import type { KeyUse } from './key-uses.ts';

/** Indices in argv, in order. Throws ReplyError if movable keys cannot be found in a malformed request. */
export function keyIndices(spec: CommandSpec, argv: readonly Uint8Array[]): readonly number[] {
  if (spec.keysOf !== null) return spec.keysOf(argv);
  const { first, last, step } = spec.keys;
  if (first === 0) return [];
  const end = last < 0 ? argv.length + last : Math.min(last, argv.length - 1);
  if (end === first) return [first];
  const indices: number[] = [];
  for (let i = first; i <= end; i += step) indices.push(i);
  return indices;
}

/** The keys that the request names. Throws as `keyIndices` does. */
export function keyNames(
  spec: CommandSpec,
  argv: readonly Buffer[],
  database: Namespace,
): { readonly namespace: Namespace; readonly key: string }[] {
  const namespace = keyNamespace(spec, database);
  return keyIndices(spec, argv).map((i) => ({
    namespace,
    key: mustExist(argv[i], 'a key is an argument').toString('latin1'),
  }));
}

/** As `keyNames`, but none if the request is malformed: its evaluation says so. */
export function keyNamesIfValid(...request: Parameters<typeof keyNames>): ReturnType<typeof keyNames> {
  try {
    return keyNames(...request);
  } catch (thrown) {
    if (thrown instanceof ReplyError) return [];
    throw thrown;
  }
}

/** The same request about the key at index `at` alone. */
export function withOneKey(spec: CommandSpec, argv: readonly Buffer[], at: number): readonly Buffer[] {
  const others = new Set(keyIndices(spec, argv));
  others.delete(at);
  return argv.flatMap((word, i) => (others.has(i) ? [] : i === spec.keyCount?.at ? [ONE] : [word]));
}

const ONE = Buffer.from('1');

/** How the request uses its key number `i`, counted from 0. */
export function keyUse(spec: CommandSpec, argv: readonly Uint8Array[], i: number): KeyUse {
  const [first, others = first] = spec.keyUses;
  if (i > 0 && others !== first) return others;
  return spec.keyUseOf?.(argv) ?? first;
}

/** The namespace of the keys that a command names, if the session has selected `database`. */
export function keyNamespace({ namespace }: CommandSpec, database: Namespace): Namespace {
  return namespace ?? database;
}

/** As `keyIndices`, but none if the request is malformed: its evaluation says so. */
export function keyIndicesIfValid(spec: CommandSpec, argv: readonly Uint8Array[]): readonly number[] {
  try {
    return keyIndices(spec, argv);
  } catch (thrown) {
    if (thrown instanceof ReplyError) return [];
    throw thrown;
  }
}

/** Undefined if the request has no key, or is malformed. */
export function firstKeyOf(spec: CommandSpec, argv: readonly Buffer[]): Buffer | undefined {
  return argv[keyIndicesIfValid(spec, argv)[0] ?? -1];
}
