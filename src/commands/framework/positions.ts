/** Derives from the argument grammar of a command how many words a request has, and which of them are keys. */
import { assert } from '../../base/assert.ts';
import { parseInt64 } from '../../values/integer.ts';
import { isToken } from './args.ts';
import type { ArgSpec, CommandDefinition, CommandSpec, KeyPositions, KeyWords } from './spec.ts';

export const NO_KEYS: KeyPositions = { first: 0, last: 0, step: 0 };
const NO_BYTES = new Uint8Array(0);

/** Fewest and most words that an argument can take. */
function wordCount(arg: ArgSpec): { readonly least: number; readonly most: number } {
  let { least, most } = contentCount(arg);
  if (arg.token !== undefined && arg.type !== 'pure-token') {
    least += 1;
    most += 1;
  }
  return { least: arg.optional === true ? 0 : least, most: arg.multiple === true ? Infinity : most };
}

function contentCount(arg: ArgSpec): { least: number; most: number } {
  const parts = (arg.args ?? []).map(wordCount);
  if (arg.type === 'oneof') {
    return { least: Math.min(...parts.map((part) => part.least)), most: Math.max(...parts.map((part) => part.most)) };
  }
  if (arg.type === 'block')
    return parts.reduce((a, b) => ({ least: a.least + b.least, most: a.most + b.most }), { least: 0, most: 0 });
  return { least: 1, most: 1 };
}

export function deriveArity(args: readonly ArgSpec[], start: number): number {
  let least = start;
  let isFixed = true;
  for (const arg of args) {
    const count = wordCount(arg);
    least += count.least;
    isFixed &&= count.least === count.most;
  }
  return isFixed ? least : -least;
}

/**
 * Positions of keys that do not depend on the arguments; a key that this function cannot find must be declared in the
 * spec.
 */
export function fixedKeys(definition: Pick<CommandDefinition, 'name' | 'args'>, start: number): KeyPositions {
  const positions: number[] = [];
  let at = start;
  let isKnown = true;
  for (const [index, arg] of definition.args.entries()) {
    const isLast = index === definition.args.length - 1;
    if (holdsKey(arg)) {
      const offset = keyOffset(arg);
      assert(isKnown && offset !== null, `${definition.name}: key positions must be declared`);
      positions.push(at + offset);
      if (arg.multiple === true) {
        const step = wordCount({ ...arg, multiple: false }).least;
        assert(
          isLast && positions.every((position, i) => position === (positions[0] ?? 0) + i * step),
          `${definition.name}: key positions must be declared`,
        );
        return { first: positions[0] ?? 0, last: -1, step };
      }
    }
    const count = wordCount(arg);
    isKnown &&= count.least === count.most;
    at += count.least;
  }
  const [first, second] = positions;
  if (first === undefined) return NO_KEYS;
  const step = second === undefined ? 1 : second - first;
  assert(
    positions.every((position, i) => position === first + i * step),
    `${definition.name}: key positions must be declared`,
  );
  return { first, last: positions.at(-1) ?? first, step };
}

function holdsKey(arg: ArgSpec): boolean {
  return arg.type === 'key' || (arg.args ?? []).some(holdsKey);
}

/**
 * The number of words before the only key of a mandatory argument that has no keyword; null if there is no such
 * position.
 */
function keyOffset(arg: ArgSpec): number | null {
  if (arg.optional === true || arg.token !== undefined) return null;
  if (arg.type === 'key') return 0;
  if (arg.type !== 'block') return null;
  const parts = arg.args ?? [];
  const index = parts.findIndex(holdsKey);
  const isOnly =
    parts.filter(holdsKey).length === 1 && parts.every((part) => wordCount(part).least === wordCount(part).most);
  return isOnly && parts[index]?.type === 'key' ? index : null;
}

/** Finds `numkeys` in `numkeys key [key …]` and `numkeys key value [key value …]`. */
export function numkeysIndex(args: readonly ArgSpec[], start: number): CommandSpec['keyCount'] {
  const index = args.findIndex((arg) => arg.name === 'numkeys');
  const keysArg = args[index + 1];
  if (index === -1 || keysArg === undefined) return null;
  // Optional keys (EVAL) take as many words each as mandatory ones.
  const step = wordCount({ ...keysArg, multiple: false, optional: false }).least;
  return { at: start + index, step };
}

/** `leading`: the index of another key; 0 = none. */
export function countedKeys(
  { at, step }: NonNullable<CommandSpec['keyCount']>,
  leading: number,
): NonNullable<CommandSpec['keysOf']> {
  return (argv) => {
    const count = parseInt64(argv[at] ?? NO_BYTES);
    // Returns no keys for a wrong count, since the command itself refuses it.
    if (typeof count !== 'number' || count < 1 || count * step > argv.length - at - 1) return [];
    const end = at + 1 + count * step;
    const positions: number[] = leading === 0 ? [] : [leading];
    for (let position = at + 1; position < end; position += step) positions.push(position);
    return positions;
  };
}

/** The first argument, and the one after each of the words. */
export function keysBehindWords({ words, from }: KeyWords): NonNullable<CommandSpec['keysOf']> {
  return (argv) => {
    const positions = [1];
    for (let i = from; i < argv.length - 1; i++) {
      const bytes = argv[i] ?? NO_BYTES;
      if (words.some((word) => isToken(bytes, word))) positions.push(++i);
    }
    return positions;
  };
}
