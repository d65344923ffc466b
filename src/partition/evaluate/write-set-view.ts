/**
 * The view of a long write: the command runs on copies, and its changes are collected here as a write set. They are
 * then applied atomically, if the keys have not changed since (leader/long-stores.ts). A key gets a new value, or its
 * large collection is exchanged for the changed copy.
 */
import type { Slot, Timestamp } from '../../base/ids.ts';
import type { InSteps } from '../../base/in-steps.ts';
import { keyIndices, keyNamespace } from '../../commands/framework/key-indices.ts';
import type { KeyEventName } from '../../commands/framework/key-events.ts';
import type { View } from '../../commands/framework/view.ts';
import type { Protocol } from '../../resp/reply.ts';
import { fitted, LargeCollection } from '../../values/collections/large.ts';
import type { KeyName } from '../records/key-locks.ts';
import type { Batch } from './batch.ts';
import type { EvaluationView } from './evaluation-view.ts';
import { FrozenView, nameOf, refuse } from './frozen-view.ts';
import type { JobCall } from './job.ts';
import { PreparedChanges, UNDATED } from './prepared-changes.ts';
import { deleteElementRecord, type ElementTarget, moveMember, putElementRecord } from './record-writer.ts';

/** Changed elements that are encoded between two points at which the work may pause. */
const ENCODED_PER_STEP = 128;
/**
 * With more changes than this, the copy is stored as a new collection, unless it has far more elements than changes.
 */
const EXCHANGED_MAX = 50_000;
const RENEWED_PER_CHANGE = 4;

interface ChangedCopy {
  /** The earlier payload of each changed element, by name; undefined: the element is new. */
  readonly elements: Map<string, string | undefined>;
  readonly changes: PreparedChanges;
}

interface SeenKey extends KeyName {
  readonly version: Timestamp;
}

export class WriteSetView extends FrozenView {
  readonly #seen: readonly SeenKey[];
  readonly #changed = new Map<string, KeyName>();
  /** The changed copies of large collections. */
  readonly #copies = new Map<LargeCollection, ChangedCopy>();
  readonly #events: (KeyName & { readonly event: KeyEventName })[] = [];

  constructor(view: EvaluationView, call: JobCall, protocol: Protocol) {
    super(view, call, protocol);
    const namespace = keyNamespace(call.command, this.namespace);
    const keys = new Set(keyIndices(call.command, call.argv).map((i) => (call.argv[i] as Buffer).toString('latin1')));
    this.#seen = [...keys].map((key) => ({ namespace, key, version: view.version(namespace, key) }));
  }

  get hasChanged(): boolean {
    return this.#changed.size > 0;
  }

  /** The new large collections that keys get. */
  get collections(): readonly { readonly key: string; readonly collection: LargeCollection }[] {
    return [...this.#changed].flatMap(([name, { key }]) => {
      const value = this.objects.get(name)?.value;
      return value instanceof LargeCollection && !this.#copies.has(value) ? [{ key, collection: value }] : [];
    });
  }

  /** Size of all their elements. */
  get changedBytes(): number {
    return this.collections.reduce((sum, { collection }) => sum + collection.bytes, 0);
  }

  /** Encodes the changes of copies. */
  *prepare(slotOf: (key: string) => Slot): InSteps<void> {
    for (const [name, { key }] of this.#changed) {
      const copy = this.objects.get(name)?.value;
      const changed = copy instanceof LargeCollection ? this.#copies.get(copy) : undefined;
      if (!(copy instanceof LargeCollection) || changed === undefined) continue;
      const { elements, changes } = changed;
      if (elements.size > EXCHANGED_MAX && copy.count < elements.size * RENEWED_PER_CHANGE) {
        copy.id = '';
        this.#copies.delete(copy);
        continue;
      }
      const target = { slot: slotOf(key), id: copy.id, timestamp: UNDATED };
      let left = ENCODED_PER_STEP;
      const order = copy.storedOrder;
      for (const [element, before] of elements) {
        const after = copy.find(element) ?? undefined;
        const isReplaced = before !== undefined;
        putChange(changes.batch, { ...target, storedName: copy.storedName(element), isReplaced }, after);
        if (order !== null) moveMember(changes.batch, { ...target, id: order.id }, { name: element, before, after });
        if (--left > 0) continue;
        yield;
        left = ENCODED_PER_STEP;
      }
      elements.clear();
    }
  }

  /** Applies the changes to `view`; false if a key has changed since. */
  makeIn(view: EvaluationView): boolean {
    if (!this.#seen.every(({ namespace, key, version }) => view.isUnchanged(namespace, key, version))) return false;
    for (const [name, { namespace, key }] of this.#changed) {
      const object = this.objects.get(name);
      const copy = object?.value instanceof LargeCollection ? this.#copies.get(object.value) : undefined;
      if (object === undefined) view.remove(namespace, key);
      else if (copy !== undefined) view.exchange({ namespace, key }, object.value as LargeCollection, copy.changes);
      else view.put(namespace, key, object.value, object.expiresAtMs);
    }
    for (const { event, namespace, key } of this.#events) view.notify(event, namespace, key);
    return true;
  }

  override readonly put: View['put'] = (namespace, key, value, expiresAtMs) => {
    const name = this.#change(namespace, key);
    this.objects.set(name, {
      value: fitted(value, this.random),
      expiresAtMs,
      version: this.timestamp,
      memoryBytes: 0,
      accessedAtSeconds: Math.floor(this.nowMs / 1_000),
    });
  };

  override readonly remove: View['remove'] = (namespace, key) => {
    const name = this.#change(namespace, key);
    const wasThere = this.objects.get(name) !== undefined;
    this.objects.set(name, undefined);
    return wasThere;
  };

  override readonly notify: View['notify'] = (event, namespace, key) => {
    this.#events.push({ event, namespace, key });
  };

  override readonly setElement: View['setElement'] = (namespace, key, name, payload) => {
    const collection = this.#toChange(namespace, key);
    const before = collection.set(name, payload);
    const elements = this.#copies.get(collection)?.elements;
    if (elements !== undefined && !elements.has(name)) elements.set(name, before);
    return collection;
  };

  override readonly setElementState: View['setElementState'] = (namespace, key, state) => {
    const collection = this.#toChange(namespace, key);
    collection.state = state;
    return collection;
  };

  #change(namespace: number, key: string): string {
    const name = nameOf(namespace, key);
    if (!this.objects.has(name)) refuse();
    this.#changed.set(name, { namespace, key });
    return name;
  }

  #toChange(namespace: number, key: string): LargeCollection {
    this.#change(namespace, key);
    const collection = this.allElements(namespace, key);
    // A collection that was created here has no id yet.
    if (collection.id !== '' && !this.#copies.has(collection)) {
      this.#copies.set(collection, { elements: new Map(), changes: new PreparedChanges() });
    }
    return collection;
  }
}

function putChange(batch: Batch, target: ElementTarget, payload: string | undefined): void {
  if (payload !== undefined) putElementRecord(batch, target, payload);
  else if (target.isReplaced) deleteElementRecord(batch, target);
}
