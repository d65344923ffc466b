/**
 * Decodes the answers to steps. Another node may send anything: an answer that cannot be decoded becomes an ordinary
 * error.
 */
import { KahunaError } from '../base/errors.ts';
import type { Announcement } from '../commands/framework/publication.ts';
import { decodeGlobalLock, type GlobalLockAnswer } from '../partition/records/global-lock-codec.ts';
import { hasPublications, splitPublications } from '../partition/records/publications.ts';
import { decodeCalled, decodeCopied, decodeFetched, decodeOutcome } from '../partition/records/transaction-codec.ts';
import type { CopyAnswer, Fetched, KeyWrite, Outcome } from '../partition/records/transaction-messages.ts';
import { decodeReplies } from '../resp/decode.ts';
import { tryAgain, uncertain } from '../resp/errors.ts';
import { EncodedReply, ErrorReply, type Reply, ReplyError } from '../resp/reply.ts';

const CHANGED = Symbol('changed');
const UNREADABLE = 'what a partition answered cannot be read';

/**
 * The objects that a partition hands out for `keyCount` keys, or the refusal of a lock. Throws ReplyError if the answer
 * cannot be read.
 */
export function fetchedOf(reply: Reply, keyCount: number, mayRefuse: boolean): Fetched {
  const fetched = decoded(reply, decodeFetched);
  if (fetched !== null && (fetched.isGranted ? fetched.objects.length === keyCount : mayRefuse)) return fetched;
  throw new ReplyError(tryAgain(`${UNREADABLE}; nothing was applied`));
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

/** The answers to a number of commands; null if a key has changed. Throws ReplyError if they cannot be read. */
export function calledOf(reply: Reply, callCount: number): Called | null {
  const called = decoded(reply, (bytes) => {
    const { isCurrent, replies, writes } = decodeCalled(bytes);
    return isCurrent ? { replies: replies.flatMap(decodeCarrier), writes } : CHANGED;
  });
  if (called === CHANGED) return null;
  if (called?.replies.length === callCount) return called;
  throw new ReplyError(tryAgain(`${UNREADABLE}; nothing was applied`));
}

/** A page of a copy; null if there is none. Throws ReplyError if it cannot be read. */
export function copiedOf(reply: Reply): CopyAnswer | null {
  const copied = decoded(reply, (bytes) => decodeCopied(bytes) ?? CHANGED);
  if (copied === CHANGED) return null;
  if (copied !== null) return copied;
  throw new ReplyError(tryAgain(`${UNREADABLE}; nothing was applied`));
}

/**
 * The answer of a globally locked partition that was asked for `keyCount` keys; null if the global lock is not held
 * there. Throws ReplyError if it cannot be read.
 */
export function globalLockOf(reply: Reply, keyCount: number): GlobalLockAnswer | null {
  const globalLock = decoded(reply, (bytes) => decodeGlobalLock(bytes) ?? CHANGED);
  if (globalLock === CHANGED) return null;
  if (globalLock !== null && globalLock.fetched.objects.length <= keyCount) return globalLock;
  throw new ReplyError(tryAgain(`${UNREADABLE}; nothing was applied`));
}

function decodeCarrier(bytes: Uint8Array): readonly CalledReply[] {
  const answer = new EncodedReply(bytes);
  const { publications: events, reply: inner } = hasPublications(answer)
    ? splitPublications(answer)
    : { publications: [], reply: answer };
  return decodeReplies(inner.bytes).map((reply) => ({ reply, events }));
}

/** The outcome of a step that changes something; UNCERTAIN if the answer cannot be read. */
export function outcomeOf(reply: Reply): Outcome | ErrorReply {
  if (reply instanceof ErrorReply) return reply;
  return decoded(reply, decodeOutcome) ?? uncertain(UNREADABLE);
}

function decoded<T>(reply: Reply, decode: (bytes: Uint8Array) => T): T | null {
  // The recorded answer to a repeated step comes as text.
  const bytes = typeof reply === 'string' ? Buffer.from(reply, 'latin1') : reply;
  if (!(bytes instanceof Uint8Array)) return null;
  try {
    return decode(bytes);
  } catch (error) {
    if (error instanceof KahunaError) return null;
    throw error;
  }
}
