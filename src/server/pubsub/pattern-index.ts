/**
 * The patterns of PSUBSCRIBE on this node. A message is compared only with the patterns whose text before the first
 * wildcard is a prefix of its channel. Patterns are indexed by the first START_MAX characters of that text.
 */
import { compileGlob } from '../../resp/glob.ts';

const START_MAX = 32;

export interface Pattern<Receiver> {
  readonly text: string;
  readonly receivers: Set<Receiver>;
  readonly matches: (channel: string) => boolean;
}

export class PatternIndex<Receiver> {
  readonly #byText = new Map<string, Pattern<Receiver>>();
  readonly #byStart = new Map<string, Set<Pattern<Receiver>>>();
  /** Number of different starts of each length. */
  readonly #startCounts = new Array<number>(START_MAX + 1).fill(0);

  get size(): number {
    return this.#byText.size;
  }

  texts(): IterableIterator<string> {
    return this.#byText.keys();
  }

  get(text: string): Pattern<Receiver> | undefined {
    return this.#byText.get(text);
  }

  /** Number of patterns that begin as this one does. */
  countLike(text: string): number {
    return this.#byStart.get(startOf(text))?.size ?? 0;
  }

  add(text: string, receiver: Receiver): void {
    const known = this.#byText.get(text);
    if (known !== undefined) {
      known.receivers.add(receiver);
      return;
    }
    const pattern = { text, receivers: new Set([receiver]), matches: compileGlob(text) };
    this.#byText.set(text, pattern);
    const start = startOf(text);
    const alike = this.#byStart.get(start);
    if (alike !== undefined) {
      alike.add(pattern);
      return;
    }
    this.#byStart.set(start, new Set([pattern]));
    this.#countStart(start, 1);
  }

  delete(text: string, receiver: Receiver): void {
    const pattern = this.#byText.get(text);
    if (pattern === undefined || !pattern.receivers.delete(receiver) || pattern.receivers.size > 0) return;
    this.#byText.delete(text);
    const start = startOf(text);
    const alike = this.#byStart.get(start);
    alike?.delete(pattern);
    if (alike?.size !== 0) return;
    this.#byStart.delete(start);
    this.#countStart(start, -1);
  }

  #countStart({ length }: string, change: number): void {
    this.#startCounts[length] = (this.#startCounts[length] ?? 0) + change;
  }

  *matching(channel: string): Generator<Pattern<Receiver>> {
    const longest = Math.min(START_MAX, channel.length);
    for (let length = 0; length <= longest; length++) {
      if (this.#startCounts[length] === 0) continue;
      for (const pattern of this.#byStart.get(channel.slice(0, length)) ?? []) {
        if (pattern.matches(channel)) yield pattern;
      }
    }
  }
}

function startOf(pattern: string): string {
  const wildcard = pattern.search(/[*?[\\]/);
  return pattern.slice(0, Math.min(START_MAX, wildcard === -1 ? pattern.length : wildcard));
}
