/** A map by key. Each namespace has a map of its own, so a lookup does not have to build a combined name. */
import type { Namespace } from '../../values/value.ts';

export class KeyMap<T> {
  readonly #namespaces: (Map<string, T> | undefined)[] = [];

  get(namespace: Namespace, key: string): T | undefined {
    return this.#namespaces[namespace]?.get(key);
  }

  set(namespace: Namespace, key: string, value: T): void {
    let own = this.#namespaces[namespace];
    if (own === undefined) {
      own = new Map();
      this.#namespaces[namespace] = own;
    }
    own.set(key, value);
  }

  delete(namespace: Namespace, key: string): void {
    this.#namespaces[namespace]?.delete(key);
  }
}
