/** A request that may be committed together with others (group-commit.ts), and the rules for which requests may. */
import type { ChangeNeed } from '../../partition/evaluate/evaluation-interrupts.ts';
import type { KeySet } from '../attempt.ts';
import type { FirstAttempt, Result } from '../attempt-result.ts';
import { callsOf } from '../evaluate.ts';
import type { Request } from '../participants.ts';
import type { TransactionView } from '../transaction-view.ts';
import { MEMBER_BYTES_MAX, MEMBER_KEYS_MAX } from './limits.ts';

/** Nothing of the request was applied, and it must continue with attempts of its own. */
export const ALONE = Symbol('alone');

export interface Candidate {
  readonly request: Request;
  /** The keys that it names, and those that its evaluations have asked for. */
  readonly keys: KeySet;
  readonly first: FirstAttempt;
  /** Describes the wait of the request, right after the view has evaluated it. */
  readonly waitAfter: (view: TransactionView, need: ChangeNeed) => Result;
}

export interface Member extends Candidate {
  /** The number of its attempts in groups that had a conflict. */
  conflicts: number;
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

export function byAge(a: Candidate, b: Candidate): number {
  return a.first.sinceMs - b.first.sinceMs;
}
