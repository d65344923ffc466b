/**
 * The sub-commands of KAHUNA.BACKUP with which the node itself stores backups. A client only chooses among the names in
 * `backup-place`, which CONFIG SET cannot change. So no client can make a node write to another path, or connect to
 * another host.
 */
import { mustExist } from '../../../base/assert.ts';
import { after, optional, text, token } from '../../../commands/framework/grammar.ts';
import { InvalidValue } from '../../../config/kinds.ts';
import { SETTINGS } from '../../../config/settings.ts';
import { fail, noPermission, SYNTAX_ERROR } from '../../../resp/errors.ts';
import { ErrorReply, MapReply, type Reply } from '../../../resp/reply.ts';
import { textAt, upperAt } from '../../arguments.ts';
import type { JobReport } from '../../backups/jobs.ts';
import type { BackupTask } from '../../backups/runner.ts';
import type { ServerComponents } from '../../server-components.ts';
import { sessionCommand } from '../../session/session-command.ts';
import type { Session } from '../../session/session.ts';

const NO_BACKUP_TARGETS = new ErrorReply(
  'ERR this node has no backup targets: start it with the setting backup-place NAME DIRECTORY, or NAME s3://BUCKET/PREFIX',
);
const unknownBackupTarget = (names: readonly string[]): ErrorReply =>
  new ErrorReply(`ERR no such backup target; the setting backup-place of this node names: ${names.join(', ')}`);
const BAD_BACKUP_ID = new ErrorReply('ERR this is not the id of a backup, as KAHUNA.BACKUP LIST shows it');
const BAD_BACKUP_RATE = new ErrorReply('ERR RATE must be a size of at most 1024gb, such as 32mb; 0 = no limit');

export const BACKUP = {
  group: 'kahuna',
  since: '0.2.0',
  flags: ['admin', 'noscript', 'no_multi'],
  isAfterEarlier: true,
  takesLong: 'working',
} as const;

const create = sessionCommand({
  ...BACKUP,
  name: 'KAHUNA.BACKUP|CREATE',
  summary: 'Backs up the whole cluster to a target named in backup-place, and replies when it is done.',
  complexity: 'O(N) where N is the size of all data',
  args: [text('place'), optional(token('INCREMENTAL')), optional(after('RATE', text('bytes-per-second')))],
  run: (session, argv, server): Promise<Reply> => {
    mustReadAllKeys(session, argv);
    let isIncremental = false;
    let bytesPerSecond = server.settings.values['backup-rate'];
    for (let i = 3; i < argv.length; i++) {
      const option = upperAt(argv, i);
      if (option === 'INCREMENTAL') isIncremental = true;
      else if (option === 'RATE' && i + 1 < argv.length) bytesPerSecond = rateOf(textAt(argv, ++i));
      else fail(SYNTAX_ERROR);
    }
    return runAt(server, argv, (location) => ({ action: 'create', location, isIncremental, bytesPerSecond }));
  },
});

const list = sessionCommand({
  ...BACKUP,
  name: 'KAHUNA.BACKUP|LIST',
  summary: 'Lists the backups and archives in a backup target.',
  complexity: 'O(N) where N is the number of backups and segments',
  args: [text('place')],
  run: (_session, argv, server): Promise<Reply> => runAt(server, argv, (location) => ({ action: 'list', location })),
});

const verify = sessionCommand({
  ...BACKUP,
  name: 'KAHUNA.BACKUP|VERIFY',
  summary: 'Verifies a backup and its base backups. Without an id, verifies the newest backup and the archive.',
  complexity: 'O(N) where N is the size of the files',
  args: [text('place'), optional(text('id'))],
  run: (_session, argv, server): Promise<Reply> => {
    if (argv.length > 4) fail(SYNTAX_ERROR);
    const id = argv.length === 4 ? idOf(argv) : undefined;
    return runAt(server, argv, (location) => ({ action: 'verify', location, id }));
  },
});

