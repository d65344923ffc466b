/** Remembers which scripts are proven to use only their declared keys. */
import { ANALYZED_BYTES_MAX, type KeyRangeOf, usesOnlyDeclaredKeys } from '../../scripting/key-analysis.ts';
import type { DataCommand } from '../framework/spec.ts';

const RESULTS_MAX = 4_096;
/** Commands that scripts often call, and that are not data commands. */
const WITHOUT_KEYS = new Set(['TIME', 'PUBLISH']);

export class DeclaredKeys {
  readonly #commandOf: (name: string) => DataCommand | undefined;
  readonly #bySha = new Map<string, boolean>();

  constructor(commandOf: (name: string) => DataCommand | undefined) {
    this.#commandOf = commandOf;
  }

  /** False if the script is unknown, or may use other keys. */
  areAllOf(body: Buffer | undefined, shaOf: (body: Buffer) => string): boolean {
    if (body === undefined || body.length > ANALYZED_BYTES_MAX) return false;
    const sha = shaOf(body);
    let result = this.#bySha.get(sha);
    if (result === undefined) {
      result = usesOnlyDeclaredKeys(body.toString('latin1'), this.#keyRangeOf);
      if (this.#bySha.size >= RESULTS_MAX) this.#bySha.clear();
      this.#bySha.set(sha, result);
    }
    return result;
  }

  readonly #keyRangeOf: KeyRangeOf = ([first = '', second = '']) => {
    const name = first.toUpperCase();
    if (WITHOUT_KEYS.has(name)) return { first: 0, last: 0 };
    const spec = this.#commandOf(`${name}|${second.toUpperCase()}`) ?? this.#commandOf(name);
    if (spec === undefined || spec.subcommands.length > 0) return null;
    return spec.allKeys === null && spec.keysOf === null && spec.hiddenKeys.length === 0 ? spec.keys : null;
  };
}
