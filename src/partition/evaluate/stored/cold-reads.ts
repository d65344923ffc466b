/**
 * Suspends a request that would wait for the disk, until its records are prefetched (storage/data/prefetcher.ts).
 *
 * The evaluation then starts again. So that few rounds are needed, each miss also prefetches what the request will
 * probably read next: its other keys, the elements that its arguments name, and the keys of the rest of its pipeline.
 */
import { latin1Of } from '../../../base/latin1.ts';
import { slotOfKey } from '../../../base/slots.ts';
import type { Call } from '../../../commands/framework/call.ts';
import { keyIndicesIfValid, keyNamespace } from '../../../commands/framework/key-indices.ts';
import { encodeElementKey, encodeRecordKey } from '../../../storage/data/keys.ts';
import type { EvaluationHost } from '../evaluation-context.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { DATABASE_COUNT } from '../../../values/value.ts';
import type { BeforeRead } from '../../records/record-reader.ts';
import type { KeyName, KeyWrite } from '../../records/transaction-parts.ts';
import { Suspend } from '../evaluation-interrupts.ts';
import { callsOf, type Job } from '../job.ts';
import type { ChangedState } from '../key-changes.ts';
import type { Prefetcher } from '../../../storage/data/prefetcher.ts';
import type { Slot } from '../../../base/ids.ts';

/** Pipelines are read ahead only while fewer reads are in flight. */
const READS_MAX = 1_024;
/** The records of a request are prefetched in portions of this many, which the prefetcher can remember. */
export const PORTION_COUNT = 4_096;
/** A longer argument is probably a value. */
const ELEMENT_NAME_BYTES_MAX = 256;
/** A script that walks through cold keys would start again for each. After this many rounds, its reads block. */
const ROUNDS_MAX = 8;
/** The share of its remaining time that a job may prefetch. A transaction locks, prepares and commits by one deadline. */
const TIME_SHARE = 1 / 4;

type Request = Job | Call;
/** Null stands for a name that needs no read. It counts towards a portion, because it has taken time. */
type RecordKeys = Iterable<Uint8Array | null>;

interface ElementOwner {
  readonly slot: Slot;
  readonly collection: LargeCollection;
}

export class ColdReads {
  /** The request that is being evaluated; null if the evaluation cannot start again. */
  request: Request | null = null;
  readonly #rounds = new WeakMap<Request, number>();
  readonly #host: Pick<EvaluationHost, 'reader' | 'clock'>;
  readonly #prefetcher: Prefetcher;
  readonly #parts: Pick<ChangedState, 'residents' | 'namespaces'>;

  constructor(host: Pick<EvaluationHost, 'reader' | 'clock'>, parts: Pick<ChangedState, 'residents' | 'namespaces'>) {
    this.#host = host;
    this.#prefetcher = host.reader.prefetcher;
    this.#parts = parts;
  }

