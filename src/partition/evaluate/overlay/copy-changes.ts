/**
 * Takes the changes that a command has made on copies (copied-keys.ts) to the leader's keys. A key gets a new value, or
 * its large collection is exchanged for the changed copy.
 */
import { mustExist } from '../../../base/assert.ts';
import type { Slot } from '../../../base/ids.ts';
import type { InSteps } from '../../../base/in-steps.ts';
import type { KeyEventName } from '../../../commands/framework/key-events.ts';
import { isKeyEvent } from '../../../commands/framework/publication.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import { PreparedChanges, UNDATED } from '../prepared-changes.ts';
import { moveMember, writeElementRecord } from '../record-writer.ts';
import type { CopiedKeys } from './copied-keys.ts';
import type { Overlay } from './overlay.ts';
import type { WriteSet } from './write-set.ts';

/** Changed elements that are encoded between two points at which the work may pause. */
const ENCODED_PER_STEP = 128;
/**
 * With more changes than this, the copy is stored as a new collection, unless it has far more elements than changes.
 */
const EXCHANGED_MAX = 50_000;
const RENEWED_PER_CHANGE = 4;

export class CopyChanges {
  /** The new large collections that keys get. `prepare` finds them. */
  readonly collections: { readonly key: string; readonly collection: LargeCollection }[] = [];
  #overlay: Overlay<CopiedKeys> | null = null;
  /** The changed copies of large collections. */
  readonly #prepared = new Map<LargeCollection, PreparedChanges>();

  /** Size of all elements of the new collections. */
  get changedBytes(): number {
    return this.collections.reduce((sum, { collection }) => sum + collection.bytes, 0);
  }

  /** Encodes the changes of copies, after the command has run. */
  *prepare(overlay: Overlay<CopiedKeys>, slotOf: (key: string) => Slot): InSteps<void> {
    this.#overlay = overlay;
    for (const { key, written } of overlay.writes.keys()) {
      const { object, elements } = written;
      const collection = object?.value;
      if (!(collection instanceof LargeCollection)) continue;
      const size = elements?.size ?? 0;
      if (elements === null || (size > EXCHANGED_MAX && collection.count < size * RENEWED_PER_CHANGE)) {
        collection.id = '';
        this.collections.push({ key, collection });
      } else yield* this.#encode(overlay.writes, slotOf(key), collection);
    }
  }

  *#encode(writes: WriteSet, slot: Slot, copy: LargeCollection): InSteps<void> {
    const changes = new PreparedChanges();
    this.#prepared.set(copy, changes);
    const target = { slot, id: copy.id, timestamp: UNDATED };
    const order = copy.storedOrder;
    let count = 0;
    for (const { name, before } of writes.elementChanges(copy)) {
      const after = copy.find(name) ?? undefined;
      const isReplaced = before !== undefined;
      writeElementRecord(changes.batch, { ...target, storedName: copy.storedName(name), isReplaced }, after);
      if (order !== null) {
        const member = { type: copy.type, name, before, after };
        moveMember(changes.batch, { ...target, id: order.id }, member);
        changes.members.push(member);
      }
      if (++count % ENCODED_PER_STEP === 0) yield;
    }
  }

  /** Applies the changes to `view`; false if a key has changed since it was copied. */
  makeIn(view: EvaluationView): boolean {
    const { source, writes, outbox } = mustExist(this.#overlay, 'the changes were prepared');
    if (!source.isCurrent(view)) return false;
    for (const { namespace, key, written } of writes.keys()) {
      const { object } = written;
      const changes = object?.value instanceof LargeCollection ? this.#prepared.get(object.value) : undefined;
      if (object === null) view.remove(namespace, key);
      else if (changes !== undefined) view.exchange({ namespace, key }, object.value as LargeCollection, changes);
      else view.put(namespace, key, object.value, object.expiresAtMs);
    }
    for (const { name, database, key } of outbox.publications.filter(isKeyEvent)) {
      view.notify(name as KeyEventName, database, key);
    }
    return true;
  }
}
