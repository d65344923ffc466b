/**
 * Redis keeps the entries of a stream in nodes, and approximate trimming removes only whole nodes. To remove the same
 * entries, a stream computes the size that its last node would have in Redis (values/rdb/stream-form.ts describes the
 * layout), and labels each entry with the number of its node. A hot path: XADD (benchmark: compat/bench).
 */
import type { Int64 } from '../integer.ts';
import { integerBytes, packedBytesOf } from '../rdb/listpack.ts';
import { msOf, sequenceOf, type StreamId } from './stream-id.ts';

export interface LastNode {
  readonly number: number;
  /** The id with which it began. */
  readonly firstId: StreamId;
  /** Identifies the fields of its first entry, which other entries with the same fields omit. */
  readonly fieldsHash: number;
  /** Deleted entries still take their space. */
  readonly addedCount: number;
  readonly liveCount: number;
  /** Without its two counts, whose sizes vary. */
  readonly bytes: number;
}

/** 0 = no limit. */
interface NodeLimits {
  readonly 'stream-node-max-entries': number;
  readonly 'stream-node-max-bytes': number;
}

const NODE_BYTES_MAX = 2 ** 30;
/** The header and the end of a listpack. */
const EMPTY_BYTES = 7;
const FNV_PRIME = 0x0100_0193;
/** Longer fields are told apart by their lengths and this many characters. */
const HASHED_MAX = 256;

/** The last node after an entry has been added. */
export function withEntry(last: LastNode | null, id: StreamId, texts: readonly string[], limits: NodeLimits): LastNode {
  const fieldsHash = hashOfFields(texts);
  const fieldCount = texts.length / 2;
  const node = last !== null && hasRoom(last, texts, limits) ? last : emptyNode(last, id, texts, fieldsHash);
  const hasOwnFields = fieldsHash !== node.fieldsHash;
  let bytes = node.bytes + integerBytes(0);
  bytes += differenceBytes(msOf(id), msOf(node.firstId)) + differenceBytes(sequenceOf(id), sequenceOf(node.firstId));
  bytes += bytesOfEveryOther(texts, 1) + integerBytes(hasOwnFields ? 2 * fieldCount + 4 : fieldCount + 3);
  if (hasOwnFields) bytes += integerBytes(fieldCount) + bytesOfEveryOther(texts, 0);
  return {
    number: node.number,
    firstId: node.firstId,
    fieldsHash: node.fieldsHash,
    addedCount: node.addedCount + 1,
    liveCount: node.liveCount + 1,
    bytes,
  };
}

function hasRoom({ addedCount, liveCount, bytes }: LastNode, texts: readonly string[], limits: NodeLimits): boolean {
  const entriesMax = limits['stream-node-max-entries'];
  if (liveCount === 0 || (entriesMax !== 0 && addedCount >= entriesMax)) return false;
  let total = bytes + integerBytes(liveCount) + integerBytes(addedCount - liveCount);
  for (const text of texts) total += text.length;
  return total < Math.min(limits['stream-node-max-bytes'] || NODE_BYTES_MAX, NODE_BYTES_MAX);
}

function emptyNode(last: LastNode | null, firstId: StreamId, texts: readonly string[], fieldsHash: number): LastNode {
  const bytes = EMPTY_BYTES + integerBytes(texts.length / 2) + bytesOfEveryOther(texts, 0) + integerBytes(0);
  return { number: last === null ? 0 : last.number + 1, firstId, fieldsHash, addedCount: 0, liveCount: 0, bytes };
}

function hashOfFields(texts: readonly string[]): number {
  let hash = texts.length;
  for (let i = 0; i < texts.length; i += 2) {
    const field = texts[i] ?? '';
    hash = Math.imul(hash ^ field.length, FNV_PRIME);
    const end = Math.min(field.length, HASHED_MAX);
    for (let at = 0; at < end; at++) hash = Math.imul(hash ^ field.charCodeAt(at), FNV_PRIME);
  }
  return hash >>> 4;
}

function bytesOfEveryOther(texts: readonly string[], first: number): number {
  let bytes = 0;
  for (let i = first; i < texts.length; i += 2) bytes += packedBytesOf(texts[i] ?? '');
  return bytes;
}

function differenceBytes(a: Int64, b: Int64): number {
  if (typeof a === 'number' && typeof b === 'number') return integerBytes(a - b);
  return integerBytes(BigInt.asIntN(64, BigInt(a) - BigInt(b)));
}
