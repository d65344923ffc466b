/** Lets fencing tokens and sequences skip the values that may have been given out after a backup. */
import { timestampFromMs } from '../base/hlc.ts';
import { type Slot, SLOT_COUNT, type Timestamp } from '../base/ids.ts';
import { decodeGeneration, type Generation } from '../cluster/ephemeral/generation.ts';
import { generationSpecs } from '../cluster/metadata/shared-text.ts';
import { CLOCK_AHEAD_MAX_MS } from '../partition/limits.ts';
import { decodeContent, type Entry, encodeContent } from '../partition/records/backup/entries.ts';
import { hasTokens, markOf, NO_TOKENS } from '../values/lock-marks.ts';
import { floorNameOfSlot } from '../values/locks/floors.ts';
import { Lock } from '../values/locks/lock.ts';
import { DATABASE_COUNT, descriptorOf, LOCK_NAMESPACE, type Value } from '../values/value.ts';
import type { Entries } from './chunks.ts';

/** Where cluster/metadata/shared-text.ts keeps the generation, which fits into one piece. */
const TEXT_NAMESPACE = 1;
const PIECE_KEY = `${generationSpecs.name}/0`;

/**
 * A number above all tokens of durable locks. `newest` is the greatest known timestamp of the old cluster.
 *
 * A grant either adds one to an earlier token, or takes its commit timestamp (commands/locks/lock-tokens.ts). Timestamps
 * rise by 4,096 in each millisecond, far faster than a lock can be granted, so no token is above the timestamp of the
 * present time. The margin for wrong clocks is the most by which partitions may differ during a backup.
 */
export function durableTokenFloor(nowMs: number, newest: Timestamp): number {
  return Math.max(timestampFromMs(nowMs), newest) + timestampFromMs(CLOCK_AHEAD_MAX_MS);
}

/**
 * `tokenFloor`: the next token of every name is above this, also if the entries do not know the name. No backup has the
 * counter of ephemeral locks, so by default it gets the same floor. That is above it unless it has been advanced before
 * and has outrun the clock since.
 */
export async function* advanced(
  entries: Entries,
  count: number,
  tokenFloor: number,
  ephemeralFloor = tokenFloor,
): Entries {
  const floors = new Set<Slot>();
  for await (const entry of entries) {
    if (entry.namespace === LOCK_NAMESPACE && entry.key === floorNameOfSlot(entry.slot)) floors.add(entry.slot);
    const content = entry.subkey === '' ? decodeContent(entry.body) : null;
    if (content?.kind !== 'whole' || (entry.namespace < DATABASE_COUNT && !hasTokens(content.lockMark))) {
      yield entry;
      continue;
    }
    // The owners of a key may have been replaced after the backup, so they lose their tokens.
    const lockMark = markOf(content.lockMark?.hasHint === true, NO_TOKENS);
    const value = advancedValue(content.value, count, tokenFloor);
    yield { ...entry, body: encodeContent({ ...content, value, lockMark }) };
  }
  const body = encodeContent({ kind: 'whole', database: LOCK_NAMESPACE, expiresAtMs: 0, value: new Lock(tokenFloor) });
  for (let slot = 0; slot < SLOT_COUNT; slot++) {
    if (!floors.has(slot)) yield { slot, namespace: LOCK_NAMESPACE, key: floorNameOfSlot(slot), subkey: '', body };
  }
  yield* generationEntries(ephemeralFloor);
}

function advancedValue(value: Value, count: number, tokenFloor: number): Value {
  return typeof value === 'string' ? value : (descriptorOf(value).advanced?.(value, count, tokenFloor) ?? value);
}

/** The record of an ephemeral class that is not in use, and whose first generation grants tokens above `floor`. */
function generationEntries(floor: number): readonly Entry[] {
  const generation: Generation = { ...decodeGeneration(''), tokensAfter: floor, tokensUpTo: floor };
  const entryOf = (key: string, value: string): Entry => {
    const body = encodeContent({ kind: 'whole', database: TEXT_NAMESPACE, expiresAtMs: 0, value });
    // The records of the metadata group follow the last slot.
    return { slot: SLOT_COUNT, namespace: TEXT_NAMESPACE, key, subkey: '', body };
  };
  // Revision 1, of one piece. A node reads the pieces as soon as it sees the revision, so that comes last.
  return [entryOf(PIECE_KEY, JSON.stringify(generation)), entryOf(generationSpecs.name, '1 1')];
}
