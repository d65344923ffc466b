/**
 * The prefixes of CLIENT TRACKING BCAST on this node. A changed key is looked up once for each length that a prefix
 * has.
 */
import type { TrackingClient } from './client-tracking.ts';

interface Prefix {
  readonly text: string;
  readonly clients: Set<TrackingClient>;
  /** Keys that have changed in this tick, each with its `KeyChange.by`. */
  readonly changed: Map<string, number>;
}

export class Prefixes {
  readonly #byText = new Map<string, Prefix>();
  /** How many prefixes have this length. */
  readonly #lengths = new Map<number, number>();
  #withChanges = new Set<Prefix>();

  get size(): number {
    return this.#byText.size;
  }

  add(text: string, client: TrackingClient): void {
    const known = this.#byText.get(text);
    if (known !== undefined) {
      known.clients.add(client);
      return;
    }
    this.#byText.set(text, { text, clients: new Set([client]), changed: new Map() });
    this.#lengths.set(text.length, (this.#lengths.get(text.length) ?? 0) + 1);
  }

  delete(text: string, client: TrackingClient): void {
    const prefix = this.#byText.get(text);
    if (prefix?.clients.delete(client) !== true || prefix.clients.size > 0) return;
    this.#byText.delete(text);
    this.#withChanges.delete(prefix);
    const count = this.#lengths.get(text.length) ?? 0;
    if (count > 1) this.#lengths.set(text.length, count - 1);
    else this.#lengths.delete(text.length);
  }

  /** `by`: as in KeyChange; 0 = unknown. */
  changed(key: string, by: number): void {
    for (const length of this.#lengths.keys()) {
      const prefix = length > key.length ? undefined : this.#byText.get(key.slice(0, length));
      if (prefix === undefined) continue;
      prefix.changed.set(key, (prefix.changed.get(key) ?? by) === by ? by : 0);
      this.#withChanges.add(prefix);
    }
  }

  /** Hands over the changes since the last call: for each prefix its clients and its keys, in the order of Redis. */
  takeChanges(
    tell: (clients: ReadonlySet<TrackingClient>, keys: readonly (readonly [string, number])[]) => void,
  ): void {
    if (this.#withChanges.size === 0) return;
    const prefixes = [...this.#withChanges].sort(byText);
    this.#withChanges = new Set();
    for (const { clients, changed } of prefixes) {
      const keys = [...changed].sort(([a], [b]) => (a < b ? -1 : 1));
      changed.clear();
      tell(clients, keys);
    }
  }

  forgetChanges(): void {
    for (const { changed } of this.#withChanges) changed.clear();
    this.#withChanges.clear();
  }
}

function byText({ text: a }: Prefix, { text: b }: Prefix): number {
  return a < b ? -1 : 1;
}
