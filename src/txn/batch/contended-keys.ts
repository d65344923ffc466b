/**
 * The keys that this node has recently seen contended, each with the partition whose leader coordinates its requests.
 *
 * That partition is the first one of a request, where it would wait longest for locks. Requests that share a key may
 * have different first partitions, so the lowest of them wins. Nodes that see the same requests thus agree without a
 * message. If they disagree, their coordinators take turns at the locks, which is only slower.
 *
 * Hot path (bench: compat/bench, the queues without hash tags).
 */
import type { GroupId } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import { KeyMap } from '../../partition/records/key-map.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import type { Partitions, TransactionHost } from '../host.ts';
import { CONTENDED_KEY_BYTES_MAX, CONTENDED_KEYS_MAX, CONTENDED_MS } from './limits.ts';

export class ContendedKeys {
  readonly #partitions: Partitions;
  readonly #clock: Clock;
  /** Two generations, so that keys are forgotten without a timer and without being visited. */
  #newer = new KeyMap<GroupId>();
  #older = new KeyMap<GroupId>();
  #newerCount = 0;
  /** Monotonic ms at which the newer generation began. */
  #sinceMs = Number.NEGATIVE_INFINITY;

  constructor({ partitions, clock }: TransactionHost) {
    this.#clock = clock;
    this.#partitions = partitions;
  }

  /** A request with these keys has met another one. `anchor`: the partition to which it was sent. */
  note(names: readonly KeyName[], anchor = Number.POSITIVE_INFINITY): void {
    const lowest = Math.min(anchor, this.anchorOf(names) ?? this.#firstOf(names));
    if (this.#isOlderThan(CONTENDED_MS) || this.#newerCount >= CONTENDED_KEYS_MAX) {
      this.#older = this.#isOlderThan(2 * CONTENDED_MS) ? new KeyMap() : this.#newer;
      this.#newer = new KeyMap();
      this.#newerCount = 0;
      this.#sinceMs = this.#clock.monotonicMs();
    }
    for (const { namespace, key } of names) {
      if (key.length > CONTENDED_KEY_BYTES_MAX) continue;
      if (this.#newer.get(namespace, key) === undefined) this.#newerCount++;
      this.#newer.set(namespace, key, lowest);
    }
  }

  /** The partition whose leader coordinates a request with these keys; null if none of them is contended. */
  anchorOf(names: readonly KeyName[]): GroupId | null {
    if (this.#isOlderThan(2 * CONTENDED_MS)) return null;
    let lowest: GroupId | null = null;
    for (const { namespace, key } of names) {
      const group = this.#newer.get(namespace, key) ?? this.#older.get(namespace, key);
      // The partition may have been merged since.
      if (group !== undefined && this.#partitions.groups.includes(group)) lowest = Math.min(lowest ?? group, group);
    }
    return lowest === null ? null : Math.min(this.#firstOf(names), lowest);
  }

  #firstOf(names: readonly KeyName[]): GroupId {
    return names.reduce((first, { key }) => Math.min(first, this.#partitions.groupOf(key)), Number.POSITIVE_INFINITY);
  }

  #isOlderThan(ms: number): boolean {
    return this.#clock.monotonicMs() - this.#sinceMs >= ms;
  }
}
