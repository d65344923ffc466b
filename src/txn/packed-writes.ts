/**
 * Large collections that a transaction has made are sent as one string (values/collections/packed.ts). Packing them
 * takes a few ms for thousands of elements, so it is done over several ticks of the event loop.
 */
import type { KeyWrite } from '../partition/records/transaction-messages.ts';
import { earlierOf } from '../values/collections/field-ttl.ts';
import { LargeCollection } from '../values/collections/large.ts';
import { pack, PackedCollection } from '../values/collections/packed.ts';
import { yieldTick } from './yield-tick.ts';
import type { Participants } from './participants.ts';

const ELEMENTS_PER_TICK = 4_000;

export async function packedWrites(
  writes: readonly KeyWrite[],
  participants: Pick<Participants, 'after'>,
): Promise<readonly KeyWrite[]> {
  const isLong = ({ object, elements }: KeyWrite): boolean =>
    elements === undefined &&
    object?.value instanceof LargeCollection &&
    object.value.isFullyLoaded &&
    object.value.count > ELEMENTS_PER_TICK;
  if (!writes.some(isLong)) return writes;
  const packed: KeyWrite[] = [];
  for (const write of writes) {
    const { object } = write;
    if (!isLong(write) || object === null) packed.push(write);
    else {
      const value = await packedOverTicks(object.value as LargeCollection, participants);
      packed.push({ ...write, object: { ...object, value } });
    }
  }
  return packed;
}

async function packedOverTicks(
  collection: LargeCollection,
  participants: Pick<Participants, 'after'>,
): Promise<PackedCollection> {
  const { type, state } = collection;
  let [body, count, nextEndMs] = ['', 0, 0];
  let elements: (readonly [string, string])[] = [];
  const add = (): void => {
    const part = pack(type, state, elements);
    body += part.body;
    count += part.count;
    nextEndMs = earlierOf(nextEndMs, part.nextFieldExpiryMs);
    elements = [];
  };
  for (const element of collection.entries()) {
    elements.push(element);
    if (elements.length < ELEMENTS_PER_TICK) continue;
    add();
    await yieldTick(participants);
  }
  add();
  return new PackedCollection(type, { state, count, body, nextFieldExpiryMs: nextEndMs });
}
