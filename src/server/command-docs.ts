/**
 * The replies of COMMAND INFO and COMMAND DOCS for one command spec (server.c addReplyCommandInfo,
 * addReplyCommandDocs).
 */
import { type ArgSpec, COMMAND_FLAGS, type CommandSpec, type HiddenKeys } from '../commands/framework/spec.ts';
import type { KeyUse } from '../commands/framework/key-uses.ts';
import { MapReply, SetReply, Status } from '../resp/reply.ts';
import type { Reply } from '../resp/reply.ts';
import { ACL_CATEGORIES } from './access/acl-categories.ts';
import type { CommandEntry } from './command-entry.ts';
import { tipsOf } from '../commands/framework/tips.ts';

export function keyUseReply(use: KeyUse): Reply {
  return new SetReply(use.map((flag) => new Status(flag)));
}

/** `isPart` as in `tipsOf`. */
export function commandInfo(entry: CommandEntry, isPart: boolean): Reply {
  const { spec } = entry;
  return [
    entry.fullName,
    spec.arity,
    new SetReply(COMMAND_FLAGS.filter((flag) => spec.flags.includes(flag)).map((flag) => new Status(flag))),
    spec.keys.first,
    spec.keys.last,
    spec.keys.step,
    new SetReply(
      ACL_CATEGORIES.filter((category) => spec.categories.includes(category)).map(
        (category) => new Status(`@${category}`),
      ),
    ),
    new SetReply(tipsOf(entry.fullName, isPart)),
    new SetReply(keySpecs(spec)),
    entry.subcommands === null
      ? new SetReply([])
      : [...entry.subcommands.values()].map((sub) => commandInfo(sub, isPart)),
  ];
}

/**
 * The key specifications: positions of the keys and their use. There is none for keys that can be found only by parsing
 * the whole request; clients then ask COMMAND GETKEYS.
 */
function keySpecs(spec: CommandSpec): readonly Reply[] {
  const [firstUse, othersUse = null] = spec.keyUses;
  const { first, last, step } = spec.keys;
  const range = (from: number, to: number): Reply =>
    // In a key specification the last key counts from the first.
    keySearch('range', { lastkey: to < 0 ? to : to - from, keystep: step, limit: 0 });
  if (spec.keyCount !== null) {
    const counted = keySearch('keynum', { keynumidx: 0, firstkey: 1, keystep: spec.keyCount.step });
    return [
      ...(first === 0 ? [] : [keySpec(spec, firstUse, first, range(first, last))]),
      keySpec(spec, first === 0 ? firstUse : (othersUse ?? firstUse), spec.keyCount.at, counted),
    ];
  }
  if (first === 0) return [];
  if (spec.keyWords !== null) {
    const { words, from: startfrom, takesRest = false } = spec.keyWords;
    const use: KeyUse = takesRest ? [...firstUse, 'incomplete'] : (othersUse ?? firstUse);
    const behind = words.map((keyword) => keySearch('keyword', { keyword, startfrom }));
    return [
      keySpec(spec, firstUse, first, range(first, last)),
      ...behind.map((search) => keySpec(spec, use, search, range(first, takesRest ? -1 : first))),
    ];
  }
  if (othersUse === null || spec.hiddenKeys.length > 0) {
    return [keySpec(spec, firstUse, first, range(first, last)), ...spec.hiddenKeys.map(hiddenKeySpec)];
  }
  return [
    keySpec(spec, firstUse, first, range(first, first)),
    keySpec(spec, othersUse, first + step, range(first + step, last)),
  ];
}

function keySpec(spec: CommandSpec, use: KeyUse, position: number | Reply, findKeys: Reply): Reply {
  return new MapReply([
    ...(spec.keyNotes === null ? [] : [['notes', spec.keyNotes] as const]),
    ['flags', keyUseReply(use)],
    ['begin_search', typeof position === 'number' ? keySearch('index', { index: position }) : position],
    ['find_keys', findKeys],
  ]);
}

function hiddenKeySpec({ notes, use }: HiddenKeys): Reply {
  const unknown = keySearch('unknown', {});
  return new MapReply([
    ['notes', notes],
    ['flags', keyUseReply(use)],
    ['begin_search', unknown],
    ['find_keys', unknown],
  ]);
}

function keySearch(type: string, values: Readonly<Record<string, number | string>>): Reply {
  return new MapReply([
    ['type', type],
    ['spec', new MapReply(Object.entries(values))],
  ]);
}

export function commandDocs(entry: CommandEntry): Reply {
  const { spec, subcommands } = entry;
  const fields: (readonly [Reply, Reply])[] = [
    ['summary', spec.summary],
    ['since', spec.since],
    ['group', spec.group],
    ['complexity', spec.complexity],
  ];
  if (spec.args.length > 0) {
    const keySpecOf = keySpecNumbers(spec);
    fields.push(['arguments', spec.args.map((argument) => argumentDocs(argument, keySpecOf))]);
  }
  if (subcommands !== null && subcommands.size > 0) {
    fields.push([
      'subcommands',
      new MapReply([...subcommands.values()].map((subcommand) => [subcommand.fullName, commandDocs(subcommand)])),
    ]);
  }
  return new MapReply(fields);
}

/** Called for each key argument in turn. Returns the index of its key specification; null if there are none. */
function keySpecNumbers(spec: CommandSpec): () => number | null {
  const isKnown = spec.keys.first !== 0 || spec.keyCount !== null;
  const last = spec.keyWords?.words.length ?? spec.keyUses.length - 1;
  let argumentCount = 0;
  return () => (isKnown ? Math.min(argumentCount++, last) : null);
}

function argumentDocs(argument: ArgSpec, keySpecOf: () => number | null): Reply {
  const fields: (readonly [Reply, Reply])[] = [
    ['name', argument.name],
    ['type', argument.type],
  ];
  // Since 7.2: the text to display for the argument.
  if (argument.type !== 'oneof' && argument.type !== 'block') fields.push(['display_text', argument.name]);
  const keySpec = argument.type === 'key' ? keySpecOf() : null;
  if (keySpec !== null) fields.push(['key_spec_index', keySpec]);
  if (argument.token !== undefined) fields.push(['token', argument.token]);
  const flags = [
    ...(argument.optional === true ? ['optional'] : []),
    ...(argument.multiple === true ? ['multiple'] : []),
  ];
  if (flags.length > 0) fields.push(['flags', new SetReply(flags.map((flag) => new Status(flag)))]);
  if (argument.args !== undefined) {
    fields.push(['arguments', argument.args.map((inner) => argumentDocs(inner, keySpecOf))]);
  }
  return new MapReply(fields);
}
