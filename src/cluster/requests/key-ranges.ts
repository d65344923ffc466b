/**
 * KAHUNA.RANGE: a page of keys in byte order, from all partitions as of one timestamp.
 *
 * 1. Each leader *pins* its state, so that it can be read at any later timestamp (partition/leader/range-reads.ts), and
 *    answers with its clock. The greatest answer is the revision of the page, so the page has all acknowledged writes.
 *    With ASOF, the history takes the place of this step.
 * 2. Each leader promises to commit nothing more up to the revision, so a watch from there has no gap. It waits for the
 *    transactions that still may, and answers with its first keys.
 * 3. The answers are merged up to the first name beyond which some partition has not looked. Partitions are asked for
 *    more until the page is full.
 *
 * The page starts again if a leader has lost its pin, or if the answers do not cover each slot exactly once. So
 * failovers, splits and merges need no handling of their own.
 */
import { type GroupId, SLOT_COUNT } from '../../base/ids.ts';
import { compareIn, type KeyRange, rangeAfter, successorOf } from '../../base/key-range.ts';
import { sleep } from '../../base/pause.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import { allWhenSettled } from '../../base/when-settled.ts';
import { partSpec, pinSpec, unpinSpec } from '../../partition/evaluate/partition-wide/range-specs.ts';
import {
  bytesOfEntry,
  PART_ANSWER,
  PART_NAMES_MAX,
  type PartRequest,
  RANGE_VALUE_BYTES_MAX,
  type RangeEntry,
  type RangePart,
} from '../../partition/records/key-ranges/range-codec.ts';
import { fail, genericError, tryAgain } from '../../resp/errors.ts';
import { startTimer } from '../../storage/data/timed-read.ts';
import { withTopologyRetry } from '../../txn/topology-retry.ts';
import { VALUE_TYPES } from '../../values/value.ts';
import type { RangePage, RangeRequest } from '../api.ts';
import type { LiveTopology } from '../topology.ts';
import type { GroupCalls } from './group-calls.ts';

/** A page ends with the entry that reaches this size. */
const PAGE_BYTES_MAX = 4 * 1024 * 1024;
/** The time between two attempts, in ms. */
const AGAIN_MS = 20;
const DISTURBED = tryAgain('a partition could not keep the snapshot of the range');
const VALUE_TOO_LONG = genericError(
  `a value in the range has more than ${RANGE_VALUE_BYTES_MAX} bytes; list the keys without VALUES`,
);

interface KeyRangesHost {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly commandTimeoutMs: () => number;
  readonly topology: Pick<LiveTopology, 'groups' | 'groupOf'>;
  readonly calls: Pick<GroupCalls, 'call' | 'step'>;
  /** No other process of the cluster has the same. */
  readonly processName: string;
}

type Snapshot = RangeRequest & Pick<PartRequest, 'pin'>;

export class KeyRanges {
  readonly #host: KeyRangesHost;
  #pinCount = 0;

  constructor(host: KeyRangesHost) {
    this.#host = host;
  }

