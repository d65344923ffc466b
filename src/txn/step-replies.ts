/**
 * Decodes the answers to steps. Another node may send anything: an answer that cannot be decoded becomes an ordinary
 * error.
 */
import type { ByteReader } from '../base/bytes.ts';
import { KahunaError } from '../base/errors.ts';
import type { Announcement } from '../commands/framework/publication.ts';
import { splitPublications } from '../partition/records/publications.ts';
import {
  CALL_ANSWER,
  FETCHED,
  type Fetched,
  OUTCOME,
  type Outcome,
} from '../partition/records/transaction-messages.ts';
import type { KeyWrite } from '../partition/records/transaction-parts.ts';
import { decodeReplies } from '../resp/decode.ts';
import { fail, tryAgain, uncertain } from '../resp/errors.ts';
import { EncodedReply, ErrorReply, type Reply, ReplyError } from '../resp/reply.ts';
import * as s from '../base/schema.ts';
import { isWrongPartition } from '../resp/wrong-partition.ts';

/** Another transaction has interfered, and nothing of the attempt remains. A client sees this only at its deadline. */
export const CONFLICT = tryAgain('other transactions kept its keys; nothing was applied');
const UNREADABLE = 'what a partition answered cannot be read';
export const UNREADABLE_ANSWER = tryAgain(`${UNREADABLE}; nothing was applied`);

/** The content of an answer; undefined if it cannot be read. */
export function contentOf<T>(schema: Pick<s.Schema<T>, 'read'>, reply: Reply): T | undefined {
  // The recorded answer to a repeated step comes as text.
  const bytes = typeof reply === 'string' ? Buffer.from(reply, 'latin1') : reply;
  if (!(bytes instanceof Uint8Array)) return undefined;
  try {
    return s.decode(schema, bytes);
  } catch (error) {
    if (error instanceof KahunaError) return undefined;
    throw error;
  }
}

/** As `contentOf`, but throws ReplyError: the answer if it is an error, and `unreadable` if it cannot be read. */
export function answerOf<T>(schema: Pick<s.Schema<T>, 'read'>, reply: Reply, unreadable = UNREADABLE_ANSWER): T {
  if (reply instanceof ErrorReply) fail(reply);
  const content = contentOf(schema, reply);
  return content === undefined ? fail(unreadable) : content;
}

/** The objects that a partition hands out for `keyCount` keys, or the refusal of a lock. Throws ReplyError. */
export function fetchedOf(reply: Reply, keyCount: number, mayRefuse: boolean): Fetched {
  const fetched = answerOf(FETCHED, reply);
  return (fetched.hasObjects ? fetched.objects.length === keyCount : mayRefuse) ? fetched : fail(UNREADABLE_ANSWER);
}

export interface CalledReply {
  readonly reply: Reply;
  /** Keyspace events of the command. */
  readonly events: readonly Announcement[];
}

export interface Called {
  readonly replies: readonly CalledReply[];
  readonly writes: readonly KeyWrite[];
}

/** The answers to a number of commands. Throws ReplyError, with CONFLICT if a key has changed. */
export function calledOf(reply: Reply, callCount: number): Called {
  const called = answerOf({ read: readCalled }, reply) ?? fail(CONFLICT);
  return called.replies.length === callCount ? called : fail(UNREADABLE_ANSWER);
}

function readCalled(reader: ByteReader): Called | null {
  const { isCurrent, replies, writes } = CALL_ANSWER.read(reader);
  return isCurrent ? { replies: replies.flatMap(decodeCarrier), writes } : null;
}

function decodeCarrier(bytes: Uint8Array): readonly CalledReply[] {
  const { publications: events, reply: inner } = splitPublications(new EncodedReply(bytes));
  return decodeReplies(inner.bytes).map((reply) => ({ reply, events }));
}

/** For `catch`: the reply of a ReplyError. Other exceptions are thrown again. */
export function replyOfError(thrown: unknown): ErrorReply {
  if (thrown instanceof ReplyError) return thrown.reply;
  throw thrown;
}

/** The outcome of a step that changes something; UNCERTAIN if the answer cannot be read. */
export function outcomeOf(reply: Reply): Outcome | ErrorReply {
  if (reply instanceof ErrorReply) return reply;
  return contentOf(OUTCOME, reply) ?? uncertain(UNREADABLE);
}

export function isUncertain({ text }: ErrorReply): boolean {
  return text.startsWith('UNCERTAIN');
}

/** True if the same step may succeed when it is retried. */
export function isTransient(error: ErrorReply): boolean {
  return isUncertain(error) || isWrongPartition(error) || /^(TRYAGAIN|CLUSTERDOWN)/.test(error.text);
}
