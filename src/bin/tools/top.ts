/** `top`: the rates of nodes and commands, from the difference between two readings of INFO. */
import { type Command, Option } from 'commander';
import { latin1 } from '../cli-connection.ts';
import { Failure } from '../cli-outcome.ts';
import { readCount, readDuration } from './arguments.ts';
import type { ToolContext } from './context.ts';
import { partOf } from '../../server/health/node-facts.ts';
import { addSurveyTool, type Caller, type InfoFields, readInfo, type SurveyFlags, survey } from './survey.ts';
import { mapOf, type Row, rowOf, rowTable } from './tables.ts';

const INTERVAL_MIN_MS = 100;
const INTERVAL_MAX_MS = 3_600_000;
const COMMAND_FIELD = 'cmdstat_';
const NODE_COLUMNS = ['node', 'commands/s', 'errors/s', 'cpu%', 'memory', 'clients', 'blocked', 'leads'];
const HOME_AND_CLEAR = '\x1b[H\x1b[J';

export interface Reading {
  readonly fields: InfoFields;
  /** On this program's monotonic clock. */
  readonly atMs: number;
}

type Readings = ReadonlyMap<string, Reading>;
type TopFlags = SurveyFlags & { readonly interval: number; readonly count?: number };

export function addTopCommand(program: Command, context: ToolContext): void {
  addSurveyTool(program, 'top', 'show the load of nodes and commands, live, until q or Ctrl-C')
    .addOption(
      new Option('--interval <duration>', 'time between refreshes').argParser(readDuration).default(1_000, '1s'),
    )
    .option('--count <count>', 'exit after this many refreshes', readCount)
    .action(async (flags: TopFlags) => {
      const stopListening = fillsScreen(flags) ? context.host.quitOnKey?.() : undefined;
      try {
        await context.untilInterrupted(() => showLoad(context, flags));
      } finally {
        stopListening?.();
      }
    });
}

function fillsScreen({ count }: TopFlags): boolean {
  return process.stdout.isTTY && count === undefined;
}

async function showLoad(context: ToolContext, flags: TopFlags): Promise<void> {
  const { interval, count = Number.POSITIVE_INFINITY } = flags;
  if (interval < INTERVAL_MIN_MS || interval > INTERVAL_MAX_MS)
    throw new Failure('usage', '--interval must be from 100ms to 1h');
  let before = await survey(context, flags, read);
  if (before.answers.size === 0) throw new Error([...new Set(before.failures.values())].join('; '));
  context.host.expect?.('measuring the first interval');
  for (let i = 0; i < count; i++) {
    await context.pause(interval);
    const now = await survey(context, flags, read);
    const { nodes, commands } = ratesSince(before.answers, now);
    const missing = [...now.failures].map(([node, reason]) => rowOf({ node, missing: latin1(reason) }));
    const time = new Date();
    const picture = rowOf({
      time: time.getTime(),
      nodes: [...nodes, ...missing].map(mapOf),
      commands: commands.map(mapOf),
    });
    context.show(mapOf(picture), () => {
      const text = [
        `${time.toISOString()}${fillsScreen(flags) ? '  (q quits)' : ''}`,
        rowTable(nodes, NODE_COLUMNS),
        ...(missing.length > 0 ? [rowTable(missing, ['node', 'missing'])] : []),
        rowTable(commands, ['command', 'calls/s', 'microseconds/call']),
      ].join('\n');
      return fillsScreen(flags) ? asScreen(text) : `${text}\n`;
    });
    before = now;
  }
}

async function read(node: Caller): Promise<Reading> {
  const fields = await readInfo(node, 'server', 'clients', 'memory', 'stats', 'cpu', 'commandstats', 'kahuna');
  return { fields, atMs: performance.now() };
}

/** A node that is new, has restarted, or whose counters were reset has no rates. The busiest command comes first. */
export function ratesSince(
  before: Readings,
  { answers }: { readonly answers: Readings },
): { nodes: Row[]; commands: Row[] } {
  const perSecond = new Map<string, { calls: number; usec: number }>();
  const nodes = [...answers].map(([node, { fields, atMs }]) => {
    const old = before.get(node);
    const seconds = (atMs - (old?.atMs ?? 0)) / 1000;
    const value = (name: string): number => Number(fields.get(name));
    const rate = (name: string): number => (value(name) - Number(old?.fields.get(name))) / seconds;
    const hasRates = old?.fields.get('run_id') === fields.get('run_id') && rate('total_commands_processed') >= 0;
    for (const [name, field] of fields) {
      if (!hasRates || !name.startsWith(COMMAND_FIELD)) continue;
      const rise = (part: string): number =>
        Math.max(0, Number(partOf(field, part)) - Number(partOf(old?.fields.get(name), part))) / seconds;
      const { calls = 0, usec = 0 } = perSecond.get(name) ?? {};
      perSecond.set(name, { calls: calls + rise('calls'), usec: usec + rise('usec') });
    }
    return rowOf({
      node,
      'commands/s': hasRates ? tenths(rate('total_commands_processed')) : null,
      'errors/s': hasRates ? tenths(rate('total_error_replies')) : null,
      'cpu%': hasRates ? Math.round((rate('used_cpu_user') + rate('used_cpu_sys')) * 100) : null,
      memory: value('used_memory_rss'),
      clients: value('connected_clients'),
      blocked: value('blocked_clients'),
      leads: [...fields].filter(([name, field]) => /^replica[1-9]/.test(name) && field.startsWith('role=leader'))
        .length,
    });
  });
  const commands = [...perSecond]
    .filter(([, { calls }]) => calls > 0)
    .sort(([, a], [, b]) => b.calls - a.calls)
    .map(([name, { calls, usec }]) =>
      rowOf({
        command: name.slice(COMMAND_FIELD.length),
        'calls/s': tenths(calls),
        'microseconds/call': Math.round(usec / calls),
      }),
    );
  return { nodes, commands };
}

const tenths = (value: number): number => Math.round(value * 10) / 10;

/** Cut to the size of the terminal, so that nothing scrolls. */
function asScreen(text: string): string {
  const lines = text
    .trimEnd()
    .split('\n')
    .slice(0, (process.stdout.rows || 24) - 1);
  return HOME_AND_CLEAR + lines.map((line) => `${line.slice(0, process.stdout.columns || 80)}\n`).join('');
}
