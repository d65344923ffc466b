/** Reads and loads backups at the leaders. The metadata group counts as one more slot, behind all others. */
import { KahunaError } from '../../base/errors.ts';
import { timestampFromMs } from '../../base/hlc.ts';
import { type GroupId, METADATA_GROUP, type Slot, type Timestamp } from '../../base/ids.ts';
import { backupLoadRow, backupPageRow } from '../../partition/evaluate/backup-rows.ts';
import { keysAtRow } from '../../partition/evaluate/moment-rows.ts';
import {
  type BackupCursor,
  decodeBackupPage,
  decodeCursor,
  encodeBackupRequest,
  encodeCursor,
} from '../../partition/records/backup-cursor.ts';
import { encodeKeysAt } from '../../partition/records/moment-codec.ts';
import { fail, futureMoment, INVALID_CURSOR } from '../../resp/errors.ts';
import { ErrorReply, type Reply } from '../../resp/reply.ts';
import { METADATA_SLOT } from '../../storage/data/keys.ts';
import type { Backups } from '../api.ts';
import { timestampRow } from '../metadata/internal-rows.ts';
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

  async moment(deadlineMs: number): Promise<Timestamp> {
    const ofMetadata = answered(await this.#calls.call(METADATA_GROUP, timestampRow, [], { deadlineMs }));
    const at = Math.max(Number(ofMetadata), await this.#calls.latestTimestamp(deadlineMs));
    await this.#calls.pass(at, deadlineMs);
    answered(await this.#calls.call(METADATA_GROUP, keysAtRow, [encodeKeysAt({ at, keys: [] })], { deadlineMs }));
    return at;
  }

  async page(at: Timestamp, from: string, deadlineMs: number): ReturnType<Backups['page']> {
    const cursor = cursorOf(from);
    // Reading a future timestamp would push the clock of a partition there.
    if (at > this.#reached) {
      const now = await this.#calls.latestTimestamp(deadlineMs);
      if (at > now) fail(futureMoment(Math.ceil((at - now) / timestampFromMs(1))));
      this.#reached = now;
    }
    const request = encodeBackupRequest({ at, cursor });
    const { next, entries } = await this.#calls.payload(
      this.groupOf(cursor.slot),
      backupPageRow,
      request,
      decodeBackupPage,
    );
    return { next: next === null ? '0' : encodeCursor(next).toString('base64url'), entries };
  }

  groupOf(slot: Slot): GroupId {
    return slot === METADATA_SLOT ? METADATA_GROUP : partitionOfSlot(this.#topology.partitions, slot).id;
  }

  /** See backupLoadRow. Keeps `entries`. Rejects with ReplyError. */
  async load(group: GroupId, entries: Buffer): Promise<void> {
    answered(await this.#calls.call(group, backupLoadRow, [entries]));
  }
}

function cursorOf(text: string): BackupCursor {
  if (text === '0') return { slot: 0, after: null };
  try {
    return decodeCursor(Buffer.from(text, 'base64url'));
  } catch (error) {
    if (error instanceof KahunaError) return fail(INVALID_CURSOR);
    throw error;
  }
}

function answered(reply: Reply): Reply {
  return reply instanceof ErrorReply ? fail(reply) : reply;
}
