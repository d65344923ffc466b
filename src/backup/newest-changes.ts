/**
 * Keeps the newest change of each name, and returns them in the order of names, with bounded memory. When enough have
 * arrived, they are sorted and stored as a *run*. Two runs that were merged equally often become one, so their number
 * grows with the logarithm of the changes, and a reader has one file of each in memory.
 */
import { assert } from '../base/assert.ts';
import { decodeChange, encodeChange, type KeyChange } from '../partition/records/backup/changes.ts';
import { compareNames, type Entry, type EntryName } from '../partition/records/backup/entries.ts';
import { chunkFile, type Entries, readChunks, writeChunks } from './chunks.ts';
import { merged } from './differences.ts';
import type { Chunk } from './manifest.ts';
import type { BackupTarget } from './target.ts';

const MEMORY_BYTES = 64 * 1024 * 1024;
/** The memory of a change besides its name and body. */
const OVERHEAD_BYTES = 300;

interface Run {
  readonly id: string;
  readonly chunks: readonly Chunk[];
  readonly mergeCount: number;
}

export class NewestChanges {
  readonly #scratch: BackupTarget;
  readonly #memoryBytesMax: number;
  readonly #runs: Run[] = [];
  readonly #unsorted = new Map<string, Entry>();
  #unsortedBytes = 0;
  #storedCount = 0;

  /** The caller empties `scratch` afterwards. */
  constructor(scratch: BackupTarget, memoryBytesMax = MEMORY_BYTES) {
    this.#scratch = scratch;
    this.#memoryBytesMax = memoryBytesMax;
  }

  /** Takes the change of a key, and copies what it keeps. */
  async add(change: Entry): Promise<void> {
    const name = textOf(change);
    const known = this.#unsorted.get(name);
    const newest = known === undefined ? change : combined(known, change);
    if (newest === known) return;
    this.#unsorted.set(name, { ...newest, body: Buffer.from(newest.body) });
    // Short bodies share blocks of memory, which a replaced one may still keep alive.
    this.#unsortedBytes += newest.body.length + (known === undefined ? 2 * name.length + OVERHEAD_BYTES : 0);
    if (this.#unsortedBytes >= this.#memoryBytesMax) await this.#store();
  }

  /** May be called again. */
  read(): Entries {
    return this.#runs.reduceRight((later, run) => this.#merged(run, later), this.#sorted());
  }

  async #store(): Promise<void> {
    let entries = this.#sorted();
    const taken: Run[] = [];
    for (let run = this.#runs.at(-1); run?.mergeCount === taken.length; run = this.#runs.at(-1)) {
      entries = this.#merged(run, entries);
      taken.push(run);
      this.#runs.pop();
    }
    const id = `run-${this.#storedCount++}`;
    this.#runs.push({ id, chunks: await writeChunks(this.#scratch, id, entries), mergeCount: taken.length });
    this.#unsorted.clear();
    this.#unsortedBytes = 0;
    for (const run of taken)
      for (const index of run.chunks.keys()) await this.#scratch.remove(run.id, chunkFile(index));
  }

  #merged(run: Run, others: Entries): Entries {
    return merged([readChunks(this.#scratch, run), others], (a, b) =>
      a === null || b === null ? (a ?? b) : combined(a, b),
    );
  }

  async *#sorted(): Entries {
    yield* await Promise.resolve([...this.#unsorted.values()].sort(compareNames));
  }
}

export function keyChangeOf({ body }: Entry): KeyChange {
  const change = decodeChange(body);
  assert(change.kind === 'entry' || change.kind === 'paged', 'changes of namespaces are kept apart');
  return change;
}

/** The newer of two changes of one name, which also remembers when the older one re-created the key. */
function combined(a: Entry, b: Entry): Entry {
  const [ofA, ofB] = [keyChangeOf(a), keyChangeOf(b)];
  const [entry, newer] = ofA.timestamp >= ofB.timestamp ? [a, ofA] : [b, ofB];
  const begun = Math.max(ofA.begun, ofB.begun);
  return begun === newer.begun ? entry : { ...entry, body: encodeChange({ ...newer, begun }) };
}

function textOf({ slot, namespace, key, subkey }: EntryName): string {
  return `${slot} ${namespace} ${key.length} ${key}${subkey}`;
}
