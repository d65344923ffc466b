/**
 * Checks locks with KEEPALIVE. Each reply on the holder's connection proves the lock for some time. In that time no
 * other owner gets the lock, and the holder keeps its token if it repeats ACQUIRE, at whichever node.
 */
import { when } from './history.ts';
import { checkLock, type Grant, surelyUntil, told } from './lock.ts';

/** An ACQUIRE that the holder has sent after it lost its connection. */
export interface Repetition {
  readonly grant: Grant;
  readonly startMs: number;
  readonly endMs: number;
  /** Null if it was refused. */
  readonly token: number | null;
}

export function checkKeptLock(
  resource: string,
  grants: readonly Grant[],
  repetitions: readonly Repetition[],
): readonly string[] {
  const lost = repetitions
    .filter(({ grant, endMs, token }) => endMs < surelyUntil(grant) && token !== grant.token)
    .map((again) => `lock ${resource}: ${told(again.grant)}, but ${again.token} when it asked again (${when(again)})`);
  return [...checkLock(resource, grants), ...lost];
}
