/**
 * Lets one installation at a time write to the store, at the rate that the store can take.
 *
 * Installations that restore a majority go first. The others follow by slot, so that they do not interleave.
 */
import type { GroupId, Slot } from '../../base/ids.ts';
import type { TokenBucket } from '../token-bucket.ts';

interface Claim {
  readonly isUrgent: boolean;
  readonly firstSlot: Slot;
  readonly isLastChunk: boolean;
}

export class InstallTurns {
  readonly #tokens: Pick<TokenBucket, 'trySpend'>;
  readonly #claims = new Map<GroupId, Claim>();

  constructor(tokens: Pick<TokenBucket, 'trySpend'>) {
    this.#tokens = tokens;
  }

  /** True if the group may write a chunk of this size now. Otherwise it must ask again. */
  tryTake(group: GroupId, claim: Claim, bytes: number): boolean {
    this.#claims.set(group, claim);
    if ([...this.#claims.values()].some((other) => goesBefore(other, claim))) return false;
    if (!this.#tokens.trySpend(bytes)) return false;
    if (claim.isLastChunk) this.#claims.delete(group);
    return true;
  }
}

function goesBefore(a: Claim, b: Claim): boolean {
  return a.isUrgent === b.isUrgent ? a.firstSlot < b.firstSlot : a.isUrgent;
}
