/**
 * The leader's part of KAHUNA.RANGE (cluster/requests/key-ranges.ts has the protocol).
 *
 * Problem. All partitions must be read as of one timestamp, which is known only after all have been asked. Keys change
 * meanwhile, and the store may keep no history. Writers must not wait for the reader, nor the reader for a pause.
 *
 * Idea. A *pin* keeps a short history in memory: a snapshot of the store, and the log entries after it (job-scans.ts).
 * A record as of a later timestamp is its last change up to then in those entries, or else the one in the snapshot.
 *
 * Invariants:
 * - A pin is read only at timestamps above all that were assigned before it began, so its snapshot is never too new.
 * - While there is a pin, each version of a key gets a record of its own in the log (evaluator.ts).
 * - A pin may end at any time. Its reader is told so, and starts again.
 */
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import { latin1Of } from '../../base/latin1.ts';
import { slotOfKey } from '../../base/slots.ts';
import { fail, tryAgain } from '../../resp/errors.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import { decodeRecordKey, isKeyRecord, namespaceOfRecord } from '../../storage/data/keys.ts';
import { MvccIterator } from '../../storage/data/mvcc-iterator.ts';
import { readAt } from '../../storage/data/past-records.ts';
import { openRecord } from '../../storage/data/records.ts';
import { TimedRead } from '../../storage/data/timed-read.ts';
import type { DataSnapshot, RecordSource } from '../../storage/data/types.ts';
import { HistoryGone } from '../../storage/data/versions.ts';
import type { Namespace } from '../../values/value.ts';
import type { EvaluationView } from '../evaluate/evaluation-view.ts';
import type { HistoryReads } from '../evaluate/past/history-reads.ts';
import type { ReadResults } from '../evaluate/read-results.ts';
import { decodeEntry } from '../records/entry-format.ts';
import type { FirstNames } from '../records/key-ranges/first-names.ts';
import type { PartRequest, RangePart } from '../records/key-ranges/range-codec.ts';
import { type OldVersions, PartReader, type RangeSource } from '../records/key-ranges/range-part.ts';
import { CHANGES_PER_KEY, changesWorthReading } from '../records/past/past-changes.ts';
import { answerOf } from '../records/past/past-source.ts';
import type { JobScans } from './job-scans.ts';
import type { LeaderHost } from './leader-host.ts';
import type { LeaderTime } from './leader-time.ts';

const PINS_MAX = 4_096;
const TOO_MANY_PINS = tryAgain(`a partition serves at most ${PINS_MAX} calls of KAHUNA.RANGE at once`);
/** Applied log entries that pins may keep in memory. */
const PINNED_BYTES_MAX = 64 * 1024 * 1024;
/** A slow read of the history is late (timed-read.ts). It outlives its client, so retries would pile them up. */
const LATE_READS_MAX = 16;
const TOO_MANY_LATE = tryAgain(`a partition serves at most ${LATE_READS_MAX} slow calls of KAHUNA.RANGE at once`);

interface Pin {
  readonly from: Timestamp;
  /** It has all entries up to `index`. */
  readonly snapshot: DataSnapshot;
  readonly index: LogIndex;
  /** Monotonic ms. It ends then if its node has not ended it. */
  readonly untilMs: number;
  /** See `lastChanges`. A pin is read at one timestamp only. */
  logged?: ReadonlyMap<string, Uint8Array | null>;
}

interface ChangedNames {
  readonly after: Timestamp;
  readonly namespace: Namespace;
  readonly names: FirstNames;
}

interface RangeReadsParts {
  readonly view: EvaluationView;
  readonly time: LeaderTime;
  readonly scans: JobScans;
  readonly past: Pick<HistoryReads, 'reached'>;
  readonly results: ReadResults;
  /** See Expiries.mustHaveCaughtUp. */
  readonly awaitExpiries: () => void;
}

export class RangeReads {
  readonly #host: LeaderHost;
  readonly #parts: RangeReadsParts;
  /** By id, oldest first. */
  readonly #pins = new Map<string, Pin>();
  readonly #lateReads = new Set<TimedRead>();

  constructor(host: LeaderHost, parts: RangeReadsParts) {
    this.#host = host;
    this.#parts = parts;
  }

  get hasPins(): boolean {
    return this.#pins.size !== 0;
  }

