/** Reads the answers to the internal commands that this node sends to leaders. */
import { fail } from '../resp/errors.ts';
import { ErrorReply, type Reply } from '../resp/reply.ts';

/** Throws ReplyError if the leader has answered with an error. */
export function mustSucceed(reply: Reply): Reply {
  return reply instanceof ErrorReply ? fail(reply) : reply;
}

/** The same for an answer that is a list. */
export function itemsOf(reply: Reply): readonly Reply[] {
  const items = mustSucceed(reply);
  return Array.isArray(items) ? (items as readonly Reply[]) : [];
}
