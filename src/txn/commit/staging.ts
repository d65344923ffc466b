/**
 * Stages a large collection that a transaction writes to a key: its elements are sent page by page before the commit
 * (partition/evaluate/steps/staged-values.ts). If there are several such collections, only the longest is staged. Its
 * partition becomes the anchor.
 */
import { sleep } from '../../base/pause.ts';
import { headOf } from '../../partition/evaluate/overlay/heads.ts';
import { STAGE_STATES, stageSpec } from '../../partition/evaluate/steps/staged-values.ts';
import { STAGED_ELEMENTS_MAX, STAGED_VALUES_BYTES_MAX } from '../../partition/limits.ts';
import { pageAt } from '../../partition/records/element-pages.ts';
import type { KeyWrite } from '../../partition/records/transaction-parts.ts';
import { fail } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { pack, type PackedCollection } from '../../values/collections/packed.ts';
import type { TransactionHost } from '../host.ts';
import { CONFLICT } from '../step-replies.ts';
import type { Attempt } from './attempt.ts';

/** A collection with more elements, or more bytes, is sent before the commit. */
const COMMITTED_ELEMENTS_MAX = 4_000;
const COMMITTED_BYTES_MAX = 1024 * 1024;
/** Interval at which the leader is asked whether everything is written, in ms. */
const ASK_MS = 20;
/**
 * The coordinator gives up after this time in ms, plus the time that the value takes at this rate. A distant leader
 * writes 256 KB for each round trip (STAGED_WRITES_UNCOMMITTED), so the rate allows round trips of 250 ms.
 */
const GRACE_MS = 120_000;
const WRITTEN_BYTES_PER_MS = 1_000;

interface LongWrite {
  readonly write: KeyWrite;
  readonly collection: LargeCollection;
}

/** The writes as they are committed. Throws CONFLICT if the staged value was lost. `goesOn` is called on progress. */
export async function withStagedValue(
  writes: readonly KeyWrite[],
  { host, attempt, goesOn }: { host: TransactionHost; attempt: Attempt; goesOn: () => void },
): Promise<readonly KeyWrite[]> {
  const long = longest(writes);
  if (long === null || long.collection.bytes > STAGED_VALUES_BYTES_MAX) return writes;
  const { write, collection } = long;
  const group = host.partitions.groupOf(write.key);
  const { id, mark } = attempt;
  const { clock } = host;
  const ask = async (position: number, elements: PackedCollection | null): Promise<number | ErrorReply> => {
    const isLast = elements !== null && position + elements.count === collection.count;
    const request = { id, name: write, position, elements, isLast };
    const deadlineMs = clock.monotonicMs() + host.commandTimeoutMs;
    const reply = await host.leaders.step(group, stageSpec, request, { deadlineMs, mark });
    goesOn();
    return reply instanceof ErrorReply ? reply : Number(reply);
  };
  attempt.participant(group).isLocked = true;
  let position = 0;
  while (position < collection.count) {
    const elements = pack(collection.type, collection.state, pageAt(collection, position, STAGED_ELEMENTS_MAX));
    const state = await ask(position, elements);
    // A node of an earlier version receives the collection with the commit instead.
    if (state instanceof ErrorReply && position === 0) return writes;
    if (state !== STAGE_STATES.open) fail(CONFLICT);
    position += elements.count;
  }
  // An element's record is about as large as the element in memory.
  const untilMs = clock.monotonicMs() + GRACE_MS + collection.fullyLoadedBytes / WRITTEN_BYTES_PER_MS;
  while (clock.monotonicMs() < untilMs) {
    const state = await ask(position, null);
    if (state === STAGE_STATES.written) return writes.map((one) => (one === write ? staged(write) : one));
    if (state !== STAGE_STATES.open) fail(CONFLICT);
    await sleep(host, ASK_MS);
  }
  return fail(CONFLICT);
}

function longest(writes: readonly KeyWrite[]): LongWrite | null {
  let found: LongWrite | null = null;
  for (const write of writes) {
    const collection = write.object?.value;
    if (write.elements !== undefined || !(collection instanceof LargeCollection) || !collection.isFullyLoaded) continue;
    const isLong = collection.count > COMMITTED_ELEMENTS_MAX || collection.bytes > COMMITTED_BYTES_MAX;
    if (isLong && (found === null || collection.bytes > found.collection.bytes)) found = { write, collection };
  }
  return found;
}

function staged(write: KeyWrite): KeyWrite {
  const { object } = write;
  if (!(object?.value instanceof LargeCollection)) return write;
  return { ...write, object: { ...object, value: headOf(object.value) }, isStaged: true };
}
