/**
 * What a stream remembers for idempotent XADD: for each producer, a *record* of the entry that each of its latest
 * idempotent ids has added. They are elements of the stream, so a call reads and writes only a few of them:
 *
 *   PRODUCER producer                       the positions of its oldest record and of its next one
 *   RECORD   length, producer, idempotent id   the id of the entry
 *   POSITION length, producer, position     the partition time of the record, and its idempotent id
 *   DUE      time, producer                 nothing
 *
 * A producer has at most `recordsMax` records, and loses the oldest first. A record expires after `durationSeconds`.
 * Each XADD deletes some of the expired ones, and until then they count as absent.
 *
 * Invariant: each producer has one DUE element, whose time is not after that of its oldest record. It is renewed only
 * when it is due, so that a busy producer does not move it with each entry.
 */
import { mustExist } from '../../base/assert.ts';
import { ENTRIES_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { NAMES_END } from '../../values/collections/name-ranges.ts';
import { varint } from '../../values/collections/packed.ts';
import { addInt64 } from '../../values/integer.ts';
import type { DumpedProducer } from '../../values/rdb/stream-form.ts';
import { ID_BYTES, msOf, type StreamId, streamId } from '../../values/streams/stream-id.ts';
import type { IdempotenceState } from '../../values/streams/stream-state.ts';
import { eachInSteps } from '../framework/steps.ts';
import { type Stream, UNUSED_IDEMPOTENCE, withPrefix } from './stream.ts';

const PRODUCER = '\0\x02';
const RECORD = '\0\x03';
const POSITION = '\0\x04';
const DUE = '\0\x05';

export const DURATION_SECONDS_MAX = 86_400;
export const RECORDS_MAX = 10_000;
/** Expired records and producers that one XADD deletes. It adds at most one of each. */
const SWEPT_MAX = 16;
/** The time in an id may be anything. Records of later ids count as made at this time, and so never expire. */
const TIME_MAX_MS = 2 ** 52;

interface Producer {
  readonly name: string;
  readonly prefix: string;
  first: number;
  next: number;
}

export interface IdempotentKey {
  readonly producer: string;
  readonly idempotentId: string;
}

/** The partition time that corresponds to the time in an id. */
export function timeOfId(id: StreamId, wallAheadMs: number): number {
  return Math.max(0, Math.min(Number(msOf(id)) - wallAheadMs, TIME_MAX_MS));
}

/** After a change, the stream must be saved. */
export class Producers {
  readonly #stream: Stream;
  readonly #nowMs: number;

  constructor(stream: Stream, nowMs: number) {
    this.#stream = stream;
    this.#nowMs = nowMs;
  }

  get state(): IdempotenceState {
    return this.#stream.idempotence ?? UNUSED_IDEMPOTENCE;
  }

  change(fields: Partial<IdempotenceState>): void {
    this.#stream.idempotence = { ...this.state, ...fields };
  }

  get isDue(): boolean {
    return this.state.dueMs !== 0 && this.state.dueMs <= this.#nowMs;
  }

  hasExpired(atMs: number): boolean {
    return this.#expiryOf(atMs) <= this.#nowMs;
  }

  #expiryOf(atMs: number): number {
    return atMs + 1_000 * this.state.durationSeconds;
  }

  /** The entry that was added with this key; undefined if there is no such record, or if it has expired. */
  *find({ producer: name, idempotentId }: IdempotentKey): InSteps<StreamId | undefined> {
    const producer = this.#producer(name);
    if (producer === undefined) return undefined;
    while (this.isDue && this.#dropExpired(producer, ENTRIES_PER_STEP) === ENTRIES_PER_STEP) yield;
    return this.#stream.element(RECORD + producer.prefix + idempotentId);
  }

  countDuplicate(): void {
    this.change({ duplicateCount: addInt64(this.state.duplicateCount, 1) ?? this.state.duplicateCount });
  }

  /** Adds a record for a key that has none. */
  add({ producer: name, idempotentId }: IdempotentKey, id: StreamId, atMs: number): void {
    const producer = this.#producer(name) ?? this.#addProducer(name, atMs);
    if (producer.next - producer.first >= this.state.recordsMax) this.#dropOldest(producer);
    this.#stream.putElement(RECORD + producer.prefix + idempotentId, id);
    this.#stream.putElement(positionName(producer, producer.next++), `${atMs} ${idempotentId}`);
    this.#saveProducer(producer);
    const { recordCount, addedCount } = this.state;
    this.change({ recordCount: recordCount + 1, addedCount: addInt64(addedCount, 1) ?? addedCount });
  }

  /** Deletes some of what has expired. */
  sweep(): void {
    for (let left = SWEPT_MAX; left > 0 && this.isDue; left--) {
      const due = this.#firstDue();
      this.change({ dueMs: due === undefined ? 0 : this.#expiryOf(dueTimeOf(due)) });
      if (due === undefined || !this.hasExpired(dueTimeOf(due))) return;
      const producer = this.#producerAt(due);
      left -= this.#dropExpired(producer, left);
      this.#stream.dropElement(due);
      if (producer.first < producer.next) {
        this.#stream.putElement(dueName(this.#recordAt(producer, producer.first).atMs, producer.name), '');
      } else {
        this.#stream.dropElement(PRODUCER + producer.name);
        this.change({ producerCount: this.state.producerCount - 1 });
      }
    }
  }

  /** Deletes all producers and records. */
  *clear(): InSteps<void> {
    const all = this.#stream.range({ from: PRODUCER, to: DUE + NAMES_END, count: Number.POSITIVE_INFINITY });
    const names = Array.from({ length: all.count }, (_, at) => all.nameAt(at));
    yield* eachInSteps(names.length, (i) => this.#stream.dropElement(names[i] ?? ''));
    this.change({ producerCount: 0, recordCount: 0, dueMs: 0 });
  }

  /** The numbers of producers and records that have not expired. */
  *count(): InSteps<Pick<IdempotenceState, 'producerCount' | 'recordCount'>> {
    let { producerCount, recordCount } = this.state;
    if (!this.isDue) return { producerCount, recordCount };
    for (const [due] of this.#stream.walk(withPrefix(DUE))) {
      if (!this.hasExpired(dueTimeOf(due))) break;
      const producer = this.#producerAt(due);
      const live = yield* this.#firstLive(producer);
      recordCount -= live - producer.first;
      if (live === producer.next) producerCount--;
    }
    return { producerCount, recordCount };
  }

  /** All that has not expired. */
  *list(): InSteps<readonly DumpedProducer[]> {
    const producers: DumpedProducer[] = [];
    if (this.state.producerCount === 0) return producers;
    this.#stream.countIn({ from: PRODUCER, to: DUE, count: Number.POSITIVE_INFINITY });
    for (const [element] of this.#stream.walk(withPrefix(PRODUCER))) {
      const producer = mustExist(this.#producer(element.slice(PRODUCER.length)), 'the producer was listed');
      const first = yield* this.#firstLive(producer);
      const records: DumpedProducer['records'][number][] = [];
      yield* eachInSteps(producer.next - first, (i) => {
        const { idempotentId } = this.#recordAt(producer, first + i);
        const id = mustExist(this.#stream.element(RECORD + producer.prefix + idempotentId), 'a position has a record');
        records.push({ idempotentId, id });
      });
      if (records.length > 0) producers.push({ name: producer.name, records });
    }
    return producers;
  }

  *#firstLive(producer: Producer): InSteps<number> {
    let position = producer.first;
    for (; this.#isExpiredAt(producer, position); position++) if (position % ENTRIES_PER_STEP === 0) yield;
    return position;
  }

  #isExpiredAt(producer: Producer, position: number): boolean {
    return position < producer.next && this.hasExpired(this.#recordAt(producer, position).atMs);
  }

  /** Returns how many records it has deleted. */
  #dropExpired(producer: Producer, countMax: number): number {
    let count = 0;
    for (; count < countMax && this.#isExpiredAt(producer, producer.first); count++) this.#dropOldest(producer);
    if (count > 0) this.#saveProducer(producer);
    return count;
  }

  #dropOldest(producer: Producer): void {
    this.#stream.dropElement(RECORD + producer.prefix + this.#recordAt(producer, producer.first).idempotentId);
    this.#stream.dropElement(positionName(producer, producer.first++));
    this.change({ recordCount: this.state.recordCount - 1 });
  }

  #recordAt(producer: Producer, position: number): { readonly atMs: number; readonly idempotentId: string } {
    const payload = mustExist(this.#stream.element(positionName(producer, position)), 'positions have no gaps');
    const space = payload.indexOf(' ');
    return { atMs: Number(payload.slice(0, space)), idempotentId: payload.slice(space + 1) };
  }

  #producer(name: string): Producer | undefined {
    const payload = this.state.producerCount === 0 ? undefined : this.#stream.element(PRODUCER + name);
    if (payload === undefined) return undefined;
    const [first, next] = payload.split(' ');
    return { name, prefix: varint(name.length) + name, first: Number(first), next: Number(next) };
  }

  #producerAt(due: string): Producer {
    return mustExist(this.#producer(due.slice(DUE.length + ID_BYTES)), 'a producer that is due exists');
  }

  #addProducer(name: string, atMs: number): Producer {
    const { producerCount, dueMs } = this.state;
    this.#stream.putElement(dueName(atMs, name), '');
    this.change({ producerCount: producerCount + 1, dueMs: Math.min(this.#expiryOf(atMs), dueMs || Infinity) });
    return { name, prefix: varint(name.length) + name, first: 0, next: 0 };
  }

  #saveProducer({ name, first, next }: Producer): void {
    this.#stream.putElement(PRODUCER + name, `${first} ${next}`);
  }

  #firstDue(): string | undefined {
    // The elements after the first are loaded with it, because they are needed next.
    const first = this.#stream.range({ ...withPrefix(DUE), count: SWEPT_MAX });
    return first.count === 0 ? undefined : first.nameAt(0);
  }
}

/** Like the times below, positions are written as ids, which sort by their numbers. */
function positionName({ prefix }: Producer, position: number): string {
  return POSITION + prefix + streamId(position, 0);
}

function dueName(atMs: number, producer: string): string {
  return DUE + streamId(atMs, 0) + producer;
}

function dueTimeOf(name: string): number {
  return Number(msOf(name.slice(DUE.length)));
}
