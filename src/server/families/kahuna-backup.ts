/** KAHUNA.BACKUP: hands out one moment of the whole cluster. The client stores it, so none can make a node write anywhere. */
import { mustExist } from '../../base/assert.ts';
import { integer, text } from '../../commands/grammar.ts';
import { BAD_MOMENT, fail, noPermission } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { parseInt64Text } from '../../values/integer.ts';
import { textAt } from '../arguments.ts';
import { sessionCommand } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import { helpCommand } from './help.ts';

const FAMILY = { group: 'kahuna', since: '0.1.0' } as const;

const moment = sessionCommand({
  ...FAMILY,
  name: 'KAHUNA.BACKUP|MOMENT',
  summary: 'Returns the present timestamp of all keys, users, functions and scripts; take a hold before',
  complexity: 'O(N) where N is the number of partitions',
  flags: ['admin', 'noscript', 'no_multi'],
  arity: 2,
  args: [],
  isAfterEarlier: true,
  run: (session): Promise<Reply> => session.context.cluster.backups.moment(session.nowMs + session.commandTimeoutMs),
});

const page = sessionCommand({
  ...FAMILY,
  name: 'KAHUNA.BACKUP|PAGE',
  summary: 'Returns the next cursor and a page of all that existed at a held moment; the first and last cursor are 0',
  complexity: 'O(N) where N is the size of the page, about 512 KiB',
  flags: ['admin', 'noscript', 'no_multi'],
  arity: 4,
  args: [integer('timestamp'), text('cursor')],
  isAfterEarlier: true,
  run: async (session, argv, server): Promise<Reply> => {
    const entry = mustExist(server.table.findByFullName('kahuna.backup|page'), 'a command that runs is in the table');
    if (session.user.rights?.canReadAllKeys(entry, argv) === false)
      fail(noPermission('A backup needs the right to read all keys'));
    const at = parseInt64Text(textAt(argv, 2));
    if (typeof at !== 'number' || at < 1) return fail(BAD_MOMENT);
    const deadlineMs = session.nowMs + session.commandTimeoutMs;
    const { next, entries } = await session.context.cluster.backups.page(at, textAt(argv, 3), deadlineMs);
    return [next, entries];
  },
});

export const kahunaBackupCommands = [
  sessionContainer({ ...FAMILY, name: 'KAHUNA.BACKUP', summary: 'Commands with which kahuna-cli reads a backup' }, [
    helpCommand('KAHUNA.BACKUP', FAMILY),
    moment,
    page,
  ]),
] as const;
