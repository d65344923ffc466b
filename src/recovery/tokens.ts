/**
 * Advances the tokens of ephemeral locks beyond those that the lost nodes may have granted. Those of durable locks
 * advance as in a restore (backup/token-margin.ts).
 *
 * The metadata group reserves ephemeral tokens in blocks: one for each generation, and one more for each
 * billion grants (cluster/ephemeral/generation.ts). The new node skips BLOCKS_SKIPPED blocks beyond the last known one.
 */
import { decodeGeneration, TOKEN_BLOCK } from '../cluster/ephemeral/generation.ts';

/** Tokens stay exact for 9,000 recoveries, or for about 1,500 after a restore has raised them to a timestamp. */
const BLOCKS_SKIPPED = 1_000;

/** `generation`: the stored text, which is empty if there is none. */
export function ephemeralTokenFloor(generation: string): number {
  return decodeGeneration(generation).tokensUpTo + BLOCKS_SKIPPED * TOKEN_BLOCK;
}