  /** Returns the first timestamp at which the pin can be read. Throws Suspend and ReplyError. */
  pin(id: string): Timestamp {
    const { data, appliedIndex: index, clock, commandTimeoutMs } = this.#host;
    const present = this.#pins.get(id);
    if (present !== undefined) return present.from;
    this.#parts.awaitExpiries();
    if (this.#pins.size >= PINS_MAX) fail(TOO_MANY_PINS);
    // A watch must be able to begin here, even if the history began by a faster clock.
    const from = Math.max(this.#parts.view.timestamp, data.keepsHistory ? data.historyFloor : 0);
    const untilMs = clock.monotonicMs() + commandTimeoutMs;
    this.#pins.set(id, { from, snapshot: data.snapshot(), index, untilMs });
    this.#parts.time.wakeAt(untilMs);
    return from;
  }

  unpin(id: string): void {
    this.#release(id);
    this.trim();
  }

  /** Ends the pins that are too old or keep too much, and forgets the entries that nobody needs. */
  trim(): void {
    const { appliedIndex, clock } = this.#host;
    const { scans, time } = this.#parts;
    for (const [id, { index, untilMs }] of this.#pins) {
      const bytes = scans.appliedAfter(index).reduce((sum, entry) => sum + entry.length, 0);
      if (bytes <= PINNED_BYTES_MAX && clock.monotonicMs() < untilMs) {
        time.wakeAt(untilMs);
        scans.forgetUpTo(index);
        return;
      }
      this.#release(id);
    }
    scans.forgetUpTo(appliedIndex);
  }

  clear(): void {
    for (const id of this.#pins.keys()) this.#release(id);
  }

  #release(id: string): void {
    this.#pins.get(id)?.snapshot.release();
    this.#pins.delete(id);
  }

  /** Null if the pin has ended. Throws Suspend and ReplyError. */
  part(request: PartRequest): RangePart | null {
    const { view, past, results } = this.#parts;
    const { at, pin } = request;
    if (pin !== null && this.#host.order?.isActive !== true) view.clock.mustNotLagBehind(at);
    if (view.clock.promise(at, pin === null)) view.reads.observeEvaluated();
    // A participant that is prepared from now on commits after the timestamp.
    view.participants.passPreparedUpTo(at);
    return results.result<RangePart | null>('range', async (isOver): Promise<RangePart | ErrorReply | null> => {
      await past.reached(Math.min(view.reads.settledIndex(at), view.reads.evaluatedIndex));
      return answerOf(pin === null ? this.#readHistory(request, isOver) : this.#readPinned(pin, request, isOver));
    });
  }

  async #readPinned(id: string, request: PartRequest, isOver: () => boolean): Promise<RangePart | null> {
    const { scans } = this.#parts;
    const { at } = request;
    const pin = this.#pins.get(id);
    if (pin === undefined || at < pin.from) return null;
    const pinned = (): Pin => {
      if (this.#pins.get(id) !== pin) throw new HistoryGone(at, at);
      return pin;
    };
    const stored: RecordSource = { historyFloor: 0, iterate: (range) => pinned().snapshot.iterate(range) };
    try {
      const old: OldVersions = {
        read: async (recordKey) => {
          pin.logged ??= lastChanges(scans.appliedAfter(pinned().index), at);
          const change = pin.logged.get(latin1Of(recordKey));
          const sealed = change === undefined ? await pinned().snapshot.get(recordKey) : change;
          return sealed === undefined || sealed === null ? undefined : openRecord(recordKey, sealed);
        },
        addChanged: (namespace, names) => {
          for (const changed of scans.loggedAfter(pinned().index))
            for (const name of changed) if (name.namespace === namespace) names.add(name.key);
          return Promise.resolve(true);
        },
        walk: (query) => new MvccIterator(stored, query),
      };
      return await this.#read(request, { snapshot: pin.snapshot, isOver }, old);
    } catch (error) {
      if (error instanceof HistoryGone) return null;
      throw error;
    }
  }

  async #readHistory(request: PartRequest, isUnwanted: () => boolean): Promise<RangePart> {
    const { at } = request;
    const timed = new TimedRead(this.#host);
    const isOver = (): boolean => {
      if (timed.isLate()) this.#admitLate(timed);
      return isUnwanted();
    };
    const snapshot = this.#host.data.snapshot();
    try {
      if (at < snapshot.historyFloor) throw new HistoryGone(at, snapshot.historyFloor);
      const old: OldVersions = {
        read: (recordKey) => readAt(snapshot, recordKey, at),
        addChanged: (namespace, names) => this.#addChanged({ after: at, namespace, names }, timed, isOver),
        walk: (query) => new MvccIterator(timed.source(snapshot), { ...query, at }),
      };
      return await this.#read(request, { snapshot, isOver }, old);
    } finally {
      this.#lateReads.delete(timed);
      snapshot.release();
    }
  }

  #admitLate(read: TimedRead): void {
    if (this.#lateReads.size >= LATE_READS_MAX && !this.#lateReads.has(read)) fail(TOO_MANY_LATE);
    this.#lateReads.add(read);
  }

  #read(request: PartRequest, given: Pick<RangeSource, 'snapshot' | 'isOver'>, old: OldVersions): Promise<RangePart> {
    const { data, reader, appliedState: state, slots } = this.#host;
    const source = { ...given, state, slots: { ...slots }, slotOf: slotOfKey, cache: this.#parts.view.residents };
    return new PartReader({ ...source, indexes: data.indexes, reader, old, host: this.#host }, request).read();
  }

  /** False if the change index does not cover the interval, or if a walk of the partition costs less. */
  #addChanged({ after, namespace, names }: ChangedNames, timed: TimedRead, isOver: () => boolean): Promise<boolean> {
    const { data, slots, appliedState } = this.#host;
    let changesLeft = changesWorthReading(appliedState.keyCounts[namespace] ?? 0);
    return data.changeIndex.read({
      after,
      upTo: this.#parts.view.clock.last,
      slots,
      visit: (key) => {
        changesLeft--;
        if (namespaceOfRecord(key) === namespace && isKeyRecord(key)) names.add(decodeRecordKey(key).key);
      },
      isStopped: () => {
        timed.noteStep();
        // `visit` does not see the changes of other partitions, so each read of the index also counts as one key.
        changesLeft -= CHANGES_PER_KEY;
        // The key count omits deleted keys, which a walk also visits. So a walk replaces only a search that is late.
        return isOver() || (changesLeft < 0 && timed.isLate());
      },
    });
  }
}

/** By record key: the sealed record after its last change up to `at`, or null if that was a deletion. */
function lastChanges(entries: readonly Uint8Array[], at: Timestamp): ReadonlyMap<string, Uint8Array | null> {
  const changes = new Map<string, Uint8Array | null>();
  for (const entry of entries) {
    for (const { key, sealed, timestamp } of decodeEntry(entry).records)
      if (timestamp <= at) changes.set(latin1Of(key), sealed);
  }
  return changes;
}
