/**
 * The source of a run that predicts keys (reconnaissance.ts). It shows the keys that the real evaluation has, takes all
 * others for absent, and records their names. It changes nothing of the real source: no key counts as read there, and
 * no random number is drawn.
 */
import { timestampFromMs } from '../../base/hlc.ts';
import type { Random } from '../../base/platform.ts';
import type { EncodingLimits } from '../../commands/framework/encoding-limits.ts';
import type { Features } from '../../commands/framework/features.ts';
import { NotResident, type WantedElements } from '../../commands/framework/view.ts';
import type { KeySource } from '../../partition/evaluate/overlay/key-source.ts';
import { partOf } from '../../partition/evaluate/overlay/partial-collections.ts';
import { Snapshot } from '../../partition/evaluate/overlay/snapshot.ts';
import type { WriteSet } from '../../partition/evaluate/overlay/write-set.ts';
import type { CollectionPart } from '../../partition/records/collection-parts.ts';
import { KeyMap } from '../../partition/records/key-map.ts';
import type { FetchedObject, KeyName } from '../../partition/records/transaction-parts.ts';
import type { LargeCollection } from '../../values/collections/large.ts';
import type { Namespace } from '../../values/value.ts';
import type { KnownKeys } from '../evaluation/fetched-keys.ts';
import { ElementsNotFetched } from '../evaluation/needs.ts';
import { KeySet } from '../keys.ts';
import type { WantedParts } from './wanted-parts.ts';

/** The run has reached its horizon, or something that cannot be guessed. */
class RunStopped extends NotResident {
  override readonly kind = 'stopped';
}

const ABSENT: FetchedObject = { version: 0, object: null };
/** Elements of a collection that are copied in one unit of work. */
const ELEMENTS_PER_UNIT = 64;

/** A fixed sequence of numbers (a linear congruential generator), which is good enough for a guess. */
class FixedNumbers implements Random {
  #state = 1;

  u32(): number {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0;
    return this.#state;
  }

  float(): number {
    return this.u32() / 2 ** 32;
  }

  bytes(count: number): Uint8Array {
    return Uint8Array.from({ length: count }, () => this.u32() >>> 24);
  }

  fork(): Random {
    return new FixedNumbers();
  }
}

/** What a run begins with. */
export interface Known {
  readonly source: KnownKeys;
  /** The changes of the requests that come before those of the run. */
  readonly earlier: WriteSet | null;
  /** Records the missing elements. */
  readonly parts: WantedParts;
}

export class GuessedKeys extends Snapshot implements KeySource {
  readonly random: Random = new FixedNumbers();
  readonly encodingLimits: EncodingLimits;
  readonly features: Features;
  readonly events = { classes: 0, hasNew: false };
  readonly changeable = 'all';
  readonly endedUntilMs = 0;
  /** The keys that were taken for absent. */
  readonly keys = new KeySet([]);
  /** The large collections whose elements were missing. */
  readonly collections = new KeySet([]);
  /** Units of work so far. */
  work = 0;
  readonly parts: WantedParts;
  readonly #known: KnownKeys;
  readonly #earlier: WriteSet | null;
  /** The parts of the collections that earlier requests have changed. */
  readonly #changedParts = new KeyMap<readonly CollectionPart[]>();
  readonly #horizon: number;
  #showsKeys = true;
  /** The collections that this run may change in place. */
  readonly #own = new Set<LargeCollection>();

  constructor({ source, earlier, parts }: Known, horizon: number) {
    super({ nowMs: source.nowMs, wallMs: source.wallMs, timestamp: timestampFromMs(source.nowMs) });
    this.#known = source;
    this.#earlier = earlier;
    this.parts = parts;
    this.#horizon = horizon;
    this.encodingLimits = source.encodingLimits;
    this.features = source.features;
  }

  /** A source with the same time, in which all keys are absent. */
  withoutKeys(): GuessedKeys {
    const empty = new GuessedKeys({ source: this.#known, earlier: null, parts: this.parts }, this.#horizon);
    empty.#showsKeys = false;
    return empty;
  }

  /** Counts work. False once the horizon is reached. */
  spend(units: number): boolean {
    this.work += units;
    return this.work <= this.#horizon;
  }

  stop(): never {
    throw new RunStopped();
  }

  refuse(): never {
    return this.stop();
  }

  override miss(): never {
    return this.stop();
  }

  beforeAllKeys(): void {
    this.stop();
  }

  override has(): boolean {
    return true;
  }

  override read(namespace: Namespace, key: string): FetchedObject {
    const name = { namespace, key };
    if (!this.#showsKeys) return ABSENT;
    const written = this.#earlier?.at(namespace, key) ?? null;
    if (written !== null) return { version: 0, object: written.object };
    if (this.#known.has(name)) return { version: 0, object: this.#known.objectAt(name) };
    if (!this.spend(1)) this.stop();
    this.keys.add(name);
    return ABSENT;
  }

  override isUnchanged(): boolean {
    return true;
  }

  partsOf(name: KeyName): readonly CollectionPart[] {
    const stored = this.#known.partsOf?.(name) ?? [];
    const changes = this.#earlier?.at(name.namespace, name.key)?.elements ?? null;
    if (changes === null) return stored;
    const parts = this.#changedParts.get(name.namespace, name.key) ?? [partOf(changes), ...stored];
    this.#changedParts.set(name.namespace, name.key, parts);
    return parts;
  }

  /** True if all elements of the key's large collection were fetched. */
  isLoaded(name: KeyName): boolean {
    return (this.#known.loadedAt?.(name) ?? null) !== null;
  }

  elementsOf(name: KeyName, wanted?: WantedElements): LargeCollection {
    const collection = this.#known.loadedAt?.(name) ?? null;
    if (collection !== null) return collection;
    this.collections.add(name);
    this.parts.addWanted(name, wanted);
    throw new ElementsNotFetched([name], false);
  }

  /** The real evaluation may be suspended, so no collection that it could refer to is changed in place. */
  override holds(_name: KeyName, collection: LargeCollection): boolean {
    return !this.#own.has(collection);
  }

  override toChange(collection: LargeCollection): LargeCollection {
    const units = Math.ceil(collection.count / ELEMENTS_PER_UNIT);
    if (units > this.#horizon / 2) throw new ElementsNotFetched([], false);
    this.spend(units);
    const copy = collection.copy();
    this.#own.add(copy);
    return copy;
  }
}
