/**
 * The keys that an attempt has listed under the global lock. The lists stay valid for all evaluations of the attempt.
 */
import type { ScanPage, ScanRequest } from '../../commands/framework/view.ts';
import type { NamespaceCensus } from '../../partition/records/global-lock-codec.ts';
import { KeyMap } from '../../partition/records/key-map.ts';
import type { KeyName } from '../../partition/records/transaction-parts.ts';
import type { Namespace } from '../../values/value.ts';
import { NotListed } from '../evaluation/needs.ts';
import { type OwnChanges, type Position, Walk } from './walk.ts';

const NOTHING: ScanPage = { keys: [], next: 0n };

export class Listings {
  /** By partition, in order of their slots, and then by namespace. */
  readonly censuses: (readonly NamespaceCensus[])[] = [];
  /** By namespace: the keys that were listed, each once. */
  readonly #listed: string[][] = [];
  /** The index of each key in `#listed`. */
  readonly #indices = new KeyMap<number>();
  /** The answers to KEYS, by the name of the request. */
  readonly #complete = new Map<string, readonly string[]>();
  /** The positions at which SCAN cursors continue, by the name of the request. */
  readonly #positions = new Map<string, Position>();

  keyCount(namespace: Namespace): number {
    return this.censuses.reduce((sum, namespaces) => sum + (namespaces[namespace]?.keyCount ?? 0), 0);
  }

  /** True if a partition has listed the key: it exists. */
  has(namespace: Namespace, key: string): boolean {
    return this.#indices.get(namespace, key) !== undefined;
  }

  /** The other keys of its namespace that were listed, from the one after it; none if the key was not listed itself. */
  *following({ namespace, key }: KeyName): Generator<KeyName, void> {
    const index = this.#indices.get(namespace, key);
    if (index === undefined) return;
    const listed = this.#listed[namespace] ?? [];
    for (let i = 1; i < listed.length; i++) yield { namespace, key: listed[(index + i) % listed.length] ?? key };
  }

  /** All stored keys that match. Throws NotListed. */
  all(request: ScanRequest): readonly string[] {
    const name = nameOf(request, false);
    const keys = this.#complete.get(name);
    if (keys !== undefined) return keys;
    throw new NotListed(request, (page) => this.#complete.set(name, page.keys));
  }

  /** A page of SCAN. `isFlushed`: the transaction has deleted all stored keys. Throws NotListed. */
  page(request: ScanRequest, own: OwnChanges, isFlushed: boolean): ScanPage {
    const position = this.#positionOf(request, isFlushed);
    const { walk } = position;
    if (!walk.has(position)) {
      throw new NotListed({ ...request, ...walk.nextStretch(request.count) }, (page) => walk.add(page));
    }
    const { keys, next, position: behind } = walk.page(position, request.count, own);
    if (next !== 0n) this.#positions.set(nameOf({ ...request, cursor: next }, isFlushed), behind);
    return { keys, next };
  }

  #positionOf(request: ScanRequest, isFlushed: boolean): Position {
    const name = nameOf(request, isFlushed);
    const known = this.#positions.get(name);
    if (known !== undefined) return known;
    const { cursor, namespace } = request;
    const walk = new Walk(cursor, this.censuses[0]?.[namespace]?.storedAs ?? namespace);
    if (isFlushed) walk.add(NOTHING);
    this.#positions.set(name, walk.start);
    return walk.start;
  }

  /** A partition has listed these keys. */
  note(namespace: Namespace, keys: readonly string[]): void {
    const listed = this.#listed[namespace] ?? [];
    this.#listed[namespace] = listed;
    for (const key of keys) if (!this.has(namespace, key)) this.#indices.set(namespace, key, listed.push(key) - 1);
  }
}

function nameOf({ namespace, cursor, type = -1, filter }: ScanRequest, isFlushed: boolean): string {
  return `${namespace} ${cursor} ${type} ${Number(isFlushed)} ${filter}`;
}
