/** What an overlay (overlay.ts) reads: keys that no evaluation on it changes. */
import type { Timestamp } from '../../../base/ids.ts';
import type { Random } from '../../../base/platform.ts';
import type { EncodingLimits } from '../../../commands/framework/encoding-limits.ts';
import type { Features } from '../../../commands/framework/features.ts';
import type { Capabilities, DatabaseNames, Time, View, WantedElements } from '../../../commands/framework/view.ts';
import type { LargeCollection } from '../../../values/collections/large.ts';
import type { Namespace } from '../../../values/value.ts';
import type { CollectionPart } from '../../records/collection-parts.ts';
import type { FetchedObject, KeyName } from '../../records/transaction-parts.ts';
import type { EventDemand } from '../event-demand.ts';

/** What a command may ask for, and a source may lack. */
export type Refusable = keyof Capabilities | 'changes' | 'elements';

/** A source has only the capabilities that it supports, and `refuse` is called for the others. */
export interface KeySource extends Time, Partial<Capabilities>, Pick<View, 'ephemeral'> {
  readonly random: Random;
  readonly encodingLimits: EncodingLimits;
  readonly readBytesMax?: number | undefined;
  /** The keyspace events that are recorded. */
  readonly events: Pick<EventDemand, 'classes' | 'hasNew'>;
  /** The keys that may be changed: all, only those that the source has, or none. */
  readonly changeable: 'all' | 'present' | 'none';
  /** Absent if the source names databases by their numbers. */
  readonly names?: DatabaseNames;
  readonly features: Features;
  refuse(what: Refusable): never;
  /** See View. */
  beforeAllKeys?(): void;
  beforeFence?(): void;

  /** True if the source knows the key, which may be absent. */
  has(name: KeyName): boolean;
  /** Interrupts the evaluation, which needs these keys. */
  miss(names: readonly KeyName[]): never;
  /** The result of the evaluation depends on the key. Calls `miss` if the source does not know it. */
  read(namespace: Namespace, key: string): FetchedObject;
  /** True if the key is known to exist, so that it can be deleted without being read. */
  isListed?(name: KeyName): boolean;
  /** See View. */
  version(namespace: Namespace, key: string): Timestamp;
  isUnchanged(namespace: Namespace, key: string, version: Timestamp): boolean;

  /** The parts that were fetched of a collection of which `read` returns only the head, in order of their arrival. */
  partsOf?(name: KeyName): readonly CollectionPart[];
  /** That collection with all of its elements. It is called if the parts lack what is wanted. */
  elementsOf?(name: KeyName, wanted?: WantedElements): LargeCollection;
  /** True if the collection is the source's own for this key, which the overlay must not change. */
  holds(name: KeyName, collection: LargeCollection): boolean;
  /** A collection with the same elements that the overlay may change. */
  toChange(collection: LargeCollection): LargeCollection;
}
