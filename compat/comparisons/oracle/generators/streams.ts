/**
 * Streams of commands: single ones, damaged ones, and sequences that are unlikely at random.
 */
import * as fc from 'fast-check';

import { type ClientIndex, type Delivery, numbered, type Step, type Stream } from '../steps.ts';
import { integerText, junk, key, list, options, pattern, value, weighted, words, type Words } from './arguments.ts';
import { functionCommands } from './functions.ts';
import { genericCommands } from './generic.ts';
import { streamCommands } from './entry-streams.ts';
import { geoCommands } from './geo.ts';
import { hashCommands } from './hashes.ts';
import { hyperloglogCommands } from './hyperloglogs.ts';
import { listCommands } from './lists.ts';
import { scriptCommands } from './scripts.ts';
import { connectionCommands, serverCommands, transactionCommands, userCommands } from './session.ts';
import { sortedSetCommands } from './sorted-sets.ts';
import { bitmapCommands, stringCommands } from './strings.ts';
import { setCommands } from './sets.ts';
import type { CommandGenerator, Topic } from './table.ts';

export interface StreamOptions {
  /** Names that are excluded, in upper case; `CLIENT` excludes all of its subcommands. */
  readonly except: ReadonlySet<string>;
  /** If not empty, only these. */
  readonly only: ReadonlySet<string>;
  readonly scripts: readonly string[];
  /** Both servers show the rules of users in the same form. */
  readonly hasUsers: boolean;
  readonly lengthMax: number;
}

/** Commands on keys. */
const valueCommands: readonly CommandGenerator[] = [
  ...stringCommands,
  ...bitmapCommands,
  ...hashCommands,
  ...listCommands,
  ...setCommands,
  ...sortedSetCommands,
  ...geoCommands,
  ...streamCommands,
  ...hyperloglogCommands,
  ...genericCommands,
];

/** Streams without the state of a connection: any node may answer each command. */
export function dataStreams(streamOptions: StreamOptions): fc.Arbitrary<Stream> {
  const commands = chosen(
    [...valueCommands, ...scriptCommands(streamOptions.scripts), ...functionCommands()],
    streamOptions,
  );
  const step = weighted([
    [30, single(commands)],
    [1, fullScan()],
  ]).map((drawn) => [drawn]);
  return stream(step, ['one-by-one', 'rotating', 'rotating', 'pipelined'], streamOptions.lengthMax);
}

/** Streams with transactions, databases, protocol changes, and two clients that change the same keys. */
export function sessionStreams(streamOptions: StreamOptions): fc.Arbitrary<Stream> {
  const data = chosen(valueCommands, streamOptions);
  const scripts = chosen(scriptCommands(streamOptions.scripts), streamOptions);
  const users = streamOptions.hasUsers ? userCommands : [];
  const session = chosen([...transactionCommands, ...connectionCommands, ...serverCommands, ...users], streamOptions);
  const own = [...data, ...scripts.map((row) => ({ ...row, weight: row.weight / 3 })), ...session];
  const anything = [...own, ...chosen(commandsAbout(own), streamOptions)];
  const step = weighted([
    [10, single(anything).map((drawn) => [drawn])],
    [3, transaction(anything)],
    [2, watched(data)],
    [0.5, fullScan().map((drawn) => [drawn])],
  ]);
  return stream(step, ['one-by-one', 'one-by-one', 'pipelined'], streamOptions.lengthMax);
}

/** Streams of the commands of one topic and their companions, alone and in transactions. */
export function topicStreams(topic: Topic, streamOptions: StreamOptions): fc.Arbitrary<Stream> {
  const companions = topic.companions.map((name) => {
    const found = valueCommands.find((row) => row.name === name);
    if (found === undefined) throw new Error(`the topic ${topic.name} names ${name}, which has no generator`);
    return found;
  });
  const commands = chosen([...topic.commands, ...companions], streamOptions);
  const step = weighted([
    [20, single(commands).map((drawn) => [drawn])],
    [topic.isClusterMode === true ? 0 : 1, transaction(commands)],
  ]);
  return stream(step, ['one-by-one', 'pipelined'], streamOptions.lengthMax);
}

function stream(
  steps: fc.Arbitrary<readonly Step[]>,
  deliveries: readonly Delivery[],
  lengthMax: number,
): fc.Arbitrary<Stream> {
  return fc.record({
    delivery: fc.constantFrom(...deliveries),
    steps: fc.array(steps, { minLength: 1, maxLength: lengthMax, size: 'max' }).map((drawn) => numbered(drawn.flat())),
  });
}

/** Commands whose arguments are another command, such as COMMAND GETKEYS. */
function commandsAbout(commands: readonly CommandGenerator[]): readonly CommandGenerator[] {
  const request = command(commands);
  return [
    { name: 'COMMAND', weight: 2, args: words(fc.constantFrom('GETKEYS', 'GETKEYSANDFLAGS'), request) },
    { name: 'ACL', weight: 1, args: words('DRYRUN', fc.constantFrom('default', 'default', 'nobody'), request) },
  ];
}

function chosen(commands: readonly CommandGenerator[], { except, only }: StreamOptions): readonly CommandGenerator[] {
  return commands.filter(
    ({ name }) => !except.has(name.toUpperCase()) && (only.size === 0 || only.has(name.toUpperCase())),
  );
}

const client = weighted<ClientIndex>([
  [3, fc.constant<ClientIndex>(0)],
  [1, fc.constant<ClientIndex>(1)],
]);

