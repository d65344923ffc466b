/**
 * Remembers a number that is computed from a text, for the texts that were used last. Hot path (bench: compat/bench,
 * SET and the BullMQ workloads): a command asks for the hash and the slot of its key several times, and a script
 * alternates between a dozen keys.
 */

/** A power of two. */
const ENTRIES = 64;
/** Longer texts share one entry, so that at most one of them is kept alive. */
const TEXT_LENGTH_MAX = 512;

export class RecentTexts {
  readonly #compute: (text: string, seed: number) => number;
  readonly #texts = new Array<string>(ENTRIES).fill('');
  readonly #seeds = new Int32Array(ENTRIES);
  readonly #results: Int32Array;

  /** `compute` must depend on its arguments only. Seeds and results have 32 bits and a sign. */
  constructor(compute: (text: string, seed: number) => number) {
    this.#compute = compute;
    this.#results = new Int32Array(ENTRIES).fill(compute('', 0));
  }

  resultOf(text: string, seed: number): number {
    const entry = entryOf(text);
    if (this.#texts[entry] !== text || this.#seeds[entry] !== seed) {
      this.#results[entry] = this.#compute(text, seed);
      this.#seeds[entry] = seed;
    }
    // Also for an equal text, because the same string is recognized without comparing characters.
    this.#texts[entry] = text;
    return this.#results[entry] as number;
  }
}

/** Related keys usually have a common prefix, and differ at their ends. */
function entryOf(text: string): number {
  const { length } = text;
  if (length < 2 || length > TEXT_LENGTH_MAX) return 0;
  return (length * 11 + text.charCodeAt(length - 2) * 5 + text.charCodeAt(length - 1)) & (ENTRIES - 1);
}
