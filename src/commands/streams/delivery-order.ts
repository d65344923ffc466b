/**
 * The pending entries of a consumer group in the order of their last deliveries, for `XREADGROUP … CLAIM`. Entries that
 * XNACK has released come first.
 *
 * First deliveries happen in the order of the ids, in which pending entries are stored anyway. So only an entry that is
 * claimed, repeated or released gets a *place*: a second element, named after its time and a serial number. The order
 * is the merge of the two sequences, and reading and acknowledging write nothing for it.
 *
 * Invariants:
 * - The times of the entries without a place rise with their ids. Entries that were claimed before cluster version 4
 *   may violate this. CLAIM then finds those behind them late, by at most its minimum idle time.
 * - Each pending entry up to the consumer group's `skippedId` has a place, or has been deleted from the stream.
 */
import { mustExist } from '../../base/assert.ts';
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { ID_BYTES, ID_MAX, nextStreamId, type StreamId } from '../../values/streams/stream-id.ts';
import type { ConsumerGroup, Membership, Pending } from './consumer-group.ts';
import { withPrefix } from './stream.ts';

/** Entries beyond those that have just got a place, by which `skipPlaced` may catch up. */
const CATCH_UP = 8;

/** The result of a search for idle entries. */
interface Idle {
  /** The longest idle first. */
  readonly entries: readonly Pending[];
  /** When the next one after them was delivered; Infinity if there is none, or if enough were found. */
  readonly nextDeliveredAtMs: number;
  /** What later searches need not look at again: see `forgetDeleted`. */
  readonly skippedId: StreamId;
  readonly deleted: readonly Pending[];
}

interface Placed {
  readonly entry: Pending;
  /** Entries up to this id had their first delivery before it got its place. */
  readonly afterId: StreamId;
}

/** Finds up to `count` entries that were delivered at `untilMs` or earlier, and are still in the stream. */
export function* findIdle(membership: Membership, untilMs: number, count: number): InSteps<Idle> {
  const { stream, group } = membership;
  const entries: Pending[] = [];
  const deleted: Pending[] = [];
  let { skippedId } = group;
  const byId = unskipped(membership);
  const byPlace = placedOf(membership);
  let first = byId.next().value;
  let placed = byPlace.next().value;
  for (let looked = 1; entries.length < count; looked++) {
    if (looked % ELEMENTS_PER_STEP === 0) yield;
    if (first !== undefined && (first.place !== undefined || stream.entry(first.id) === undefined)) {
      skippedId = first.id;
      first = byId.next().value;
    } else if (placed !== undefined && stream.entry(placed.entry.id) === undefined) {
      deleted.push(placed.entry);
      placed = byPlace.next().value;
    } else {
      const next = placed === undefined || (first !== undefined && isBefore(first, placed)) ? first : placed.entry;
      if (next === undefined) break;
      if (next.deliveredAtMs > untilMs) return { entries, nextDeliveredAtMs: next.deliveredAtMs, skippedId, deleted };
      entries.push(next);
      if (next === first) {
        // The caller claims it, which gives it a place.
        skippedId = first.id;
        first = byId.next().value;
      } else placed = byPlace.next().value;
    }
  }
  return { entries, nextDeliveredAtMs: Number.POSITIVE_INFINITY, skippedId, deleted };
}

function isBefore({ id, deliveredAtMs }: Pending, { entry, afterId }: Placed): boolean {
  if (entry.consumer === null) return false;
  return deliveredAtMs === entry.deliveredAtMs ? id <= afterId : deliveredAtMs < entry.deliveredAtMs;
}

/** The pending entries that may lack a place. Those that trimming has left behind can never be claimed. */
function* unskipped({ stream, group }: Membership): Generator<Pending, undefined> {
  const from = nextStreamId(group.skippedId);
  if (from === undefined || from > group.highestId) return undefined;
  const firstId = stream.firstId ?? ID_MAX;
  yield* group.walkPending({ from: from > firstId ? from : firstId, to: group.highestId });
  return undefined;
}

function* placedOf({ stream, group }: Membership): Generator<Placed, undefined> {
  if (group.placeCount === 0) return undefined;
  for (const [, payload] of stream.walk(withPrefix(group.placePrefix))) {
    const id = payload.slice(0, ID_BYTES);
    const entry = { id, ...mustExist(group.pending(id), 'an entry with a place is pending') };
    yield { entry, afterId: payload.slice(ID_BYTES) };
  }
  return undefined;
}

/** Deleted entries stay pending, as in Redis, but leave the order. The caller must claim all that were found. */
export function* forgetDeleted(group: ConsumerGroup, { skippedId, deleted }: Idle): InSteps<void> {
  for (const [i, entry] of deleted.entries()) {
    group.dropPlace(entry);
    if (i % ELEMENTS_PER_STEP === ELEMENTS_PER_STEP - 1) yield;
  }
  if (skippedId === group.skippedId) return;
  group.skippedId = skippedId;
  group.save();
}

/**
 * Saves the consumer group after `count` entries have got places, so that searches need not pass over them one by one.
 */
export function skipPlaced(group: ConsumerGroup, count: number): void {
  if (count === 0 || group.placeCount === 0) return;
  let left = count + CATCH_UP;
  for (const { id, place } of group.walkPending({
    from: nextStreamId(group.skippedId) ?? ID_MAX,
    to: group.highestId,
  })) {
    if (place === undefined) break;
    group.skippedId = id;
    if (--left === 0) break;
  }
  group.save();
}
