/**
 * Blocking commands, which wait until a key has something for them (blocked.c, Redis 7.2). The view evaluates them
 * again from the start when one of their keys meets their condition (first come, first served), or when they time out.
 */
import { NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { isCollection } from '../../values/codec.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { KeyRef } from '../collections/elements.ts';
import type { AwaitedKey, Condition, View } from './view.ts';

interface Timeout {
  /** Counted from the first evaluation; Infinity: no timeout. */
  readonly timeoutMs: number;
  /** The answer within EXEC and scripts, where nothing waits. */
  readonly atOnce?: Reply;
  /** The partition time at which a condition will be met without a change. */
  readonly metAtMs?: number;
}

/** Waits until one of the keys holds a collection of the type, or answers that there was nothing. */
export function waitForElements(
  view: View,
  wait: Timeout & { readonly keys: readonly KeyRef[]; readonly type: CollectionType },
): Reply {
  const condition = hasElements(wait.type);
  const keys = wait.keys.map(({ namespace, key }) => ({ namespace, key, condition }));
  return waitForKeys(view, keys, wait);
}

/**
 * Waits until one of the keys meets its condition, or answers that there was nothing. If a key is listed several times,
 * its last condition counts.
 */
export function waitForKeys(
  view: View,
  keys: readonly AwaitedKey[],
  { timeoutMs, atOnce = NULL_ARRAY, metAtMs }: Timeout,
): Reply {
  const untilMs = view.firstRunMs + timeoutMs;
  if (view.nowMs >= untilMs || view.isUnblocked === true) return NULL_ARRAY;
  return view.mayWait ? view.waitFor(distinct(keys), untilMs, metAtMs) : atOnce;
}

function distinct(keys: readonly AwaitedKey[]): readonly AwaitedKey[] {
  return keys.length === 1 ? keys : [...new Map(keys.map((awaited) => [awaited.key, awaited])).values()];
}

/** The key holds a collection of this type, from which the command takes an element. */
export function hasElements(type: CollectionType): Condition {
  return { name: type, type, takes: true, metAtMs: (view, keyRef) => nowOrNever(holds(view, keyRef, type)) };
}

export function holds(view: View, { namespace, key }: KeyRef, type: CollectionType): boolean {
  const value = view.peek(namespace, key)?.value;
  return value !== undefined && isCollection(value) && value.type === type;
}

/** For `Condition.metAtMs`, if only a change of the key can meet the condition. */
export function nowOrNever(isMet: boolean): number {
  return isMet ? 0 : Number.POSITIVE_INFINITY;
}
