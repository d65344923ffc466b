/**
 * Receives one snapshot over a connection and stages it.
 *
 * Problem: a snapshot that is staged completely may be installed, now or at the next start, whatever happens to its
 * sender. So it must be installable, and no two streams may write to one stage.
 *
 * Idea: everything is checked before it is staged (the header with all its fields, each record with its seal and
 * range), and an error only ends the connection. A reception locks its group before its first disk operation, and
 * releases it after its last one, which may be after the end of its connection.
 */
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, NodeId, Slot } from '../../base/ids.ts';
import { decode } from '../../base/schema.ts';
import { runAs } from '../../base/stalls.ts';
import { CARRIED_ANSWERS } from '../../partition/records/carried-answers.ts';
import { decodePartitionState } from '../../partition/records/partition-state.ts';
import { partitionRange } from '../../partition/records/ranges.ts';
import { decodeMessage } from '../../raft/codec.ts';
import type { Message } from '../../raft/types.ts';
import { isWithin, recordKeyLength } from '../../storage/data/keys.ts';
import type { RecordRange } from '../../storage/data/types.ts';
import { checkRawRecord } from '../../storage/data/versions.ts';
import type { SnapshotSize } from '../../storage/space/disk-space.ts';
import type { Channel } from '../../transport/channel.ts';
import { KEEP_ALIVE_KIND } from '../../transport/frames.ts';
import type { KeepAlive } from '../members/keep-alive.ts';
import { sendOver } from '../message-table.ts';
import {
  SNAPSHOT_END,
  SNAPSHOT_HEADER,
  SNAPSHOT_RECORDS,
  SNAPSHOT_RESULT,
  type SnapshotPurpose,
} from './snapshot-format.ts';
import type { SnapshotStage } from './snapshot-stage.ts';

/** Number of received messages that may wait for the disk before the receiver stops reading. */
const UNSTAGED_MESSAGES_MAX = 4;

interface SlotRange {
  readonly first: Slot;
  readonly last: Slot;
}

interface Received {
  readonly kind: number;
  readonly payload: Buffer;
}

/** Decides about the snapshots that arrive (snapshot-installer.ts). */
export interface SnapshotDestination {
  /** The group's stage, which the caller alone may use until `release`; null if no snapshot is wanted now. */
  admit(header: CheckedHeader): { readonly stage: SnapshotStage; readonly slots: SlotRange } | null;
  mustHaveSpace(group: GroupId, size: SnapshotSize): Promise<void>;
  /** The snapshot is staged completely. Resolves with whether it was installed. */
  offer(group: GroupId, message: Message, purpose: SnapshotPurpose): Promise<boolean>;
  /** Deletes what is left of the snapshot, and then admits snapshots of the group again. */
  release(group: GroupId, stage: SnapshotStage): void;
  /** The connection from this node failed, or sent something wrong. */
  failed(from: NodeId, error: unknown): void;
}

export class SnapshotReception {
  readonly #from: NodeId;
  readonly #channel: Channel;
  readonly #keepAlive: KeepAlive;
  readonly #installer: SnapshotDestination;
  readonly #waiting: Received[] = [];
  #content: IncomingSnapshot | null = null;
  #isWorking = false;
  /** True if further messages are ignored: the snapshot was answered, it has failed, or the connection has ended. */
  #isOver = false;

  constructor(from: NodeId, channel: Channel, keepAlive: KeepAlive, installer: SnapshotDestination) {
    this.#from = from;
    this.#channel = channel;
    this.#keepAlive = keepAlive;
    this.#installer = installer;
  }

  message(kind: number, payload: Buffer): void {
    if (kind === KEEP_ALIVE_KIND || this.#isOver) return;
    this.#waiting.push({ kind, payload: Buffer.from(payload) });
    if (this.#waiting.length >= UNSTAGED_MESSAGES_MAX) {
      this.#channel.pause();
      this.#keepAlive.isDeaf = true;
    }
    this.#pump();
  }

  closed(): void {
    this.#keepAlive.stop();
    this.#end();
  }

  #pump(): void {
    if (this.#isWorking) return;
    this.#isWorking = true;
    this.#work().then(
      () => {
        this.#isWorking = false;
        if (this.#isOver) this.#end();
        else if (this.#waiting.length > 0) this.#pump();
      },
      (error: unknown) => {
        this.#isWorking = false;
        this.#end();
        this.#installer.failed(this.#from, error);
        this.#channel.close();
      },
    );
  }

  async #work(): Promise<void> {
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      if (this.#waiting.length < UNSTAGED_MESSAGES_MAX) {
        this.#channel.resume();
        this.#keepAlive.isDeaf = false;
      }
      await this.#handle(next);
    }
  }

