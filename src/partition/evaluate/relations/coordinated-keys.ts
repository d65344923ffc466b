/**
 * Records for the balancer which keys of one partition a coordinated request uses together. The leader cannot tell,
 * because one step may carry the keys of a whole batch.
 */
import { type GroupId, SLOT_COUNT } from '../../../base/ids.ts';
import { RelatedKeys, type RelatedSpan } from './related-keys.ts';
import type { KeyName } from '../../records/transaction-parts.ts';

/** Further keys of a request are ignored, because this work cannot pause. */
const KEYS_MAX = 1_000;
const ANY_PARTITION = { slots: { first: 0, last: SLOT_COUNT - 1 } };

export class CoordinatedKeys {
  readonly #byGroup = new Map<GroupId, RelatedKeys>();

  note(names: readonly KeyName[], partitions: { groupOf(key: string): GroupId }): void {
    const begun = new Set<GroupId>();
    for (const { namespace, key } of names.slice(0, KEYS_MAX)) {
      const group = partitions.groupOf(key);
      const related = this.#byGroup.get(group) ?? new RelatedKeys(ANY_PARTITION);
      if (!begun.has(group)) {
        begun.add(group);
        this.#byGroup.set(group, related);
        related.begin(true);
      }
      related.note(namespace, key);
    }
  }

  /** The spans since the previous call. */
  take(): readonly RelatedSpan[] {
    const spans = [...this.#byGroup.values()].flatMap((related) => related.take());
    this.#byGroup.clear();
    return spans;
  }
}
