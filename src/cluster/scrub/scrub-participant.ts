/**
 * A replica's role in the scrub (scrub.ts): it hashes a range of its own data as of the index that the leader names,
 * and sends the result. The leader's own replica does the same. Each replica also checks the point reads of the range,
 * usually later (deferred-reads.ts).
 *
 * A replica hashes one range at a time: a later request cancels an earlier one, which then gets no answer. Hashing that
 * cannot begin or end within HASHING_MAX_MS is given up. Other work of the node runs between two short reads.
 *
 * Records whose seal does not match are not compared: the replica knows that it is damaged, and is rebuilt as if a
 * client had read the record. A sole replica only reports the damage, because stopping its node would help nobody.
 *
 * A verdict is accepted only from the leader of the current term, for the comparison that this replica answered last,
 * and if its data was not replaced since.
 */
import { messageOf } from '../../base/errors.ts';
import type { Pacer } from '../../base/pacer.ts';
import { compareBytes } from '../../base/bytes.ts';
import { crc32 } from '../../base/checksum.ts';
import type { GroupId, LogIndex, NodeId, Term } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Random, TimerHandle, Timers } from '../../base/platform.ts';
import { isDamage } from '../../partition/damage.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { type DataAtIndex, whenAppliedExactly } from '../../partition/replica/scrub-point.ts';
import { emptyTailAfter } from '../../storage/data/scrub.ts';
import type { RecordRange, ScrubbedRange } from '../../storage/data/types.ts';
import { DeferredReads } from './deferred-reads.ts';
import type { ScrubFinding, ScrubRequest, ScrubVerdict } from './scrub-codec.ts';

/** Longest time that a replica waits for the index and hashes, in ms. */
export const HASHING_MAX_MS = 10_000;
/** The size of a comparison at a `scrub-rate` of 4 MB or more. An operator waits for it, so nothing is deferred. */
export const FAST_COMPARISON_BYTES = 1024 * 1024;
/** A range may grow before its point reads are checked. What exceeds this factor is left to the next round. */
const GROWTH_MAX = 4;

/** What only the leader asks of its own replica. */
export interface OwnOptions {
  readonly olderBytesMax?: number;
  readonly wantsTail?: boolean;
}

/** What only the leader learns from its own replica. */
export interface OwnDetails extends Pick<ScrubbedRange, 'readBytes' | 'readCount' | 'isCut'> {
  /** If it was wanted and the hash ends in a collection: the range after that collection's last entry. */
  readonly tail: RecordRange | null;
}

const NO_DETAILS: OwnDetails = { readBytes: 0, readCount: 0, isCut: false, tail: null };

type Told = (found: ScrubFinding['found'], details: OwnDetails) => void;

export interface ScrubParticipantHost {
  readonly timers: Timers;
  readonly random: Random;
  readonly pace: Pick<Pacer, 'beginStep'>;
  /** False while `scrub-rate` is 0. */
  readonly isEnabled: () => boolean;
  readonly log: Logger;
  readonly replicaOf: (group: GroupId) => Replica | undefined;
}

interface Hashing {
  readonly wanted: ScrubRequest;
  readonly options: OwnOptions;
  isOver: boolean;
  timer: TimerHandle | null;
}

interface Answered {
  readonly term: Term;
  /** Of the comparison. */
  readonly id: number;
  /** Value of the applier's `resumeCount` at that time. */
  readonly resumeCount: number;
}

export class ScrubParticipant {
  readonly #host: ScrubParticipantHost;
  readonly #hashings = new Map<GroupId, Hashing>();
  readonly #answered = new Map<GroupId, Answered>();
  /** Reads of the store that have not ended, including cancelled ones. */
  readonly #reading = new Set<Promise<void>>();
  readonly #deferred: DeferredReads;
  #isClosed = false;

  constructor(host: ScrubParticipantHost) {
    this.#host = host;
    this.#deferred = new DeferredReads(host);
  }