  async #handle({ kind, payload }: Received): Promise<void> {
    if (kind === SNAPSHOT_HEADER.kind && this.#content === null) {
      const header = checkedHeader(payload, this.#from);
      const admitted = this.#installer.admit(header);
      if (admitted === null) {
        this.#answer(false);
        return;
      }
      this.#content = new IncomingSnapshot(admitted.stage, header, admitted.slots);
      await this.#content.begin();
    } else if (kind === SNAPSHOT_RECORDS.kind && this.#content !== null) {
      const content = this.#content;
      await this.#installer.mustHaveSpace(content.header.group, {
        chunkBytes: payload.length,
        stagedBytes: content.bytes,
      });
      await runAs('snapshot', () => content.add(payload));
    } else if (kind === SNAPSHOT_END.kind && this.#content !== null) {
      const { group, message, purpose } = this.#content.header;
      await this.#content.complete(payload);
      this.#answer(await this.#installer.offer(group, message, purpose));
    } else {
      throw malformed(`message kind ${kind} does not belong into a snapshot`);
    }
  }

  #answer(isInstalled: boolean): void {
    this.#isOver = true;
    this.#waiting.length = 0;
    if (!this.#channel.isClosed) sendOver(this.#channel, SNAPSHOT_RESULT, isInstalled);
  }

  /** Drops waiting messages. A running operation keeps the group until it has ended. */
  #end(): void {
    this.#isOver = true;
    this.#waiting.length = 0;
    if (this.#isWorking || this.#content === null) return;
    this.#installer.release(this.#content.header.group, this.#content.stage);
    this.#content = null;
  }
}

export interface CheckedHeader {
  readonly purpose: SnapshotPurpose;
  readonly group: GroupId;
  readonly message: Message;
  readonly state: Uint8Array;
  readonly encoded: Uint8Array;
}

/** Throws a KahunaError unless the header, with everything in it, can be installed. */
function checkedHeader(encoded: Uint8Array, from: NodeId): CheckedHeader {
  const header = decode(SNAPSHOT_HEADER.schema, encoded);
  const message = decodeMessage(header.message);
  if (message.snapshot === null) throw malformed('its header announces no snapshot');
  if (message.from !== from) throw malformed(`node ${from} sends the snapshot of node ${message.from}`);
  decodePartitionState(header.state);
  decode(CARRIED_ANSWERS, header.answers);
  return { purpose: header.purpose, group: header.group, message, state: header.state, encoded };
}

class IncomingSnapshot {
  readonly header: CheckedHeader;
  readonly stage: SnapshotStage;
  readonly #range: RecordRange;
  /** Size of the staged chunks. */
  bytes = 0;
  #chunkCount = 0;
  #recordCount = 0;

  constructor(stage: SnapshotStage, header: CheckedHeader, slots: SlotRange) {
    this.stage = stage;
    this.header = header;
    this.#range = partitionRange(slots);
  }

  begin(): Promise<void> {
    return this.stage.begin();
  }

  /** Throws KahunaError 'DATA_DAMAGED' for a record that could not be installed. */
  async add(payload: Uint8Array): Promise<void> {
    const records = decode(SNAPSHOT_RECORDS.schema, payload);
    for (const record of records) {
      checkRawRecord(record, recordKeyLength(record.key));
      if (!isWithin(record.key, this.#range)) throw malformed('it holds a record of another partition');
    }
    await this.stage.addChunk(this.#chunkCount, payload);
    this.bytes += payload.length;
    this.#chunkCount++;
    this.#recordCount += records.length;
  }

  async complete(payload: Uint8Array): Promise<void> {
    const end = decode(SNAPSHOT_END.schema, payload);
    if (end.chunkCount !== this.#chunkCount || end.recordCount !== this.#recordCount) {
      throw malformed(`${end.recordCount} records were announced, ${this.#recordCount} came`);
    }
    await this.stage.complete(this.header.encoded, end);
  }
}

function malformed(what: string): KahunaError<'SNAPSHOT_MALFORMED'> {
  return new KahunaError('SNAPSHOT_MALFORMED', `a snapshot from another node cannot be read: ${what}`);
}
