/**
 * Random elements of a collection that is not in memory, for commands such as SPOP.
 *
 * Elements are stored in the order of a hash with a secret seed, so those that follow a random position in that order
 * are a random subset. The leader reads such a *sample*, and one command draws from it. An element that follows a wide
 * gap in the order is not favoured much, because a sample spans many gaps. Redis draws from neighbouring buckets in the
 * same way (dict.c, dictGetFairRandomKey).
 *
 * A sample names ranges of the order whose elements are all in memory, so it stays valid when the collection changes.
 */
import type { LargeCollection, OrderRange } from './large.ts';

/** Two ranges if it wraps around the end of the order. */
export type Sample = readonly OrderRange[];

/** A command needs this many different random elements. */
export interface WantedSample {
  readonly drawCount: number;
}

/** Elements of a sample besides those that are drawn. */
const SPARE_COUNT = 32;
/** A command that draws more loads all elements, so that it can run on a copy and block no other request. */
const DRAWN_MAX = 5_000;
/** Samples that are read for one request at once. */
const SAMPLES_MAX = 1_024;

export function sampleSize({ drawCount }: WantedSample): number {
  return drawCount + SPARE_COUNT;
}

/**
 * False if it is better to load all elements. That includes a loadable collection of which samples have brought half
 * into memory, so that it is soon served without reading.
 */
export function isWorthSampling(
  collection: LargeCollection,
  wanted: WantedSample,
  isLoadable: boolean,
  sampleCount = 1,
): boolean {
  if (collection.isFullyLoaded || wanted.drawCount > DRAWN_MAX || sampleCount > SAMPLES_MAX) return false;
  return (isLoadable ? collection.heldCount : 0) + sampleCount * sampleSize(wanted) < collection.count / 2;
}

/** True if the next sample has enough elements. Samples that have too few are discarded. */
export function hasSample(collection: LargeCollection, { drawCount }: WantedSample): boolean {
  const { samples } = collection;
  while (samples.length > 0 && indexesOf(collection, samples.at(-1)).length <= drawCount) samples.pop();
  return samples.length > 0;
}

/** The indexes of the elements of the next sample, which is not used again. */
export function takeSample(collection: LargeCollection): readonly number[] {
  return indexesOf(collection, collection.samples.pop());
}

function indexesOf(collection: LargeCollection, sample: Sample = []): readonly number[] {
  return sample.flatMap((range) => collection.heldIndexesIn(range));
}
