/** Draws requests from the grammar in a command's spec, so that a test covers commands that are added later. */
import type { Random } from '../../src/base/platform.ts';
import type { ArgSpec, DataCommand } from '../../src/commands/framework/spec.ts';

export interface Vocabulary {
  readonly keys: readonly string[];
  readonly texts: readonly string[];
  /** The words for arguments of particular names. */
  readonly named?: Readonly<Record<string, readonly string[]>>;
}

export function pick<T>(random: Random, choices: readonly T[]): T {
  return choices[random.u32() % choices.length];
}

/** No time in the request ends during a test, unless it has passed already. */
export function drawRequest(random: Random, command: DataCommand, vocabulary: Vocabulary): string[] {
  const choicesOf = ({ name, type }: ArgSpec): readonly string[] => {
    if (type === 'key') return vocabulary.keys;
    if (type === 'unix-time') return ['4000000000000', '4000000000000', '1'];
    if (/seconds|ttl|period/.test(name)) return ['900000', '900000', '0'];
    if (/^num/.test(name)) return ['1'];
    if (type === 'integer' || type === 'double') return ['0', '1', '1', '-1'];
    return vocabulary.named?.[name] ?? vocabulary.texts;
  };
  const draw = (arg: ArgSpec): string[] => {
    if (arg.optional === true && random.u32() % 2 === 0) return [];
    const token = arg.token === undefined ? [] : [arg.token];
    if (arg.type === 'pure-token') return token;
    if (arg.type === 'oneof') return [...token, ...draw(pick(random, arg.args))];
    return [...token, ...(arg.type === 'block' ? arg.args.flatMap(draw) : [pick(random, choicesOf(arg))])];
  };
  return [...command.name.split('|'), ...command.args.flatMap(draw)];
}
