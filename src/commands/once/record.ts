/**
 * The record of a request that KAHUNA.ONCE has run: a string with a TTL in ONCE_NAMESPACE. So it is replicated, moved,
 * backed up and expired like any key, and no command that lists or flushes keys sees it.
 *
 * Sequences and KEEPALIVE keep records here too, with contents of their own.
 */
import type { Timestamp } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import { slotOfKey, tagOfSlot } from '../../base/slots.ts';
import { assert } from '../../base/assert.ts';
import { encodeReply } from '../../resp/encode.ts';
import { fail } from '../../resp/errors.ts';
import { bulkBytes, EncodedReply, type Reply } from '../../resp/reply.ts';
import { isStringValue, stringFromBytes, toBytes } from '../../values/string.ts';
import { ONCE_NAMESPACE } from '../../values/value.ts';
import type { View } from '../framework/view.ts';
import { ID_REUSED, onceReplyTooLarge } from './errors.ts';

/** The size of a recorded reply, encoded in either protocol. */
const REPLY_BYTES_MAX = 64 * 1024;

export const RECORD_TTL_MS_MAX = 7 * 24 * 60 * 60 * 1000;

/** The owners of the records that belong to no user. They are stored, and the name of a user has no space. */
export const SEQUENCES_OWNER = ' s';
export const KEPT_KEYS_OWNER = ' k';

export function isUser(owner: string): boolean {
  return !owner.startsWith(' ');
}

/** On disk and in backups: append-only. */
export const ONCE_RECORD = s.struct({
  /** Identifies the commands and their arguments. */
  digest: s.latin1,
  /** Empty for an interactive transaction that has committed: its reply is the version of the record. */
  resp2: s.bytes,
  /** Empty if it equals `resp2`. */
  resp3: s.bytes,
});

/** What a request says about its record. */
export interface RecordRequest {
  readonly key: string;
  readonly digest: string;
  readonly ttlMs: number;
}

/** The key lies in the slot of `beside`. Each owner has ids and limits of its own. */
export function recordKey(owner: string, id: string, beside: string = id): string {
  return `{${tagOfSlot(slotOfKey(beside))}}${owner.length} ${owner}${id}`;
}

export function ownerOfRecord(key: string): string {
  const start = key.indexOf(' ') + 1;
  return key.slice(start, start + Number(key.slice(key.indexOf('}') + 1, start)));
}

/** Undefined if there is no record. Throws ReplyError if it belongs to another request. */
export function recordedReply(view: View, { key, digest }: RecordRequest): EncodedReply | Timestamp | undefined {
  const found = view.find(ONCE_NAMESPACE, key);
  if (found === undefined) return undefined;
  assert(isStringValue(found.value), 'a record is kept as bytes');
  const { resp2, resp3, digest: recorded } = s.decode(ONCE_RECORD, toBytes(found.value));
  if (recorded !== digest) return fail(ID_REUSED);
  if (resp2.length === 0) return found.version;
  return new EncodedReply(Buffer.from(view.protocol === 3 && resp3.length > 0 ? resp3 : resp2));
}

/** Aborts the whole request if the reply is too large, so that no write is left without its record. */
export function recordReply(view: View, request: RecordRequest, reply: Reply): void {
  const mustFit = (bytes: number): void => {
    if (bytes > REPLY_BYTES_MAX) view.abort(onceReplyTooLarge(REPLY_BYTES_MAX));
  };
  mustFit(bulkBytes(reply));
  const [resp2, resp3] = [encodeReply(reply, 2), encodeReply(reply, 3)];
  mustFit(Math.max(resp2.length, resp3.length));
  put(view, request, resp2, resp3.equals(resp2) ? NO_BYTES : resp3);
}

/** For an interactive transaction, whose commit timestamp is not known yet. */
export function recordCommit(view: View, request: RecordRequest): void {
  put(view, request, NO_BYTES, NO_BYTES);
}

const NO_BYTES = Buffer.alloc(0);

function put(view: View, { key, digest, ttlMs }: RecordRequest, resp2: Uint8Array, resp3: Uint8Array): void {
  const value = stringFromBytes(s.encode(ONCE_RECORD, { digest, resp2, resp3 }));
  view.put(ONCE_NAMESPACE, key, value, view.nowOf(ONCE_NAMESPACE, key) + ttlMs);
}
