/** CLIENT: the name, description and modes of the connection. */
import { after, many, oneOf, text, token } from '../../commands/framework/grammar.ts';
import { cString, fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import { ErrorReply, OK, VerbatimReply } from '../../resp/reply.ts';
import { isKeyword, mustOnOff, textAt, upperAt } from '../arguments.ts';
import { describeClient } from '../clients/client-line.ts';
import { CLIENT_TEXT_BYTES_MAX } from '../limits.ts';
import { sessionCommand } from '../session/session-command.ts';
import { sessionContainer } from '../session/session-container.ts';
import { NO_REPLY } from '../session/session-reply.ts';
import { otherClientsCommands } from './client-others.ts';
import { trackingCommands } from './client-tracking.ts';
import { mustClientName } from './connection.ts';
import { helpCommand } from './help.ts';

/** `attribute` is lib-name or lib-ver. */
const clientAttributeInvalid = (attribute: string): ErrorReply =>
  new ErrorReply(`ERR ${attribute} cannot contain spaces, newlines or special characters.`);
const clientAttributeUnknown = (attribute: string): ErrorReply =>
  new ErrorReply(`ERR Unrecognized option '${cString(attribute)}'`);

const CLIENT = { group: 'connection', flags: ['noscript', 'loading', 'stale'] } as const;

const id = sessionCommand({
  ...CLIENT,
  name: 'CLIENT|ID',
  since: '5.0.0',
  summary: 'Returns the id of this connection.',
  complexity: 'O(1)',
  args: [],
  run: (session) => session.id,
});

const info = sessionCommand({
  ...CLIENT,
  name: 'CLIENT|INFO',
  since: '6.2.0',
  summary: 'Describes this connection.',
  complexity: 'O(1)',
  args: [],
  run: (session) => new VerbatimReply('txt', `${describeClient(session)}\n`),
});

const getName = sessionCommand({
  ...CLIENT,
  name: 'CLIENT|GETNAME',
  since: '2.6.9',
  summary: 'Returns the name of this connection.',
  complexity: 'O(1)',
  args: [],
  run: (session) => (session.name === '' ? null : session.name),
});

const setName = sessionCommand({
  ...CLIENT,
  name: 'CLIENT|SETNAME',
  since: '2.6.9',
  summary: 'Names this connection.',
  complexity: 'O(1)',
  args: [text('connection-name')],
  run: (session, argv) => {
    session.name = mustClientName(argv[2] ?? Buffer.alloc(0));
    return OK;
  },
});

const setInfo = sessionCommand({
  ...CLIENT,
  name: 'CLIENT|SETINFO',
  since: '7.2.0',
  summary: 'Sets the name or version of the client library.',
  complexity: 'O(1)',
  args: [oneOf('attr', after('LIB-NAME', text('libname')), after('LIB-VER', text('libver')))],
  run: (session, argv, { sentinel }) => {
    const attribute = textAt(argv, 2).toLowerCase();
    if (attribute !== 'lib-name' && attribute !== 'lib-ver') return fail(clientAttributeUnknown(textAt(argv, 2)));
    const value = textAt(argv, 3);
    if (value.length > CLIENT_TEXT_BYTES_MAX || !/^[!-~]*$/.test(value)) return fail(clientAttributeInvalid(attribute));
    if (attribute === 'lib-name') session.libraryName = value;
    else session.libraryVersion = value;
    if (sentinel.mustFailHandshake(session)) session.shut();
    return OK;
  },
});

/** Unknown capabilities are ignored, so that a client can announce them to any server. */
const capa = sessionCommand({
  ...CLIENT,
  name: 'CLIENT|CAPA',
  since: '8.0.0',
  summary: 'Announces the capabilities of this client.',
  complexity: 'O(N) for N capabilities.',
  flags: [...CLIENT.flags, 'allow_busy'],
  args: [many(text('capability'))],
  run: (session, argv) => {
    session.followsRedirects ||= argv.slice(2).some((word) => isKeyword(word, 'REDIRECT'));
    return OK;
  },
});

const reply = sessionCommand({
  ...CLIENT,
  name: 'CLIENT|REPLY',
  since: '3.2.0',
  summary: 'Turns the replies to this connection on or off.',
  complexity: 'O(1)',
  args: [oneOf('on_off_skip', token('ON'), token('OFF'), token('SKIP'))],
  run: (session, argv) => {
    switch (upperAt(argv, 2)) {
      case 'ON':
        session.setReplyMode('on');
        return OK;
      case 'OFF':
        session.setReplyMode('off');
        return NO_REPLY;
      case 'SKIP':
        if (session.replyMode !== 'off') session.setReplyMode('skip');
        return NO_REPLY;
      default:
        return fail(SYNTAX_ERROR);
    }
  },
});

const noEvict = sessionCommand({
  ...CLIENT,
  name: 'CLIENT|NO-EVICT',
  since: '7.0.0',
  summary: 'Protects this connection from being closed when clients use too much memory.',
  complexity: 'O(1)',
  flags: ['admin', 'noscript', 'loading', 'stale'],
  args: [oneOf('enabled', token('ON'), token('OFF'))],
  run: (session, argv) => {
    session.isNoEvict = mustOnOff(argv);
    return OK;
  },
});

const noTouch = sessionCommand({
  ...CLIENT,
  name: 'CLIENT|NO-TOUCH',
  since: '7.2.0',
  summary: "Decides whether this connection's reads count as a use of the key.",
  complexity: 'O(1)',
  args: [oneOf('enabled', token('ON'), token('OFF'))],
  run: (session, argv) => {
    session.isNoTouch = mustOnOff(argv);
    return OK;
  },
});

const help = helpCommand('CLIENT', { group: 'connection', since: '5.0.0' });

export const clientCommands = [
  sessionContainer(
    {
      name: 'CLIENT',
      group: 'connection',
      since: '2.4.0',
      summary: 'Commands about client connections.',
      shared: { keepsCaching: true },
    },
    [
      ...otherClientsCommands,
      ...trackingCommands,
      capa,
      getName,
      help,
      id,
      info,
      noEvict,
      noTouch,
      reply,
      setInfo,
      setName,
    ],
  ),
] as const;
