/**
 * A small collection: one immutable text, stored in the record of its key as it is. A change makes a new text, so it is
 * undone, sent and kept for readers of the past like a string. Beyond SMALL_BYTES_MAX or SMALL_COUNT_MAX a collection
 * becomes a LargeCollection (large.ts).
 *
 * The text holds the elements one after the other, each as
 *
 *   varint 2 × bytes of the name | name | varint bytes of the payload | payload
 *
 * or, if it expires (field-ttl.ts),
 *
 *   varint 2 × bytes of the name + 1 | name | varint 8 + bytes of the value | time in ms (u64, little-endian) | value
 *
 * in the order in which they were added; those of SORTED_TYPES in the order of their names. Names and payloads have one
 * character per byte.
 *
 * Hot path (bench: HSET in compat/bench): finding an element decodes nothing but lengths.
 */
import { varintSize } from '../../base/varint.ts';
import {
  earlierOf,
  fieldExpiryOf,
  fromStored,
  hasFieldExpired,
  storedFieldExpiry,
  storedPayload,
} from './field-ttl.ts';
import { type CollectionType, isSorted } from './types.ts';

/** (Measured: up to this size a change costs less CPU time than the two records of a large collection.) */
export const SMALL_BYTES_MAX = 1024;
export const SMALL_COUNT_MAX = 128;

export class PackedCollection {
  readonly type: CollectionType;
  /** The type's own data besides the elements; one character per byte. */
  readonly state: string;
  readonly count: number;
  readonly body: string;
  /** Time at which the first element expires; 0 = never. */
  readonly nextFieldExpiryMs: number;

  /** `body` must hold `count` elements. */
  constructor(type: CollectionType, fields: Pick<PackedCollection, 'state' | 'count' | 'body' | 'nextFieldExpiryMs'>) {
    this.type = type;
    this.state = fields.state;
    this.count = fields.count;
    this.body = fields.body;
    this.nextFieldExpiryMs = fields.nextFieldExpiryMs;
  }

  get nextDueMs(): number {
    return this.nextFieldExpiryMs;
  }

  /** When the last element expires; 0 = never, if one of them does not expire. */
  get lastFieldExpiryMs(): number {
    if (this.nextFieldExpiryMs === 0) return 0;
    let lastFieldExpiryMs = 0;
    for (const [, payload] of this.entries()) {
      const fieldExpiresAtMs = fieldExpiryOf(payload);
      if (fieldExpiresAtMs === 0) return 0;
      lastFieldExpiryMs = Math.max(lastFieldExpiryMs, fieldExpiresAtMs);
    }
    return lastFieldExpiryMs;
  }

  /** True if a key may hold it in this form. */
  get isSmall(): boolean {
    return this.body.length <= SMALL_BYTES_MAX && this.count <= SMALL_COUNT_MAX;
  }

  /** The payload of the element; undefined if there is none. */
  get(name: string): string | undefined {
    const at = this.#find(name);
    return at === -1 ? undefined : payloadAt(this.body, at);
  }

  /** The element at an index, counted from 0. */
  nameAt(index: number): string {
    return nameAt(this.body, this.#skip(index));
  }

  payloadAt(index: number): string {
    return payloadAt(this.body, this.#skip(index));
  }

  #skip(positions: number): number {
    let at = 0;
    for (let left = positions; left > 0; left--) at = endAt(this.body, at);
    return at;
  }

  /** With this element instead of the one of the same name, if there is one. */
  with(name: string, payload: string): PackedCollection {
    const { body, count } = this;
    const at = this.#find(name);
    const element = packed(name, payload);
    const mayEnd = this.nextFieldExpiryMs !== 0 || fieldExpiryOf(payload) !== 0;
    if (at !== -1) return this.#changed(count, body.slice(0, at) + element + body.slice(endAt(body, at)), mayEnd);
    const index = isSorted(this.type) ? this.#positionOf(name) : body.length;
    return this.#changed(count + 1, body.slice(0, index) + element + body.slice(index), mayEnd);
  }

  /** Without this element; the same object if there is none. */
  without(name: string): PackedCollection {
    const at = this.#find(name);
    if (at === -1) return this;
    const body = this.body.slice(0, at) + this.body.slice(endAt(this.body, at));
    return this.#changed(this.count - 1, body, this.nextFieldExpiryMs !== 0);
  }

  /** Without the elements that have expired; the same object if there are none. */
  withoutEnded(nowMs: number): PackedCollection {
    return this.nextFieldExpiryMs === 0 || this.nextFieldExpiryMs > nowMs
      ? this
      : pack(this.type, this.state, this.entries(), nowMs);
  }

  withState(state: string): PackedCollection {
    const { count, body, nextFieldExpiryMs } = this;
    return new PackedCollection(this.type, { state, count, body, nextFieldExpiryMs });
  }

  *entries(): Generator<readonly [name: string, payload: string], void> {
    const { body } = this;
    for (let at = 0; at < body.length; at = endAt(body, at)) yield [nameAt(body, at), payloadAt(body, at)];
  }

  /** The offset of each element, for `nameFrom` and `payloadFrom`. */
  offsets(): number[] {
    const offsets: number[] = [];
    for (let at = 0; at < this.body.length; at = endAt(this.body, at)) offsets.push(at);
    return offsets;
  }

  nameFrom(offset: number): string {
    return nameAt(this.body, offset);
  }

  payloadFrom(offset: number): string {
    return payloadAt(this.body, offset);
  }

  #changed(count: number, body: string, mayEnd: boolean): PackedCollection {
    return new PackedCollection(this.type, {
      state: this.state,
      count,
      body,
      nextFieldExpiryMs: mayEnd ? nextEndIn(body) : 0,
    });
  }

