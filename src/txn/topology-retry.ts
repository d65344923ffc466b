import type { GroupId } from '../base/ids.ts';
import { type ErrorReply, ReplyError } from '../resp/reply.ts';

/**
 * Repeats a read that has failed during a split or merge, which may have moved its keys. Each retry needs another such
 * change, or the error `alsoAfter`, for which `beforeRetry` must set a bound by throwing.
 */
export async function withTopologyRetry<T>(
  topology: { readonly groups: readonly GroupId[] },
  read: (groups: readonly GroupId[]) => Promise<T>,
  options?: { readonly alsoAfter: ErrorReply; beforeRetry(): Promise<void> },
): Promise<T> {
  for (;;) {
    const { groups } = topology;
    try {
      return await read(groups);
    } catch (error) {
      if (!(error instanceof ReplyError)) throw error;
      if (groups === topology.groups && error.reply !== options?.alsoAfter) throw error;
    }
    await options?.beforeRetry();
  }
}
