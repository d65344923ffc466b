/** `recover`: its arguments, and its report for people. The code behind it is loaded when it runs. */
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { quoteForShell } from '../../base/quoted-words.ts';
import { SETTINGS } from '../../config/settings.ts';
import type { Listing, RangeReport, Report } from '../../recovery/report.ts';
import { utf8 } from '../cli-connection.ts';
import { Failure } from '../cli-outcome.ts';
import { addTool } from './arguments.ts';
import { ADVANCE, addNewNodeOptions, reader } from './backup.ts';
import type { ToolContext } from './context.ts';
import { cell, table } from './tables.ts';

/** At 100,000 values a second, a sequence needs nearly three hours for this many. */
const DEFAULT_ADVANCE = 1e9;
/** Items of each list in the human-readable report. */
const SHOWN_MAX = 10;
/** The fields of a report that hold names of keys, with one character per byte. */
const KEY_FIELDS: ReadonlySet<string> = new Set(['key', 'keys', 'first']);

interface RecoverFlags {
  readonly nodeId: string;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly advance: number;
  readonly oldPartitions?: number;
}

export function addRecoverCommand(program: Command, context: ToolContext): void {
  const command = addTool(program, 'recover', 'make the data directory of a new node from those of stopped nodes')
    .usage('[options] <directory...> <new-directory>')
    .argument(
      '<directory...>',
      'data directories of the survivors, which are not changed; last, one that is absent or empty',
    );
  addNewNodeOptions(command)
    .option('--advance <count>', 'values that each sequence skips', reader(ADVANCE), DEFAULT_ADVANCE)
    .option(
      '--old-partitions <count>',
      'the setting "partitions" of the old cluster, if recover asks for it',
      reader(SETTINGS.partitions.kind),
    )
    .action(async (paths: readonly string[], flags: RecoverFlags) => {
      const [target, ...others] = paths.toReversed();
      if (target === undefined || others.length === 0)
        throw new Failure('usage', 'name the directory of at least one stopped node, and then the new directory');
      const directory = resolve(target);
      const { recover } = await import('../../recovery/recover.ts');
      const report = await recover(paths.slice(0, -1), {
        ...flags,
        directory,
        signal: context.host.signal(),
        onProgress: (text) => context.print(context.isJson ? '' : `${text}\n`),
      });
      const start = startCommand(directory, flags);
      context.print(context.isJson ? asJson({ directory, ...report }) : asText(report, start));
    });
}

function asJson(facts: object): string {
  const decoded = (value: unknown): unknown => (typeof value === 'string' ? utf8(value) : value);
  const withText = (field: string, value: unknown): unknown => {
    if (!KEY_FIELDS.has(field)) return value;
    return Array.isArray(value) ? value.map(decoded) : decoded(value);
  };
  return `${JSON.stringify(facts, withText)}\n`;
}

function startCommand(directory: string, { nodeId, partitions, replicationFactor }: RecoverFlags): string {
  const settings = { 'node-id': nodeId, partitions, 'replication-factor': replicationFactor };
  const changed = (['node-id', 'partitions', 'replication-factor'] as const).flatMap((name) =>
    settings[name] === SETTINGS[name].default ? [] : `--${name} ${settings[name]}`,
  );
  return ['kahuna-server --dir', quoteForShell(directory), ...changed].join(' ');
}

function asText(report: Report, start: string): string {
  const { ranges, metadata, keys, transactions, tokens, sequences } = report;
  const rows = ranges.map((range) => rowOf(`${range.firstSlot}-${range.lastSlot}`, range));
  const heads = ['slots', 'state', 'partition', 'last change', 'unconfirmed entries', 'from'];
  const lines = [
    '',
    table(heads, [...rows, rowOf('metadata', metadata)]),
    `Recovered ${counted(keys, 'key')}.`,
    `Prepared transactions: ${transactions.committed} committed, ${transactions.aborted} aborted, ${transactions.undecided.count} undecided.`,
    `Locks continue above token ${tokens.durable}, and ephemeral locks above ${tokens.ephemeral}.`,
    `Each sequence has skipped ${counted(sequences.advance, 'value')}.`,
    '',
    ...lossesOf(report),
    '',
    'Ephemeral keys, older versions and node settings, such as requirepass, are not recovered. Never start the old nodes again.',
    'Start the new node with your settings, but without initial-cluster and join:',
    `  ${start}`,
  ];
  return `${lines.join('\n')}\n`;
}

