/** The arguments of `kahuna-cli backup …` and `kahuna-cli restore`. The code behind them is loaded when one runs. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { RedisOptions } from 'ioredis';
import type { CreateFlags, Invocation, RestoreFlags } from '../../backup/actions.ts';
import { timestampFromMs } from '../../base/hlc.ts';
import { InvalidValue, integer, memory, type ValueKind } from '../../config/kinds.ts';
import { SETTINGS } from '../../config/settings.ts';

const RATE = memory({ min: 0, max: 2 ** 40 });
const DEFAULT_RATE = 32 * 1024 * 1024;
/** Tokens that SET NX grants are timestamps, and must stay below 2^53. */
const ADVANCE = integer({ min: 0, max: 1e12 });

const actions = () => import('../../backup/actions.ts');

export function addBackupCommands(program: Command, server: () => RedisOptions): void {
  const backup = program.command('backup').description('make, list, verify and delete backups');

  const create = withPlace(backup.command('create'))
    .description('store one moment of the whole cluster')
    .option('--incremental', 'store only what differs from the newest backup in the place')
    .addOption(
      new Option('--rate <size>', 'bytes to read in a second; 0 = no limit')
        .argParser(reader(RATE))
        .default(DEFAULT_RATE, '32mb'),
    )
    .option(
      '--at <time>',
      'a moment that the cluster still keeps: a timestamp, or as 2030-01-31T12:00:00Z',
      readMoment,
    );
  create.action(async (place: string, flags: CreateFlags) => {
    await (await actions()).create(invocation(create, place), server(), flags);
  });

  const list = withPlace(backup.command('list')).description('show the backups in a place');
  list.action(async (place: string) => {
    await (await actions()).list(invocation(list, place));
  });

  const verify = withPlace(backup.command('verify'))
    .description('read a backup and its bases, and check all checksums')
    .argument('[id]', 'default: the newest complete backup');
  verify.action(async (place: string, id: string | undefined) => {
    await (await actions()).verify(invocation(verify, place), id);
  });

  const remove = withPlace(backup.command('delete'))
    .description('delete a backup that is not the base of another')
    .argument('<id>', 'as "backup list" shows it');
  remove.action(async (place: string, id: string) => {
    await (await actions()).remove(invocation(remove, place), id);
  });

  const { 'node-id': nodeId, partitions, 'replication-factor': factor } = SETTINGS;
  const restore = withPlace(program.command('restore'))
    .description('make the data directory of the first node of a new cluster from a backup')
    .argument('<directory>', 'absent or empty')
    .option('--backup <id>', 'default: the newest complete backup')
    .option('--node-id <name>', 'name of the node', reader(nodeId.kind), nodeId.default)
    .option('--partitions <count>', 'partitions of the new cluster', reader(partitions.kind), partitions.default)
    .option('--replication-factor <count>', 'replicas of each partition', reader(factor.kind), factor.default)
    .option('--advance <count>', 'values that each fencing counter and sequence skips', reader(ADVANCE), 0);
  restore.action(async (place: string, directory: string, flags: RestoreFlags) => {
    await (await actions()).restore(invocation(restore, place), directory, flags);
  });
}

function withPlace(command: Command): Command {
  return command
    .argument('<place>', 'a directory, or s3://BUCKET/PREFIX')
    .option('--s3-endpoint <url>', 'default: AWS_ENDPOINT_URL')
    .option('--s3-region <name>', 'default: AWS_REGION, or us-east-1')
    .option('--json', 'print JSON');
}

function invocation(command: Command, place: string): Invocation {
  const options = command.optsWithGlobals<Invocation['options'] & { readonly json?: boolean }>();
  return {
    place,
    options,
    print: (text, facts) =>
      command.configureOutput().writeOut?.(`${options.json === true ? JSON.stringify(facts) : text}\n`),
  };
}

function reader<T>(kind: ValueKind<T>): (text: string, current: T) => T {
  return (text, current) => {
    try {
      return kind.read(text, current);
    } catch (error) {
      throw error instanceof InvalidValue ? new InvalidArgumentError(error.message) : error;
    }
  };
}

function readMoment(text: string): number {
  const day = /^(\d{4}-\d\d-\d\d)T[\d:.]+(?:Z|[+-]\d\d:\d\d)$/.exec(text)?.[1];
  // Date.parse takes 31 February for a day in March.
  const isTime = day !== undefined && new Date(day).getUTCDate() === Number(day.slice(-2));
  const at = isTime ? timestampFromMs(Date.parse(text)) : /^\d+$/.test(text) ? Number(text) : 0;
  if (!Number.isSafeInteger(at) || at < 1)
    throw new InvalidArgumentError('Give a timestamp, or a time with its zone, such as 2030-01-31T12:00:00Z.');
  return at;
}
