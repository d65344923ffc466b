/** Reads the answers to the internal commands that this node sends to leaders. */
import { assert } from '../base/assert.ts';
import { latin1Of } from '../base/latin1.ts';
import { fail } from '../resp/errors.ts';
import { ErrorReply, itemsOf, type Reply } from '../resp/reply.ts';

/** Throws ReplyError if the leader has answered with an error. */
export function mustSucceed(reply: Reply): Reply {
  return reply instanceof ErrorReply ? fail(reply) : reply;
}

/** The same for an answer that is a list, of which it returns the elements. */
export function mustItems(reply: Reply): readonly Reply[] {
  return itemsOf(mustSucceed(reply));
}

/** A string in an answer is bytes, or, if it comes from another node, text with one character per byte. */
export function mustText(reply: Reply | undefined): string {
  if (typeof reply === 'string') return reply;
  assert(reply instanceof Uint8Array, 'this part of an answer is a string');
  return latin1Of(reply);
}
