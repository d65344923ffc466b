/**
 * What happens to an entry that consumer groups still refer to, when it is deleted or trimmed (Redis 8.2). KEEPREF
 * deletes it and leaves it pending, DELREF also acknowledges it in all consumer groups, and ACKED keeps it.
 */
import type { StreamId } from '../../values/streams/stream-id.ts';
import type { Args } from '../framework/args.ts';
import { oneOf, token } from '../framework/grammar.ts';
import type { ConsumerGroup } from './consumer-group.ts';

export const REFERENCE_POLICIES = ['KEEPREF', 'DELREF', 'ACKED'] as const;
export type ReferencePolicy = (typeof REFERENCE_POLICIES)[number];

export const policyGrammar = oneOf('condition', ...REFERENCE_POLICIES.map((word) => token(word)));

/** Reads a policy; null if none comes next. */
export function maybePolicy(args: Args): ReferencePolicy | null {
  for (const policy of REFERENCE_POLICIES) if (args.maybeToken(policy)) return policy;
  return null;
}

/** True if some consumer group has not read the entry yet, or has not acknowledged it. */
export function isReferenced(groups: readonly ConsumerGroup[], id: StreamId): boolean {
  return groups.some((group) => id > group.lastId) || groups.some((group) => group.pending(id) !== undefined);
}

export function dropReferences(groups: readonly ConsumerGroup[], id: StreamId): void {
  for (const group of groups) group.dropPending(id);
}
