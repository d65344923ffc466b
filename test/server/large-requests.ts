/** Generates requests from the grammar of each command, in which one argument is very long or repeated very often. */
import type { ArgSpec, CommandSpec } from '../../src/commands/framework/spec.ts';
import { dataCommands } from '../../src/commands/index.ts';
import { createScriptCommands } from '../../src/commands/scripts/scripts.ts';
import type { CommandEntry } from '../../src/server/command-entry.ts';
import { CommandTable } from '../../src/server/command-table.ts';
import { sessionCommands } from '../../src/server/session-commands/all.ts';

const scripts = createScriptCommands({ host: null, bodyOf: () => undefined, commandOf: () => undefined });

export const ENTRIES: readonly CommandEntry[] = [
  ...new CommandTable([...dataCommands, ...scripts], sessionCommands).all(),
].filter(({ subcommands }) => subcommands === null);

/** By group: requests that give the key `k` a value, so that a command does not end at its first look-up. */
export const SETUPS: Readonly<Record<string, readonly string[]>> = {
  hash: ['HSET k 1 1'],
  list: ['RPUSH k 1'],
  set: ['SADD k 1'],
  'sorted-set': ['ZADD k 1 1'],
  geo: ['GEOADD k 1 1 1'],
  stream: ['XADD k 0-1 1 1', 'XGROUP CREATE k 1 0'],
  hyperloglog: ['PFADD k 1'],
  generic: ['RPUSH k 1'],
  string: ['SET k 1'],
  bitmap: ['SET k 1'],
};

/** By name: the arguments for which `1` is no good value. */
const VALUES: Readonly<Record<string, string>> = {
  script: 'return 1',
  encoding: 'u8',
  timeout: '0.01',
  cursor: '0',
  ttl: '1000',
  command: 'DEL',
};

export type Word = string | Buffer;

/** What becomes of one argument: it is repeated, or replaced, or both. */
export interface Growth {
  readonly arg: ArgSpec;
  readonly count?: number;
  readonly word?: (i: number) => Word;
}

/** All arguments, including the nested ones. */
export function argsOf({ args = [] }: { readonly args?: readonly ArgSpec[] }): readonly ArgSpec[] {
  return args.flatMap((arg) => [arg, ...argsOf(arg)]);
}

export function isWord({ args, type }: ArgSpec): boolean {
  return args === undefined && type !== 'pure-token';
}

/** The shortest request that has the argument. */
export function requestOf(spec: CommandSpec, { arg: grown, count = 1, word }: Growth): Word[] {
  const words: Word[] = spec.name.split('|');
  const path = new Set(argsOf(spec).filter((arg) => arg === grown || argsOf(arg).includes(grown)));
  const inner = new Set([grown, ...argsOf(grown)]);
  const isCounted = (arg: ArgSpec | undefined): boolean => arg === grown && grown.multiple === true;
  const addAll = (args: readonly ArgSpec[], i: number): void => {
    args.forEach((arg, at) => {
      const isCount = arg.name.startsWith('num');
      if (arg.optional === true && !path.has(arg) && args[at - 1]?.name !== 'numkeys') return;
      // The ids of XREAD must match its keys.
      const isRepeated = arg === grown || (arg.multiple === true && isCounted(args[at - 1]) && arg.optional !== true);
      for (let n = 0; n < (isRepeated ? count : 1); n++) {
        const isList = arg.multiple === true && arg.type !== 'pattern' && arg.args === undefined;
        if (arg.token !== undefined && (n === 0 || !isList)) words.push(arg.token);
        if (isCount && isCounted(args[at + 1])) words.push(String(count));
        else add(arg, i + n);
      }
    });
  };
  const add = (arg: ArgSpec, i: number): void => {
    const isText = arg.type === 'key' || arg.type === 'string' || arg.type === 'pattern';
    if (arg.type === 'block') addAll(arg.args, i);
    else if (arg.type === 'oneof') addAll([arg.args.find((one) => path.has(one)) ?? arg.args[0]], i);
    else if (arg.type === 'pure-token') return;
    else if (word !== undefined && (arg === grown || (isText && inner.has(arg)))) words.push(word(i));
    else if (arg.type === 'key') words.push(i === 0 ? 'k' : `k${i}`);
    else words.push(VALUES[arg.name] ?? (isText ? String(i + 1) : '1'));
  };
  addAll(spec.args, 0);
  return words;
}
