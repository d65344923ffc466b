/**
 * A client that owns some keys, changes them, and compares them with its model. Nobody else writes these keys, so each
 * read must return exactly what the model holds.
 */
import { ConnectionLost, RespClient } from '../../harness/client.ts';
import type { Endpoint } from '../../harness/deployment.ts';
import type { Outcome } from '../../harness/outcome.ts';
import type { SeededRandom } from '../../harness/random.ts';
import { itemsOf, type RespValue, textOf } from '../../harness/resp.ts';
import { pause, waitFor } from '../../harness/wait.ts';
import { type Content, VALUE_TYPES, type ValueType } from './types.ts';

const KEYS_PER_WORKER = 60;
/** Overwrites in a row put many versions of a key into one table, which is what google/leveldb#320 needs. */
const CHANGES_PER_BURST_MAX = 12;
const READS_PER_BURST = 12;
const ANSWER_MAX_MS = 120_000;
const WEIGHTED_TYPES = VALUE_TYPES.flatMap((type) => Array.from({ length: type.weight }, () => type));

interface Key {
  readonly name: string;
  readonly type: ValueType;
  content: Content;
}

/** What all workers share. */
export class Tally {
  changes = 0;
  reads = 0;
  /** Keys with a write of unknown outcome. Such a write may still take effect, so they are not used again. */
  readonly abandoned = new Set<string>();
  readonly violations: string[] = [];
}

export class Worker {
  readonly #name: string;
  readonly #random: SeededRandom;
  readonly #tally: Tally;
  readonly #keys: Key[];
  #nodes: readonly Endpoint[];
  #client: RespClient | null = null;
  #keyCount = 0;
  #readCount = 0;

  constructor(name: string, setup: { nodes: readonly Endpoint[]; random: SeededRandom; tally: Tally }) {
    this.#name = name;
    this.#nodes = setup.nodes;
    this.#random = setup.random;
    this.#tally = setup.tally;
    this.#keys = Array.from({ length: KEYS_PER_WORKER }, () => this.#newKey());
  }

  /** The keys that SCAN must show. */
  get presentKeys(): string[] {
    return this.#keys.filter(({ type, content }) => type.isScanned && content.size > 0).map(({ name }) => name);
  }

  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await this.#burst(this.#random.integer(0, KEYS_PER_WORKER - 1));
      for (let i = 0; i < READS_PER_BURST; i++) await this.#compare(this.#keys[this.#readCount++ % KEYS_PER_WORKER]);
    }
  }

  /** Compares every key, through these nodes from now on. */
  async compareAll(nodes: readonly Endpoint[]): Promise<void> {
    this.close();
    this.#nodes = nodes;
    for (const key of this.#keys) await this.#compare(key);
  }

  close(): void {
    this.#client?.close();
  }

  #newKey(): Key {
    const type = this.#random.pick(WEIGHTED_TYPES);
    return { name: `${this.#name}:${type.name}:${++this.#keyCount}`, type, content: new Map() };
  }

  async #burst(index: number): Promise<void> {
    const key = this.#keys[index];
    for (let left = this.#random.integer(1, CHANGES_PER_BURST_MAX); left > 0; left--) {
      const isRemoval = left === 1 && key.content.size > 0 && this.#random.float() < 0.25;
      const next: Content = new Map(isRemoval ? [] : key.content);
      const outcome = await this.#send(
        isRemoval ? key.type.remove(key.name) : key.type.change(key.name, next, this.#random),
      );
      if (outcome.class === 'unknown') {
        this.#tally.abandoned.add(key.name);
        this.#keys[index] = this.#newKey();
        return;
      }
      if (outcome.class === 'failed') {
        if (/^(ERR|WRONGTYPE|NOSEQ|SEQ)/.test(outcome.reason))
          this.#tally.violations.push(`${key.name}: ${outcome.reason}`);
        return pause(50);
      }
      key.content = next;
      this.#tally.changes++;
    }
  }

  async #compare({ name, type, content }: Key): Promise<void> {
    const texts = await waitFor({ what: `a read of ${name}`, timeoutMs: ANSWER_MAX_MS }, async () => {
      const outcome = await this.#send(type.read(name));
      if (outcome.class === 'ok') return textsOf(outcome.value);
      if (outcome.reason.startsWith('NOSEQ')) return [];
      throw new Error(outcome.reason);
    });
    this.#tally.reads++;
    const [seen, expected] = [type.seen(texts), type.expected(content)];
    if (seen.length === expected.length && seen.every((text, i) => text === expected[i])) return;
    this.#tally.violations.push(`${name} holds ${shown(seen)}, but its last acknowledged state is ${shown(expected)}`);
  }

  async #send(args: readonly string[]): Promise<Outcome> {
    try {
      if (this.#client?.isOpen !== true) this.#client = await RespClient.connect(this.#random.pick(this.#nodes));
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw error;
      return { class: 'failed', reason: error.message, seen: 'no-connection' };
    }
    const outcome = await this.#client.outcome(...args);
    // This node may be waiting for its data, so the next request tries another one.
    if (outcome.class !== 'ok') this.close();
    return outcome;
  }
}

/** All texts of a reply, however deeply they are nested. */
export function textsOf(value: RespValue): string[] {
  const text = textOf(value);
  return text === null ? itemsOf(value).flatMap(textsOf) : [text];
}

function shown(texts: readonly string[]): string {
  const some = texts.slice(0, 3).map((text) => `"${text.slice(0, 12)}" (${text.length} bytes)`);
  return texts.length === 0 ? 'nothing' : `${some.join(', ')}${texts.length > 3 ? `, ${texts.length} in all` : ''}`;
}
