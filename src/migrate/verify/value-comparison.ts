/**
 * Compares two dumps by what clients can read of them, since equal values have many encodings.
 *
 * Of a stream's consumer groups, only what Redis replicates exactly is compared: the last delivered id, and the pending
 * entries with their consumers, if they have one. Delivery counts, idle times and consumers without entries also differ between a Redis
 * and its own replicas. The records of idempotent XADD are not compared, because each server lets them expire by itself.
 */
import { assert } from '../../base/assert.ts';
import { atOnce } from '../../base/in-steps.ts';
import { REGISTER_COUNT, Sketch } from '../../values/hyperloglog/sketch.ts';
import { FOOTER_BYTES } from '../../values/rdb/format.ts';
import { type DumpedValue, readDump } from '../../values/rdb/reader.ts';
import { hasExpiringFields } from '../../values/rdb/rewrite.ts';
import type { DumpedStream } from '../../values/rdb/stream-form.ts';
import { asBuffer } from '../../values/string.ts';

/** Judges times of expiry, which are in ms since 1970. Null means never. */
export interface ExpiryRule {
  /** True if what expires at this time in the source may have expired at the target. */
  isOver(atMs: number): boolean;
  matches(sourceMs: number | null, targetMs: number | null): boolean;
}

type Hash = Extract<DumpedValue, { type: 'hash' }>;
type Element = readonly [name: string, ...rest: unknown[]];

/** Describes how the target's value differs from the source's; null if it does not. */
export function differenceOf(sourceDump: Buffer, targetDump: Buffer, rule: ExpiryRule): string | null {
  const isSameEncoding = sourceDump.subarray(0, -FOOTER_BYTES).equals(targetDump.subarray(0, -FOOTER_BYTES));
  if (isSameEncoding && !hasExpiringFields(sourceDump)) return null;
  const source = atOnce(readDump(sourceDump));
  const target = atOnce(readDump(targetDump));
  if (source.type !== target.type) return `is a ${target.type} in Kahuna, and should be a ${source.type}`;
  if (source.type === 'hash' && target.type === 'hash') return differenceOfHashes(source, target, rule);
  const isEqual =
    source.type === 'string' && target.type === 'string'
      ? areEqualStrings(asBuffer(source.bytes), asBuffer(target.bytes))
      : areEqualSequences(textsOf(source), textsOf(target));
  return isEqual ? null : 'has another value in Kahuna';
}

/** True for a hash whose fields have all expired. */
export function hasOnlyExpiredFields(dump: Buffer, rule: ExpiryRule): boolean {
  if (!hasExpiringFields(dump)) return false;
  const value = atOnce(readDump(dump));
  return value.type === 'hash' && Array.from(value.fields).every(([, , atMs = 0]) => atMs !== 0 && rule.isOver(atMs));
}

function differenceOfHashes(source: Hash, target: Hash, rule: ExpiryRule): string | null {
  const found = byName(target.fields);
  let at = 0;
  for (const [name, value, atMs = 0] of byName(source.fields)) {
    const [foundName, foundValue, foundMs = 0] = found[at] ?? [];
    if (foundName !== name && atMs !== 0 && rule.isOver(atMs)) continue;
    if (foundName !== name || foundValue !== value) return 'has another value in Kahuna';
    if (!rule.matches(atMs === 0 ? null : atMs, foundMs === 0 ? null : foundMs)) {
      return 'has a field with another expiry in Kahuna';
    }
    at++;
  }
  return at === found.length ? null : 'has another value in Kahuna';
}

/** The bytes of a HyperLogLog also depend on `hll-sparse-max-bytes`, and on when it was last counted. */
function areEqualStrings(source: Buffer, target: Buffer): boolean {
  if (source.equals(target)) return true;
  const [ours, theirs] = [registersOf(source), registersOf(target)];
  return ours !== null && theirs !== null && ours.equals(theirs);
}

function registersOf(bytes: Buffer): Buffer | null {
  const registers = Buffer.alloc(REGISTER_COUNT);
  return Sketch.from(bytes)?.raiseAll(registers) === true ? registers : null;
}

function areEqualSequences(source: Iterable<unknown>, target: Iterable<unknown>): boolean {
  const found = target[Symbol.iterator]();
  for (const expected of source) {
    const next = found.next();
    if (next.done === true || next.value !== expected) return false;
  }
  return found.next().done === true;
}

/** The content of a collection, in an order that does not depend on its encoding. */
function textsOf(value: DumpedValue): Iterable<unknown> {
  assert(value.type !== 'string' && value.type !== 'hash', 'strings and hashes have comparisons of their own');
  switch (value.type) {
    case 'list':
      return value.elements;
    case 'set':
      return Array.from(value.members).sort();
    case 'zset':
      return byName(value.members).flat();
    case 'stream':
      return textsOfStream(value.stream);
  }
}

function* textsOfStream({ entries, lastId, groups }: DumpedStream): Generator<string | number, void, void> {
  yield lastId;
  for (const { id, texts } of entries) yield* [id, texts.length, ...texts];
  // A number never equals a text, so numbers separate the parts.
  yield groups.length;
  for (const [name, group] of byName(groups.map((each) => [each.name, each] as const))) {
    yield* [name, group.lastId, group.pending.length];
    yield* byName(group.pending.map(({ id, consumer }) => [id, consumer] as const)).flat();
    yield* (group.released ?? []).map(({ id }) => id).sort();
    yield 0;
  }
}

function byName<T extends Element>(elements: Iterable<T>): T[] {
  return Array.from(elements).sort((a, b) => (a[0] < b[0] ? -1 : Number(a[0] > b[0])));
}
