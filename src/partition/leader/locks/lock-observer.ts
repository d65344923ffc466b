/**
 * Counts the locks that a leader grants and ends, and reports leases that have expired without a release.
 *
 * Problem. Locks change in single commands, scripts, transactions across partitions and the background, and any of these
 * may be undone and repeated.
 *
 * Idea. All of them end in an evaluation whose changes the leader keeps. So it compares each changed lock with its state
 * in the undo log, and commands report nothing. An expiry is noticed when the lapsed grant leaves its record: through
 * another change of the lock, or else through the expiry heap (expiries.ts). So it is reported once, by any leader.
 *
 * Hot path (bench: compat/bench, SET and locks): a change of an ordinary key costs three comparisons.
 */
import { msOfTimestamp } from '../../../base/hlc.ts';
import { latin1Of } from '../../../base/latin1.ts';
import type { Call } from '../../../commands/framework/call.ts';
import { KEY_EVENTS, type KeyEvent } from '../../../commands/framework/key-events.ts';
import { firstKeyOf } from '../../../commands/framework/key-indices.ts';
import { keyAcquiredAtMs } from '../../../commands/locks/holders.ts';
import { isListedKey, type LockKeys, lockKeysOf } from '../../../commands/locks/lock-keys.ts';
import { hasFieldExpired } from '../../../values/collections/field-ttl.ts';
import { kindOf } from '../../../values/locks/grant.ts';
import { Lock } from '../../../values/locks/lock.ts';
import { DATABASE_COUNT, EPHEMERAL_DATABASE, LOCK_NAMESPACE, type Value } from '../../../values/value.ts';
import type { ResidentKey } from '../../evaluate/cache/resident-key.ts';
import type { EvaluationView } from '../../evaluate/evaluation-view.ts';
import type { UndoRecord } from '../../evaluate/undo-log.ts';
import type { LeaderHost } from '../leader-host.ts';

type ObserverHost = Pick<LeaderHost, 'keyspaceStats' | 'eventDemand'>;
/** The changed locks and keys that may be locks, with their state before the evaluation. */
type Changes = ReadonlyMap<ResidentKey, UndoRecord>;

const NO_LOCK = new Lock(0);
const NO_EVENTS: readonly KeyEvent[] = [];

export class LockObserver {
  readonly #host: ObserverHost;
  readonly #view: EvaluationView;

  constructor(host: ObserverHost, view: EvaluationView) {
    this.#host = host;
    this.#view = view;
  }

  /** Call it before the changes of the evaluation are committed. Returns the events of expired leases. */
  countChanges(): readonly KeyEvent[] {
    const lockKeys = this.#lockKeys();
    const changes = this.#changes(lockKeys);
    if (changes === null) return NO_EVENTS;
    const events: KeyEvent[] = [];
    for (const [resident, before] of changes) {
      if (resident.namespace === LOCK_NAMESPACE) this.#countGrants(resident, lockOf(before.value), events);
      else if (this.#view.ephemeral === undefined) this.#countKey(resident, before, changes, lockKeys);
    }
    return events;
  }

  /** The write has changed nothing, and answered nil or 0. */
  sawNoChange({ command, argv, database }: Call): void {
    if (command.script === null && command.libraryLockUse !== 'acquire') return;
    const view = this.#view;
    const name = view.ephemeral === undefined ? firstKeyOf(command, argv) : undefined;
    const held = name === undefined ? undefined : view.residents.get(view.namespaceOf(database), latin1Of(name));
    if (held?.value !== undefined && isListedKey(this.#lockKeys(), held.key, held))
      this.#host.keyspaceStats.locks.key.refusals++;
  }

  #lockKeys(): LockKeys | null {
    return lockKeysOf(this.#view.encodingLimits);
  }

  #changes(lockKeys: LockKeys | null): Changes | null {
    const { undoLog } = this.#view.changes;
    let changes: Map<ResidentKey, UndoRecord> | null = null;
    for (let i = 0; i < undoLog.count; i++) {
      const before = undoLog.at(i);
      const { resident } = before;
      if (resident === null) continue;
      const mayBeLock =
        resident.namespace === LOCK_NAMESPACE ||
        (lockKeys === null
          ? before.lockMark.hasHint || resident.lockMark.hasHint
          : resident.namespace < DATABASE_COUNT && lockKeys(resident.key));
      if (!mayBeLock) continue;
      changes ??= new Map<ResidentKey, UndoRecord>();
      if (!changes.has(resident)) changes.set(resident, before);
    }
    return changes;
  }

  #countGrants({ key, value }: ResidentKey, before: Lock, events: KeyEvent[]): void {
    const after = lockOf(value);
    // The same highest token and the same number of grants mean a renewal, because a new grant raises the token.
    if (after.highestToken === before.highestToken && after.grants.length === before.grants.length) return;
    const { locks } = this.#host.keyspaceStats;
    const { nowMs } = this.#view;
    for (const grant of after.grants.changedSince(before.grants)) {
      if (grant.token > before.highestToken) locks[kindOf(grant)].acquisitions++;
    }
    for (const grant of before.grants.changedSince(after.grants)) {
      if (after.grants.of(grant.owner)?.token === grant.token) continue;
      const counts = locks[kindOf(grant)];
      counts.held.add(Math.max(0, Math.min(nowMs, grant.expiresAtMs) - msOfTimestamp(grant.acquiredAt)));
      if (grant.expiresAtMs > this.#view.leases.readKey({ namespace: LOCK_NAMESPACE, key }, nowMs)) continue;
      counts.expirations++;
      if (this.#isEventWanted()) events.push(this.#eventOf(key));
    }
  }

  /** Counts a change of a library's lock. It emits no `lease_expired`, because the key emits `expired` as in Redis. */
  #countKey(resident: ResidentKey, before: UndoRecord, changes: Changes, lockKeys: LockKeys | null): void {
    const counts = this.#host.keyspaceStats.locks.key;
    const { nowMs, residents } = this.#view;
    // The record with the token is certain to be in memory only if this change has acquired the lock.
    const record = residents.get(LOCK_NAMESPACE, resident.key);
    const earlier = lockOf(record && (changes.get(record) ?? record).value);
    const hasNewToken = lockOf(record?.value).highestToken > earlier.highestToken;
    if (hasNewToken && resident.value !== undefined) counts.acquisitions++;
    if (before.value === undefined || !isListedKey(lockKeys, resident.key, before)) return;
    const hasExpired =
      hasFieldExpired(before.expiresAtMs, nowMs) && before.expiresAtMs <= this.#view.leases.readKey(resident, nowMs);
    if (hasExpired) counts.expirations++;
    if (earlier === NO_LOCK || !(hasExpired || resident.value === undefined)) return;
    const endMs = hasExpired ? before.expiresAtMs : nowMs;
    counts.held.add(endMs - keyAcquiredAtMs(earlier.highestToken, endMs));
  }

  #isEventWanted(): boolean {
    return (this.#host.eventDemand.classes & KEY_EVENTS.lease_expired) !== 0;
  }

  #eventOf(key: string): KeyEvent {
    const database = this.#view.ephemeral === undefined ? 0 : EPHEMERAL_DATABASE;
    return { eventClass: KEY_EVENTS.lease_expired, name: 'lease_expired', database, key };
  }
}

function lockOf(value: Value | undefined): Lock {
  return value instanceof Lock ? value : NO_LOCK;
}
