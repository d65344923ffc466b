/**
 * A durable sequence (KAHUNA.SEQ): 64-bit values, each allocated at most once.
 *
 * Invariants: `current` only moves in the direction of `increment`, whose sign never changes, and stays within 64 bits.
 * No value past `max` is allocated. Only a restore moves `current` past `max` (see `advanced` in descriptor.ts).
 */
import { assert } from '../../base/assert.ts';
import { type Answer, EMPTY_WINDOW, type IdempotencyWindow } from './idempotency.ts';
import { INT64_MAX, INT64_MIN } from '../integer.ts';

export interface SequenceParameters {
  readonly start: bigint;
  /** Not 0; a negative one counts down. */
  readonly increment: bigint;
  /** Largest value that may be allocated; null = only limited by 64 bits. Only with a positive increment. */
  readonly max: bigint | null;
}

export interface SequenceFields extends SequenceParameters {
  /** The parameters at its creation, once an update has changed one of them. */
  readonly original?: SequenceParameters | undefined;
  /** The last value that was allocated or skipped; `start` at first. */
  readonly current: bigint;
  /** 1 at creation; rises by one with each allocation and each update. */
  readonly revision: number;
  /** Partition times. */
  readonly createdAtMs: number;
  readonly updatedAtMs: number;
  /** A random number that it gets with its first recorded id (commands/sequences/ids.ts). */
  readonly incarnation?: number | undefined;
  readonly window: IdempotencyWindow;
}

/** Immutable. */
export class Sequence implements SequenceFields {
  readonly start: bigint;
  readonly increment: bigint;
  readonly max: bigint | null;
  readonly original: SequenceParameters | undefined;
  readonly current: bigint;
  readonly revision: number;
  readonly createdAtMs: number;
  readonly updatedAtMs: number;
  readonly incarnation: number | undefined;
  readonly window: IdempotencyWindow;

  constructor(fields: SequenceFields) {
    this.start = fields.start;
    this.increment = fields.increment;
    this.max = fields.max;
    this.original = fields.original;
    this.current = fields.current;
    this.revision = fields.revision;
    this.createdAtMs = fields.createdAtMs;
    this.updatedAtMs = fields.updatedAtMs;
    this.incarnation = fields.incarnation;
    this.window = fields.window;
  }

  get type(): 'sequence' {
    return 'sequence';
  }
}

export function createSequence(parameters: SequenceParameters, nowMs: number): Sequence {
  assert(parameters.increment !== 0n, 'the increment is 0');
  return new Sequence({
    ...parameters,
    current: parameters.start,
    revision: 1,
    createdAtMs: nowMs,
    updatedAtMs: nowMs,
    window: EMPTY_WINDOW,
  });
}

/** The original parameters count too, so that an update does not fail the programs that create it at their start. */
export function hasParameters(sequence: Sequence, wanted: SequenceParameters): boolean {
  return areEqual(sequence, wanted) || areEqual(sequence.original ?? sequence, wanted);
}

function areEqual(one: SequenceParameters, other: SequenceParameters): boolean {
  return one.start === other.start && one.increment === other.increment && one.max === other.max;
}

/** What is absent stays as it is. */
export interface SequenceChange {
  /** Not 0. */
  increment?: bigint;
  max?: bigint | null;
  /** Later values come after this one. It has no effect if the sequence is already there. */
  after?: bigint;
}

/**
 * The changed sequence (the same reference if nothing changes), or a reason: 'reversed' for an increment of the other
 * sign, 'descending' for a maximum of a sequence that counts down, 'pastMax' if it would stand past its maximum.
 */
export function update(
  sequence: Sequence,
  change: Readonly<SequenceChange>,
  nowMs: number,
): Sequence | 'reversed' | 'descending' | 'pastMax' {
  const fields: SequenceFields = sequence;
  const { start } = fields;
  const { increment = fields.increment, max = fields.max, after = fields.current } = change;
  if (increment * fields.increment < 0n) return 'reversed';
  if (max !== null && increment < 0n) return 'descending';
  const current = (after - fields.current) * increment > 0n ? after : fields.current;
  const hasSameParameters = areEqual(fields, { start, increment, max });
  if (hasSameParameters && current === fields.current) return sequence;
  if (max !== null && current > max) return 'pastMax';
  const original =
    fields.original ?? (hasSameParameters ? undefined : { start, increment: fields.increment, max: fields.max });
  const revision = fields.revision + 1;
  return new Sequence({ ...fields, increment, max, original, current, revision, updatedAtMs: nowMs });
}

export interface AllocationRequest {
  /** At least 1; null = NEXT, one value. */
  readonly count: bigint | null;
  /** An id that is in the window, or is to be added to it. */
  readonly id: string | null;
  readonly nowMs: number;
}

/**
 * The allocated values and the new sequence (the same reference if an earlier answer was repeated), or a reason:
 * 'exhausted' past the maximum, 'mismatch' if the id was used for another request, 'windowFull' if no further id can be
 * stored at present.
 */
export type Allocation =
  | { readonly first: bigint; readonly last: bigint; readonly sequence: Sequence }
  | 'exhausted'
  | 'mismatch'
  | 'windowFull';

export function allocate(sequence: Sequence, request: AllocationRequest): Allocation {
  const { count, id, nowMs } = request;
  const { increment, max } = sequence;
  const window = sequence.window.dropOld(nowMs);
  const answer = id === null ? undefined : window.find(id);
  if (answer !== undefined) return answer.count === count ? repeated(sequence, answer) : 'mismatch';

  const last = sequence.current + increment * (count ?? 1n);
  if (last > (max ?? INT64_MAX) || last < INT64_MIN) return 'exhausted';
  if (id !== null && window.isFull) return 'windowFull';
  const next = new Sequence({
    start: sequence.start,
    increment,
    max,
    original: sequence.original,
    current: last,
    revision: sequence.revision + 1,
    createdAtMs: sequence.createdAtMs,
    updatedAtMs: nowMs,
    incarnation: sequence.incarnation,
    window: id === null ? window : window.add(withIncrement(sequence, { id, count, last, atMs: nowMs })),
  });
  return { first: sequence.current + increment, last, sequence: next };
}

/** A repeated range must begin where it did, whatever the increment is by then. */
function withIncrement({ increment, original }: Sequence, answer: Answer): Answer {
  const isImplied = answer.count === null || original === undefined || original.increment === increment;
  return isImplied ? answer : { ...answer, increment };
}

function repeated(sequence: Sequence, answer: Answer): Allocation {
  const increment = answer.increment ?? (sequence.original ?? sequence).increment;
  return { first: answer.last - increment * ((answer.count ?? 1n) - 1n), last: answer.last, sequence };
}
