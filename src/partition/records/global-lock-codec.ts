/**
 * Messages between a coordinator and a partition that is under its transaction's global lock
 * (evaluate/partition-wide/global-lock-specs.ts). `ids`, `keys` and `objects` are messages of transaction-codec.ts,
 * each with its length in front.
 *
 *   fetch    ids, one | keys | varint keys that are needed | u64 bytes
 *   list     ids, one | u8 namespace | u64 cursor | varint keys to look at | varint bytes, pattern |
 *            u8 type + 1, 0 for any
 *   answer   u8 (0 = the transaction does not hold the global lock here, and nothing follows) | u16 last slot |
 *            for each namespace but that of transactions: u8 where it is stored | u64 keys | then objects |
 *            u64 next cursor | varint n, each: varint bytes, key
 *
 * Little-endian; append-only.
 */
import { ByteReader } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { Slot } from '../../base/ids.ts';
import type { ScanPage, ScanRequest } from '../../commands/framework/view.ts';
import { type Namespace, TRANSACTION_NAMESPACE } from '../../values/value.ts';
import type { KeyName, TransactionId } from './key-locks.ts';
import { beginMessage, endMessage } from './message-writer.ts';
import { decodeFetched, decodeIds, decodeKeys, encodeFetched, encodeIds, encodeKeys } from './transaction-codec.ts';
import type { Fetched } from './transaction-messages.ts';

export interface FetchRequest {
  readonly id: TransactionId;
  readonly keys: readonly KeyName[];
  /** The answer has the objects of this many keys, and of those that follow until it has `bytes`. */
  readonly neededCount: number;
  readonly bytes: number;
}

export interface ListRequest extends Omit<ScanRequest, 'matches'> {
  readonly id: TransactionId;
}

export interface NamespaceCensus {
  /** The namespace under which its records lie: another one after SWAPDB. */
  readonly storedAs: Namespace;
  readonly keyCount: number;
}

export interface GlobalLockAnswer {
  readonly lastSlot: Slot;
  /** By number. */
  readonly namespaces: readonly NamespaceCensus[];
  /** Its time is that at which the global lock was taken. */
  readonly fetched: Fetched;
  readonly page: ScanPage;
}

export function encodeFetch({ id, keys, neededCount, bytes }: FetchRequest): Buffer {
  const parts = [encodeIds([id]), encodeKeys(keys)];
  const writer = beginMessage();
  for (const part of parts) writer.lengthPrefixed(part);
  writer.varint(neededCount);
  writer.u64(bytes);
  return endMessage(writer);
}

export function decodeFetch(message: Uint8Array): FetchRequest {
  const reader = new ByteReader(message);
  const id = decodeId(reader.lengthPrefixed());
  const keys = decodeKeys(reader.lengthPrefixed());
  const neededCount = reader.varint();
  const bytes = reader.u64();
  reader.expectEnd();
  return { id, keys, neededCount, bytes };
}

export function encodeList({ id, namespace, cursor, count, filter, type = -1 }: ListRequest): Buffer {
  const ids = encodeIds([id]);
  const writer = beginMessage();
  writer.lengthPrefixed(ids);
  writer.u8(namespace);
  writer.u64(Number(cursor));
  writer.varint(count);
  writer.latin1(filter);
  writer.u8(type + 1);
  return endMessage(writer);
}

export function decodeList(message: Uint8Array): ListRequest {
  const reader = new ByteReader(message);
  const id = decodeId(reader.lengthPrefixed());
  const namespace = reader.u8();
  const cursor = BigInt(reader.u64());
  const count = reader.varint();
  const filter = reader.latin1();
  const type = reader.u8() - 1;
  reader.expectEnd();
  if (namespace >= TRANSACTION_NAMESPACE || count === 0)
    throw malformed(`it asks for ${count} keys of namespace ${namespace}`);
  return { id, namespace, cursor, count, filter, ...(type === -1 ? {} : { type }) };
}

/** The message `ids` with exactly one. */
export function decodeId(message: Uint8Array): TransactionId {
  const [id, other] = decodeIds(message);
  if (id === undefined || other !== undefined) throw malformed('it must name one transaction');
  return id;
}

/** Null: the transaction does not hold the global lock here. */
export function encodeGlobalLock(answer: GlobalLockAnswer | null): Buffer {
  if (answer === null) return Buffer.of(0);
  const { lastSlot, namespaces, fetched, page } = answer;
  const objects = encodeFetched(fetched);
  const writer = beginMessage();
  writer.u8(1);
  writer.u16(lastSlot);
  for (const { storedAs, keyCount } of namespaces) {
    writer.u8(storedAs);
    writer.u64(keyCount);
  }
  writer.lengthPrefixed(objects);
  writer.u64(Number(page.next));
  writer.varint(page.keys.length);
  for (const key of page.keys) writer.latin1(key);
  return endMessage(writer);
}

export function decodeGlobalLock(message: Uint8Array): GlobalLockAnswer | null {
  const reader = new ByteReader(message);
  const outcome = reader.u8();
  if (outcome > 1) throw malformed(`${outcome} is no outcome`);
  const answer = outcome === 0 ? null : readAnswer(reader);
  reader.expectEnd();
  return answer;
}

function readAnswer(reader: ByteReader): GlobalLockAnswer {
  const lastSlot = reader.u16();
  const namespaces = Array.from({ length: TRANSACTION_NAMESPACE }, () => ({
    storedAs: reader.u8(),
    keyCount: reader.u64(),
  }));
  const fetched = decodeFetched(reader.lengthPrefixed());
  const next = BigInt(reader.u64());
  const keys: string[] = [];
  for (let left = reader.varint(); left > 0; left--) keys.push(reader.latin1());
  return { lastSlot, namespaces, fetched, page: { keys, next } };
}

function malformed(why: string): KahunaError {
  return new KahunaError('REQUEST_MALFORMED', `a message of a transaction cannot be read: ${why}`);
}
