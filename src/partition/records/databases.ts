/**
 * Maps database numbers to namespaces of the data store. SWAPDB exchanges the namespaces of two numbers, and moves no
 * record.
 *
 * Readers of the past need the mapping as of their timestamp, so the last swaps are stored, as flushes are
 * (partition-state.ts). Earlier timestamps cannot be read. A partition without swaps has UNSWAPPED, and stores none of
 * this.
 */
import type { Timestamp } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import { DATABASE_COUNT, type Namespace } from '../../values/value.ts';

const SWAPS_MAX = 32;
/** The stored count is one byte. */
const SWAPS_HELD_MAX = 255;

/** The number of a database, as clients name it. */
export const DATABASE_NUMBER = s.range(s.u8, 0, DATABASE_COUNT - 1);

const SWAP_CHANGE = s.struct({ first: DATABASE_NUMBER, second: DATABASE_NUMBER, timestamp: s.timestamp });
export type SwapChange = s.Infer<typeof SWAP_CHANGE>;

/** A part of the partition's state. Immutable: a swap creates a new object. */
export const DATABASES = s.refusing(
  'STATE_FORMAT',
  'the databases of a partition',
  s.struct({
    /** By number. */
    namespaces: s.refine(
      s.list(DATABASE_NUMBER, s.constant(DATABASE_COUNT)),
      (namespaces) => new Set(namespaces).size === DATABASE_COUNT,
      'two are in the same namespace',
    ),
    /** By namespace: timestamp of the swap that gave it its number; 0 = it has always had it. */
    namedAt: s.list(s.timestamp, s.constant(DATABASE_COUNT)),
    /** The last swaps, oldest first. */
    swaps: s.list(SWAP_CHANGE, s.u8),
    /** Timestamp of the last swap that is not in `swaps`; 0 = all are. */
    earlierSwap: s.timestamp,
  }),
);
export type Databases = s.Infer<typeof DATABASES>;

export const UNSWAPPED: Databases = {
  namespaces: Array.from({ length: DATABASE_COUNT }, (_, number) => number),
  namedAt: new Array<number>(DATABASE_COUNT).fill(0),
  swaps: [],
  earlierSwap: 0,
};

/** `heldFloor`: the oldest timestamp that is held; 0 if there is no hold. */
export function afterSwap(databases: Databases, swap: SwapChange, heldFloor: Timestamp): Databases {
  const namespaces = exchanged(databases.namespaces, swap);
  const namedAt = [...databases.namedAt];
  for (const number of [swap.first, swap.second]) namedAt[namespaces[number] ?? number] = swap.timestamp;
  let { earlierSwap } = databases;
  let swaps = [...databases.swaps, swap];
  for (let [oldest] = swaps; oldest !== undefined; [oldest] = swaps) {
    const isHeld = heldFloor !== 0 && heldFloor < oldest.timestamp;
    if (swaps.length <= (isHeld ? SWAPS_HELD_MAX : SWAPS_MAX)) break;
    earlierSwap = oldest.timestamp;
    swaps = swaps.slice(1);
  }
  return { namespaces, namedAt, swaps, earlierSwap };
}

/** The namespace that had, at a given time, the number that `namespace` has now; null if that is unknown. */
export function namespaceAt(databases: Databases, namespace: Namespace, at: Timestamp): Namespace | null {
  if (databases === UNSWAPPED || namespace >= DATABASE_COUNT) return namespace;
  if (at < databases.earlierSwap) return null;
  const number = databases.namespaces.indexOf(namespace);
  let { namespaces } = databases;
  for (const swap of databases.swaps.toReversed()) {
    if (swap.timestamp <= at) break;
    namespaces = exchanged(namespaces, swap);
  }
  return namespaces[number] ?? namespace;
}

/** The namespaces that the number of `namespace` meant before, the latest first, each with the swap that ended that. */
export function earlierNamespaces(
  databases: Databases,
  namespace: Namespace,
): readonly { readonly namespace: Namespace; readonly until: Timestamp }[] {
  const number = databases.namespaces.indexOf(namespace);
  const earlier: { readonly namespace: Namespace; readonly until: Timestamp }[] = [];
  let { namespaces } = databases;
  for (const swap of databases.swaps.toReversed()) {
    namespaces = exchanged(namespaces, swap);
    const isConcerned = swap.first === number || swap.second === number;
    if (isConcerned) earlier.push({ namespace: namespaces[number] ?? namespace, until: swap.timestamp });
  }
  return earlier;
}

/** The namespaces by number after a swap. */
export function exchanged(
  namespaces: readonly Namespace[],
  { first, second }: Pick<SwapChange, 'first' | 'second'>,
): Namespace[] {
  const changed = [...namespaces];
  changed[first] = namespaces[second] ?? second;
  changed[second] = namespaces[first] ?? first;
  return changed;
}
