/** `kahuna-cli import` and `export` (docs/guides/migrating-from-redis.md). */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { RedisOptions } from 'ioredis';
import type { ExportOptions } from '../../migrate/export.ts';
import type { FileOptions } from '../../migrate/import-files.ts';
import type { ImportJob } from '../../migrate/loader.ts';

interface ImportOptions extends FileOptions {
  readonly from?: string;
  readonly untilQuiet?: number;
  readonly resumeExpiries?: true;
}

/** Returns a summary for people. */
type Work = (job: ImportJob) => Promise<string>;

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

export function addMigrateCommands(program: Command, server: () => Promise<RedisOptions>): void {
  program
    .command('import')
    .description('copy the data of a Redis into Kahuna, from its files or while it runs')
    .argument('[path]', 'an RDB file, an append-only file, or an appendonlydir')
    .option('--merge', 'add an RDB file to present data, replacing keys of the same name', false)
    .option('--allow-truncated', 'leave out an unfinished last change of an append-only file', false)
    .option('--skip-unsupported', 'leave out arrays, vector sets and the keys of modules, and name them', false)
    .addOption(
      new Option(
        '--from <url>',
        'copy redis[s]://[user@]host[:port], or the whole cluster of that node, and follow it until Ctrl-C; password in KAHUNACLI_SOURCE_AUTH',
      ).conflicts(['merge', 'allowTruncated']),
    )
    .option('--until-quiet <seconds>', 'with --from: finish when Redis has not changed for this long', parseSeconds)
    .option('--resume-expiries', 'keep what an unfinished import has written: give its keys their real expiries')
    .action(async (path: string | undefined, options: ImportOptions, command: Command) => {
      const work = await chooseImport(path, options);
      await run(command, await server(), work);
    });
  program
    .command('export')
    .description('write a snapshot of the keys, and the functions, to an RDB file that Redis loads')
    .argument('<file>', 'the file to write')
    .addOption(
      new Option('--redis <version>', 'the oldest Redis that is to load it')
        .choices(['7.0', '7.2', '7.4', '8.8'])
        .default('7.0'),
    )
    .option('--force', 'replace the file if it exists', false)
    .action(async (path: string, options: ExportOptions, command: Command) => {
      const { exportFile } = await import('../../migrate/export.ts');
      await run(command, await server(), (job) => exportFile(job, path, options));
    });
}

async function chooseImport(path: string | undefined, options: ImportOptions): Promise<Work> {
  const { from, untilQuiet, skipUnsupported } = options;
  if ([path, from, options.resumeExpiries].filter((each) => each !== undefined).length !== 1) {
    throw new Error('import takes exactly one of: a path, --from, --resume-expiries.');
  }
  if (from !== undefined) {
    const { parseSource } = await import('../../migrate/replica-link.ts');
    const { importLive } = await import('../../migrate/import-live.ts');
    const address = parseSource(from, process.env['KAHUNACLI_SOURCE_AUTH']);
    return (job) => importLive(job, address, { quietMs: 1000 * (untilQuiet ?? Infinity), skipUnsupported });
  }
  if (untilQuiet !== undefined) throw new Error('--until-quiet needs --from.');
  if (path !== undefined) {
    if (/^rediss?:\/\//.test(path)) throw new Error('Put --from before the address of a running Redis.');
    const { importFiles } = await import('../../migrate/import-files.ts');
    return (job) => importFiles(job, path, options);
  }
  const { resumeExpiries } = await import('../../migrate/expiries.ts');
  return async ({ kahuna, progress }) => {
    await resumeExpiries(kahuna, { hasKeys: true, hasFields: true }, progress);
    return 'All keys have their real expiries.';
  };
}

async function run(command: Command, server: RedisOptions, work: Work): Promise<void> {
  const { Connection } = await import('../../migrate/connection.ts');
  const { Progress } = await import('../../migrate/progress.ts');
  const { mustSeeAllOfKahuna } = await import('../../migrate/server-check.ts');
  const { loadHashes } = await import('../../base/hashes.ts');
  await loadHashes();
  const output = command.configureOutput();
  const progress = new Progress((text) => output.writeErr?.(text), process.stderr.isTTY);
  const kahuna = new Connection('Kahuna', server, (line) => progress.say(line));
  const ending = new AbortController();
  const interrupt = (): void => {
    progress.say('Ending. A second Ctrl-C kills the program.');
    ending.abort(new Error('Interrupted'));
  };
  let summary: string;
  try {
    await kahuna.open();
    await mustSeeAllOfKahuna(kahuna);
    for (const name of SIGNALS) process.once(name, interrupt);
    summary = await work({ kahuna, progress, signal: ending.signal });
  } finally {
    for (const name of SIGNALS) process.off(name, interrupt);
    ending.abort();
    kahuna.close();
    progress.clear();
  }
  output.writeOut?.(`${summary}\n`);
}

function parseSeconds(text: string): number {
  if (!/^\d+(\.\d+)?$/.test(text)) throw new InvalidArgumentError('It must be a number of seconds.');
  return Number(text);
}
