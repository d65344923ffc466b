/**
 * KAHUNA.BACKUP: serves a snapshot of the whole cluster, and what has changed since. kahuna-backup-targets.ts has the
 * sub-commands that store it.
 */
import { msOfTimestamp } from '../../../base/hlc.ts';
import { mustTimestamp } from '../../../commands/framework/args.ts';
import { integer, text } from '../../../commands/framework/grammar.ts';
import { fail, SYNTAX_ERROR } from '../../../resp/errors.ts';
import type { Reply } from '../../../resp/reply.ts';
import { textAt } from '../../arguments.ts';
import { sessionCommand } from '../../session/session-command.ts';
import { sessionContainer } from '../../session/session-container.ts';
import { helpCommand } from '../help.ts';
import { BACKUP, backupTargetCommands, mustReadAllKeys } from './kahuna-backup-targets.ts';
import { backupFormatAt } from '../../../cluster/versions.ts';

const GROUP = { group: 'kahuna', since: '0.2.0', takesLong: 'working' } as const;

const timestamp = sessionCommand({
  ...BACKUP,
  name: 'KAHUNA.BACKUP|MOMENT',
  summary: 'Returns the current timestamp of all keys, users, functions and scripts. Acquire a hold first.',
  complexity: 'O(N) where N is the number of partitions',
  args: [],
  run: (session): Promise<Reply> => session.context.cluster.backups.timestamp(),
});

const format = sessionCommand({
  ...BACKUP,
  name: 'KAHUNA.BACKUP|FORMAT',
  since: '0.5.0',
  summary: 'Returns the backup format that the data of the cluster needs.',
  complexity: 'O(1)',
  args: [],
  run: ({ context }) => backupFormatAt(context.cluster.version),
});

const page = sessionCommand({
  ...BACKUP,
  name: 'KAHUNA.BACKUP|PAGE',
  summary: 'Returns the next cursor and a page of all data that existed at a held timestamp.',
  complexity: 'O(N) where N is the size of the page, 512 KiB to 4 MiB',
  args: [integer('timestamp'), text('cursor')],
  // The cursor contains a stored key, whatever its length is.
  valueArguments: 'last',
  run: async (session, argv, server): Promise<Reply> => {
    mustReadAllKeys(session, argv);
    const at = mustTimestamp(argv[2]);
    const { next, entries } = await session.context.cluster.backups.page(at, textAt(argv, 3));
    if (next === '0') server.backupJobs.readWallMs = msOfTimestamp(at);
    return [next, entries];
  },
});

const changes = sessionCommand({
  ...BACKUP,
  name: 'KAHUNA.BACKUP|CHANGES',
  summary: 'Returns the next cursor and a page of the changes after a held timestamp, up to a later one.',
  complexity: 'O(N) for all pages, where N is the number of keys and of the elements of changed keys',
  args: [integer('after'), integer('timestamp'), text('cursor')],
  valueArguments: 'last',
  run: async (session, argv): Promise<Reply> => {
    mustReadAllKeys(session, argv);
    const interval = { after: mustTimestamp(argv[2]), upTo: mustTimestamp(argv[3]) };
    if (interval.after > interval.upTo) fail(SYNTAX_ERROR);
    const { next, entries } = await session.context.cluster.backups.changes(interval, textAt(argv, 4));
    return [next, entries];
  },
});

export const kahunaBackupCommands = [
  sessionContainer(
    { ...GROUP, name: 'KAHUNA.BACKUP', summary: 'A container for commands that create and manage backups.' },
    [...backupTargetCommands, changes, format, helpCommand('KAHUNA.BACKUP', GROUP), timestamp, page],
  ),
] as const;
