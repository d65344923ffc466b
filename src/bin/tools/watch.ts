/** `watch`: follows KAHUNA.WATCH, one line for each change. */
import { once } from 'node:events';
import { type Command, Option } from 'commander';
import { itemsOf } from '../../resp/reply.ts';
import { rawText } from '../cli-docs.ts';
import { Failure } from '../cli-outcome.ts';
import { addTool, given, readCount, readTimestamp } from './arguments.ts';
import type { ToolContext } from './context.ts';
import { cell, mapOf, rowOf } from './tables.ts';

const BLOCK_MS = 5_000;

interface WatchFlags {
  readonly key?: string;
  readonly prefix?: string;
  readonly since?: string;
  readonly values?: true;
  readonly count?: number;
}

export function addWatchCommand(program: Command, context: ToolContext): void {
  addTool(program, 'watch', 'print changes of keys as they happen; needs version-retention or a hold')
    .addOption(new Option('--key <key>', 'follow this key').conflicts('prefix'))
    .option('--prefix <prefix>', "follow the keys with this prefix; '' for all")
    .option('--since <timestamp>', 'begin after this revision or time (default: now)', readTimestamp)
    .option('--values', 'print the values of strings too')
    .option('--count <count>', 'exit after this many changes, plus the rest of the last revision', readCount)
    .action((flags: WatchFlags) => context.untilInterrupted(() => follow(context, flags)));
}

async function follow(context: ToolContext, { key, prefix, since = '$', values, count }: WatchFlags): Promise<void> {
  if (key === undefined && prefix === undefined) throw new Failure('usage', 'watch needs --key or --prefix');
  const filter = given({ KEY: key, PREFIX: prefix, VALUES: values });
  context.host.expect?.('waiting for changes');
  let position = since;
  let left = count ?? Number.POSITIVE_INFINITY;
  try {
    while (left > 0) {
      // The first answer comes at once, so that there is a position to resume from.
      const pace = given({ COUNT: Math.min(left, 100), BLOCK: position === '$' ? undefined : BLOCK_MS });
      const [next = position, changes] = itemsOf(await context.call('KAHUNA.WATCH', position, ...filter, ...pace));
      for (const [revision = null, name = null, type = null, value = null] of itemsOf(changes).map(itemsOf)) {
        const row = rowOf({ revision, type, key: name, ...(values ? { value } : {}) });
        context.show(mapOf(row), () => `${[...row.values()].map((part) => cell(part)).join('\t')}\n`);
        left--;
      }
      position = rawText(next);
      if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
    }
  } finally {
    if (left > 0 && position !== since) context.host.output.warn(`go on with --since ${position}`);
  }
}
