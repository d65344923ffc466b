/**
 * Records on the disk: keys, values, the seal around them, the store's own records, and those of the log.
 */
import assert from 'node:assert/strict';
import { ByteWriter } from '../../../src/base/bytes.ts';
import { crc32 } from '../../../src/base/checksum.ts';
import { cutRun } from '../../../src/partition/records/carried-answers.ts';
import { answersOf, decodeEntry } from '../../../src/partition/records/entry-format.ts';
import { putPieces, visitPiece } from '../../../src/storage/data/change-pieces.ts';
import {
  decodeRecordKey,
  encodeElementKey,
  encodePageKey,
  encodeRecordKey,
  encodeVersionKey,
  recordKeyLength,
} from '../../../src/storage/data/keys.ts';
import {
  BOOT_KEY,
  DATA_FORMAT,
  decodeGroup,
  encodeGroup,
  groupKey,
  HISTORY_KEY,
  IDENTITY_KEY,
  openMetadata,
  replacementKey,
  sealMetadata,
  STORED_BOOT,
  STORED_HISTORY,
  STORED_IDENTITY,
  STORED_REPLACEMENT,
} from '../../../src/storage/data/metadata.ts';
import { openVersion, sealRecord, sealTombstone } from '../../../src/storage/data/records.ts';
import {
  forEachRecord,
  putRecordHeader,
  readGroupSummary,
  RECORD_HEADER_BYTES,
  RECORD_KINDS,
} from '../../../src/storage/log/records.ts';
import { assembleValue, decodeKeyRecord } from '../../../src/values/codec.ts';
import { ANSWERS_PER_PAGE } from '../../../src/values/sequences/idempotency.ts';
import { LargeCollection } from '../../../src/values/collections/large.ts';
import { OrderCounts } from '../../../src/values/collections/order-counts.ts';
import { exclusiveLock, semaphore } from '../../values/locks.ts';
import { createSequence } from '../../../src/values/sequences/sequence.ts';
import { stringFromBytes } from '../../../src/values/string.ts';
import { encodeKeyRecord } from '../../support/key-records.ts';
import type { FuzzTarget } from '../target.ts';
import { indexParts } from './indexes.ts';
import { codecTarget, refusedOr } from './round-trip.ts';

const RENAMED_ID = `${'\x80'.repeat(10)}\x01\x02`;
const RENAMED_HEAD = {
  id: RENAMED_ID,
  seed: 1,
  count: 2,
  bytes: 3,
  state: '',
  storedOrder: { id: RENAMED_ID, reached: 0, isComplete: true },
};
const KEY = encodeRecordKey(5, 0, 'a\0key');
const NOTHING = new Uint8Array(0);

function keyAgain(input: Buffer): Uint8Array {
  const { slot, namespace, key, kind, page, element, version } = decodeRecordKey(input);
  if (kind === 'element') {
    const recordKey = encodeElementKey(slot, key, element);
    return version === undefined ? recordKey : encodeVersionKey(recordKey, version);
  }
  const own = encodeRecordKey(slot, namespace, key);
  const recordKey = kind === 'page' ? encodePageKey(own, page) : own;
  assert.equal(recordKeyLength(input), recordKey.length);
  return version === undefined ? recordKey : encodeVersionKey(recordKey, version);
}

/** Pages that a paged value of the input would have: all zeros, or answers of a sequence. */
const PAGES_MAX = 4;

function valueAgain(input: Buffer): Uint8Array | null {
  const decoded = decodeKeyRecord(input);
  if (decoded.value !== undefined) return encodeKeyRecord(decoded.value, decoded.expiresAtMs, decoded.lockMark);
  if (decoded.pageCount > PAGES_MAX || decoded.type !== 'string') return null;
  const value = assembleValue(decoded, new Array<Uint8Array>(decoded.pageCount).fill(NOTHING));
  return encodeKeyRecord(value, decoded.expiresAtMs, decoded.lockMark);
}

function sequence(): ReturnType<typeof createSequence> {
  return createSequence({ start: -5n, increment: 2n, max: 99n }, 1_000);
}

/** A record with a valid checksum around fuzzed content: the first byte selects the record. */
const METADATA: readonly { readonly key: Uint8Array; readonly again: (value: Uint8Array) => Uint8Array | null }[] = [
  {
    key: Buffer.from([0x80, 1]),
    again: (value) => {
      const identity = openMetadata(IDENTITY_KEY, STORED_IDENTITY, value);
      // Other fields of a newer format are skipped: its number alone is enough to refuse it.
      return identity.format > DATA_FORMAT ? null : sealMetadata(IDENTITY_KEY, STORED_IDENTITY, identity);
    },
  },
  {
    key: Buffer.from([0x80, 2]),
    again: (value) => sealMetadata(BOOT_KEY, STORED_BOOT, openMetadata(BOOT_KEY, STORED_BOOT, value)),
  },
  {
    key: Buffer.from([0x80, 3]),
    again: (value) => sealMetadata(HISTORY_KEY, STORED_HISTORY, openMetadata(HISTORY_KEY, STORED_HISTORY, value)),
  },
  { key: groupKey(7), again: (value) => encodeGroup(groupKey(7), decodeGroup(groupKey(7), value)) },
  {
    key: replacementKey(7),
    again: (value) =>
      sealMetadata(replacementKey(7), STORED_REPLACEMENT, openMetadata(replacementKey(7), STORED_REPLACEMENT, value)),
  },
];

