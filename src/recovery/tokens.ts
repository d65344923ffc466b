/**
 * Advances the tokens of ephemeral locks beyond those that the lost nodes may have granted. Those of durable locks
 * advance as in a restore (backup/token-margin.ts).
 *
 * The metadata group reserves ephemeral tokens in blocks: one for each generation, and one more for each
 * billion grants (cluster/ephemeral/generation.ts). The new node skips BLOCKS_SKIPPED blocks beyond the last known one.
 */
import { decodeGeneration, type Generation, TOKEN_BLOCK } from '../cluster/ephemeral/generation.ts';
import { generationSpecs } from '../cluster/metadata/shared-text.ts';
import { type Entry, encodeContent } from '../partition/records/backup/entries.ts';
import { METADATA_SLOT } from '../storage/data/keys.ts';

/** Tokens stay exact for 9,000 recoveries. */
const BLOCKS_SKIPPED = 1_000;
/** Where cluster/metadata/shared-text.ts keeps the generation, which fits into one piece. */
const TEXT_NAMESPACE = 1;
const PIECE_KEY = `${generationSpecs.name}/0`;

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
