/** KAHUNA.ONCE outside MULTI. The dispatcher has admitted the request; ../multi.ts runs the other form. */
import { mustExist } from '../../../base/assert.ts';
import type { TransactionCalls } from '../../../commands/framework/call.ts';
import { after, block, integer, many, optional, text } from '../../../commands/framework/grammar.ts';
import { commitSpec, guardSpec, outcomeSpec } from '../../../commands/once/once.ts';
import { ErrorReply, type Reply } from '../../../resp/reply.ts';
import { callOf } from '../../access/session-access.ts';
import { isInteractiveCommit, readOnce, recordCall } from '../../once.ts';
import { ensureScript, lacksScript, scriptRefusal } from '../../scripts/script-bodies.ts';
import { RewrittenWork } from '../../session/pending.ts';
import type { OnceId } from '../../session/queued-transaction.ts';
import { sessionCommand } from '../../session/session-command.ts';
import { ANSWERED_LATER } from '../../session/session-reply.ts';
import type { Session } from '../../session/session.ts';
import type { Request } from '../../wrapped-command.ts';
import { forget } from './kahuna-forget.ts';

const onceTtlTooShort = (timeoutMs: number): ErrorReply =>
  new ErrorReply(
    `ERR KAHUNA.ONCE needs a PX above the transaction's timeout of ${timeoutMs} milliseconds; it was rolled back`,
  );

const once = sessionCommand({
  name: 'KAHUNA.ONCE',
  group: 'kahuna',
  since: '0.3.0',
  summary: 'Runs a write, or the enclosing MULTI, once for an id. A retry returns the recorded reply.',
  complexity: 'That of the command, and O(N) where N is the size of its arguments and its reply',
  flags: ['write', 'denyoom', 'noscript', 'no_mandatory_keys'],
  args: [
    text('id'),
    optional(after('PX', integer('milliseconds'))),
    optional(block('request', text('command'), optional(many(text('arg'))))),
  ],
  // It has no keys of its own. This flags it `movablekeys`, so that clients ask for those of the wrapped command.
  keysOf: () => [],
  wraps: true,
  hasOwnLimit: true,
  run: (session, argv, server) => {
    const request = readOnce(server.table, argv);
    const wrapped = mustExist(request.wrapped, 'outside MULTI, a request without a command is refused');
    if (isInteractiveCommit(wrapped.entry)) return commitOnce(session, request, wrapped);
    server.audit?.command(session, wrapped);
    server.tracking.command(session, wrapped, true);
    if (lacksScript(server, wrapped.entry, wrapped.argv)) return runAfterScript(session, request, wrapped);
    const entry = mustExist(session.lastEntry, 'KAHUNA.ONCE is the command being run');
    const work = new RewrittenWork(session, entry, argv, guarded(session, request, wrapped));
    session.appendWork(work);
    server.cluster.submit(work);
    return ANSWERED_LATER;
  },
});

function guarded(session: Session, id: OnceId, wrapped: Request): TransactionCalls {
  const guard = recordCall(session, guardSpec, id, { commands: [wrapped], isSingle: true });
  return { calls: [guard, callOf(session, { ...wrapped, user: session.user }, session.database)], watched: [] };
}

async function runAfterScript(session: Session, id: OnceId, wrapped: Request): Promise<Reply> {
  const refusal = scriptRefusal(session.context, wrapped.entry, wrapped.argv);
  if (refusal !== null) return refusal;
  // The request is sent even if there is no such script, because it may have run before SCRIPT FLUSH.
  await ensureScript(session.context, wrapped.entry, wrapped.argv);
  return session.isClosed ? null : session.submitInBackground(guarded(session, id, wrapped));
}

/** Commits the open transaction together with a record. Without an open transaction, it asks for that record. */
async function commitOnce(session: Session, id: OnceId, wrapped: Request): Promise<Reply> {
  const transaction = session.openTransaction;
  const what = { commands: [wrapped], isSingle: true };
  if (transaction === null) return session.submitInBackground(recordCall(session, outcomeSpec, id, what));
  try {
    const { state, isReadOnly, timeoutMs } = transaction.status();
    if (state === 'open' && !isReadOnly) {
      // The same request asks for the outcome, and the record of a "no" must outlast a commit that is still under way.
      if (id.ttlMs <= timeoutMs) return onceTtlTooShort(timeoutMs);
      const recorded = await transaction.run(recordCall(session, commitSpec, id, what), session.protocol);
      if (recorded !== null) return recorded;
    }
    return await transaction.commit();
  } finally {
    transaction.rollback();
    session.setOpenTransaction(null);
  }
}

export const kahunaOnceCommands = [once, forget] as const;