const remove = sessionCommand({
  ...BACKUP,
  name: 'KAHUNA.BACKUP|DELETE',
  summary: 'Deletes a backup, unless another backup is based on it.',
  complexity: 'O(N) where N is the number of backups and of its files',
  args: [text('place'), text('id')],
  run: (session, argv, server): Promise<Reply> => {
    mustWriteAllKeys(session, argv);
    const id = idOf(argv);
    return runAt(server, argv, (location) => ({ action: 'delete', location, id }));
  },
});

const status = sessionCommand({
  ...BACKUP,
  name: 'KAHUNA.BACKUP|STATUS',
  summary: 'Shows the CREATE, VERIFY or DELETE running on this node, and the last one that finished.',
  complexity: 'O(1)',
  args: [],
  isAudited: false,
  run: (_session, _argv, { backupJobs }): Reply =>
    replyOf({ running: factsOf(backupJobs.running), last: factsOf(backupJobs.last) }),
});

const cancel = sessionCommand({
  ...BACKUP,
  name: 'KAHUNA.BACKUP|CANCEL',
  summary: 'Cancels the CREATE, VERIFY or DELETE running on this node. Returns 1, or 0 if none is running.',
  complexity: 'O(1)',
  args: [],
  run: async (_session, _argv, { backupJobs }): Promise<Reply> => ((await backupJobs.cancel()) ? 1 : 0),
});

async function runAt(
  { settings, backupJobs }: ServerComponents,
  argv: readonly Buffer[],
  taskAt: (location: string) => BackupTask,
): Promise<Reply> {
  const targets = settings.values['backup-place'];
  if (targets.size === 0) fail(NO_BACKUP_TARGETS);
  const target = textAt(argv, 2);
  const location = targets.get(target) ?? fail(unknownBackupTarget([...targets.keys()]));
  return replyOf(await backupJobs.run(target, taskAt(location)));
}

export function mustReadAllKeys(session: Session, argv: readonly Buffer[]): void {
  const entry = mustExist(session.context.table.resolve(argv), 'a command that runs is in the table');
  if (session.user.rights?.canReadAllKeys(entry, argv) === false)
    fail(noPermission('A backup needs the right to read all keys'));
}

/** A user who may only read has `+kahuna.backup` to make backups. That must not let that user delete them. */
function mustWriteAllKeys(session: Session, argv: readonly Buffer[]): void {
  const entry = mustExist(session.context.table.resolve(argv), 'a command that runs is in the table');
  if (session.user.rights?.canWriteAllKeys(entry, argv) === false)
    fail(noPermission('Deleting a backup needs the right to write all keys'));
}

function rateOf(word: string): number {
  try {
    return SETTINGS['backup-rate'].kind.read(word, 0);
  } catch (error) {
    if (error instanceof InvalidValue) return fail(BAD_BACKUP_RATE);
    throw error;
  }
}

/**
 * The catalog compares an id with those that it has listed. This check keeps long or binary text out of errors and
 * logs.
 */
function idOf(argv: readonly Buffer[]): string {
  const id = textAt(argv, 3);
  return /^\w[\w.-]{0,63}$/.test(id) ? id : fail(BAD_BACKUP_ID);
}

function factsOf(job: JobReport | null): unknown {
  if (job === null) return null;
  const { action, target, startedWallMs, tookMs, readBytes, error } = job;
  return { action, place: target, started: startedWallMs, milliseconds: tookMs, 'bytes-read': readBytes, error };
}

/** Objects become maps, so that a reply has the fields of `kahuna-cli backup … --json`. */
function replyOf(facts: unknown): Reply {
  if (typeof facts === 'number') return facts;
  if (typeof facts === 'string') return Buffer.from(facts);
  if (Array.isArray(facts)) return facts.map(replyOf);
  if (typeof facts !== 'object' || facts === null) return null;
  return new MapReply(Object.entries(facts).map(([name, value]) => [name, replyOf(value)]));
}

export const backupTargetCommands = [cancel, create, list, remove, status, verify] as const;
