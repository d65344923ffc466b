/**
 * Advances fencing tokens beyond those that the lost nodes may have granted.
 *
 * Durable locks. A grant either adds one to the highest token of its name, or takes its commit timestamp
 * (commands/locks/lock-tokens.ts). Timestamps rise by 4,096 in each millisecond, far faster than a lock can be granted.
 * So no token is above the timestamp of the present time, however far the survivors were behind, and each lock
 * continues from there. The margin for wrong clocks is the most by which partitions accept each other's timestamps.
 *
 * Ephemeral locks. The metadata group reserves their tokens in blocks: one for each generation, and one more for each
 * billion grants (cluster/ephemeral/generation.ts). The new node skips BLOCKS_SKIPPED blocks beyond the last known one.
 */
import { timestampFromMs } from '../base/hlc.ts';
import type { Timestamp } from '../base/ids.ts';
import { decodeGeneration, type Generation, TOKEN_BLOCK } from '../cluster/ephemeral/generation.ts';
import { generationSpecs } from '../cluster/metadata/shared-text.ts';
import { CLOCK_AHEAD_MAX_MS } from '../partition/limits.ts';
import { type Entry, encodeContent } from '../partition/records/backup/entries.ts';
import { METADATA_SLOT } from '../storage/data/keys.ts';

/** Tokens stay exact for 9,000 recoveries. */
const BLOCKS_SKIPPED = 1_000;
/** Where cluster/metadata/shared-text.ts keeps the generation, which fits into one piece. */
const TEXT_NAMESPACE = 1;
const PIECE_KEY = `${generationSpecs.name}/0`;

/** `newest`: the greatest timestamp that a survivor has. */
export function durableTokenFloor(nowMs: number, newest: Timestamp): number {
  return Math.max(timestampFromMs(nowMs), newest) + timestampFromMs(CLOCK_AHEAD_MAX_MS);
}

/** `generation`: the stored text, which is empty if there is none. */
export function ephemeralTokenFloor(generation: string): number {
  return decodeGeneration(generation).tokensUpTo + BLOCKS_SKIPPED * TOKEN_BLOCK;
}

/** The record of an ephemeral class that is not in use, and whose first generation grants tokens above `floor`. */
export function generationEntries(floor: number): readonly Entry[] {
  const generation: Generation = { ...decodeGeneration(''), tokensAfter: floor, tokensUpTo: floor };
  const entryOf = (key: string, value: string): Entry => {
    const body = encodeContent({ kind: 'whole', database: TEXT_NAMESPACE, expiresAtMs: 0, value });
    return { slot: METADATA_SLOT, namespace: TEXT_NAMESPACE, key, subkey: '', body };
  };
  // Revision 1, of one piece. A node reads the pieces as soon as it sees the revision, so that comes last.
  return [entryOf(PIECE_KEY, JSON.stringify(generation)), entryOf(generationSpecs.name, '1 1')];
}
