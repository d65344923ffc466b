/** SLOWLOG: commands that took long. */
import { integer, optional } from '../../commands/framework/grammar.ts';
import { fail, unknownSubcommandOrArity } from '../../resp/errors.ts';
import { ErrorReply, OK } from '../../resp/reply.ts';
import { mustIntegerAt } from '../arguments.ts';
import { sessionCommand } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import { helpCommand } from './help.ts';

export const SLOWLOG_COUNT = new ErrorReply('ERR count should be greater than or equal to -1');

const SLOWLOG_DEFAULT_COUNT = 10;

const SLOWLOG = { group: 'server', since: '2.2.12', flags: ['admin', 'loading', 'stale'] } as const;

const slowLogGet = sessionCommand({
  ...SLOWLOG,
  name: 'SLOWLOG|GET',
  summary: 'Shows the newest slow commands.',
  complexity: 'O(N) where N is the number of entries returned',
  args: [optional(integer('count'))],
  isAudited: false,
  run: (session, argv) => {
    if (argv.length > 3) return fail(unknownSubcommandOrArity('SLOWLOG', argv[1] ?? Buffer.alloc(0)));
    if (argv.length === 2) return session.context.slowLog.reply(SLOWLOG_DEFAULT_COUNT);
    const count = mustIntegerAt(argv, 2, SLOWLOG_COUNT);
    if (count < -1) return fail(SLOWLOG_COUNT);
    return session.context.slowLog.reply(count);
  },
});

const slowLogLen = sessionCommand({
  ...SLOWLOG,
  name: 'SLOWLOG|LEN',
  summary: 'Counts the slow commands.',
  complexity: 'O(1)',
  args: [],
  isAudited: false,
  run: (session) => session.context.slowLog.length,
});

const slowLogReset = sessionCommand({
  ...SLOWLOG,
  name: 'SLOWLOG|RESET',
  summary: 'Forgets the slow commands.',
  complexity: 'O(N) where N is the number of entries in the slowlog',
  args: [],
  run: (session) => {
    session.context.slowLog.reset();
    return OK;
  },
});

const slowLogHelp = helpCommand('SLOWLOG', { group: 'server', since: '6.2.0' });

export const slowLogCommands = [
  sessionContainer(
    { name: 'SLOWLOG', group: 'server', since: '2.2.12', summary: 'Commands about the log of slow commands.' },
    [slowLogGet, slowLogHelp, slowLogLen, slowLogReset],
  ),
] as const;
