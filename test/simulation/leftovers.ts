/**
 * Finds records and files that belong to nothing any more. Clients notice such a leak only when a disk is full, and the
 * disks of a run grow with its stores (limited-space.ts).
 */
import { METADATA_GROUP } from '../../src/base/ids.ts';
import { bareId, slotOfId } from '../../src/base/subrecord-ids.ts';
import { hasSlot } from '../../src/partition/records/slot-spans.ts';
import { pagesIdOf } from '../../src/partition/records/subrecords.ts';
import { decodeRecordKey, isWithin, METADATA_SLOT, slotOfRecord } from '../../src/storage/data/keys.ts';
import { CHUNK_RANGE, GROUP_RANGE, groupOfKey, REPLACEMENT_RANGE } from '../../src/storage/data/metadata.ts';
import { openRecord } from '../../src/storage/data/records.ts';
import { decodeKeyRecord } from '../../src/values/codec.ts';
import { idsOf, isStoredApart } from '../../src/values/stored-ids.ts';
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
  const spans = [...cluster.engine.durable.replicas.values()].flatMap(({ group, slots }) =>
    group === METADATA_GROUP ? [] : slots,
  );
  const slots = [...new Set(records.map(slotOfRecord))];
  return slots.filter((slot) => !spans.some((span) => hasSlot(span, slot))).map((slot) => `records in slot ${slot}`);
}

function ofFormerGroups(cluster: ClusterNode, keys: readonly Buffer[]): readonly string[] {
  return keys.flatMap((key) => {
    const group = groupOf(key);
    const isLeftOver = group !== undefined && !cluster.engine.durable.replicas.has(group);
    return isLeftOver ? [`the record ${key.toString('hex')} of group ${group}`] : [];
  });
}

/** Undefined unless the record is one that a node keeps about a group. */
function groupOf(key: Buffer): number | undefined {
  if ([GROUP_RANGE, REPLACEMENT_RANGE, CHUNK_RANGE].some((range) => isWithin(key, range))) return groupOfKey(key);
  const group = slotOfRecord(key) === METADATA_SLOT ? /^answers:(\d+)$/.exec(decodeRecordKey(key).key)?.[1] : undefined;
  return group === undefined ? undefined : Number(group);
}

/** Elements and pages that no key has. Older versions are left out, because they may be retained. */
function withoutOwner({ device }: SimMachine, records: readonly Buffer[]): readonly string[] {
  const owned = new Set<string>();
  const found = new Set<string>();
  for (const stored of records) {
    const { slot, namespace, key, kind, version, page } = decodeRecordKey(stored);
    if (version !== undefined) continue;
    if (kind !== 'key') {
      found.add(kind === 'page' ? pageName(namespace, key, page) : elementsName(slot, key));
      continue;
    }
    const sealed = device.read(stored);
    // A damaged record could own anything.
    if (!isSound(stored, sealed)) return [];
    const decoded = decodeKeyRecord(openRecord(stored, sealed).payload);
    for (const id of isStoredApart(decoded.value) ? idsOf(decoded.value) : [pagesIdOf(decoded)]) {
      if (id !== '') owned.add(elementsName(slotOfId(id, slot), bareId(id)));
      else for (let i = 0; i < decoded.pageCount; i++) owned.add(pageName(namespace, key, decoded.firstPage + i));
    }
  }
  return [...found].filter((name) => !owned.has(name));
}

function pageName(namespace: number, key: string, page: number): string {
  return `page ${page} of the key ${key} in namespace ${namespace}`;
}

function elementsName(slot: number, id: string): string {
  return `elements in slot ${slot} under the id ${Buffer.from(id, 'latin1').toString('hex')}`;
}