  /** Rejects with ReplyError. */
  read(request: RangeRequest): Promise<RangePage> {
    const { clock, commandTimeoutMs, topology } = this.#host;
    const deadlineMs = clock.monotonicMs() + commandTimeoutMs();
    const read = (groups: readonly GroupId[]): Promise<RangePage> =>
      request.at === 0 ? this.#readPresent(groups, request) : this.#readPage(groups, { ...request, pin: null });
    return withTopologyRetry(topology, read, {
      alsoAfter: DISTURBED,
      beforeRetry: () => (clock.monotonicMs() < deadlineMs ? sleep(this.#host, AGAIN_MS) : fail(DISTURBED)),
    });
  }

  async #readPresent(groups: readonly GroupId[], request: RangeRequest): Promise<RangePage> {
    const { calls, processName } = this.#host;
    const pin = `${processName}.${this.#pinCount++}`;
    try {
      const clocks = await allWhenSettled(groups.map((group) => calls.step(group, pinSpec, pin, s.timestamp)));
      return await this.#readPage(groups, { ...request, pin, at: Math.max(...clocks) });
    } finally {
      // If this fails, the pin expires.
      for (const group of groups) void calls.call(group, unpinSpec, [s.encode(unpinSpec.request, pin)]);
    }
  }

  async #readPage(groups: readonly GroupId[], snapshot: Snapshot): Promise<RangePage> {
    const { clock, commandTimeoutMs } = this.#host;
    const { at: revision, range, countMax } = snapshot;
    // A page that is not full ends once it is late.
    const isLate = startTimer({ clock, commandTimeoutMs: commandTimeoutMs() });
    const bytesMax = Math.ceil(PAGE_BYTES_MAX / groups.length);
    const entries: RangeEntry[] = [];
    let parts: readonly RangePart[] = [];
    for (let namesMax = countMax, bytes = 0; ; namesMax *= 2) {
      namesMax = Math.min(namesMax, PART_NAMES_MAX);
      parts = await this.#refill(groups, parts, { ...snapshot, namesMax, bytesMax });
      const { merged, last, left } = merge(range, parts);
      for (const found of merged) {
        const before = entries.at(-1);
        const isFull = entries.length === countMax || bytes >= PAGE_BYTES_MAX;
        const lacksValue = snapshot.withValues && found.type === VALUE_TYPES.string && found.value === null;
        if (before !== undefined && (isFull || (lacksValue && isLate())))
          return { revision, entries, last: before.key };
        const entry = lacksValue ? await this.#readLong(snapshot, found.key) : found;
        entries.push(entry);
        bytes += bytesOfEntry(entry);
      }
      if (last === null || isLate()) return { revision, entries, last };
      parts = left;
    }
  }

  /** Asks the partitions whose entries are used up. */
  async #refill(
    groups: readonly GroupId[],
    parts: readonly RangePart[],
    request: PartRequest,
  ): Promise<readonly RangePart[]> {
    const filled = await allWhenSettled(
      groups.map(async (group, i) => {
        const part = parts[i];
        if (part === undefined) return this.#ask(group, request);
        if (part.last === null || part.entries.length > 0) return part;
        return this.#ask(group, { ...request, range: rangeAfter(request.range, part.last) });
      }),
    );
    let next = 0;
    for (const { slots } of filled.toSorted((a, b) => a.slots.first - b.slots.first))
      next = slots.first === next ? slots.last + 1 : fail(DISTURBED);
    return next === SLOT_COUNT ? filled : fail(DISTURBED);
  }

  /** Long values are read one at a time, and only if they are on the page. */
  async #readLong(snapshot: Snapshot, key: string): Promise<RangeEntry> {
    const range = { start: key, end: successorOf(key), isReverse: false };
    const request = { ...snapshot, range, namesMax: 1, bytesMax: RANGE_VALUE_BYTES_MAX };
    const entry = (await this.#ask(this.#host.topology.groupOf(key), request)).entries[0] ?? fail(DISTURBED);
    return entry.value === null ? fail(VALUE_TOO_LONG) : entry;
  }

  async #ask(group: GroupId, request: PartRequest): Promise<RangePart> {
    return (await this.#host.calls.step(group, partSpec, request, PART_ANSWER)) ?? fail(DISTURBED);
  }
}

/** The entries up to `last`, to which all partitions have looked, and the parts without them. */
function merge(
  range: KeyRange,
  parts: readonly RangePart[],
): { readonly merged: readonly RangeEntry[]; readonly last: string | null; readonly left: readonly RangePart[] } {
  const last = parts.flatMap((part) => part.last ?? []).sort((a, b) => compareIn(range, a, b))[0] ?? null;
  const isMerged = ({ key }: RangeEntry): boolean => last === null || compareIn(range, key, last) <= 0;
  return {
    merged: parts.flatMap(({ entries }) => entries.filter(isMerged)).sort((a, b) => compareIn(range, a.key, b.key)),
    last,
    left: parts.map((part) => ({ ...part, entries: part.entries.filter((entry) => !isMerged(entry)) })),
  };
}