function rowOf(name: string, { state, source }: RangeReport): string[] {
  if (source === null) return [name, state, '-', '-', '-', '-'];
  const { partition, timeMs, uncommittedEntries, directory } = source;
  return [name, state, partition === 0 ? '-' : `${partition}`, timeOf(timeMs), `${uncommittedEntries}`, directory];
}

function lossesOf({ ranges, metadata, unusable, transactions, damaged, sequences }: Report): readonly string[] {
  const all = [...ranges, metadata];
  const missing = ranges.filter(({ state }) => state === 'missing');
  const quarantined = all.flatMap(({ source }) => (source?.isQuarantined === true ? source : []));
  const isComplete = all.every(({ state }) => state === 'complete') && damaged.count === 0;
  return [
    isComplete
      ? 'No acknowledged write is missing: a majority of the replicas of each partition was read.'
      : 'Acknowledged writes may be missing. A lock or sequence that only the lost nodes knew starts again from its beginning.',
    ...(all.some(({ state }) => state === 'uncertain')
      ? ['Where the state is uncertain, the lost nodes may have acknowledged writes after the last change.']
      : []),
    ...listed('No directory has a replica of these slots, so all their keys are missing:', whole(missing), (range) =>
      [range.firstSlot, range.lastSlot].join('-'),
    ),
    ...(metadata.state === 'missing'
      ? ['No directory has the metadata: users, scripts, functions and cluster settings are missing.']
      : []),
    ...listed(
      'These transactions were rolled back, because no decision was found. They may have committed in other partitions:',
      transactions.undecided,
      ({ name, partitions, keys }) => `${name}, to be decided by partition ${partitions.join()}${keysOf(keys)}`,
    ),
    ...listed(
      'These transactions were committed, but only some of their changes have survived:',
      transactions.partial,
      ({ timeMs, partitions, keys }) =>
        `${timeOf(timeMs)}, missing in partition ${partitions.join(', ')}${keysOf(keys)}`,
    ),
    ...listed('These keys are damaged, and were left out:', damaged, ({ directory, slot, key }) =>
      key === null ? `keys from slot ${slot} on, in ${directory}` : `${cell(key)} in ${directory}`,
    ),
    ...listed(
      'These replicas had been found damaged, and were used because there is no other:',
      whole(quarantined),
      ({ directory, partition }) => `${groupName(partition)} in ${directory}`,
    ),
    ...listed(
      'These replicas could not be used:',
      whole(unusable),
      ({ directory, group, reason }) => `${groupName(group)} in ${directory}: ${reason}`,
    ),
    ...listed(
      'These sequences are at their end now. If fewer values were given out, recover again with a smaller --advance:',
      sequences.exhausted,
      (name) => cell(name),
    ),
  ];
}

type Items<T> = Pick<Listing<T>, 'count' | 'first'>;

function whole<T>(items: readonly T[]): Items<T> {
  return { count: items.length, first: [...items] };
}

function listed<T>(heading: string, { count, first }: Items<T>, show: (item: T) => string): readonly string[] {
  if (count === 0) return [];
  const rest = count > SHOWN_MAX ? [`… and ${count - SHOWN_MAX} more; --json lists up to 1,000`] : [];
  return [heading, ...[...first.slice(0, SHOWN_MAX).map(show), ...rest].map((line) => `  ${line}`)];
}

function keysOf(keys: readonly string[]): string {
  return keys.length === 0 ? '' : `; its keys include ${cell([...keys])}`;
}

function groupName(group: number): string {
  return group === 0 ? 'the metadata' : `partition ${group}`;
}

function timeOf(ms: number): string {
  return ms === 0 ? '-' : new Date(ms).toISOString();
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
