/** KAHUNA.ASOF: later commands of the connection read a snapshot at a past timestamp (txn/past/as-of-reads.ts). */
import { mustTimestamp } from '../../../commands/framework/args.ts';
import { integer, oneOf, token } from '../../../commands/framework/grammar.ts';
import { fail, mustNotBeFuture, AS_OF_BUSY } from '../../../resp/errors.ts';
import { OK, type Reply } from '../../../resp/reply.ts';
import { upperAt } from '../../arguments.ts';
import { sessionCommand } from '../../session/session-command.ts';
import type { Session } from '../../session/session.ts';

const asof = sessionCommand({
  name: 'KAHUNA.ASOF',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Makes this connection read a snapshot of all keys at a timestamp. OFF returns to current data.',
  complexity: 'O(1), and one round trip inside the cluster',
  flags: ['noscript', 'no_multi'],
  args: [oneOf('moment', integer('timestamp'), token('OFF'))],
  isAfterEarlier: true,
  run: (session, argv): Reply | Promise<Reply> => {
    if (upperAt(argv, 1) !== 'OFF') return choose(session, argv[1]);
    session.setAsOf(0);
    return OK;
  },
});

/** Refuses a timestamp that no partition has passed yet: writes may still be committed at it. */
async function choose(session: Session, word: Buffer | undefined): Promise<Reply> {
  const at = mustTimestamp(word);
  if (session.openTransaction !== null || session.watched.length > 0) return fail(AS_OF_BUSY);
  const now = await session.context.cluster.calls.latestTimestamp();
  mustNotBeFuture(at, now);
  session.setAsOf(at);
  return OK;
}

export const kahunaAsofCommands = [asof] as const;
