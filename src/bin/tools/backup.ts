/** The arguments of `kahuna-cli backup …` and `kahuna-cli restore`. The code behind them is loaded when one runs. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { RedisOptions } from 'ioredis';
import type { ArchiveFlags, CreateFlags, Invocation, RestoreFlags } from '../../backup/actions.ts';
import type { Span } from '../../backup/archives.ts';
import { timestampFromMs } from '../../base/hlc.ts';
import { InvalidValue, integer, memory, showDuration, type ValueKind } from '../../config/kinds.ts';
import { SETTINGS } from '../../config/settings.ts';
import { readDuration, readTimestamp } from './arguments.ts';

const RATE = memory({ min: 0, max: 2 ** 40 });
const DEFAULT_RATE = 32 * 1024 * 1024;
/** Tokens that SET NX grants are timestamps, and must stay below 2^53. */
export const ADVANCE = integer({ min: 0, max: 1e12 });
/** Much longer pauses do not fit into a timer. */
const DURATION_MS_MAX = 14 * 86_400_000;

const actions = () => import('../../backup/actions.ts');

/** Returns the parent command `backup`. */
export function addBackupCommands(
  program: Command,
  server: () => Promise<RedisOptions>,
  signal: () => AbortSignal,
): Command {
  const backup = program
    .command('backup')
    .description('make, list, verify and delete backups, and archive the changes between them');

  const create = withTarget(backup.command('create'))
    .description('store a consistent snapshot of the whole cluster')
    .option('--incremental', 'store only what differs from the newest backup in the target')
    .addOption(rateOption())
    .option(
      '--at <time>',
      'a timestamp that the cluster still retains, or a time such as "2030-01-31 12:00:00" or "5 minutes ago"',
      readSpan,
    );
  create.action(async (target: string, flags: CreateFlags) => {
    await (await actions()).create(invocation(create, target, signal()), await server(), flags);
  });

  const archive = withTarget(backup.command('archive'))
    .description('store all changes continuously, for point-in-time recovery; begins with a backup')
    .addOption(durationOption('--interval <duration>', 'pause between two segments', { min: 100, default: 10_000 }))
    .addOption(
      durationOption('--lease <duration>', 'how long the cluster keeps changes while this program is down', {
        min: 10_000,
        default: 3_600_000,
      }),
    )
    .addOption(rateOption())
    .option('--once', 'store the changes up to now, and exit');
  archive.action(async (target: string, flags: ArchiveFlags) => {
    await (await actions()).archive(invocation(archive, target, signal()), await server(), flags);
  });

  const list = withTarget(backup.command('list')).description(
    'show the backups in a target, and the time ranges that it can restore',
  );
  list.action(async (target: string) => {
    await (await actions()).list(invocation(list, target, signal()));
  });

  const verify = withTarget(backup.command('verify'))
    .description('read a backup and its bases, and check all checksums')
    .argument('[id]', 'default: the newest complete backup, and the whole archive');
  verify.action(async (target: string, id: string | undefined) => {
    await (await actions()).verify(invocation(verify, target, signal()), id);
  });

  const remove = withTarget(backup.command('delete'))
    .description('delete a backup that is not the base of another')
    .argument('<id>', 'as "backup list" shows it');
  remove.action(async (target: string, id: string) => {
    await (await actions()).remove(invocation(remove, target, signal()), id);
  });

  const prune = withTarget(backup.command('prune'))
    .description('delete old segments of the archive')
    .requiredOption('--before <time>', 'every point in time from this one on stays restorable', readSpan);
  prune.action(async (target: string, { before }: { readonly before: Span }) => {
    await (await actions()).prune(invocation(prune, target, signal()), before);
  });

  const restore = withTarget(program.command('restore'))
    .description('make the data directory of the first node of a new cluster from a backup and the archive')
    .argument('<directory>', 'absent or empty')
    .option(
      '--at <time>',
      'a timestamp, or a time such as "2030-01-31 12:00:00" or "5 minutes ago"; default: the newest one in the target',
      readSpan,
    )
    .option('--backup <id>', 'this backup; with --at, the one to begin with');
  addNewNodeOptions(restore).option(
    '--advance <count>',
    'values that each sequence skips; fencing tokens skip at least as many',
    reader(ADVANCE),
    0,
  );
  restore.action(async (target: string, directory: string, flags: RestoreFlags) => {
    await (await actions()).restore(invocation(restore, target, signal()), directory, flags);
  });
  return backup;
}

/** The settings of a new node that its data directory depends on. */
export function addNewNodeOptions(command: Command): Command {
  const { 'node-id': nodeId, partitions, 'replication-factor': factor } = SETTINGS;
  return command
    .option('--node-id <name>', 'name of the node', reader(nodeId.kind), nodeId.default)
    .option('--partitions <count>', 'partitions of the new cluster', reader(partitions.kind), partitions.default)
    .option('--replication-factor <count>', 'replicas of each partition', reader(factor.kind), factor.default);
}

function withTarget(command: Command): Command {
  return command
    .argument('<target>', 'a directory, or s3://BUCKET/PREFIX')
    .option('--s3-endpoint <url>', 'default: AWS_ENDPOINT_URL')
    .option('--s3-region <name>', 'default: AWS_REGION, or us-east-1')
    .option('--json', 'print JSON');
}

function rateOption(): Option {
  return new Option('--rate <size>', 'bytes to read per second; 0 = no limit')
    .argParser(reader(RATE))
    .default(DEFAULT_RATE, '32mb');
}

function durationOption(flags: string, help: string, ms: { readonly min: number; readonly default: number }): Option {
  const read = (text: string): number => {
    const value = readDuration(text);
    if (value >= ms.min && value <= DURATION_MS_MAX) return value;
    throw new InvalidArgumentError(`It must be from ${showDuration(ms.min)} to ${showDuration(DURATION_MS_MAX)}.`);
  };
  return new Option(flags, help).argParser(read).default(ms.default, showDuration(ms.default));
}

function invocation(command: Command, target: string, signal: AbortSignal): Invocation {
  const options = command.optsWithGlobals<Invocation['options'] & { readonly json?: boolean }>();
  return {
    target,
    options,
    signal,
    print: (text, facts) =>
      command.configureOutput().writeOut?.(`${options.json === true ? JSON.stringify(facts) : text}\n`),
    warn: (text) => command.configureOutput().writeErr?.(`${text}\n`),
  };
}

export function reader<T>(kind: ValueKind<T>): (text: string, current: T) => T {
  return (text, current) => {
    try {
      return kind.read(text, current);
    } catch (error) {
      throw error instanceof InvalidValue ? new InvalidArgumentError(error.message + error.hint) : error;
    }
  };
}

/** A time stands for all timestamps of its millisecond. */
function readSpan(text: string): Span {
  const from = Number(readTimestamp(text));
  if (!Number.isSafeInteger(from) || from < 1) throw new InvalidArgumentError('It must lie between 1970 and 2039.');
  return { from, to: /^\d+$/.test(text) ? from : from + timestampFromMs(1) - 1 };
}
