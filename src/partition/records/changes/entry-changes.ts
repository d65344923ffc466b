/**
 * Reads the puts and deletes of a log entry in place, by their offsets. entry-format.ts describes the bytes, finds the
 * offsets and checks the lengths.
 *
 * Hot path at every replica (bench: compat/bench, pipelined SET).
 */
import { getU32, getU64 } from '../../../base/bytes.ts';
import type { Slot } from '../../../base/ids.ts';
import type { RecordChange } from '../../../storage/data/types.ts';

export const CHANGE_OPS = {
  put: 1,
  delete: 2,
  flush: 3,
  putUnknown: 4,
  hold: 5,
  swap: 6,
  split: 7,
  freeze: 8,
} as const;
export const PUT_HEADER_BYTES = 25;
export const DELETE_HEADER_BYTES = 21;

const FNV_PRIME = 0x0100_0193;

export class EntryChanges {
  readonly #data: Uint8Array;
  /** V8 calls into its runtime for `data.buffer`, so it is read once. */
  readonly #memory: ArrayBufferLike;
  readonly #start: number;

  constructor(data: Uint8Array) {
    this.#data = data;
    this.#memory = data.buffer;
    this.#start = data.byteOffset;
  }

  /**
   * The views share memory with the entry. `isNew`: the change is reported as one that replaces no record.
   * `wasAbsent`: see RecordChange.
   */
  change(at: number, isNew = false, wasAbsent = false): RecordChange {
    const data = this.#data;
    const keyAt = this.#start + this.#keyAt(at);
    const keyBytes = getU32(data, at + 1);
    const isDelete = data[at] === CHANGE_OPS.delete;
    const timestampAt = at + (isDelete ? 5 : 9);
    return {
      key: new Uint8Array(this.#memory, keyAt, keyBytes),
      sealed: isDelete ? null : new Uint8Array(this.#memory, keyAt + keyBytes, getU32(data, at + 5)),
      timestamp: getU64(data, timestampAt),
      replaces: isNew ? 0 : getU64(data, timestampAt + 8),
      isReplacedUnknown: data[at] === CHANGE_OPS.putUnknown,
      wasAbsent,
    };
  }

  /** True for a put before which the record may have been absent, or dead. */
  mayCreate(at: number): boolean {
    return this.#data[at] === CHANGE_OPS.putUnknown || this.creates(at);
  }

  /** True for a put that replaces no record. */
  creates(at: number): boolean {
    const data = this.#data;
    return data[at] === CHANGE_OPS.put && getU32(data, at + 21) === 0 && getU32(data, at + 17) === 0;
  }

  slot(at: number): Slot {
    const keyAt = this.#keyAt(at);
    return ((this.#data[keyAt] ?? 0) << 8) | (this.#data[keyAt + 1] ?? 0);
  }

  namespace(at: number): number {
    return this.#data[this.#keyAt(at) + 2] ?? 0;
  }

  /** 32 bits, signed (FNV-1a). Clients can choose keys that collide. */
  keyHash(at: number): number {
    const data = this.#data;
    const keyAt = this.#keyAt(at);
    const end = keyAt + getU32(data, at + 1);
    let hash = 0;
    for (let i = keyAt; i < end; i++) hash = Math.imul(hash ^ (data[i] ?? 0), FNV_PRIME);
    return hash ^ (hash >>> 15);
  }

  hasKeyOf(at: number, other: EntryChanges, otherAt: number): boolean {
    const keyBytes = getU32(this.#data, at + 1);
    if (keyBytes !== getU32(other.#data, otherAt + 1)) return false;
    const keyAt = this.#keyAt(at);
    const otherKeyAt = other.#keyAt(otherAt);
    for (let i = 0; i < keyBytes; i++) if (this.#data[keyAt + i] !== other.#data[otherKeyAt + i]) return false;
    return true;
  }

  #keyAt(at: number): number {
    return at + (this.#data[at] === CHANGE_OPS.delete ? DELETE_HEADER_BYTES : PUT_HEADER_BYTES);
  }
}
