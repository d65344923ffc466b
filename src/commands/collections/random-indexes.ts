/** Random elements of a collection, by index. */
import type { View } from '../framework/view.ts';

/**
 * Draws `count` indexes from 0 up to, not including, `size`, which is at least 1: all different, so at most `size` of
 * them. For a negative count each is drawn from all indexes. The caller must ask `at` for each index once, from the
 * first to the last.
 */
export function randomIndexes(
  { random }: Pick<View, 'random'>,
  size: number,
  count: number,
): { readonly count: number; at(i: number): number } {
  if (count < 0) return { count: -count, at: () => random.u32() % size };
  if (count >= size) return { count: size, at: (i) => i };
  // The first indexes of a shuffled list. Only swapped indexes are stored.
  const exchanged = new Map<number, number>();
  const at = (i: number): number => {
    const drawn = i + (random.u32() % (size - i));
    const index = exchanged.get(drawn) ?? drawn;
    exchanged.set(drawn, exchanged.get(i) ?? i);
    return index;
  };
  return { count, at };
}