function metadataAgain(input: Buffer): Uint8Array | null {
  const [which = 0] = input;
  const kind = METADATA[which % METADATA.length];
  if (kind === undefined) return null;
  const body = input.subarray(1);
  const value = Buffer.concat([Buffer.alloc(4), body]);
  value.writeUInt32LE(crc32(body, crc32(kind.key)));
  const again = kind.again(value);
  return again === null ? null : Buffer.concat([input.subarray(0, 1), again.subarray(4)]);
}

function metadataSeed(which: number, sealed: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from([which]), sealed.subarray(4)]);
}

function logRecords(...records: readonly { readonly kind: number; readonly data?: Uint8Array }[]): Uint8Array {
  const parts = records.map(({ kind, data = NOTHING }) => {
    const bytes = Buffer.alloc(RECORD_HEADER_BYTES + data.length);
    bytes[0] = kind;
    bytes.writeUInt32LE(data.length, 4);
    bytes.writeBigUInt64LE(1n, 8);
    bytes.writeBigUInt64LE(2n, 16);
    bytes.writeBigUInt64LE(3n, 24);
    bytes.set(data, RECORD_HEADER_BYTES);
    return bytes;
  });
  return Buffer.concat(parts);
}

function logRecordsAgain(input: Buffer): Uint8Array {
  const parts: Buffer[] = [];
  forEachRecord(input, (record) => {
    const header = Buffer.alloc(RECORD_HEADER_BYTES);
    putRecordHeader(header, 0, record, record.data.length);
    parts.push(header, Buffer.from(record.data));
    if (record.kind === RECORD_KINDS.group) refusedOr(() => readGroupSummary(record.data));
  });
  return Buffer.concat(parts);
}

const sealedRecord: FuzzTarget = {
  name: 'sealed-record',
  about: 'a stored record that was changed is never returned as data',
  seeds: () => [sealRecord(KEY, 9, Buffer.from('payload')), sealTombstone(KEY, 9), sealRecord(KEY, 2 ** 40, NOTHING)],
  open: () => {
    const written = new Set(sealedRecord.seeds().map((bytes) => Buffer.from(bytes).toString('hex')));
    return {
      run: (input) => {
        const wasRead = refusedOr(() => ({ opened: openVersion(KEY, input) })) !== null;
        assert.equal(wasRead, written.has(input.toString('hex')));
        assert.equal(
          refusedOr(() => openVersion(encodeRecordKey(5, 0, 'other'), input)),
          null,
        );
      },
    };
  },
};

/** The key of a piece has a fixed length, and its value follows it in the input. */
const PIECE_KEY_BYTES = 29;

const changePiece: FuzzTarget = {
  name: 'change-piece',
  about: 'a piece of the change index that was changed is reported as damaged, and lists nothing',
  seeds: () => {
    const pieces: Uint8Array[] = [];
    const put = (key: Uint8Array, value: Uint8Array): void => void pieces.push(Buffer.concat([key, value]));
    const changes = [9, 10, 2 ** 40].map((timestamp) => ({ key: KEY, timestamp }));
    putPieces({ put, delete: () => assert.fail(), write: () => assert.fail() }, changes);
    return pieces;
  },
  open: () => {
    const written = new Set(changePiece.seeds().map((bytes) => Buffer.from(bytes).toString('hex')));
    return {
      run: (input) => {
        let count = 0;
        const query = { after: 0, upTo: 2 ** 50, slots: { first: 0, last: 9 }, isStopped: () => false };
        const piece = [input.subarray(0, PIECE_KEY_BYTES), input.subarray(PIECE_KEY_BYTES)] as const;
        const isSound = visitPiece(piece, { ...query, visit: () => void count++ });
        assert.equal(isSound, written.has(input.toString('hex')));
        assert.equal(count > 0, isSound);
      },
    };
  },
};

const logEntry: FuzzTarget = {
  name: 'log-entry',
  about: 'entries of a partition: refused by a coded error, or records and answers that lie within the entry',
  seeds: () => ENTRIES.map((text) => Buffer.from(text, 'hex')),
  open: () => ({
    run: (input) => {
      const entry = refusedOr(() => decodeEntry(input));
      for (const { key, sealed } of entry?.records ?? []) {
        assert.equal(key.buffer, input.buffer);
        assert.ok(key.length + (sealed?.length ?? 0) <= input.length);
      }
      const [answers] = refusedOr(() => cutRun(answersOf(input), Infinity)) ?? [];
      assert.ok((answers?.bytes.length ?? 0) <= input.length);
    },
  }),
};

