/**
 * Hides from commands the keys and hash fields that have expired, and deletes them when they are looked up.
 *
 * Hot path (bench: compat/bench, GET).
 */
import type { Timestamp } from '../../base/ids.ts';
import { isCollection } from '../../values/codec.ts';
import { fieldExpiryOf, hasFieldExpired } from '../../values/collections/field-ttl.ts';
import type { Namespace } from '../../values/value.ts';
import type { KeyName } from '../records/transaction-parts.ts';
import type { EventFilter } from './event-filter.ts';
import type { KeyChanges } from './key-changes.ts';
import type { KeyReads } from './key-reads.ts';
import type { ResidentKey } from './cache/resident-key.ts';
import type { LocalParticipants } from './local-participants.ts';

export interface ExpiredKey extends KeyName {
  /** False if only some of its elements have expired. */
  readonly isGone: boolean;
  /** Set if the key's own TTL has ended. */
  readonly expiresAtMs?: number;
  /** Set if expired fields were deleted: the number of fields before and after that. */
  readonly fields?: { readonly before: number; readonly after: number };
}

interface LiveKeysParts {
  readonly reads: Pick<KeyReads, 'resident' | 'observe' | 'absentSince' | 'changedAt'>;
  readonly changes: Pick<KeyChanges, 'delete' | 'dropEnded' | 'schedule'>;
  readonly participants: Pick<LocalParticipants, 'pass'>;
  readonly events: Pick<EventFilter, 'emit'>;
  /** The time by which the key expires: see lease-clocks.ts. */
  readonly clockOf: (resident: ResidentKey) => number;
}

export class LiveKeys {
  /** Keys that this evaluation has found expired, or in which it has found expired elements. */
  expired: ExpiredKey[] = [];
  readonly #reads: LiveKeysParts['reads'];
  readonly #changes: LiveKeysParts['changes'];
  readonly #participants: LiveKeysParts['participants'];
  readonly #events: LiveKeysParts['events'];
  readonly #clockOf: LiveKeysParts['clockOf'];

  constructor({ reads, changes, participants, events, clockOf }: LiveKeysParts) {
    this.#reads = reads;
    this.#changes = changes;
    this.#participants = participants;
    this.#events = events;
    this.#clockOf = clockOf;
  }

  hasExpired(resident: ResidentKey, nowMs: number): boolean {
    const { expiresAtMs } = resident;
    return expiresAtMs !== 0 && expiresAtMs <= nowMs && expiresAtMs <= this.#clockOf(resident);
  }

  forgetExpired(): void {
    if (this.expired.length !== 0) this.expired = [];
  }

  /**
   * True if the key has not changed since `version`. An expired key has changed, even if a transaction holds it: the
   * caller may be that transaction, which must not wait for itself.
   */
  isUnchanged(namespace: Namespace, key: string, version: Timestamp, nowMs: number): boolean {
    const resident = this.#reads.resident(namespace, key);
    if (resident?.value === undefined) return this.#reads.absentSince(namespace, key) <= version;
    return !this.hasExpired(resident, nowMs) && this.#reads.changedAt(resident) === version;
  }

  /** The resident key if it exists and has not expired; otherwise undefined, or its tombstone. */
  find(namespace: Namespace, key: string, nowMs: number): ResidentKey | undefined {
    const resident = this.#reads.resident(namespace, key);
    if (resident === undefined || resident.value === undefined) return resident;
    const { value } = resident;
    if (this.hasExpired(resident, nowMs)) return this.#expire(resident);
    if (typeof value === 'string' || !isCollection(value) || !hasFieldExpired(value.nextDueMs, nowMs)) return resident;
    if (hasFieldExpired(value.lastFieldExpiryMs, nowMs)) return this.#expire(resident, value.count);
    if (resident.lock !== null) this.#participants.pass(resident.lock, true);
    const before = value.count;
    const after = this.#changes.dropEnded(resident, value, nowMs);
    this.expired.push({ namespace, key, isGone: false, fields: { before, after } });
    this.#events.emit('hexpired', namespace, key);
    this.#reads.observe(resident.changedIndex);
    // A large collection that is not fully loaded may only now prove to be empty.
    return value.count === 0 ? this.#expire(resident, 0) : resident;
  }

  /** `fieldCount` is given if the key ends because its last fields, this many, have expired. */
  #expire(resident: ResidentKey, fieldCount?: number): undefined {
    const isByFields = fieldCount !== undefined;
    const { namespace, key, lock, expiresAtMs } = resident;
    if (lock !== null) this.#participants.pass(lock, true);
    this.expired.push({
      namespace,
      key,
      isGone: true,
      ...(isByFields ? { fields: { before: fieldCount, after: 0 } } : { expiresAtMs }),
    });
    this.#delete(resident);
    if (isByFields) this.#events.emit('hexpired', namespace, key);
    this.#events.emit(isByFields ? 'del' : 'expired', namespace, key);
  }

  /** The payload of an element of the key's large collection, or undefined if the element has expired. */
  element(resident: ResidentKey, payload: string | undefined, nowMs: number): string | undefined {
    const fieldExpiresAtMs = payload === undefined ? 0 : fieldExpiryOf(payload);
    if (fieldExpiresAtMs === 0) return payload;
    if (fieldExpiresAtMs > nowMs) {
      this.#changes.schedule(resident);
      return payload;
    }
    // The end of the evaluation deletes it, now that it is in memory.
    if (resident.lock !== null) this.#participants.pass(resident.lock, true);
    this.expired.push({ namespace: resident.namespace, key: resident.key, isGone: false });
    return undefined;
  }

  /** Deletes the key. True if it was there and had not expired. */
  remove(namespace: Namespace, key: string, nowMs: number): boolean {
    const resident = this.#reads.resident(namespace, key);
    if (resident?.value === undefined) return false;
    if (resident.lock !== null) this.#participants.pass(resident.lock, true);
    const wasLive = !this.hasExpired(resident, nowMs);
    this.#delete(resident);
    return wasLive;
  }

  #delete(resident: ResidentKey): void {
    this.#changes.delete(resident);
    this.#reads.observe(resident.changedIndex);
  }
}
