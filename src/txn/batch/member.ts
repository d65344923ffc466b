/** A request that may be committed together with others (group-commit.ts), and the rules for which requests may. */
import { mustExist } from '../../base/assert.ts';
import type { GroupId, Term } from '../../base/ids.ts';
import { callsOf } from '../../partition/evaluate/job.ts';
import type { RequestId } from '../../partition/records/entry-format.ts';
import type { KeySet } from '../commit/attempt.ts';
import type { FirstAttempt, Result } from '../attempt-result.ts';
import type { Request } from '../host.ts';
import { MEMBER_BYTES_MAX, MEMBER_KEYS_MAX } from './limits.ts';

/** Nothing of the request was applied, and it must continue with attempts of its own. */
export const ALONE = Symbol('alone');

export interface Candidate {
  readonly request: Request;
  /** The keys that it names, and those that its evaluations have asked for. */
  readonly keys: KeySet;
  readonly first: FirstAttempt;
  /** Null for a request of this node's own clients. */
  readonly origin: Origin | null;
}

/** Where a forwarded request came from (forwarding.ts). */
export interface Origin {
  readonly id: RequestId;
  /** The partition to which it was sent, and the term in which this node led it then. */
  readonly group: GroupId;
  readonly term: Term;
  /** False once that term is over. */
  readonly isCurrent: () => boolean;
  /** See FORWARD_ANSWER. */
  readonly hasMetOthers: boolean;
}

/** What is known of a forwarded request when it arrives. `isIndependent`: see FORWARD_REQUEST. */
export type Arrival = Omit<Origin, 'hasMetOthers'> & { readonly isIndependent: boolean };

export interface Member extends Candidate {
  /** The number of its attempts in groups that had a conflict. */
  conflicts: number;
  /** An attempt of it has had a conflict, in a group or not, so the next one waits in the leaders' queues. */
  mustQueue: boolean;
  readonly resolve: (result: Result | typeof ALONE) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * True if a request that writes may join a group. Kahuna's own commands may not: they show revisions, and a change of
 * an earlier member has none yet. Of the requests that block, only those that move an element may.
 */
export function mayJoin({ request, keys }: Candidate): boolean {
  if (keys.names.length === 0 || keys.names.length > MEMBER_KEYS_MAX) return false;
  if (request.call?.command.mayBlock === true && request.call.command.byKey === null) return false;
  let bytes = 0;
  for (const { command, argv } of callsOf(request)) {
    if (command.group === 'kahuna' || command.allKeys !== null) return false;
    for (const word of argv) bytes += word.length;
  }
  return bytes <= MEMBER_BYTES_MAX;
}

/** A commit has one anchor. Returns a filter for requests that agree on it with the members, and with each other. */
export function withOneAnchor(members: readonly Candidate[]): (candidate: Candidate) => boolean {
  let anchor = originOf(members);
  return ({ origin }) => {
    anchor ??= origin;
    return origin === null || (origin.group === anchor?.group && origin.term === anchor.term);
  };
}

/** The origin of the first forwarded member; null if there is none. */
export function originOf(members: readonly Candidate[]): Origin | null {
  return members.find(({ origin }) => origin !== null)?.origin ?? null;
}

export function byAge(a: Candidate, b: Candidate): number {
  return a.first.sinceMs - b.first.sinceMs;
}

export function memberOf({ request, keys, first, origin }: Candidate): {
  readonly member: Member;
  readonly result: Promise<Result | typeof ALONE>;
} {
  let member: Member | undefined;
  const result = new Promise<Result | typeof ALONE>((resolve, reject) => {
    member = { request, keys, first, origin, conflicts: 0, mustQueue: false, resolve, reject };
  });
  return { member: mustExist(member, 'the executor of a promise runs at once'), result };
}
