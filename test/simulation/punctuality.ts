/**
 * The rule: a leader deletes a key or a field within 100 ms of its expiry, whether or not it is in memory. Time does not
 * count while the leader cannot delete. The check reads the records themselves, so it does not rely on the index.
 */
import { slotOfKey } from '../../src/base/slots.ts';
import { bareId } from '../../src/base/subrecord-ids.ts';
import { isLockKey, lockKeysOf } from '../../src/commands/locks/lock-keys.ts';
import type { LeaderState } from '../../src/partition/leader/leader-state.ts';
import { type ScannedRecord, scannedRecord } from '../../src/partition/records/scanned-record.ts';
import { elementPayload } from '../../src/partition/records/subrecords.ts';
import { decodeRecordKey, encodeElementKey, encodeRecordKey, isWithin } from '../../src/storage/data/keys.ts';
import { openRecord } from '../../src/storage/data/records.ts';
import { decodeKeyRecord } from '../../src/values/codec.ts';
import { hasFieldExpired } from '../../src/values/collections/field-ttl.ts';
import { LargeCollection } from '../../src/values/collections/large.ts';
import { DATABASE_COUNT } from '../../src/values/value.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import type { World } from './world.ts';

export const EXPIRING_UNLOADED = 'keys and fields that were to expire outside of memory';
const LATE_MS_MAX = 100;
/** A leader notices within this time that its node has built the index. */
const INDEX_NOTICED_MS = 1_000;
/** The pause between two checks of a leader grows with the records of its node, because each check reads them all. */
const PAUSE_MS = 100;
const PAUSE_PER_RECORD_MS = 1;

interface Watched {
  /** Simulated ms since which the leader has been able to delete. */
  ableSinceMs: number;
  nextCheckMs: number;
}

export class Punctuality {
  readonly #world: World;
  readonly #leaders = new WeakMap<LeaderState, Watched>();

  constructor(world: World) {
    this.#world = world;
  }

  /** It uses no timer, because an event more would change the run of every seed. */
  afterStep(machine: SimMachine): void {
    const world = this.#world;
    const { workloads } = world.profile;
    if (!workloads.includes('expiry') && !workloads.includes('fieldExpiry')) return;
    const { nowMs } = world.scheduler;
    for (const { leadership } of world.running(machine)?.cluster.engine.durable.replicas.values() ?? []) {
      const leader = leadership.leaderState;
      if (leader === null) continue;
      const watched = this.#leaders.get(leader) ?? { ableSinceMs: nowMs, nextCheckMs: nowMs };
      this.#leaders.set(leader, watched);
      watched.ableSinceMs = Math.max(watched.ableSinceMs, canDelete(leader) ? machine.boot.resumedMs : nowMs);
      if (!leader.expiries.isIndexed) watched.ableSinceMs = nowMs + INDEX_NOTICED_MS;
      if (nowMs - watched.ableSinceMs <= LATE_MS_MAX || nowMs < watched.nextCheckMs) continue;
      const keys = machine.device.keys();
      watched.nextCheckMs = nowMs + PAUSE_MS + keys.length * PAUSE_PER_RECORD_MS;
      if (!world.hasDamage) this.#check(machine, leader, keys);
    }
  }

  #check(machine: SimMachine, leader: LeaderState, keys: readonly Uint8Array[]): void {
    const { host, view } = leader;
    const untilMs = host.time.estimateMs - LATE_MS_MAX;
    const checkDue = (name: string, dueAtMs: number): void => {
      if (!hasFieldExpired(dueAtMs, untilMs)) return;
      const lateMs = Math.round(untilMs + LATE_MS_MAX - dueAtMs);
      this.#world.violation(
        'punctuality',
        `${machine.name}, group ${host.group}: ${name} is there ${lateMs} ms after its expiry`,
      );
    };
    for (let namespace = 0; namespace < DATABASE_COUNT; namespace++) {
      for (const resident of view.residents.keysOf(namespace)) {
        const { key, dueAtMs, scheduledAtMs } = resident;
        // A lock whose renewal may be waiting is looked at again shortly.
        const isSoon = dueAtMs !== 0 && scheduledAtMs <= host.time.estimateMs + LATE_MS_MAX;
        const mayBePostponed = isSoon && isLockKey(lockKeysOf(view.encodingLimits), key, resident);
        checkDue(`key ${key} in memory`, mayBePostponed ? Math.max(dueAtMs, scheduledAtMs) : dueAtMs);
      }
    }
    for (const key of keys) {
      if (!isWithin(key, host.range) || decodeRecordKey(key).version !== undefined) continue;
      const record = scannedRecord({ key, ...openRecord(key, machine.device.read(key) as Uint8Array) });
      if (record.dueAtMs === 0 || !isLiveOutsideOfMemory(machine, leader, record)) continue;
      this.#world.mark(EXPIRING_UNLOADED);
      checkDue(`the record of ${JSON.stringify(record.key)}`, record.dueAtMs);
    }
  }
}

function canDelete({ host, isOpen, locks }: LeaderState): boolean {
  return host.isActive && !host.pressure.isBackedUp && !isOpen && locks.participantCount === 0;
}

function isLiveOutsideOfMemory({ device }: SimMachine, { view }: LeaderState, record: ScannedRecord): boolean {
  const { slot, namespace, key, kind, element } = decodeRecordKey(record.recordKey);
  if (kind === 'key')
    return view.residents.get(namespace, key) === undefined && record.timestamp > view.namespaces.flushedAt(namespace);
  const read = (recordKey: Uint8Array) => {
    const sealed = device.read(recordKey);
    return sealed === undefined ? undefined : openRecord(recordKey, sealed);
  };
  const ownerRecord = read(encodeElementKey(slot, key, ''));
  if (ownerRecord === undefined) return false;
  const owner = elementPayload(ownerRecord.payload);
  const resident = view.residents.get(owner.charCodeAt(0), owner.slice(1));
  const stored = read(encodeRecordKey(slotOfKey(owner.slice(1)), owner.charCodeAt(0), owner.slice(1)));
  const isStored = stored !== undefined && stored.timestamp > view.namespaces.flushedAt(owner.charCodeAt(0));
  const hash = resident === undefined && isStored ? decodeKeyRecord(stored.payload).value : resident?.value;
  return hash instanceof LargeCollection && bareId(hash.id) === key && hash.find(hash.nameOf(element)) === null;
}
