/**
 * Remembers checksums of long pieces of memory whose bytes never change again. The bytes of a long value are stored,
 * sent to several nodes and compared between replicas; with this they are read for a checksum once.
 *
 * Idea: for each buffer, we keep *runs*: ranges with their checksums, in order and without overlap. The checksum of any
 * other range follows from those of the runs in it. Only bytes that no run covers are read, and the first part of a run
 * that the range cuts.
 */
import { crc32, joinedCrc32 } from './checksum.ts';

interface Run {
  readonly start: number;
  readonly end: number;
  readonly sum: number;
}

/** By buffer; ascending. */
const RUNS = new WeakMap<ArrayBufferLike, Run[]>();

/**
 * Records that `bytes` have this checksum from `from` up to `to`, and will not change. Ranges must be recorded in
 * ascending order.
 */
export function noteSum(bytes: Uint8Array, from: number, to: number, sum: number): void {
  const start = bytes.byteOffset + from;
  const runs = runsOf(bytes.buffer);
  if (start >= (runs.at(-1)?.end ?? 0)) runs.push({ start, end: bytes.byteOffset + to, sum });
}

/** The checksum of bytes that will not change, from what is known about them. The next call for them reads nothing. */
export function sumOf(bytes: Uint8Array): number {
  if (bytes.length === 0) return 0;
  const runs = runsOf(bytes.buffer);
  const start = bytes.byteOffset;
  const end = start + bytes.length;
  const first = firstAfter(runs, start);
  const known = runs[first];
  if (known?.start === start && known.end === end) return known.sum;

  let sum = 0;
  let at = start;
  let next = first;
  /** Remainders of the runs that the range cuts. */
  const before: Run[] = [];
  const after: Run[] = [];
  for (let run = known; at < end; run = runs[next]) {
    if (run === undefined || run.start > at) {
      const to = Math.min(end, run?.start ?? end);
      sum = crc32(bytes.subarray(at - start, to - start), sum);
      at = to;
      continue;
    }
    next++;
    let rest = run;
    if (run.start < at) {
      const [head, tail] = cut(bytes, run, at);
      before.push(head);
      rest = tail;
    }
    if (rest.end > end) {
      const [head, tail] = cut(bytes, rest, end);
      after.push(tail);
      rest = head;
    }
    sum = joinedCrc32(sum, rest.sum, rest.end - rest.start);
    at = rest.end;
  }
  runs.splice(first, next - first, ...before, { start, end, sum }, ...after);
  return sum;
}

function runsOf(memory: ArrayBufferLike): Run[] {
  let runs = RUNS.get(memory);
  if (runs === undefined) {
    runs = [];
    RUNS.set(memory, runs);
  }
  return runs;
}

/** Position of the first run that ends after `at`. */
function firstAfter(runs: readonly Run[], at: number): number {
  let low = 0;
  let high = runs.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((runs[middle] as Run).end > at) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Two runs instead of one. The checksum of the second follows from those of the first and of both. */
function cut({ buffer }: Uint8Array, { start, end, sum }: Run, at: number): readonly [Run, Run] {
  const head = crc32(new Uint8Array(buffer, start, at - start));
  return [
    { start, end: at, sum: head },
    { start: at, end, sum: joinedCrc32(head, sum, end - at) },
  ];
}
