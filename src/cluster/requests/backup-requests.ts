/** Reads and loads backups at the leaders. The metadata group counts as one more slot, behind all others. */
import { KahunaError } from '../../base/errors.ts';
import { timestampFromMs } from '../../base/hlc.ts';
import { type GroupId, METADATA_GROUP, type Slot, type Timestamp } from '../../base/ids.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import { backupChangesSpec, backupLoadSpec, backupPageSpec } from '../../partition/evaluate/backup-specs.ts';
import { keysAtSpec } from '../../partition/evaluate/as-of-specs.ts';
import {
  changeCursorAt,
  decodeChangeCursor,
  encodeChangeRequest,
  type Interval,
} from '../../partition/records/backup/change-cursor.ts';
import { decodeBackupPage, decodeCursor, encodeBackupRequest } from '../../partition/records/backup/cursor.ts';
import { encodeKeysAt } from '../../partition/records/as-of-codec.ts';
import { fail, futureTimestamp, INVALID_CURSOR } from '../../resp/errors.ts';
import { ErrorReply, type Reply } from '../../resp/reply.ts';
import { METADATA_SLOT } from '../../storage/data/keys.ts';
import type { Backups } from '../api.ts';
import { timestampSpec } from '../metadata/internal-specs.ts';
import { type LiveTopology, partitionOfSlot } from '../topology.ts';
import type { GroupCalls } from './group-calls.ts';

export class BackupRequests implements Backups {
  readonly #calls: GroupCalls;
  readonly #topology: LiveTopology;
  /** No timestamp up to this one lies in the future. */
  #reached: Timestamp = 0;

  constructor(calls: GroupCalls, topology: LiveTopology) {
    this.#calls = calls;
    this.#topology = topology;
  }

  async timestamp(deadlineMs: number): Promise<Timestamp> {
    const ofMetadata = answered(await this.#calls.call(METADATA_GROUP, timestampSpec, [], { deadlineMs }));
    const at = Math.max(Number(ofMetadata), await this.#calls.latestTimestamp(deadlineMs));
    await this.#calls.pass(at, deadlineMs);
    answered(await this.#calls.call(METADATA_GROUP, keysAtSpec, [encodeKeysAt({ at, keys: [] })], { deadlineMs }));
    return at;
  }

  async page(at: Timestamp, from: string, deadlineMs: number): ReturnType<Backups['page']> {
    const cursor = from === '0' ? { slot: 0, after: null } : cursorOf(from, decodeCursor);
    await this.#mustBePast(at, deadlineMs);
    return this.#read(cursor.slot, backupPageSpec, encodeBackupRequest({ at, cursor }));
  }

  async changes(interval: Interval, from: string, deadlineMs: number): ReturnType<Backups['page']> {
    const cursor = from === '0' ? changeCursorAt(0) : cursorOf(from, decodeChangeCursor);
    await this.#mustBePast(interval.upTo, deadlineMs);
    return this.#read(cursor.slot, backupChangesSpec, encodeChangeRequest({ ...interval, cursor }));
  }

  groupOf(slot: Slot): GroupId {
    return slot === METADATA_SLOT ? METADATA_GROUP : partitionOfSlot(this.#topology.partitions, slot).id;
  }

  /** See backupLoadSpec. Keeps `entries`. Rejects with ReplyError. */
  async load(group: GroupId, entries: Buffer): Promise<void> {
    answered(await this.#calls.call(group, backupLoadSpec, [entries]));
  }

  /** Reading a future timestamp would push the clock of a partition there. */
  async #mustBePast(at: Timestamp, deadlineMs: number): Promise<void> {
    if (at <= this.#reached) return;
    const now = await this.#calls.latestTimestamp(deadlineMs);
    if (at > now) fail(futureTimestamp(Math.ceil((at - now) / timestampFromMs(1))));
    this.#reached = now;
  }

  async #read(slot: Slot, command: DataCommand, request: Buffer): ReturnType<Backups['page']> {
    const { next, entries } = await this.#calls.payload(this.groupOf(slot), command, request, decodeBackupPage);
    return { next: next === null ? '0' : Buffer.from(next).toString('base64url'), entries };
  }
}

function cursorOf<T>(text: string, decode: (bytes: Uint8Array) => T): T {
  try {
    return decode(Buffer.from(text, 'base64url'));
  } catch (error) {
    if (error instanceof KahunaError) return fail(INVALID_CURSOR);
    throw error;
  }
}

function answered(reply: Reply): Reply {
  return reply instanceof ErrorReply ? fail(reply) : reply;
}
