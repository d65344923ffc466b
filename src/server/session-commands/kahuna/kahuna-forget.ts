/** KAHUNA.FORGET lists the records of KAHUNA.ONCE page by page, and deletes each page with an ordinary write. */
import { mustItems, mustText } from '../../../cluster/internal-replies.ts';
import { after, oneOf, text, token } from '../../../commands/framework/grammar.ts';
import type { DataCommand } from '../../../commands/framework/spec.ts';
import { deleteSpec, listSpec } from '../../../commands/once/once.ts';
import { isUser, ownerOfRecord, SEQUENCES_OWNER } from '../../../commands/once/record.ts';
import { fail, NOT_ALLOWED_IN_MULTI, SYNTAX_ERROR, uncertain } from '../../../resp/errors.ts';
import { ErrorReply, type Reply } from '../../../resp/reply.ts';
import { textAt } from '../../arguments.ts';
import { sessionCommand } from '../../session/session-command.ts';
import type { Session } from '../../session/session.ts';

/** A cross-partition deletion fetches the records, each of which may have 128 KiB. */
const PAGE_RECORDS = 200;

export const forget = sessionCommand({
  name: 'KAHUNA.FORGET',
  group: 'kahuna',
  since: '0.4.0',
  summary:
    'Deletes the records of KAHUNA.ONCE, of one user or of all, or the idempotency ids of all sequences, so that these ids run again. Returns their number.',
  complexity: 'O(N) where N is the number of records of all users',
  flags: ['write', 'admin', 'noscript', 'no_multi'],
  args: [oneOf('records', after('USER', text('username')), token('ALL'), token('SEQUENCES'))],
  takesLong: 'working',
  run: (session, argv) => {
    if (session.openTransaction !== null) return NOT_ALLOWED_IN_MULTI;
    const word = textAt(argv, 1).toUpperCase();
    if (argv.length !== (word === 'USER' ? 3 : 2)) return fail(SYNTAX_ERROR);
    if (word === 'ALL') return deleteRecords(session, isUser);
    if (word === 'SEQUENCES') return deleteRecords(session, (owner) => owner === SEQUENCES_OWNER);
    const user = word === 'USER' ? textAt(argv, 2) : fail(SYNTAX_ERROR);
    return deleteRecords(session, (owner) => owner === user && isUser(owner));
  },
});

async function deleteRecords(session: Session, matchesOwner: (owner: string) => boolean): Promise<Reply> {
  let count = 0;
  let cursor = '0';
  do {
    const [next, page] = mustItems(await call(session, listSpec, [cursor, 'COUNT', String(PAGE_RECORDS)]));
    const keys = mustItems(page ?? null)
      .map(mustText)
      .filter((key) => matchesOwner(ownerOfRecord(key)));
    if (keys.length > 0) count += Number(await call(session, deleteSpec, keys));
    cursor = mustText(next);
  } while (cursor !== '0' && !session.isClosed);
  return count;
}

/** Earlier pages may have been deleted, so no error may say that nothing was applied. */
async function call(session: Session, command: DataCommand, words: readonly string[]): Promise<Reply> {
  const argv = [command.name, ...words].map((word) => Buffer.from(word, 'latin1'));
  const reply = await session.submitInBackground({ command, argv, database: 0 });
  return reply instanceof ErrorReply
    ? fail(uncertain(`some records are left (${reply.text.split(' ')[0] ?? ''})`))
    : reply;
}
