/**
 * Ordered streams keep the order of messages between two nodes when one of them is long (transport/outgoing.ts). A
 * stream carries the requests of one session order and messages about them, or their answers, or the entries of one
 * group, or its changes, or all published messages. Heartbeats, votes and all other short messages belong to no stream,
 * and overtake long ones.
 */
import type { GroupId } from '../base/ids.ts';

const TWO_32 = 2 ** 32;

export function requestStream(sessionOrder: number): number {
  return sessionOrder;
}

/** `sessionOrder`: as numbered by the node that has sent the request. */
export function answerStream(sessionOrder: number): number {
  return TWO_32 + (sessionOrder % TWO_32);
}

export function entryStream(group: GroupId): number {
  return 2 * TWO_32 + group;
}

export const PUBLICATION_STREAM = 3 * TWO_32;

export function changesStream(group: GroupId): number {
  return 4 * TWO_32 + group;
}