  /**
   * Calls `tell` once with the result, and not within this call if there is a hash; never if a later request has
   * cancelled this one.
   */
  hash(wanted: ScrubRequest, tell: Told, options: OwnOptions = {}): void {
    const { group } = wanted;
    const replica = this.#host.replicaOf(group);
    this.#end(group);
    if (this.#isClosed || replica === undefined || !isWithin(wanted, replica.range)) {
      tell('missed', NO_DETAILS);
      return;
    }
    const hashing: Hashing = { wanted, options, isOver: false, timer: null };
    this.#hashings.set(group, hashing);
    const finish: Told = (found, details) => {
      if (hashing.isOver) return;
      this.#end(group);
      const { resumeCount } = replica.applier;
      this.#answered.set(group, { term: wanted.term, id: wanted.id, resumeCount });
      tell(found, details);
    };
    hashing.timer = this.#host.timers.after(HASHING_MAX_MS, () => {
      hashing.timer = null;
      finish('missed', NO_DETAILS);
    });
    whenAppliedExactly(replica, wanted.index, (data) => {
      if (data === null || hashing.isOver) {
        data?.snapshot.release();
        finish('missed', NO_DETAILS);
        return;
      }
      const reading = this.#read(replica, hashing, { data, finish }).finally(() => {
        data.snapshot.release();
        this.#reading.delete(reading);
      });
      this.#reading.add(reading);
    });
  }

  async #read(
    replica: Replica,
    hashing: Hashing,
    { data, finish }: { readonly data: DataAtIndex; readonly finish: Told },
  ): Promise<void> {
    const { wanted, options } = hashing;
    const isStopped = (): boolean => hashing.isOver || this.#isClosed;
    let scrubbed: ScrubbedRange;
    let tail: RecordRange | null = null;
    try {
      const limits = { ...options, bytesMax: wanted.bytesMax, isStopped };
      scrubbed = await replica.data.scrubRange(data.snapshot, wanted, limits);
      if (options.wantsTail === true && !isStopped()) tail = await emptyTailAfter(replica.data, scrubbed.end);
    } catch (error) {
      if (isStopped()) return;
      this.#failed(replica, wanted.index, error);
      finish(isDamage(error) ? 'damaged' : 'missed', NO_DETAILS);
      return;
    }
    if (isStopped()) return;
    if (scrubbed.damage === null) await this.#checkPointReads(wanted, scrubbed, isStopped);
    else this.#failed(replica, wanted.index, scrubbed.damage);
    const isKnown = replica.isQuarantined;
    finish(isKnown ? 'damaged' : hashOf(scrubbed, data.state), { ...scrubbed, tail });
  }

  async #checkPointReads(
    wanted: ScrubRequest,
    { end, readBytes, isCut }: ScrubbedRange,
    isOver: () => boolean,
  ): Promise<void> {
    const { group, start, index } = wanted;
    if (readBytes === 0 || isCut) return;
    // Copy the keys, so that a waiting check does not keep their buffers alive.
    const range = { start: Uint8Array.from(start), end: Uint8Array.from(end) };
    const check = async (isCancelled: () => boolean): Promise<void> => {
      const replica = this.#host.replicaOf(group);
      if (replica === undefined) return;
      const isStopped = (): boolean =>
        isCancelled() ||
        this.#host.replicaOf(group) !== replica ||
        replica.isQuarantined ||
        !isWithin(range, replica.range);
      try {
        if (!isStopped()) await replica.data.checkPointReads(range, { bytesMax: GROWTH_MAX * readBytes, isStopped });
      } catch (error) {
        if (!isStopped()) this.#failed(replica, index, error);
      }
    };
    const run = (): Promise<void> => check(() => this.#isClosed || !this.#host.isEnabled());
    const isDeferred =
      wanted.bytesMax < FAST_COMPARISON_BYTES && this.#deferred.add({ keyBytes: start.length + end.length, run });
    if (!isDeferred) await check(isOver);
  }

  #failed(replica: Replica, index: LogIndex, error: unknown): void {
    if (!isDamage(error)) {
      this.#host.log.error('the scrub could not read a range', { group: replica.group, error });
      return;
    }
    if (!replica.isSoleMember) {
      replica.reader.fail(error);
      return;
    }
    this.#host.log.error(
      'a record is damaged, and no other replica has it: restore it from a backup, or write it anew',
      {
        group: replica.group,
        index,
        reason: messageOf(error),
      },
    );
  }

  /** A leader has found that this replica differs from most. */
  condemned(from: NodeId, verdict: ScrubVerdict): void {
    const { group, term, id } = verdict;
    const replica = this.#host.replicaOf(group);
    const answered = this.#answered.get(group);
    if (replica === undefined || answered === undefined || replica.isSoleMember) return;
    if (replica.core.role === 'leader' || replica.leader !== from || replica.term !== term) return;
    if (answered.term !== term || answered.id !== id) return;
    if (answered.resumeCount !== replica.applier.resumeCount) return;
    replica.replacement.quarantine(reasonOf(verdict));
  }

  #end(group: GroupId): void {
    const hashing = this.#hashings.get(group);
    if (hashing === undefined) return;
    this.#hashings.delete(group);
    hashing.isOver = true;
    hashing.timer?.cancel();
    this.#host.replicaOf(group)?.applier.endStop();
  }

  /** Resolves when no read is left: the store may be closed then. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const group of this.#hashings.keys()) this.#end(group);
    await Promise.allSettled([...this.#reading, this.#deferred.close()]);
  }
}

/** The reason that appears in the log and in the quarantine file. */
export function reasonOf({ index, start, end }: { readonly index: LogIndex } & RecordRange): string {
  return `its data differs from that of most replicas, as of entry ${index}, ${shownRange({ start, end })}`;
}

/** Keys as hexadecimal digits, truncated. */
export function shownRange({ start, end }: RecordRange): string {
  const shown = (key: Uint8Array): string => Buffer.from(key.subarray(0, 64)).toString('hex');
  return `between the keys ${shown(start)} and ${shown(end)}`;
}

function isWithin({ start, end }: RecordRange, range: RecordRange): boolean {
  return compareBytes(start, range.start) >= 0 && compareBytes(end, range.end) <= 0;
}

function hashOf({ hash, count, end }: ScrubbedRange, state: Uint8Array): ScrubFinding['found'] {
  return { hash, count, stateFormat: state[0] ?? 0, stateChecksum: crc32(state), end };
}
