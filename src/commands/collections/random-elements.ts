/** Random elements of a collection. */
import type { Random } from '../../base/platform.ts';
import type { View } from '../framework/view.ts';
import type { ElementList, Elements } from './elements.ts';

export interface DrawnElements {
  readonly list: ElementList;
  readonly count: number;
  /** Draws an element, and returns its index in the list. Call it at most `count` times. */
  next(): number;
}

/** The name of one element of a collection that is not empty. */
export function randomName({ random }: Pick<View, 'random'>, elements: Elements): string {
  const list = elements.candidates(1);
  return list.nameAt(random.u32() % list.count);
}

/**
 * Draws `count` different elements of a collection that is not empty, or all if it has no more. For a negative count,
 * each is drawn from all elements.
 */
export function randomElements({ random }: Pick<View, 'random'>, elements: Elements, count: number): DrawnElements {
  const list = elements.candidates(Math.abs(count));
  const size = elements.count;
  let taken = 0;
  if (count >= size) return { list, count: size, next: () => taken++ };
  const nextDifferent = shuffled(random, list.count);
  if (count >= 0) return { list, count, next: nextDifferent };
  if (list.count === size) return { list, count: -count, next: () => random.u32() % size };
  // Elements must not repeat more often than among all, so each index of the collection stands for another candidate.
  const candidates = new Map<number, number>();
  const next = (): number => {
    const drawn = random.u32() % size;
    return candidates.getOrInsertComputed(drawn, nextDifferent);
  };
  return { list, count: -count, next };
}

/** Returns the indexes below `size` in random order, one for each call. Only swapped indexes are stored. */
function shuffled(random: Random, size: number): () => number {
  const exchanged = new Map<number, number>();
  let i = 0;
  return () => {
    const drawn = i + (random.u32() % (size - i));
    const index = exchanged.get(drawn) ?? drawn;
    exchanged.set(drawn, exchanged.get(i) ?? i);
    i++;
    return index;
  };
}
