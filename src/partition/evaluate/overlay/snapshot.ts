/** A source of keys that all belong to one instant. Its time stands still. */
import type { Timestamp } from '../../../base/ids.ts';
import type { LargeCollection } from '../../../values/collections/large.ts';
import type { Namespace } from '../../../values/value.ts';
import { KeyMap } from '../../records/key-map.ts';
import type { FetchedObject, KeyName } from '../../records/transaction-parts.ts';

export abstract class Snapshot {
  readonly nowMs: number;
  readonly wallMs: number;
  readonly timestamp: Timestamp;
  protected readonly objects = new KeyMap<FetchedObject>();
  /** The collections that an overlay has taken to change them. */
  readonly #given = new Set<LargeCollection>();

  constructor({ nowMs, wallMs, timestamp }: Pick<Snapshot, 'nowMs' | 'wallMs' | 'timestamp'>) {
    this.nowMs = nowMs;
    this.wallMs = wallMs;
    this.timestamp = timestamp;
  }

  abstract miss(names: readonly KeyName[]): never;

  nowOf(): number {
    return this.nowMs;
  }

  wallAheadOf(): number {
    return this.wallMs - this.nowMs;
  }

  has({ namespace, key }: KeyName): boolean {
    return this.objects.get(namespace, key) !== undefined;
  }

  read(namespace: Namespace, key: string): FetchedObject {
    return this.objects.get(namespace, key) ?? this.miss([{ namespace, key }]);
  }

  version(namespace: Namespace, key: string): Timestamp {
    return this.read(namespace, key).version;
  }

  isUnchanged(namespace: Namespace, key: string, version: Timestamp): boolean {
    return this.version(namespace, key) === version;
  }

  holds({ namespace, key }: KeyName, collection: LargeCollection): boolean {
    return this.objects.get(namespace, key)?.object?.value === collection && !this.#given.has(collection);
  }

  /** Saves a second copy: a snapshot on which something was changed serves no further evaluation. */
  toChange(collection: LargeCollection): LargeCollection {
    this.#given.add(collection);
    return collection;
  }
}
