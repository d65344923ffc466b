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

/** Pipelines are read ahead only while fewer reads are in flight. */
const READS_MAX = 1_024;
/** A request with more arguments runs in slices, and reads within them. */
const ARGUMENTS_MAX = 4_096;
/** A longer argument is probably a value. */
const ELEMENT_NAME_BYTES_MAX = 256;
/** A script that walks through cold keys would start again for each. After this many rounds, its reads block. */
const ROUNDS_MAX = 8;

export class ColdReads {
  /** The request that is being evaluated; null if the evaluation cannot start again. */
  request: Job | JobCall | null = null;
  readonly #rounds = new WeakMap<Job | JobCall, number>();
  readonly #prefetcher: Prefetcher;
  readonly #parts: Pick<ChangedState, 'residents' | 'namespaces'>;

  constructor(prefetcher: Prefetcher, parts: Pick<ChangedState, 'residents' | 'namespaces'>) {
    this.#prefetcher = prefetcher;
    this.#parts = parts;
  }

  /** For reads of the key's records, or of elements of its collection. The result throws Suspend if one is cold. */
  guardOf(key: string, collection?: LargeCollection): BeforeRead | undefined {
    return this.#prefetcher.isActive && !isWritingStep(this.request) ? this.#guardOf(key, collection) : undefined;
  }

  #guardOf(key: string, collection?: LargeCollection): BeforeRead | undefined {
    const { request } = this;
    if (!this.#prefetcher.isActive || request === null || !mayWait(request)) return undefined;
    return (recordKeys) => {
      if (!recordKeys.some((recordKey) => this.#prefetcher.isCold(recordKey))) return;
      const round = this.#rounds.get(request) ?? 0;
      if (round === ROUNDS_MAX || !isShort(request)) return;
      const read = (): Promise<unknown> => {
        this.#rounds.set(request, round + 1);
        const next = collection === undefined ? this.#keysOf(request) : elementsOf(request, key, collection);
        return this.#prefetcher.fetch([...recordKeys, ...next]) ?? Promise.resolve();
      };
      throw new Suspend({ kind: 'cold', read });
    };
  }

  /** For the steps of transactions, whose arguments do not show their keys. Throws Suspend if one is cold. */
  expect(names: readonly KeyName[]): void {
    if (names[0] !== undefined) this.#guardOf(names[0].key)?.(this.#recordKeysOf(names.slice(0, ARGUMENTS_MAX)));
  }

  /** The job waits behind an earlier request of its session. */
  readAhead(job: Job): void {
    const prefetcher = this.#prefetcher;
    if (prefetcher.isActive && prefetcher.inFlightCount < READS_MAX && isShort(job))
      void prefetcher.fetch(this.#keysOf(job));
  }

  #keysOf(request: Job | JobCall): readonly Uint8Array[] {
    const names = callsIn(request)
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

/** A woken request would lose its turn. */
function mayWait(request: Job | JobCall): boolean {
  return !('call' in request) || (request.waits === 0 && (request.isStep || request.origin !== 'node'));
}

/** Such a step waits only in `expect`, before it has changed the state of its participant. */
function isWritingStep(request: Job | JobCall | null): boolean {
  return request !== null && 'call' in request && request.isStep && request.mayWrite;
}

function callsIn(request: Job | JobCall): readonly JobCall[] {
  return 'call' in request ? callsOf(request) : [request];
}

function isShort(request: Job | JobCall): boolean {
  const calls = callsIn(request);
  return calls.length <= ARGUMENTS_MAX && calls.reduce((sum, { argv }) => sum + argv.length, 0) <= ARGUMENTS_MAX;
}

/** The store's filter answers for most arguments that name no element. */
function elementsOf(request: Job | JobCall, key: string, collection: LargeCollection): readonly Uint8Array[] {
  return callsIn(request)
    .flatMap(({ argv }) => argv.slice(2))
    .filter(({ length }) => length <= ELEMENT_NAME_BYTES_MAX)
    .map((name) => encodeElementKey(slotOfKey(key), collection.id, collection.storedName(latin1(name))));
}