  /** The result throws Suspend if a record is cold. `owner` is given if the records are elements. */
  guard(owner?: ElementOwner): BeforeRead | undefined {
    const request = this.#suspendable();
    if (request === null || isWritingStep(request)) return undefined;
    return (recordKeys) => {
      if (!recordKeys.some(this.#isCold)) return;
      const next = owner === undefined ? this.#keysOf(request) : elementsOf(request, owner);
      throw this.#until((job) => this.#prefetch(job, recordKeys, next));
    };
  }

  /** For the steps of transactions, whose arguments do not show their keys. Throws Suspend if one may be cold. */
  expect(names: readonly (KeyName | KeyWrite)[]): void {
    if (this.#suspendable() === null) return;
    const unknown = this.#unknownRecords(names)
      .take(PORTION_COUNT + 1)
      .toArray();
    if (unknown.length > PORTION_COUNT || unknown.some(this.#isCold))
      throw this.#until((job) => this.#prefetch(job, this.#unknownRecords(names)));
  }

  /** As `expect`, for a step that may leave out all but the first `neededCount` names. Returns those worth reading. */
  expectSome(names: readonly KeyName[], neededCount: number): readonly KeyName[] {
    const chosen = this.#prefetcher.isActive ? names.slice(0, Math.max(neededCount, PORTION_COUNT)) : names;
    this.expect(chosen);
    return chosen;
  }

  /** Throws Suspend if the request can wait for this prefetch. */
  waitFor(prefetch: () => Promise<unknown>): void {
    const request = this.#suspendable();
    if (request !== null && !isWritingStep(request)) throw this.#until(prefetch);
  }

  /** From now on, the cold reads of the job block. */
  endRounds(job: Job): void {
    this.#rounds.set(job, ROUNDS_MAX);
  }

  /** The job waits behind an earlier request of its session. */
  readAhead(job: Job): void {
    const prefetcher = this.#prefetcher;
    if (!prefetcher.isActive || prefetcher.inFlightCount >= READS_MAX) return;
    const [first = []] = portionsOf([this.#keysOf(job)]);
    void prefetcher.fetch(first);
  }

  #suspendable(): Request | null {
    const { request } = this;
    if (!this.#prefetcher.isActive || request === null || !mayWait(request)) return null;
    return (this.#rounds.get(request) ?? 0) < ROUNDS_MAX ? request : null;
  }

  readonly #isCold = (recordKey: Uint8Array): boolean => this.#prefetcher.isCold(recordKey);

  #until(prefetch: (job: Job) => Promise<unknown>): Suspend {
    const read = (job: Job): Promise<unknown> => {
      this.#rounds.set(job, (this.#rounds.get(job) ?? 0) + 1);
      return prefetch(job);
    };
    return new Suspend({ kind: 'cold', read });
  }

  async #prefetch(job: Job, ...lists: readonly RecordKeys[]): Promise<void> {
    const { clock, reader } = this.#host;
    const endMs = clock.monotonicMs() + TIME_SHARE * (job.deadlineMs - clock.monotonicMs());
    let [portionCount, recordCount] = [0, 0];
    for (const portion of portionsOf(lists)) {
      if (portionCount++ > 0) {
        await reader.nextTick();
        if (clock.monotonicMs() >= endMs) return this.endRounds(job);
      }
      recordCount += portion.length;
      // The prefetcher may forget the first records, so the next evaluation must not ask for them again.
      if (recordCount > PORTION_COUNT) this.endRounds(job);
      await this.#prefetcher.fetch(portion);
    }
  }

  *#keysOf(request: Request): RecordKeys {
    for (const { command, argv, database } of callsIn(request)) {
      if (database >= DATABASE_COUNT) continue;
      const namespace = keyNamespace(command, this.#parts.namespaces.namespaceOf(database));
      for (const at of keyIndicesIfValid(command, argv)) {
        const name = { namespace, key: argv[at]?.toString('latin1') ?? '' };
        yield this.#isKnown(name) ? null : recordKeyOf(name);
      }
    }
  }

  /** The records of the keys, and of the elements that writes change, for which memory has no answer. */
  *#unknownRecords(names: readonly (KeyName | KeyWrite)[]): Generator<Uint8Array, undefined> {
    for (const name of names) {
      if (!this.#isKnown(name)) yield recordKeyOf(name);
      if (!('elements' in name)) continue;
      const collection = this.#parts.residents.peek(name.namespace, name.key)?.value ?? name.object?.value;
      if (!(collection instanceof LargeCollection)) continue;
      const owner = { slot: slotOfKey(name.key), collection };
      for (const element of name.elements.keys())
        if (collection.find(element) === null) yield elementKeyOf(owner, element);
    }
  }

  /** True if memory has the answer. */
  #isKnown({ namespace, key }: KeyName): boolean {
    const { residents } = this.#parts;
    return residents.isFullyLoaded(namespace) || residents.peek(namespace, key) !== undefined;
  }
}

function recordKeyOf({ namespace, key }: KeyName): Uint8Array {
  return encodeRecordKey(slotOfKey(key), namespace, key);
}

function elementKeyOf({ slot, collection }: ElementOwner, name: string): Uint8Array {
  return encodeElementKey(slot, collection.id, collection.storedName(name));
}

function* portionsOf(lists: readonly RecordKeys[]): Iterable<readonly Uint8Array[]> {
  const portion: Uint8Array[] = [];
  let count = 0;
  for (const list of lists) {
    for (const recordKey of list) {
      if (recordKey !== null) portion.push(recordKey);
      if (++count % PORTION_COUNT === 0) yield portion.splice(0);
    }
  }
  yield portion;
}

/** A woken request would lose its turn. */
function mayWait(request: Request): boolean {
  return !('call' in request) || (request.waits === 0 && (request.isStep || request.origin !== 'node'));
}

/** Such a step waits only in `expect`, before it has changed the state of its participant. */
function isWritingStep(request: Request): boolean {
  return 'call' in request && request.isStep && request.mayWrite;
}

function callsIn(request: Request): readonly Call[] {
  return 'call' in request ? callsOf(request) : [request];
}

/** The store's filter answers for most arguments that name no element. */
function* elementsOf(request: Request, owner: ElementOwner): RecordKeys {
  for (const { argv } of callsIn(request)) {
    for (const name of argv.slice(2)) {
      yield name.length <= ELEMENT_NAME_BYTES_MAX ? elementKeyOf(owner, latin1Of(name)) : null;
    }
  }
}
