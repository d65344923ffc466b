/**
 * The blocked requests of this node that move an element to another partition, such as BLMOVE, by their keys.
 *
 * A leader grants a key to one waiter at a time (waiting.ts). If the key has more elements, a group recalls the waiters
 * with the same source and destination from the leader's queue, oldest first, and serves them in the same commit. They
 * may overtake waiters of other nodes. None of those starves, because each grant goes to the oldest waiter of all.
 */
import { isCollection } from '../../values/codec.ts';
import type { FetchedKeys } from '../evaluation/fetched-keys.ts';
import type { Candidate, Member } from '../batch/member.ts';

export interface BlockedMove {
  readonly candidate: Candidate;
  /** Ends its wait, which removes it from here. */
  readonly recall: () => Member;
}

export class BlockedMoves {
  /** Oldest first. */
  readonly #byKeys = new Map<string, BlockedMove[]>();

  /** Returns the function that removes it. */
  add(move: BlockedMove): () => void {
    const name = nameOf(move.candidate);
    const moves = this.#byKeys.get(name) ?? [];
    this.#byKeys.set(name, moves);
    const { sinceMs } = move.candidate.first;
    moves.splice(moves.findLastIndex(({ candidate }) => candidate.first.sinceMs <= sinceMs) + 1, 0, move);
    return () => {
      moves.splice(moves.indexOf(move), 1);
      if (moves.length === 0) this.#byKeys.delete(name);
    };
  }

  hasSameAs(candidate: Candidate): boolean {
    return this.#byKeys.has(nameOf(candidate));
  }

  /** Recalls as many requests as the sources have elements beyond those that older members take. */
  recall(members: readonly Member[], fetched: FetchedKeys, countMax: number): readonly Member[] {
    const recalled: Member[] = [];
    if (this.#byKeys.size === 0) return recalled;
    const moving = members.filter(({ request }) => request.call?.command.mayBlock === true);
    for (const [name, same] of groupedByName(moving)) {
      const moves = this.#byKeys.get(name) ?? [];
      const oldest = moves[0]?.candidate;
      const source = oldest?.keys.names[0];
      const value = source === undefined ? undefined : fetched.objectAt(source)?.value;
      if (oldest === undefined || value === undefined || !isCollection(value)) continue;
      const olderCount = same.filter(({ first }) => first.sinceMs <= oldest.first.sinceMs).length;
      const count = Math.max(0, Math.min(value.count - olderCount, countMax - recalled.length));
      for (const { recall } of moves.slice(0, count)) recalled.push(recall());
    }
    return recalled;
  }
}

function groupedByName(members: readonly Member[]): ReadonlyMap<string, readonly Member[]> {
  const byName = new Map<string, Member[]>();
  for (const member of members) {
    const name = nameOf(member);
    const same = byName.get(name) ?? [];
    byName.set(name, same);
    same.push(member);
  }
  return byName;
}

function nameOf({ keys }: Candidate): string {
  return keys.names.map(({ namespace, key }) => `${namespace}:${key.length}:${key}`).join('');
}
