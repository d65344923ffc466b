/** Reads and loads backups at the leaders. The metadata group counts as one more slot, behind all others. */
import type { Pacer } from '../../base/pacer.ts';
import { KahunaError } from '../../base/errors.ts';
import { type GroupId, METADATA_GROUP, type Slot, type Timestamp } from '../../base/ids.ts';
import { decode, encode, type Schema } from '../../base/schema.ts';
import { backupChangesSpec, backupLoadSpec, backupPageSpec } from '../../partition/evaluate/past/backup-specs.ts';
import { keysAtSpec } from '../../partition/evaluate/past/as-of-specs.ts';
import type { Step } from '../../partition/evaluate/steps/transaction-steps.ts';
import { CHANGE_CURSOR, changeCursorAt, type Interval } from '../../partition/records/backup/change-cursor.ts';
import { BACKUP_CURSOR, BACKUP_PAGE } from '../../partition/records/backup/cursor.ts';
import { KEYS_AT } from '../../partition/records/past/as-of-codec.ts';
import { fail, mustNotBeFuture, INVALID_CURSOR } from '../../resp/errors.ts';
import { METADATA_SLOT } from '../../storage/data/keys.ts';
import type { Backups } from '../api.ts';
import { mustSucceed } from '../internal-replies.ts';
import { timestampSpec } from '../metadata/internal-specs.ts';
import type { LiveTopology } from '../topology.ts';
import type { GroupCalls } from './group-calls.ts';

export class BackupRequests implements Backups {
  readonly #calls: GroupCalls;
  readonly #topology: LiveTopology;
  readonly #pace: Pacer;
  /** No timestamp up to this one lies in the future. */
  #reached: Timestamp = 0;

  constructor(calls: GroupCalls, topology: LiveTopology, pace: Pacer) {
    this.#pace = pace;
    this.#calls = calls;
    this.#topology = topology;
  }

  async timestamp(): Promise<Timestamp> {
    const ofMetadata = mustSucceed(await this.#calls.call(METADATA_GROUP, timestampSpec, []));
    const at = Math.max(Number(ofMetadata), await this.#calls.latestTimestamp());
    await this.#calls.pass(at);
    mustSucceed(await this.#calls.call(METADATA_GROUP, keysAtSpec, [encode(KEYS_AT, { at, keys: [] })]));
    return at;
  }

  async page(at: Timestamp, from: string): ReturnType<Backups['page']> {
    const cursor = from === '0' ? { slot: 0, after: null } : cursorOf(from, BACKUP_CURSOR);
    await this.#mustBePast(at);
    return this.#read(cursor.slot, backupPageSpec, { at, cursor });
  }

  async changes(interval: Interval, from: string): ReturnType<Backups['page']> {
    const cursor = from === '0' ? changeCursorAt(0) : cursorOf(from, CHANGE_CURSOR);
    await this.#mustBePast(interval.upTo);
    return this.#read(cursor.slot, backupChangesSpec, { ...interval, cursor });
  }

  groupOf(slot: Slot): GroupId {
    return slot === METADATA_SLOT ? METADATA_GROUP : this.#topology.groupOfSlot(slot);
  }

  /** See backupLoadSpec. Keeps `entries`. Rejects with ReplyError. */
  async load(group: GroupId, entries: Buffer): Promise<void> {
    mustSucceed(await this.#calls.call(group, backupLoadSpec, [entries]));
  }

  /** Reading a future timestamp would push the clock of a partition there. */
  async #mustBePast(at: Timestamp): Promise<void> {
    if (at <= this.#reached) return;
    const now = await this.#calls.latestTimestamp();
    mustNotBeFuture(at, now);
    this.#reached = now;
  }

  async #read<T>(slot: Slot, step: Step<T>, request: T): ReturnType<Backups['page']> {
    const { next, entries } = await this.#pace.run(() =>
      this.#calls.step(this.groupOf(slot), step, request, BACKUP_PAGE),
    );
    return { next: next === null ? '0' : Buffer.from(next).toString('base64url'), entries };
  }
}

function cursorOf<T>(text: string, schema: Schema<T>): T {
  try {
    return decode(schema, Buffer.from(text, 'base64url'));
  } catch (error) {
    if (error instanceof KahunaError) return fail(INVALID_CURSOR);
    throw error;
  }
}
