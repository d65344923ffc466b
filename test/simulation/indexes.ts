/** Checks on every node that the secondary indexes have the entries of all records of its replicas. */
import { INDEXES } from '../../src/partition/records/index-table.ts';
import { type IndexEntry, NO_ENTRY } from '../../src/storage/data/indexes/types.ts';
import { recordKeyLength, slotOfRecord } from '../../src/storage/data/keys.ts';
import { openRecord } from '../../src/storage/data/records.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import type { World } from './world.ts';

/** Small, so that even a short run sorts and merges entries. */
export const INDEX_JOURNAL_BYTES = 2_048;
const ALL = { start: Buffer.of(0), end: Buffer.of(0xff), visitsMax: Number.POSITIVE_INFINITY };

function textOf({ position, key }: Omit<IndexEntry, 'timestamp'>): string {
  return `${position} ${Buffer.from(key).toString('hex')}`;
}

/** Call it when no client writes. */
export function checkIndexes(world: World): void {
  for (const machine of world.machines) machine.boot?.enter(() => checkNode(world, machine));
}

function checkNode(world: World, machine: SimMachine): void {
  const storage = world.running(machine)?.cluster.engine.durable;
  if (storage === undefined) return;
  const keys = machine.device.keys();
  for (const { slots, applier, core, isQuarantined } of storage.replicas.values()) {
    if (isQuarantined || applier.index !== core.lastIndex) continue;
    const own = keys.filter((key) => slotOfRecord(key) >= slots.first && slotOfRecord(key) <= slots.last);
    for (const index of INDEXES) {
      const page = storage.data.indexes.read(index, { ...ALL, slots });
      if (page === null) continue;
      world.mark('indexes checked');
      const found = new Set(page.entries.map(textOf));
      for (const key of own) {
        const sealed = recordKeyLength(key) === key.length ? machine.device.read(key) : undefined;
        const position = sealed === undefined || world.strays.has(key) ? NO_ENTRY : index.positionOf(key, sealed);
        if (sealed === undefined || position === NO_ENTRY || found.has(textOf({ position, key }))) continue;
        if (isSound(key, sealed))
          world.violation('indexes', `${machine.name}: index ${index.id} lacks ${textOf({ position, key })}`);
      }
    }
  }
}

export function isSound(key: Uint8Array, sealed: Uint8Array): boolean {
  try {
    openRecord(key, sealed);
    return true;
  } catch {
    return false;
  }
}