function single(commands: readonly CommandGenerator[]): fc.Arbitrary<Step> {
  return fc.record({ kind: fc.constant('command' as const), client, args: command(commands) });
}

/** Usually a command as its spec generates it; sometimes with an argument too many, too few, or of another command. */
function command(commands: readonly CommandGenerator[]): Words {
  if (commands.length === 0) return fc.constant(['PING']);
  const whole = weighted(commands.map((row) => [row.weight, words(nameLike(row.name), row.args)] as const));
  const damaged = fc.tuple(whole, fc.constantFrom('drop', 'double', 'insert', 'replace', 'cut'), fc.nat(20), junk);
  return weighted([
    [12, whole],
    [1, damaged.map(([args, damage, place, word]) => withoutNewOption(args, damageArgs(args, damage, place, word)))],
  ]).map(asBothCount);
}

const NEWER_OPTIONS: readonly (readonly [command: RegExp, option: RegExp])[] = [
  [/^BITOP$/i, /^(DIFF1?|ANDOR|ONE)$/i],
  [/^GEOSEARCH/i, /^BYPOLYGON$/i],
  [/^HSETEX$/i, /^(NX|XX)$/i],
  [/^X(ADD|TRIM)$/i, /^(KEEPREF|DELREF|ACKED|IDMP|IDMPAUTO)$/i],
  [/^XREAD$/i, /^\+$/],
  [/^XREADGROUP$/i, /^CLAIM$/i],
  [/^Z(UNION|INTER)(STORE)?$/i, /^COUNT$/i],
  [/^ZSCAN$/i, /^NOSCORES$/i],
];

/** Damage must not add an option of a newer server, which Kahuna has and the oracle may lack. */
function withoutNewOption(whole: readonly string[], damaged: readonly string[]): readonly string[] {
  const option = NEWER_OPTIONS.find(([name]) => name.test(whole[0] ?? ''))?.[1];
  const [before, after] = [whole, damaged].map((args) => args.some((word) => option?.test(word)));
  return !before && after ? whole : damaged;
}

/** Redis 7.2 takes other numbers of arguments than 7.0 here: both get one on which they agree. */
function asBothCount(args: readonly string[]): readonly string[] {
  const rank = args.findIndex((word) => /^Z(REV)?RANK$/i.test(word));
  if (rank !== -1 && rank <= 3) return args.slice(0, rank + 3);
  return args.length === 3 && /^GETKEYS/i.test(args[1] ?? '') ? [...args, 'a'] : args;
}

function nameLike(name: string): fc.Arbitrary<string> {
  return weighted([
    [8, fc.constant(name)],
    [1, fc.constant(name.toLowerCase())],
  ]);
}

/** Keeps the name, since other commands have specs of their own. */
function damageArgs(args: readonly string[], damage: string, place: number, word: string): readonly string[] {
  const [name = 'PING', ...rest] = args;
  const at = rest.length === 0 ? 0 : place % rest.length;
  // The id of the entry would follow from the time.
  if (word === '*' && name.toUpperCase() === 'XADD') return args;
  // A number that was meant otherwise could become a TTL that ends during the stream.
  if ((word === 'EX' || word === 'PX') && rest.some((one) => /^[1-9]\d{0,5}$/.test(one))) return args;
  switch (damage) {
    case 'drop':
      return [name, ...rest.slice(0, at), ...rest.slice(at + 1)];
    case 'double':
      return [name, ...rest.slice(0, at), ...rest.slice(at, at + 1), ...rest.slice(at)];
    case 'insert':
      return [name, ...rest.slice(0, at), word, ...rest.slice(at)];
    case 'replace':
      return [name, ...rest.slice(0, at), word, ...rest.slice(at + 1)];
    default:
      return [name, ...rest.slice(0, at)];
  }
}

function fullScan(): fc.Arbitrary<Step> {
  const filters = options(
    words('MATCH', pattern),
    words('COUNT', fc.constantFrom('1', '2', '3', '10', '1000')),
    words('TYPE', fc.constantFrom('string', 'STRING', 'list')),
  );
  return fc.record({ kind: fc.constant('scan' as const), client, args: filters });
}

function transaction(commands: readonly CommandGenerator[]): fc.Arbitrary<readonly Step[]> {
  return fc
    .tuple(client, fc.array(command(commands), { maxLength: 6 }), fc.constantFrom('EXEC', 'EXEC', 'EXEC', 'DISCARD'))
    .map(([who, queued, end]) =>
      [['MULTI'], ...queued, [end]].map((args): Step => ({ kind: 'command', client: who, args })),
    );
}

/** WATCH, a command of either client that may change the key, then a transaction. */
function watched(commands: readonly CommandGenerator[]): fc.Arbitrary<readonly Step[]> {
  const meddling = fc.record({ kind: fc.constant('command' as const), client, args: command(commands) });
  const write = weighted<readonly string[]>([
    [2, words('SET', key, value)],
    [1, words('INCRBY', key, integerText)],
    [1, words('GET', key)],
  ]);
  return fc
    .tuple(client, list(key, 1, 2), fc.array(meddling, { maxLength: 3 }), fc.array(write, { maxLength: 3 }))
    .map(([who, keys, between, queued]) => [
      { kind: 'command' as const, client: who, args: ['WATCH', ...keys] },
      ...between,
      ...[['MULTI'], ...queued, ['EXEC']].map((args): Step => ({ kind: 'command', client: who, args })),
    ]);
}
