/** COMMANDLOG, as in Valkey: the slow log, and the logs of large requests and of large replies. */
import { integer, oneOf, token } from '../../commands/framework/grammar.ts';
import { fail } from '../../resp/errors.ts';
import { ErrorReply, OK } from '../../resp/reply.ts';
import { mustIntegerAt, upperAt } from '../arguments.ts';
import type { CommandLog } from '../observe/command-log.ts';
import { sessionCommand } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import type { Session } from '../session/session.ts';
import { helpCommand } from './help.ts';
import { SLOWLOG_COUNT } from './slowlog.ts';

const COMMANDLOG_TYPE = new ErrorReply('ERR type should be one of the following: slow, large-request, large-reply');

const COMMANDLOG = { group: 'server', since: '8.1.0' } as const;
const ADMIN = { ...COMMANDLOG, flags: ['admin', 'loading', 'stale'] } as const;
const TYPE = oneOf('type', token('SLOW'), token('LARGE-REQUEST'), token('LARGE-REPLY'));

function mustLogAt({ context }: Session, argv: readonly Buffer[], index: number): CommandLog {
  switch (upperAt(argv, index)) {
    case 'SLOW':
      return context.slowLog;
    case 'LARGE-REQUEST':
      return context.largeRequestLog;
    case 'LARGE-REPLY':
      return context.largeReplyLog;
    default:
      return fail(COMMANDLOG_TYPE);
  }
}

const get = sessionCommand({
  ...ADMIN,
  name: 'COMMANDLOG|GET',
  summary: 'Shows the newest entries of a log.',
  complexity: 'O(N) for N entries in the reply.',
  args: [integer('count'), TYPE],
  isAudited: false,
  run: (session, argv) => {
    const count = mustIntegerAt(argv, 2, SLOWLOG_COUNT);
    return count < -1 ? fail(SLOWLOG_COUNT) : mustLogAt(session, argv, 3).reply(count);
  },
});

const len = sessionCommand({
  ...ADMIN,
  name: 'COMMANDLOG|LEN',
  summary: 'Counts the entries of a log.',
  complexity: 'O(1)',
  args: [TYPE],
  isAudited: false,
  run: (session, argv) => mustLogAt(session, argv, 2).length,
});

const reset = sessionCommand({
  ...ADMIN,
  name: 'COMMANDLOG|RESET',
  summary: 'Deletes the entries of a log.',
  complexity: 'O(1)',
  args: [TYPE],
  run: (session, argv) => {
    mustLogAt(session, argv, 2).reset();
    return OK;
  },
});

export const commandLogCommands = [
  sessionContainer(
    { ...COMMANDLOG, name: 'COMMANDLOG', summary: 'Commands about the logs of slow and large commands.' },
    [get, helpCommand('COMMANDLOG', COMMANDLOG), len, reset],
  ),
] as const;