  /** Where the element begins; -1 if there is none. */
  #find(name: string): number {
    const { body } = this;
    for (let at = 0; at < body.length; at = endAt(body, at)) {
      const header = varintAt(body, at);
      if (header >>> 1 === name.length && isNameAt(body, at + varintSize(header), name)) return at;
    }
    return -1;
  }

  /** The offset of the element before which the name belongs. */
  #positionOf(name: string): number {
    const { body } = this;
    let at = 0;
    while (at < body.length && isBelow(body, at, name)) at = endAt(body, at);
    return at;
  }
}

export function emptyCollection(type: CollectionType): PackedCollection {
  return new PackedCollection(type, { state: '', count: 0, body: '', nextFieldExpiryMs: 0 });
}

/**
 * All elements in one text, however many: the form in which a collection is sent between nodes. Those that have expired
 * by `nowMs` are left out.
 */
export function pack(
  type: CollectionType,
  state: string,
  entries: Iterable<readonly [name: string, payload: string]>,
  nowMs = 0,
): PackedCollection {
  const parts: string[] = [];
  let nextFieldExpiryMs = 0;
  for (const [name, payload] of entries) {
    const fieldExpiresAtMs = fieldExpiryOf(payload);
    if (hasFieldExpired(fieldExpiresAtMs, nowMs)) continue;
    parts.push(packed(name, payload));
    nextFieldExpiryMs = earlierOf(nextFieldExpiryMs, fieldExpiresAtMs);
  }
  return new PackedCollection(type, { state, count: parts.length, body: parts.join(''), nextFieldExpiryMs });
}

/** When the first of these elements expires; 0 = never. */
function nextEndIn(body: string): number {
  let nextFieldExpiryMs = 0;
  for (let at = 0; at < body.length; at = endAt(body, at)) {
    if (varintAt(body, at) % 2 === 0) continue;
    const bytesAt = payloadStart(body, at);
    nextFieldExpiryMs = earlierOf(
      nextFieldExpiryMs,
      storedFieldExpiry(body, bytesAt + varintSize(varintAt(body, bytesAt))),
    );
  }
  return nextFieldExpiryMs;
}

// ---------------------------------------------------------------------------------------------------------------
// One element, which begins at `at`

function packed(name: string, payload: string): string {
  const fieldExpiresAtMs = fieldExpiryOf(payload);
  if (fieldExpiresAtMs === 0) return varint(2 * name.length) + name + varint(payload.length) + payload;
  const stored = storedPayload(payload);
  return varint(2 * name.length + 1) + name + varint(stored.length) + stored;
}

function nameAt(body: string, at: number): string {
  const header = varintAt(body, at);
  const start = at + varintSize(header);
  return body.slice(start, start + (header >>> 1));
}

/** Compares from the end, where positions, ids and the names of related keys differ. */
function isNameAt(body: string, start: number, name: string): boolean {
  for (let i = name.length - 1; i >= 0; i--) if (body.charCodeAt(start + i) !== name.charCodeAt(i)) return false;
  return true;
}

/** True if the name of the element comes before this one. */
function isBelow(body: string, at: number, name: string): boolean {
  const header = varintAt(body, at);
  const start = at + varintSize(header);
  const length = header >>> 1;
  for (let i = 0; i < length && i < name.length; i++) {
    const difference = body.charCodeAt(start + i) - name.charCodeAt(i);
    if (difference !== 0) return difference < 0;
  }
  return length < name.length;
}

function payloadAt(body: string, at: number): string {
  const bytesAt = payloadStart(body, at);
  const bytes = varintAt(body, bytesAt);
  const start = bytesAt + varintSize(bytes);
  const payload = body.slice(start, start + bytes);
  return varintAt(body, at) % 2 === 0 ? payload : fromStored(payload);
}

function endAt(body: string, at: number): number {
  const bytesAt = payloadStart(body, at);
  const bytes = varintAt(body, bytesAt);
  return bytesAt + varintSize(bytes) + bytes;
}

function payloadStart(body: string, at: number): number {
  const header = varintAt(body, at);
  return at + varintSize(header) + (header >>> 1);
}

/** As characters, one a byte. */
export function varint(value: number): string {
  if (value < 0x80) return String.fromCharCode(value);
  return String.fromCharCode((value % 0x80) | 0x80) + varint(Math.floor(value / 0x80));
}

export function varintAt(text: string, at: number): number {
  const first = text.charCodeAt(at);
  return first < 0x80 ? first : (first & 0x7f) + 0x80 * varintAt(text, at + 1);
}
