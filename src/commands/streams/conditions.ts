/** The conditions for which XREAD and XREADGROUP wait (framework/blocking.ts). */
import { atOnce } from '../../base/in-steps.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import { nextStreamId, ID_MIN, type StreamId } from '../../values/streams/stream-id.ts';
import type { KeyRef } from '../collections/elements.ts';
import { holds, nowOrNever } from '../framework/blocking.ts';
import type { Condition, View } from '../framework/view.ts';
import { findIdle, forgetDeleted } from './delivery-order.ts';
import { findMembership } from './consumer-group.ts';
import { findStream, type Stream } from './stream.ts';

/** The places of deleted entries that one background change drops. Later checks drop the rest. */
const TIDIED_PLACES_MAX = 1_000;

/** The key holds a stream with an entry after this id. */
export function hasEntryAfter(id: StreamId): Condition {
  return {
    name: `after ${id}`,
    type: 'stream',
    takes: false,
    metAtMs: (view, keyRef) => nowOrNever(hasAfter(streamAt(view, keyRef), id)),
  };
}

/** The key holds a stream with an entry after all that it has now. */
export function hasLaterEntry(view: View, keyRef: KeyRef): Condition {
  return hasEntryAfter(streamAt(view, keyRef)?.topId ?? ID_MIN);
}

/**
 * The consumer group has something to deliver, or its readers must learn that the stream or the consumer group is gone.
 */
export function hasNewsFor(group: string): Condition {
  return {
    name: `group ${group}`,
    type: null,
    consumerGroup: group,
    takes: true,
    metAtMs: (view, keyRef) => {
      const found = findMembership(view, keyRef, group);
      return nowOrNever(found === undefined || hasAfter(found.stream, found.group.lastId));
    },
  };
}

/** The same for a reader with CLAIM, who also takes a pending entry once it has been idle for this long. */
export function hasNewsOrIdleFor(group: string, minIdleMs: number): Condition {
  const description = `${minIdleMs} ${group}`;
  return {
    name: `claim ${description}`,
    type: 'stream',
    consumerGroup: description,
    takes: true,
    metAtMs: (view, keyRef) => {
      const found = findMembership(view, keyRef, group);
      if (found === undefined || hasAfter(found.stream, found.group.lastId)) return 0;
      const metAtMs = atOnce(findIdle(found, Number.NEGATIVE_INFINITY, 1)).nextDeliveredAtMs + minIdleMs;
      return metAtMs <= view.nowOf(keyRef.namespace, keyRef.key) ? 0 : metAtMs;
    },
    tidy: (view, keyRef) => {
      const found = streamAt(view, keyRef) === undefined ? undefined : findMembership(view, keyRef, group);
      if (found === undefined || hasAfter(found.stream, found.group.lastId)) return;
      // No entry has ever been deleted or trimmed.
      if (found.stream.entriesAdded === found.stream.length) return;
      const idle = atOnce(findIdle(found, Number.NEGATIVE_INFINITY, 1));
      atOnce(forgetDeleted(found.group, { ...idle, deleted: idle.deleted.slice(0, TIDIED_PLACES_MAX) }));
    },
  };
}

/** One of the last two conditions, from the two of its fields that other nodes are sent. */
export function groupConditionOf(type: CollectionType | null, group: string): Condition {
  if (type === null) return hasNewsFor(group);
  const space = group.indexOf(' ');
  return hasNewsOrIdleFor(group.slice(space + 1), Number(group.slice(0, space)) || 0);
}

export function hasFrom(stream: Stream, from: StreamId): boolean {
  return stream.lastId >= from && (stream.topId ?? ID_MIN) >= from;
}

function hasAfter(stream: Stream | undefined, id: StreamId): boolean {
  const from = nextStreamId(id);
  return stream !== undefined && from !== undefined && hasFrom(stream, from);
}

/** Undefined also if the key holds another type. */
function streamAt(view: View, keyRef: KeyRef): Stream | undefined {
  return holds(view, keyRef, 'stream') ? findStream(view, keyRef) : undefined;
}
