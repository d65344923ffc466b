/**
 * Finds records and files that belong to nothing any more. Clients notice such a leak only when a disk is full, and the
 * disks of a run grow with its stores (limited-space.ts).
 */
import { bareId } from '../../src/base/subrecord-ids.ts';
import { hasSlot } from '../../src/partition/records/slot-spans.ts';
import { pagesIdOf } from '../../src/partition/records/subrecords.ts';
import { decodeRecordKey, isElement, isWithin, METADATA_SLOT, slotOfRecord } from '../../src/storage/data/keys.ts';
import { CHUNK_RANGE, GROUP_RANGE, groupOfKey, REPLACEMENT_RANGE } from '../../src/storage/data/metadata.ts';
import { openRecord } from '../../src/storage/data/records.ts';
import { decodeKeyRecord } from '../../src/values/codec.ts';
import { idsOf, isStoredApart } from '../../src/values/stored-ids.ts';
import { DATABASE_COUNT } from '../../src/values/value.ts';
import type { ClusterNode } from '../../src/cluster/node/cluster-node.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import { isSound } from './indexes.ts';
import type { World } from './world.ts';

/** Files that exist only while an operation is under way. */
const TEMPORARY_FILE = /\/(snapshots\/|quarantine\/|removal$)/;

/** Describes the leftovers of all running nodes. Call it when no client writes. */
export function leftoversOf(world: World): readonly string[] {
  return world.machines.flatMap((machine) => {
    const cluster = world.running(machine)?.cluster;
    if (cluster === undefined) return [];
    const keys = machine.device.keys();
    const records = keys.filter((key) => slotOfRecord(key) < METADATA_SLOT);
    return [
      ...machine.disk.paths().filter((path) => TEMPORARY_FILE.test(path)),
      ...withoutReplica(cluster, records),
      ...ofFormerGroups(cluster, keys),
      ...withoutOwner(machine, records),
    ].map((what) => `${machine.name}: ${what}`);
  });
}

function withoutReplica(cluster: ClusterNode, records: readonly Buffer[]): readonly string[] {
  const spans = [...cluster.engine.durable.replicas.values()].flatMap(({ group, slots }) => (group === 0 ? [] : slots));
  const slots = [...new Set(records.map(slotOfRecord))];
  return slots.filter((slot) => !spans.some((span) => hasSlot(span, slot))).map((slot) => `records in slot ${slot}`);
}

function ofFormerGroups(cluster: ClusterNode, keys: readonly Buffer[]): readonly string[] {
  return keys.flatMap((key) => {
    const group = groupOf(key);
    const isLeft = group !== undefined && !cluster.engine.durable.replicas.has(group);
    return isLeft ? [`the record ${key.toString('hex')} of group ${group}`] : [];
  });
}

/** Undefined unless the record is one that a node keeps about a group. */
function groupOf(key: Buffer): number | undefined {
  if ([GROUP_RANGE, REPLACEMENT_RANGE, CHUNK_RANGE].some((range) => isWithin(key, range))) return groupOfKey(key);
  const group = slotOfRecord(key) === METADATA_SLOT ? /^answers:(\d+)$/.exec(decodeRecordKey(key).key)?.[1] : undefined;
  return group === undefined ? undefined : Number(group);
}

/** Elements and pages under an id that no key has. Older versions are left out, because they may be retained. */
function withoutOwner({ device }: SimMachine, records: readonly Buffer[]): readonly string[] {
  const ids = new Set(records.filter(isElement).flatMap(nameIfNewest));
  for (const stored of ids.size === 0 ? [] : records) {
    const { namespace, kind, version } = decodeRecordKey(stored);
    const sealed = kind === 'key' && version === undefined ? device.read(stored) : undefined;
    if (sealed === undefined || namespace >= DATABASE_COUNT || !isSound(stored, sealed)) continue;
    const decoded = decodeKeyRecord(openRecord(stored, sealed).payload);
    for (const id of isStoredApart(decoded.value) ? idsOf(decoded.value) : [pagesIdOf(decoded)]) ids.delete(bareId(id));
  }
  return [...ids].map((id) => `elements under the id ${Buffer.from(id, 'latin1').toString('hex')}`);
}

function nameIfNewest(stored: Buffer): readonly string[] {
  const { key, version } = decodeRecordKey(stored);
  return version === undefined ? [key] : [];
}
