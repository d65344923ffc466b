/**
 * Suspends a request that would wait for the disk, until its records are prefetched (storage/data/prefetcher.ts).
 *
 * The evaluation then starts again. So that few rounds are needed, each miss also prefetches what the request will
 * probably read next: its other keys, the elements that its arguments name, and the keys of the rest of its pipeline.
 */
import { slotOfKey } from '../../../base/slots.ts';
import { keyNamesIfValid } from '../../../commands/framework/key-indices.ts';
import { encodeElementKey, encodeRecordKey } from '../../../storage/data/keys.ts';
import type { Prefetcher } from '../../../storage/data/prefetcher.ts';
import type { LargeCollection } from '../../../values/collections/large.ts';
import { latin1 } from '../../../values/string.ts';
import { DATABASE_COUNT } from '../../../values/value.ts';
import type { BeforeRead } from '../../records/record-reader.ts';
import type { KeyName } from '../../records/transaction-parts.ts';
import { Suspend } from '../evaluation-interrupts.ts';
import { callsOf, type Job, type JobCall } from '../job.ts';
import type { ChangedState } from '../key-changes.ts';

/** Bounds the arguments that one miss looks at, and the reads in flight up to which pipelines are read ahead. */
const READS_MAX = 1_024;
/** A longer argument is probably a value. */
const ELEMENT_NAME_BYTES_MAX = 256;
/** A script that walks through cold keys would start again for each. After this many rounds, its reads block. */
const ROUNDS_MAX = 8;

export class ColdReads {
  /** The request that is being evaluated; null if the evaluation cannot start again. */
  request: Job | JobCall | null = null;
  readonly #prefetcher: Prefetcher;
  readonly #parts: Pick<ChangedState, 'residents' | 'namespaces'>;

  constructor(prefetcher: Prefetcher, parts: Pick<ChangedState, 'residents' | 'namespaces'>) {
    this.#prefetcher = prefetcher;
    this.#parts = parts;
  }

  /** For reads of the key's records, or of elements of its collection. The result throws Suspend if one is cold. */
  guardOf({ namespace, key }: KeyName, collection?: LargeCollection): BeforeRead | undefined {
    const { request } = this;
    if (!this.#prefetcher.isActive || request === null || !mayWait(request)) return undefined;
    return (recordKeys) => {
      if (!recordKeys.some((recordKey) => this.#prefetcher.isCold(recordKey))) return;
      const read = (): Promise<unknown> => {
        const next = collection === undefined ? this.#keysOf(request) : elementsOf(request, key, collection);
        return this.#prefetcher.fetch([...recordKeys, ...next]);
      };
      throw new Suspend({ kind: 'cold', name: { namespace, key }, read });
    };
  }

  /** For the steps of transactions, whose arguments do not show their keys. Throws Suspend if one is cold. */
  expect(names: readonly KeyName[]): void {
    if (names[0] !== undefined) this.guardOf(names[0])?.(this.#recordKeysOf(names.slice(0, READS_MAX)));
  }

  /** The job waits behind an earlier request of its session. */
  readAhead(job: Job): void {
    const prefetcher = this.#prefetcher;
    if (prefetcher.isActive && prefetcher.pendingCount < READS_MAX) void prefetcher.fetch(this.#keysOf(job));
  }

  #keysOf(request: Job | JobCall): readonly Uint8Array[] {
    const names = shortCallsOf(request)
      .filter(({ database }) => database < DATABASE_COUNT)
      .flatMap(({ command, argv, database }) =>
        keyNamesIfValid(command, argv, this.#parts.namespaces.namespaceOf(database)),
      );
    return this.#recordKeysOf(names);
  }

  /** It leaves out the keys for which memory has the answer. */
  #recordKeysOf(names: readonly KeyName[]): readonly Uint8Array[] {
    const { residents } = this.#parts;
    return names
      .filter(
        ({ namespace, key }) => !residents.isFullyLoaded(namespace) && residents.peek(namespace, key) === undefined,
      )
      .map(({ namespace, key }) => encodeRecordKey(slotOfKey(key), namespace, key));
  }
}

/** A woken request would lose its turn, and a step that writes would lose its order among other steps. */
function mayWait(request: Job | JobCall): boolean {
  if (!('call' in request)) return true;
  if (request.waits > 0 || request.loads >= ROUNDS_MAX) return false;
  return request.isStep ? !request.mayWrite : request.origin !== 'node';
}

/** None if the request has too many arguments. */
function shortCallsOf(request: Job | JobCall): readonly JobCall[] {
  const calls = 'call' in request ? callsOf(request) : [request];
  return calls.length > READS_MAX || calls.reduce((sum, { argv }) => sum + argv.length, 0) > READS_MAX ? [] : calls;
}

/** The store's filter answers for most arguments that name no element. */
function elementsOf(request: Job | JobCall, key: string, collection: LargeCollection): readonly Uint8Array[] {
  return shortCallsOf(request)
    .flatMap(({ argv }) => argv.slice(2))
    .filter(({ length }) => length <= ELEMENT_NAME_BYTES_MAX)
    .map((name) => encodeElementKey(slotOfKey(key), collection.id, collection.storedName(latin1(name))));
}
