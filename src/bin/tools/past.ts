/** `versions`, `timestamp` and `holds`: revisions of keys, and past timestamps. */
import { type Command, Option } from 'commander';
import { msOfTimestamp } from '../../base/hlc.ts';
import { addTool, given, readDuration, readInteger, readTimestamp } from './arguments.ts';
import { type ToolContext, unlessDeclined } from './context.ts';
import { limitOption, listKeys } from './listing.ts';
import { cell, type Row, rowsOf } from './tables.ts';

const HOLD = 'KAHUNA.HOLD';

interface SetFlags {
  readonly nx?: true;
  readonly xx?: true;
  readonly ifValue?: string;
  readonly ifRevision?: string;
  readonly ttl?: number;
  readonly history: boolean;
}

export function atOption(): Option {
  return new Option(
    '--at <timestamp>',
    'a timestamp, or a time such as "2030-01-31 12:00:00" or "5 minutes ago" (default: now)',
  ).argParser(readTimestamp);
}

export function addVersionCommands(program: Command, context: ToolContext): void {
  const parent = program.command('versions').description('read and write keys by revision, and read their history');
  addTool(parent, 'get <key>', 'show a value with its revision')
    .addOption(atOption().conflicts('revision'))
    .option('--revision <revision>', 'this version', readInteger)
    .action(async (key: string, { at, revision }: { at?: string; revision?: string }) => {
      const reply = await context.call('KAHUNA.GET', key, ...given({ ASOF: at, REVISION: revision }));
      context.showFields(unlessDeclined(reply, 'there is no such key or version'));
    });
  addTool(parent, 'set <key> <value>', 'set a value, and print its revision')
    .option('--nx', 'only if the key is absent')
    .option('--xx', 'only if the key exists')
    .option('--if-value <value>', 'only if the key has this value')
    .option('--if-revision <revision>', 'only if the key has this revision', readInteger)
    .option('--ttl <duration>', 'let the key expire', readDuration)
    .option('--no-history', 'delete the history of the key')
    .action(async (key: string, value: string, { nx, xx, ifValue, ifRevision, ttl, history }: SetFlags) => {
      const words = given({ NX: nx, XX: xx, IFEQ: ifValue, IFREV: ifRevision, PX: ttl });
      const reply = await context.call('KAHUNA.SET', key, value, ...words, ...(history ? [] : ['NOHISTORY']));
      context.show(unlessDeclined(reply, 'the key is not as expected; nothing was set'));
    });
  addTool(parent, 'history <key>', 'list the kept versions of a key, newest first')
    .addOption(limitOption(10))
    .action(async (key: string, { limit }: { limit: number }) => {
      const versions = rowsOf(await context.call('KAHUNA.HISTORY', key, 'COUNT', limit));
      context.showRows(versions.map(withTime), ['revision', 'time', 'kind', 'expires-at', 'value']);
    });
  addTool(parent, 'scan <prefix>', 'list the keys that begin with a prefix')
    .addOption(atOption())
    .addOption(limitOption())
    .action(async (prefix: string, flags: { at?: string; limit: number }) => {
      const keys = await listKeys(context, prefix, flags);
      context.show(keys, () => keys.map((key) => `${cell(key)}\n`).join(''));
    });
  addTool(program, 'timestamp', "print the cluster's current timestamp").action(async () => {
    context.show(await context.call('KAHUNA.TIME'));
  });
}

export function addHoldCommands(program: Command, context: ToolContext): void {
  const parent = program.command('holds').description('keep past timestamps readable');
  const addLeased = (usage: string, description: string): Command =>
    addTool(parent, usage, description).requiredOption('--ttl <duration>', 'the lease, such as 1h', readDuration);
  addTool(parent, 'list', 'list the holds (default)').action(async () => {
    const holds = rowsOf(await context.call(HOLD, 'LIST'));
    context.showRows(holds.map(withTime), ['id', 'holder', 'timestamp', 'time', 'ttl']);
  });
  addLeased('acquire <holder>', 'acquire a hold on a timestamp')
    .addOption(atOption())
    .action(async (holder: string, { at = '0', ttl }: { at?: string; ttl: number }) => {
      context.showFields(await context.call(HOLD, 'ACQUIRE', holder, at, 'PX', ttl));
    });
  addLeased('renew <id>', 'renew a lease').action(async (id: string, { ttl }: { ttl: number }) => {
    context.show(unlessDeclined(await context.call(HOLD, 'RENEW', id, 'PX', ttl), 'there is no such hold'));
  });
  addTool(parent, 'release <id>', 'release a hold').action(async (id: string) => {
    context.show(unlessDeclined(await context.call(HOLD, 'RELEASE', id), 'there is no such hold'));
  });
  addTool(parent, 'floor', 'print the oldest timestamp at which all keys can be read').action(async () => {
    context.show(await context.call(HOLD, 'FLOOR'));
  });
}

function withTime(row: Row): Row {
  return new Map(row).set('time', msOfTimestamp(Number(row.get('timestamp'))));
}