/** A put, a delete and a flush; and answers. */
const ENTRIES = [
  '01' +
    '0100000000000000' +
    '0200000000000000' +
    '01' +
    '0001000000' +
    '1e000000' +
    '0102000000030000000900000000000000' +
    '0000000000000000' +
    '6162' +
    '010203' +
    '00000000',
  '01' +
    '0100000000000000' +
    '0200000000000000' +
    '00' +
    '0a000000' +
    '03ff0900000000000000' +
    '01000000' +
    '01000000' +
    '0200000000000000' +
    '0300000000000000' +
    '05000000' +
    '2b4f4b0d0a',
  '01' +
    '0100000000000000' +
    '0200000000000000' +
    '00' +
    '16000000' +
    '020100000009000000000000000800000000000000' +
    '61' +
    '00000000',
];

export const recordTargets: readonly FuzzTarget[] = [
  changePiece,
  indexParts,
  codecTarget({
    name: 'record-key',
    about: 'keys of the ordered store',
    seeds: () => [
      KEY,
      encodePageKey(KEY, 3),
      encodeVersionKey(KEY, 2 ** 52 + 1),
      encodeVersionKey(encodePageKey(KEY, 2 ** 32 - 1), 0),
      encodeElementKey(5, '\x80collect', 'a\0name'),
    ],
    words: [Buffer.from([0, 1]), Buffer.from([0, 0xff])],
    again: keyAgain,
  }),
  codecTarget({
    name: 'key-record',
    about: 'values: strings, locks, sequences',
    seeds: () => [
      encodeKeyRecord('text', 0),
      encodeKeyRecord('text', 1_700_000_000_000),
      encodeKeyRecord(stringFromBytes(Buffer.alloc(40_000)), 0),
      encodeKeyRecord(exclusiveLock({ token: 3, owner: 'me', expiresAtMs: 9, acquiredAt: 8 }), 0),
      encodeKeyRecord(semaphore(9), 0),
      encodeKeyRecord(sequence(), 0),
      encodeKeyRecord(new LargeCollection('stream', RENAMED_HEAD), 0),
    ],
    again: valueAgain,
  }),
  {
    name: 'sequence-page',
    about: 'pages of a sequence: answers for idempotency ids',
    seeds: () => [answersPage()],
    bytesMax: 4_096,
    open: () => {
      const record = Buffer.from(encodeKeyRecord(sequence(), 0));
      // One closed page: flag 2, and the number of closed pages behind the fixed fields.
      record[1] = 2;
      record.writeUInt32LE(1, record.length - 5);
      const decoded = decodeKeyRecord(record);
      return { run: (input) => void refusedOr(() => assembleValue(decoded, [input])) };
    },
  },
  {
    name: 'order-counts',
    about: 'the root of the counts of a sorted set, with its journal',
    seeds: () => [Buffer.from('\x03\x02\x01m\x02\x01\x00\x01\x02\x01\x01\x02\x00', 'latin1')],
    bytesMax: 4_096,
    open: () => ({
      run: (input) => {
        const root = Buffer.from(input).toString('latin1');
        const read = (name: string): string => (name === '\0\0\0\0' ? root : '\x00\x01\x00\x01\x00');
        refusedOr(() => new OrderCounts(read, 3).blockWith(2));
      },
    }),
  },
  sealedRecord,
  codecTarget({
    name: 'metadata',
    about: "the data store's own records, under a right checksum",
    seeds: () => [
      metadataSeed(0, sealMetadata(IDENTITY_KEY, STORED_IDENTITY, { format: 1, clusterId: 'c', nodeId: 1 })),
      metadataSeed(1, sealMetadata(BOOT_KEY, STORED_BOOT, 'boot')),
      metadataSeed(2, sealMetadata(HISTORY_KEY, STORED_HISTORY, { mode: 'on', since: 1, floor: 2 })),
      metadataSeed(
        3,
        encodeGroup(groupKey(7), {
          index: 1,
          term: 2,
          timestampMax: 3,
          suspectUpTo: 4,
          installedIndex: 5,
          state: Buffer.from('s'),
        }),
      ),
      metadataSeed(
        4,
        sealMetadata(replacementKey(7), STORED_REPLACEMENT, {
          isInstall: true,
          ranges: [{ start: Buffer.from('a'), end: Buffer.from('b') }],
        }),
      ),
    ],
    again: metadataAgain,
  }),
  codecTarget({
    name: 'log-records',
    about: 'what a flush of the log carries',
    seeds: () => [
      logRecords({ kind: 1, data: Buffer.from('entry') }, { kind: 2, data: Buffer.alloc(8, 1) }),
      logRecords({ kind: 7, data: Buffer.alloc(52) }, { kind: 3 }, { kind: 4, data: Buffer.from('s') }, { kind: 6 }),
    ],
    again: logRecordsAgain,
  }),
  logEntry,
];

function answersPage(): Uint8Array {
  const writer = new ByteWriter(64);
  for (let i = 0; i < ANSWERS_PER_PAGE; i++) {
    writer.lengthPrefixed(Buffer.from(`id ${i}`));
    for (const value of [0, 0, i, 0, i, 0]) writer.u32(value);
  }
  return writer.finishCopy();
}
