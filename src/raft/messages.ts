/**
 * Builds and prints messages. Hot path: one message per follower and event-loop tick (benchmark: npm run raft:bench).
 * Every message is built here, field by field in one order, so that all of them share one hidden class and `step` stays
 * monomorphic; hence the mutable message under construction and the four positional parameters.
 */
import type { NodeId, Term } from '../base/ids.ts';
import { MESSAGE_TYPES } from './types.ts';
import type { ConfChange, Entry, Message, MessageType } from './types.ts';

/** A message whose fields are still being set. */
export type MessageDraft = { -readonly [Field in keyof Message]: Message[Field] };

/** Not frozen: a loop that has met a frozen array allocates an iterator and its results from then on. */
export const NO_ENTRIES: readonly Entry[] = [];

/** `context` of a request for votes that the leader caused with `timeoutNow`. */
export const VOTE_FOR_TRANSFER = 1;

/** `context` of an append that the leader expects to commit without the receiver (replication.ts). */
export const DEFERRABLE_APPEND = 1;

export function draftMessage(type: MessageType, from: NodeId, to: NodeId, term: Term): MessageDraft {
  return {
    type,
    from,
    to,
    term,
    logTerm: 0,
    index: 0,
    commit: 0,
    entries: NO_ENTRIES,
    reject: false,
    rejectHint: 0,
    context: 0,
    snapshot: null,
    senderTimeMs: 0,
  };
}

const KNOWN_TYPES: ReadonlySet<number> = new Set(Object.values(MESSAGE_TYPES));

export function isMessageType(type: number): type is MessageType {
  return KNOWN_TYPES.has(type);
}

/** True if only a leader sends this type, so that its sender is the leader of the message's term. */
export function isFromLeader(type: MessageType): boolean {
  return (
    type === MESSAGE_TYPES.append ||
    type === MESSAGE_TYPES.heartbeat ||
    type === MESSAGE_TYPES.snapshot ||
    type === MESSAGE_TYPES.reinstate
  );
}

/** True for the answers that a leader gets to its appends and heartbeats. */
export function isResponse(type: MessageType): boolean {
  return type === MESSAGE_TYPES.appendResponse || type === MESSAGE_TYPES.heartbeatResponse;
}

/** True if the driver may wait a moment before it takes the Ready that follows from this message. */
export function isDeferrable({ type, context }: Message): boolean {
  return type === MESSAGE_TYPES.append && context === DEFERRABLE_APPEND;
}

/** The nodes of a change by their new roles, as fields of a log line. */
export function fieldsOfChange({ changes }: ConfChange): Readonly<Record<string, readonly NodeId[]>> {
  const named = (kind: ConfChange['changes'][number]['kind']): readonly NodeId[] =>
    changes.filter((one) => one.kind === kind).map(({ node }) => node);
  return { learners: named('addLearner'), voters: named('addVoter'), removed: named('remove') };
}
