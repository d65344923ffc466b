/** The format of a partition's state on its way to another node, and in the files in which the receiver stages it. */
import { ByteWriter } from '../../base/bytes.ts';
import * as s from '../../base/schema.ts';
import { encodeMessage } from '../../raft/codec.ts';
import type { Message } from '../../raft/types.ts';
import type { RawRecord } from '../../storage/data/types.ts';
import { defineMessage } from '../message-table.ts';

const FORMAT = 2;

/**
 * Append-only numbers. `catchUp`: the receiver's log is too far behind. `rebuild`: its data is damaged (quarantine.ts).
 */
export const SNAPSHOT_PURPOSES = { catchUp: 0, rebuild: 1 } as const;
export type SnapshotPurpose = (typeof SNAPSHOT_PURPOSES)[keyof typeof SNAPSHOT_PURPOSES];

const PART = s.bytesAfter(s.u32);
const HEADER = s.struct({
  purpose: s.enumeration(Object.values(SNAPSHOT_PURPOSES)),
  group: s.groupId,
  /** Oldest timestamp as of which the sent versions are complete. */
  historyFloor: s.timestamp,
  /** The encoded Raft message with the snapshot's metadata. */
  message: PART,
  /** The encoded partition state, and the encoded carried answers. */
  state: PART,
  answers: PART,
});
export type SnapshotHeader = s.Infer<typeof HEADER>;

const FORMATTED_HEADER = s.map(
  s.struct({ format: s.range(s.u8, FORMAT, FORMAT), header: HEADER }),
  ({ header }) => header,
  (header) => ({ format: FORMAT, header }),
);

export const SNAPSHOT_HEADER = defineMessage({
  name: 'snapshotHeader',
  kind: 32,
  since: 3,
  schema: s.refusing('SNAPSHOT_FORMAT', 'a snapshot of another version', FORMATTED_HEADER),
});

/** Both lengths come first, then the key and the sealed record. */
const RECORD: s.Schema<RawRecord> = {
  write(writer, { key, sealed }) {
    writer.u32(key.length);
    writer.u32(sealed.length);
    writer.bytes(key);
    writer.bytes(sealed);
  },
  read(reader) {
    const keyBytes = reader.u32();
    const sealedBytes = reader.u32();
    return { key: reader.bytes(keyBytes), sealed: reader.bytes(sealedBytes) };
  },
};

export const SNAPSHOT_RECORDS = defineMessage({
  name: 'snapshotRecords',
  kind: 33,
  since: 3,
  schema: s.list(RECORD, s.u32),
});

/** A chunk is one message of records. */
export const SNAPSHOT_END = defineMessage({
  name: 'snapshotEnd',
  kind: 34,
  since: 3,
  schema: s.struct({ recordCount: s.u64, chunkCount: s.u64 }),
});
export type SnapshotEnd = s.Infer<typeof SNAPSHOT_END.schema>;

/** The receiver's answer: whether it has installed the snapshot. */
export const SNAPSHOT_RESULT = defineMessage({ name: 'snapshotResult', kind: 35, since: 3, schema: s.bool });

export function encodedMessage(message: Message): Uint8Array {
  const writer = new ByteWriter();
  encodeMessage(message, writer);
  return writer.finishCopy();
}

export function bytesOf(records: readonly RawRecord[]): number {
  return records.reduce((sum, { key, sealed }) => sum + key.length + sealed.length, 0);
}
