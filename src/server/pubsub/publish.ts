/**
 * PUBLISH at the node of the publisher. It begins when the session's earlier data commands are answered, so that
 * whoever gets the message sees their changes; further PUBLISH of a pipeline do not wait for each other.
 */
import { mustExist } from '../../base/assert.ts';
import type { Publication } from '../../commands/framework/publication.ts';
import type { Reply } from '../../resp/reply.ts';
import type { CommandEntry } from '../command-entry.ts';
import type { ServerComponents } from '../server-components.ts';
import { ClusterSlot, type SlotSession } from '../session/pending.ts';
import { ANSWERED_LATER, type SessionReply } from '../session/session-reply.ts';
import type { Session } from '../session/session.ts';

class PublishWork extends ClusterSlot {
  readonly call = null;
  readonly transaction = null;

  constructor(session: SlotSession, entry: CommandEntry, argv: readonly Buffer[]) {
    super(session, entry, argv, 0);
    session.publishing++;
  }

  override complete(reply: Reply): void {
    this.session.publishing--;
    super.complete(reply);
  }
}

export function publish(
  session: Session,
  argv: readonly Buffer[],
  { cluster, subscribers }: ServerComponents,
  isSharded: boolean,
): SessionReply | Promise<Reply> {
  const publication = publicationOf(argv, isSharded);
  const { openTransaction } = session;
  if (openTransaction !== null) return openTransaction.publish(publication) ?? subscribers.countFor(publication);
  if (session.isInExec) return new Promise((complete) => cluster.pubsub.publish(publication, { complete }, true));
  const work = new PublishWork(session, mustExist(session.lastEntry, 'PUBLISH is the command being run'), argv);
  session.appendWork(work);
  cluster.pubsub.publish(publication, work);
  return ANSWERED_LATER;
}

export function publicationOf(argv: readonly Buffer[], isSharded: boolean): Publication {
  const [, channel, payload] = argv;
  return { channel: mustExist(channel, 'the arity was checked'), payload: mustExist(payload, 'as above'), isSharded };
}
