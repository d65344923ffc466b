/**
 * Reads keys that are not in memory without blocking the thread.
 *
 * A request that misses a key which it names is suspended, and all its keys are read at once. So are those of the
 * requests behind it in its pipeline. A key that exists becomes resident, and of the others the names are remembered.
 * Any other miss is read within the evaluation, because a script that walks through keys would start again for each.
 *
 * Invariant: a name is here only if its key has not been resident since the read began. Every change makes its key
 * resident first, so the result of the read is still the newest state.
 */
import { rethrowIfBug } from '../../../base/assert.ts';
import { slotOfKey } from '../../../base/slots.ts';
import { keyNamesIfValid } from '../../../commands/framework/key-indices.ts';
import { DATABASE_COUNT, type Namespace } from '../../../values/value.ts';
import type { LoadedKey } from '../../records/record-reader.ts';
import { hasSlot } from '../../records/slot-spans.ts';
import type { KeyName } from '../../records/transaction-parts.ts';
import type { EvaluationHost } from '../evaluation-context.ts';
import { Suspend } from '../evaluation-interrupts.ts';
import { callsOf, type Job, type JobCall } from '../job.ts';
import type { ChangedState } from '../key-changes.ts';

/** The remembered names of a partition take about this much memory at most, each with the given overhead. */
const NAMES_BYTES_MAX = 256 * 1024;
const NAME_OVERHEAD_BYTES = 64;
/** Keys are read ahead only while fewer reads are in progress, and only for requests with fewer arguments. */
const READS_MAX = 1_024;
/** A request that has waited this often reads within its evaluation, because its keys do not stay in memory. */
const ROUNDS_MAX = 3;

/** `mustRead`: the read has failed, or has found a value in pages or a flushed one. The evaluation repeats it. */
type Lookup = Promise<void> | 'absent' | 'mustRead';

interface ColdKeysParts extends Pick<ChangedState, 'residents' | 'namespaces'> {
  /** Makes the key resident, if its record is enough for that. */
  readonly found: (name: KeyName, loaded: LoadedKey) => void;
}

export class ColdKeys {
  /** The request that is being evaluated; null if the evaluation cannot start again. */
  request: Job | JobCall | null = null;
  readonly #host: EvaluationHost;
  readonly #parts: ColdKeysParts;
  readonly #lookups = new Map<string, Lookup>();
  #namesBytes = 0;
  #readCount = 0;

  constructor(host: EvaluationHost, parts: ColdKeysParts) {
    this.#host = host;
    this.#parts = parts;
    parts.residents.onAdded = (namespace, key) => {
      if (this.#lookups.size > 0) this.#forget(idOf(namespace, key));
    };
  }

  /** For a key that is not resident. False if the caller must read it. Throws Suspend if the request is to wait. */
  findsAbsent(namespace: Namespace, key: string): boolean {
    if (!this.#host.reader.hasSlowReads) return false;
    if (!this.#host.reader.mayHaveKey(namespace, key)) return true;
    const lookup = this.#lookups.get(idOf(namespace, key));
    if (typeof lookup === 'string') return lookup === 'absent';
    const names = this.request === null ? [] : this.#namesOf(this.request);
    // The record of a lock has the name of its key, in another namespace.
    if (!names.some((name) => name.key === key)) return false;
    const name = { namespace, key };
    throw new Suspend({ kind: 'cold', name, read: () => Promise.all([this.#read(name), ...this.#readAll(names)]) });
  }

  /** The job waits behind an earlier request of its session. Call it only between evaluations. */
  readAhead(job: Job): void {
    if (this.#host.reader.hasSlowReads) void this.#readAll(this.#namesOf(job));
  }

  /** The leader state has ended, so the results of running reads must be dropped. */
  clear(): void {
    this.#lookups.clear();
  }

  /** The keys that the request may wait for. A woken request would lose its turn, and a step its order among others. */
  #namesOf(request: Job | JobCall): readonly KeyName[] {
    const isJob = 'call' in request;
    if (isJob && (request.origin === 'node' || request.isStep || request.waits > 0 || request.loads >= ROUNDS_MAX))
      return [];
    const calls = isJob ? callsOf(request) : [request];
    if (calls.length > READS_MAX || calls.reduce((sum, { argv }) => sum + argv.length, 0) > READS_MAX) return [];
    return calls
      .filter(({ database }) => database < DATABASE_COUNT)
      .flatMap(({ command, argv, database }) =>
        keyNamesIfValid(command, argv, this.#parts.namespaces.namespaceOf(database)),
      );
  }

  #readAll(names: readonly KeyName[]): readonly (Lookup | undefined)[] {
    return names.slice(0, Math.max(0, READS_MAX - this.#readCount)).map((name) => this.#read(name));
  }

  #read(name: KeyName): Lookup | undefined {
    const { namespace, key } = name;
    const { residents } = this.#parts;
    if (residents.isFullyLoaded(namespace) || residents.peek(namespace, key) !== undefined) return undefined;
    if (!hasSlot(this.#host.slots, slotOfKey(key)) || !this.#host.reader.mayHaveKey(namespace, key)) return undefined;
    const id = idOf(namespace, key);
    if (this.#lookups.has(id)) return this.#lookups.get(id);
    const end = (loaded: LoadedKey | undefined | null): void => {
      this.#readCount--;
      if (this.#lookups.get(id) !== reading) return;
      this.#lookups.set(id, loaded === undefined ? 'absent' : 'mustRead');
      if (loaded !== undefined && loaded !== null) this.#parts.found(name, loaded);
    };
    // The evaluation repeats a read that has failed, and handles the error.
    const reading = this.#host.reader.fetchKey(namespace, key).then(end, (error: unknown) => {
      rethrowIfBug(error);
      end(null);
    });
    this.#readCount++;
    this.#remember(id, reading);
    return reading;
  }

  #remember(id: string, lookup: Lookup): void {
    this.#lookups.set(id, lookup);
    this.#namesBytes += id.length + NAME_OVERHEAD_BYTES;
    if (this.#namesBytes <= NAMES_BYTES_MAX) return;
    for (const oldest of this.#lookups.keys()) {
      if (this.#namesBytes <= NAMES_BYTES_MAX / 2) return;
      this.#forget(oldest);
    }
  }

  #forget(id: string): void {
    if (this.#lookups.delete(id)) this.#namesBytes -= id.length + NAME_OVERHEAD_BYTES;
  }
}

function idOf(namespace: Namespace, key: string): string {
  return String.fromCharCode(namespace) + key;
}
