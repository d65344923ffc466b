/**
 * The sparse form of registers: runs of equal ones, in their order (hyperloglog.c, Redis 7.2).
 *
 *   00nnnnnn            n + 1 registers are 0
 *   01nnnnnn nnnnnnnn   the same
 *   1vvvvvnn            n + 1 registers are v + 1
 *
 * Several sequences of runs may encode the same registers. A change produces the one that Redis would choose, byte for
 * byte.
 */
const ZERO_RUN_MAX = 64;
const VALUE_RUN_MAX = 4;
const VALUE_MAX = 32;
/** Runs that are looked at after a change, from the one before it on, to join equal neighbours. */
const JOINED_RUNS = 5;

/** The runs after a register was raised, or the reason why there are none. */
export type RunsChange = Uint8Array | 'as before' | 'not sparse' | 'corrupt';

/** Raises a register to `rank`. The runs may not take more than `bytesMax` then. */
export function raiseInRuns(
  runs: Uint8Array,
  { index, rank }: { readonly index: number; readonly rank: number },
  bytesMax: number,
): RunsChange {
  if (rank > VALUE_MAX) return 'not sparse';
  let before = 0;
  let at = 0;
  let first = 0;
  while (at < runs.length && index >= first + countAt(runs, at)) {
    first += countAt(runs, at);
    before = at;
    at += sizeAt(runs, at);
  }
  if (at >= runs.length) return 'corrupt';
  const value = valueAt(runs, at);
  if (value >= rank) return 'as before';
  const last = first + countAt(runs, at) - 1;
  const replacement = [...run(value, index - first), ...run(rank, 1), ...run(value, last - index)];
  const end = at + sizeAt(runs, at);
  if (end > runs.length) return 'corrupt';
  const grown = runs.length - (end - at) + replacement.length;
  if (grown > runs.length && grown > bytesMax) return 'not sparse';
  const changed = new Uint8Array(grown);
  changed.set(runs.subarray(0, at));
  changed.set(replacement, at);
  changed.set(runs.subarray(end), at + replacement.length);
  return joined(changed, before);
}

/** Calls `take` for each run; false if they are not those of `registerCount` registers. */
export function readRuns(
  runs: Uint8Array,
  registerCount: number,
  take: (first: number, count: number, value: number) => void,
): boolean {
  let first = 0;
  for (let at = 0; at < runs.length; at += sizeAt(runs, at)) {
    const count = countAt(runs, at);
    if (first + count > registerCount) return false;
    take(first, count, valueAt(runs, at));
    first += count;
  }
  return first === registerCount;
}

/** All registers are 0. */
export function zeroRuns(registerCount: number): readonly number[] {
  return run(0, registerCount);
}

function joined(runs: Uint8Array, start: number): Uint8Array {
  let at = start;
  let end = runs.length;
  for (let looked = 0; looked < JOINED_RUNS && at < end; looked++) {
    const value = valueAt(runs, at);
    const count = countAt(runs, at) + countAt(runs, at + 1);
    const areEqual = value > 0 && at + 1 < end && valueAt(runs, at + 1) === value;
    if (!areEqual || count > VALUE_RUN_MAX) {
      at += sizeAt(runs, at);
      continue;
    }
    runs.set(run(value, count), at + 1);
    runs.copyWithin(at, at + 1, end);
    end--;
  }
  return runs.subarray(0, end);
}

/** Encodes this many registers of one value as a single run; empty for 0 registers. */
function run(value: number, count: number): readonly number[] {
  if (count === 0) return [];
  const rest = count - 1;
  if (value > 0) return [0x80 | ((value - 1) << 2) | rest];
  return count > ZERO_RUN_MAX ? [0x40 | (rest >> 8), rest & 0xff] : [rest];
}

function countAt(runs: Uint8Array, at: number): number {
  const byte = runs[at] ?? 0;
  if ((byte & 0x80) !== 0) return (byte & 0x03) + 1;
  return (byte & 0x40) === 0 ? byte + 1 : (((byte & 0x3f) << 8) | (runs[at + 1] ?? 0)) + 1;
}

function valueAt(runs: Uint8Array, at: number): number {
  const byte = runs[at] ?? 0;
  return (byte & 0x80) === 0 ? 0 : ((byte >> 2) & 0x1f) + 1;
}

function sizeAt(runs: Uint8Array, at: number): number {
  return ((runs[at] ?? 0) & 0xc0) === 0x40 ? 2 : 1;
}
