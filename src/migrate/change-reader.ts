/**
 * Reads the commands of an append-only file or a replication stream. The server's request parser would mistake damaged
 * bytes for inline commands, and does not report positions.
 */
import { malformed } from '../values/rdb/malformed.ts';
import type { Input, Parsing } from './input.ts';
import { wordOf } from './words.ts';

export interface LoggedCommand {
  /** Upper case. */
  readonly name: string;
  readonly args: readonly Buffer[];
}

const WITHOUT_EFFECT_ON_DATA: ReadonlySet<string> = new Set([
  'PING',
  'REPLCONF',
  'PUBLISH',
  'SPUBLISH',
  'SCRIPT',
  // It changes only the encoding of a HyperLogLog.
  'PFDEBUG',
]);
const LINE_END = 0x0d0a;

/** One command, or all of one transaction without MULTI and EXEC. Leaves out what changes no data. */
export function* readChange(input: Input): Parsing<readonly LoggedCommand[]> {
  const commands: LoggedCommand[] = [];
  let isInTransaction = false;
  do {
    const line = yield* input.line();
    // An annotation, such as those of `aof-timestamp-enabled`.
    if (line.startsWith('#')) continue;
    const command = yield* readCommand(input, numberAfter('*', line));
    if (command.name === 'MULTI' || command.name === 'EXEC') isInTransaction = command.name === 'MULTI';
    else if (hasEffectOnData(command)) commands.push(command);
  } while (isInTransaction);
  return commands;
}

/** CLUSTER SYNCSLOTS tells replicas how far a migration of slots has come. */
function hasEffectOnData({ name, args: [first] }: LoggedCommand): boolean {
  if (name === 'CLUSTER') return wordOf(first) !== 'SYNCSLOTS';
  return !WITHOUT_EFFECT_ON_DATA.has(name);
}

function* readCommand(input: Input, count: number): Parsing<LoggedCommand> {
  const args: Buffer[] = [];
  while (args.length < count) {
    const length = numberAfter('$', yield* input.line());
    const bytes = yield* input.bytes(length + 2);
    if (bytes.readUInt16BE(length) !== LINE_END) throw malformed('it is damaged: an argument has the wrong length');
    args.push(bytes.subarray(0, length));
  }
  const name = args.shift()?.toString('latin1').toUpperCase();
  if (name === undefined) throw malformed('it is damaged: a command has no name');
  return { name, args };
}

function numberAfter(sign: '*' | '$', line: string): number {
  if (!line.startsWith(sign) || !/^.\d{1,10}$/.test(line)) throw malformed('it is damaged: a command was expected');
  return Number(line.slice(1));
}
