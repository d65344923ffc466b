/**
 * Finds records and files that belong to nothing any more. Clients notice such a leak only when a disk is full, and the
 * disks of a run grow with its stores (limited-space.ts).
 */
import { METADATA_GROUP } from '../../src/base/ids.ts';
import { bareId, slotOfId } from '../../src/base/subrecord-ids.ts';
import { carriedAnswersKey } from '../../src/partition/records/carried-answers.ts';
import { hasSlot } from '../../src/partition/records/slot-spans.ts';
import { pagesIdOf } from '../../src/partition/records/subrecords.ts';
import { timestampOfPiece } from '../../src/storage/data/change-pieces.ts';
import {
  decodeRecordKey,
  isHistoryStart,
  isWithin,
  METADATA_SLOT,
  recordKeyLength,
  slotOfRecord,
  versionOf,
} from '../../src/storage/data/keys.ts';
import {
  CHANGE_PIECE_RANGE,
  CHUNK_RANGE,
  GROUP_RANGE,
  groupOfKey,
  REPLACEMENT_RANGE,
} from '../../src/storage/data/metadata.ts';
import { isTombstone, openRecord, sealedTimestamp } from '../../src/storage/data/records.ts';
import { decodeKeyRecord } from '../../src/values/codec.ts';
import { idsOf, isStoredApart } from '../../src/values/stored-ids.ts';
import type { ClusterNode } from '../../src/cluster/node/cluster-node.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import { isSound } from './indexes.ts';
import type { World } from './world.ts';

/** Files that exist only while an operation is under way. */
const TEMPORARY_FILE = /\/(snapshots\/|quarantine\/|removal$)|\.tmp$/;

/** Describes the leftovers of all running nodes. Call it when no client writes. */
export function leftoversOf(world: World): readonly string[] {
  return world.machines.flatMap((machine) => {
    const cluster = world.running(machine)?.cluster;
    if (cluster === undefined) return [];
    const { history, data } = cluster.engine.durable;
    const keys = machine.device.keys();
    const records = keys.filter((key) => slotOfRecord(key) < METADATA_SLOT);
    return [
      ...machine.disk.paths().filter((path) => TEMPORARY_FILE.test(path)),
      ...withoutReplica(cluster, records),
      ...ofFormerGroups(cluster, machine, keys, world.ghost.groups),
      ...withoutOwner(machine, records),
      ...(history.heldFloor === 0 ? [...oldVersions(machine, records, data.keepsHistory), ...changeIndex(keys)] : []),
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

function ofFormerGroups(
  cluster: ClusterNode,
  { device }: SimMachine,
  keys: readonly Buffer[],
  groups: readonly number[],
): readonly string[] {
  const { raftLog, replicas } = cluster.engine.durable;
  const withRecords = keys
    .filter((key) => [GROUP_RANGE, REPLACEMENT_RANGE, CHUNK_RANGE].some((range) => isWithin(key, range)))
    .map(groupOfKey);
  const former = [...new Set([...withRecords, ...groups])].filter((group) => !replicas.has(group));
  return former.flatMap((group) => {
    if (withRecords.includes(group)) return [`the state of group ${group}`];
    if (device.read(carriedAnswersKey(group)) !== undefined) return [`the answers of group ${group}`];
    // The entries of one group keep all later segments on disk, and one unopened log keeps all others in memory.
    return raftLog.heldBytes(group) > 0 || raftLog.recovered.has(group) ? [`the log of group ${group}`] : [];
  });
}

/**
 * Versions that were replaced, and tombstones. The retention of a run is only a few seconds. Tombstones may stay
 * while history is off (storage/data/history.ts), and under a key that exists again.
 */
function oldVersions({ device }: SimMachine, records: readonly Buffer[], keepsHistory: boolean): readonly string[] {
  return records.flatMap((stored) => {
    const record = stored.subarray(0, recordKeyLength(stored));
    if (record.length === stored.length) return [];
    const version = versionOf(stored, record.length);
    const newest = device.read(record);
    const isCopy = newest !== undefined && (!isSound(record, newest) || sealedTimestamp(newest) === version);
    const isDeletion = !isHistoryStart(version) && isTombstone(device.read(stored));
    const isKept = isDeletion ? !keepsHistory || newest !== undefined : keepsHistory && isCopy;
    return isKept ? [] : [`an old version or mark, ${JSON.stringify(decodeRecordKey(stored))}`];
  });
}

function changeIndex(keys: readonly Buffer[]): readonly string[] {
  return keys
    .filter((key) => isWithin(key, CHANGE_PIECE_RANGE))
    .map((key) => `the piece ${timestampOfPiece(key)} of the change index`);
}

/** Elements and pages that no key has. Older versions are left out, because a hold may keep them. */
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
