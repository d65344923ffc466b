/**
 * Messages between a node that reads as of a timestamp, and partitions.
 *
 *   keys    u64 timestamp | keys (transaction-codec.ts)
 *   objects varint n, each: u64 revision, 0 = absent; else: object (values/blob.ts)
 *   page    u64 timestamp | u8 namespace | u8 stored type, 0 = any | u32 maximum number of keys |
 *           varint bytes, cursor in decimal digits
 *   time    u64 timestamp
 *   found   varint bytes, next cursor | varint n, each: varint bytes, key
 *
 * Little-endian; on the wire: append-only.
 */
import { ByteReader } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { Timestamp } from '../../base/ids.ts';
import type { ScanPage } from '../../commands/framework/view.ts';
import { NAMESPACE_COUNT, type Namespace } from '../../values/value.ts';
import { readBlob, type ValueBlob, writeBlob } from '../../values/blob.ts';
import type { KeyName } from './key-locks.ts';
import { beginMessage, endMessage } from './message-writer.ts';
import { decodeKeys, encodeKeys } from './transaction-codec.ts';

export interface KeysAt {
  readonly at: Timestamp;
  readonly keys: readonly KeyName[];
}

/** Null: the key was absent. */
export type ObjectAt = (ValueBlob & { readonly version: Timestamp }) | null;

export interface PageAt {
  readonly at: Timestamp;
  readonly namespace: Namespace;
  /** 0 = any. */
  readonly type: number;
  readonly count: number;
  readonly cursor: bigint;
}

const CURSOR = /^(0|[1-9]\d{0,19})$/;

export function encodeTimestamp(at: Timestamp): Buffer {
  const writer = beginMessage();
  writer.u64(at);
  return endMessage(writer);
}

export function decodeTimestamp(bytes: Uint8Array): Timestamp {
  const reader = new ByteReader(bytes);
  const at = reader.u64();
  reader.expectEnd();
  return at;
}

export function encodeKeysAt({ at, keys }: KeysAt): Buffer {
  const encoded = encodeKeys(keys);
  const writer = beginMessage();
  writer.u64(at);
  writer.bytes(encoded);
  return endMessage(writer);
}

export function decodeKeysAt(bytes: Uint8Array): KeysAt {
  const reader = new ByteReader(bytes);
  const at = reader.u64();
  return { at, keys: decodeKeys(reader.rest()) };
}

export function encodeObjects(objects: readonly ObjectAt[]): Buffer {
  const writer = beginMessage();
  writer.varint(objects.length);
  for (const object of objects) {
    writer.u64(object?.version ?? 0);
    if (object !== null) writeBlob(writer, object);
  }
  return endMessage(writer);
}

export function decodeObjects(bytes: Uint8Array): readonly ObjectAt[] {
  const reader = new ByteReader(bytes);
  const objects: ObjectAt[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    const version = reader.u64();
    objects.push(version === 0 ? null : { ...readBlob(reader), version });
  }
  reader.expectEnd();
  return objects;
}

export function encodePageAt({ at, namespace, type, count, cursor }: PageAt): Buffer {
  const writer = beginMessage();
  writer.u64(at);
  writer.u8(namespace);
  writer.u8(type);
  writer.u32(count);
  writer.latin1(String(cursor));
  return endMessage(writer);
}

export function decodePageAt(bytes: Uint8Array): PageAt {
  const reader = new ByteReader(bytes);
  const at = reader.u64();
  const namespace = reader.u8();
  const type = reader.u8();
  const count = reader.u32();
  const cursor = readCursor(reader);
  reader.expectEnd();
  if (namespace >= NAMESPACE_COUNT) throw malformed(`there is no namespace ${namespace}`);
  if (count === 0) throw malformed('it asks for no keys');
  return { at, namespace, type, count, cursor };
}

export function encodeFound({ keys, next }: ScanPage): Buffer {
  const writer = beginMessage();
  writer.latin1(String(next));
  writer.varint(keys.length);
  for (const key of keys) writer.latin1(key);
  return endMessage(writer);
}

export function decodeFound(bytes: Uint8Array): ScanPage {
  const reader = new ByteReader(bytes);
  const next = readCursor(reader);
  const keys: string[] = [];
  for (let left = reader.varint(); left > 0; left--) keys.push(reader.latin1());
  reader.expectEnd();
  return { keys, next };
}

function readCursor(reader: ByteReader): bigint {
  const text = reader.latin1();
  const cursor = CURSOR.test(text) ? BigInt(text) : -1n;
  if (cursor < 0n || cursor !== BigInt.asUintN(64, cursor)) throw malformed('its cursor is none');
  return cursor;
}

function malformed(what: string): KahunaError<'REQUEST_MALFORMED'> {
  return new KahunaError('REQUEST_MALFORMED', `a point-in-time read message cannot be read: ${what}`);
}
