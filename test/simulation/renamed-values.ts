/**
 * Checks that the elements or pages of each key are in the key's partition. Clients would notice the opposite only much
 * later, because both halves of a split share one store until a replica moves.
 */
import { slotOfId } from '../../src/base/subrecord-ids.ts';
import { flushesOf } from '../../src/partition/records/partition-state.ts';
import { hasSlot } from '../../src/partition/records/slot-spans.ts';
import { subrecordsIdOf } from '../../src/partition/records/subrecords.ts';
import { decodeRecordKey, slotOfRecord } from '../../src/storage/data/keys.ts';
import { openRecord } from '../../src/storage/data/records.ts';
import { decodeKeyRecord, hasIdSlots } from '../../src/values/codec.ts';
import { DATABASE_COUNT } from '../../src/values/value.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import { isSound } from './indexes.ts';
import type { World } from './world.ts';

/** Call it when no client writes. */
export function checkRenamedValues(world: World): void {
  for (const machine of world.machines) checkNode(world, machine);
}

function checkNode(world: World, machine: SimMachine): void {
  const replicas = world.running(machine)?.cluster.engine.durable.replicas.values() ?? [];
  const keys = machine.device.keys();
  for (const { group, slots, applier, core, isQuarantined } of replicas) {
    if (group === 0 || isQuarantined || applier.index !== core.lastIndex) continue;
    for (const stored of keys.filter((key) => hasSlot(slots, slotOfRecord(key)) && !world.strays.has(key))) {
      const { slot, namespace, key, kind, version } = decodeRecordKey(stored);
      const sealed = kind === 'key' && version === undefined ? machine.device.read(stored) : undefined;
      if (sealed === undefined || namespace >= DATABASE_COUNT || !isSound(stored, sealed)) continue;
      const { timestamp, payload } = openRecord(stored, sealed);
      const { from, timestamps } = flushesOf(applier.state, namespace);
      if (!hasIdSlots(payload) || timestamp <= Math.max(from, ...timestamps)) continue;
      const other = slotOfId(subrecordsIdOf(decodeKeyRecord(payload)), slot);
      if (!hasSlot(slots, other))
        world.violation('replicas', `${machine.name}: ${key} has records in slot ${other}, outside its partition`);
    }
  }
}
