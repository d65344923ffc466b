/**
 * Blocking commands, which wait until a key has something for them (blocked.c, Redis 7.2). The view evaluates them
 * again from the start when one of their keys gets a value of their type (first come, first served), or when they time
 * out.
 */
import { NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { KeyRef } from '../collections/elements.ts';
import type { View } from './view.ts';

export interface Wait {
  readonly keys: readonly KeyRef[];
  /** Null: any change of a key may end the wait. */
  readonly type: CollectionType | null;
  /** The wait ends only for entries that this consumer group has not delivered, or when the group is deleted. */
  readonly group?: string;
  /** Counted from the first evaluation; Infinity: no timeout. */
  readonly timeoutMs: number;
  /** The answer within EXEC and scripts, where nothing waits. */
  readonly atOnce?: Reply;
}

/** Waits, or answers that there was nothing. */
export function waitForElements(view: View, { keys, type, group, timeoutMs, atOnce = NULL_ARRAY }: Wait): Reply {
  const untilMs = view.firstRunMs + timeoutMs;
  if (view.nowMs >= untilMs) return NULL_ARRAY;
  return view.mayWait ? view.waitFor(distinct(keys), untilMs, type, group) : atOnce;
}

function distinct(keyRefs: readonly KeyRef[]): readonly KeyRef[] {
  return keyRefs.length === 1 ? keyRefs : [...new Map(keyRefs.map((keyRef) => [keyRef.key, keyRef])).values()];
}
