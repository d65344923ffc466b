/**
 * The hash slot of a key (Redis Cluster specification, "Key distribution model"): CRC-16/XMODEM of the key, or of its
 * hash tag, modulo 16384. Keys are strings with one character per byte.
 */
import { assert } from './assert.ts';
import { SLOT_COUNT, type Slot } from './ids.ts';
import { hashPieces, PIECE_LENGTH } from './latin1.ts';

/** Four tables: the effect of a byte on the sum, if 0 to 3 others follow it. */
const TABLE = new Uint16Array(4 * 256);
for (let byte = 0; byte < 256; byte++) {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1;
  TABLE[byte] = crc;
}
for (let at = 256; at < TABLE.length; at++) {
  const before = TABLE[at - 256] ?? 0;
  TABLE[at] = (before << 8) ^ (TABLE[before >> 8] ?? 0);
}

/**
 * The last two results are kept. Routing and each record of a key ask for its slot, and a lock reads the floor of its
 * tokens in between. A name of many megabytes would otherwise block the node twice as long.
 */
let lastKey = '';
let lastSlot: Slot = 0;
let earlierKey = '';
let earlierSlot: Slot = 0;

export function slotOfKey(key: string): Slot {
  if (key !== lastKey) {
    const slot = key === earlierKey ? earlierSlot : computeSlot(key);
    earlierKey = lastKey;
    earlierSlot = lastSlot;
    lastSlot = slot;
  }
  lastKey = key;
  return lastSlot;
}

function computeSlot(key: string): Slot {
  let start = 0;
  let end = key.length;
  const open = key.indexOf('{');
  if (open !== -1) {
    const close = key.indexOf('}', open + 1);
    if (close > open + 1) {
      start = open + 1;
      end = close;
    }
  }
  const restAt = end - ((end - start) % PIECE_LENGTH);
  let crc = hashPieces(key, start, restAt, addPiece);
  for (let i = restAt; i < end; i++) {
    crc = ((crc << 8) & 0xffff) ^ (TABLE[((crc >> 8) ^ key.charCodeAt(i)) & 0xff] ?? 0);
  }
  return crc % SLOT_COUNT;
}

function addPiece(bytes: Uint8Array, before: number): number {
  let crc = before;
  for (let at = 0; at < bytes.length; at += 4) {
    crc =
      (TABLE[768 + ((crc >> 8) ^ (bytes[at] ?? 0))] ?? 0) ^
      (TABLE[512 + ((crc & 0xff) ^ (bytes[at + 1] ?? 0))] ?? 0) ^
      (TABLE[256 + (bytes[at + 2] ?? 0)] ?? 0) ^
      (TABLE[bytes[at + 3] ?? 0] ?? 0);
  }
  return crc;
}

/** The slot of all keys that begin with this text; null if they can lie in any. */
export function slotOfPrefix(prefix: string): Slot | null {
  const open = prefix.indexOf('{');
  return open !== -1 && prefix.indexOf('}', open + 1) > open + 1 ? slotOfKey(prefix) : null;
}

/**
 * The smallest number that lies in each slot, for the numbers below `triedNumbers`. Every start needs that of slot 0,
 * and the search for it would take 10 ms.
 */
const FOUND_TAGS = new Map<Slot, string>([[0, '3560']]);
let triedNumbers = 0;

/**
 * A hash tag (without braces) for this slot: the smallest suitable number, as text. Each search goes on where the last one
 * ended: a node with 1,000 partitions needs as many tags when it starts.
 */
export function tagOfSlot(slot: Slot): string {
  assert(slot >= 0 && slot < SLOT_COUNT, `no key lies in slot ${slot}`);
  for (;;) {
    const found = FOUND_TAGS.get(slot);
    if (found !== undefined) return found;
    const tag = String(triedNumbers++);
    const itsSlot = slotOfKey(tag);
    if (!FOUND_TAGS.has(itsSlot)) FOUND_TAGS.set(itsSlot, tag);
  }
}
