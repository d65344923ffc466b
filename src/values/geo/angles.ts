/**
 * Sine, cosine and arcsine, rounded to the nearest double. Redis computes distances with glibc's functions, which
 * nearly always round so, and STOREDIST shows all digits. JavaScript's own functions are often off in the last digit.
 *
 * An angle is a multiple of 1/64 and a small remainder. The sine and cosine of the multiples are in a table, each as
 * the sum of two doubles. The remainder needs a short series.
 */
import { assert } from '../../base/assert.ts';

const STEPS_PER_RADIAN = 64;
/** Angles up to this one have an entry in the table. */
const ANGLE_MAX = 3.2;
/** Beyond it the correction of an arcsine would be less exact than the value. */
const ARCSINE_CORRECTED_MAX = 0.9999;

/** A number as the sum of two doubles: the nearest one and what is left. */
interface Pair {
  readonly high: number;
  readonly low: number;
}

interface Entry {
  readonly sine: Pair;
  readonly cosine: Pair;
}

/** `angle`: in radians, at most 3.2 on either side of 0. */
export function sine(angle: number): number {
  return angle < 0 ? -sineLess(-angle, 0) : sineLess(angle, 0);
}

export function cosine(angle: number): number {
  const size = Math.abs(angle);
  const { sine, cosine } = entryFor(size);
  return turned(cosine, { high: -sine.high, low: -sine.low }, restOf(size));
}

/** `value`: 0 to 1. */
export function arcsine(value: number): number {
  const angle = Math.asin(value);
  return value > ARCSINE_CORRECTED_MAX ? angle : angle - sineLess(angle, value) / Math.cos(angle);
}

/** sin(angle) - value, rounded once. */
function sineLess(angle: number, value: number): number {
  const { sine, cosine } = entryFor(angle);
  return turned(sine, cosine, restOf(angle), value);
}

function entryFor(angle: number): Entry {
  const entry = TABLE[Math.round(angle * STEPS_PER_RADIAN)];
  assert(entry !== undefined, 'an angle is too large');
  return entry;
}

/** Exact. */
function restOf(angle: number): number {
  return angle - Math.round(angle * STEPS_PER_RADIAN) / STEPS_PER_RADIAN;
}

/** a cos(rest) + b sin(rest) - less; `rest` is at most 1/128. */
function turned(a: Pair, b: Pair, rest: number, less = 0): number {
  const square = rest * rest;
  const sineLessRest = rest * square * (-1 / 6 + square * (1 / 120 - square / 5040));
  const cosineLessOne = square * (-1 / 2 + square * (1 / 24 - square / 720));
  const product = b.high * rest;
  const sum = a.high + product;
  const shareOfProduct = sum - a.high;
  const lost = a.high - (sum - shareOfProduct) + (product - shareOfProduct);
  const small = a.low + b.low * rest + productError(b.high, rest, product) + b.high * sineLessRest;
  return sum - less + (lost + (small + a.high * cosineLessOne));
}

/**
 * The rounding error of a product (T. J. Dekker, A Floating-Point Technique for Extending the Available Precision,
 * 1971).
 */
function productError(a: number, b: number, product: number): number {
  const aHigh = upperHalf(a);
  const bHigh = upperHalf(b);
  const aLow = a - aHigh;
  const bLow = b - bHigh;
  return aHigh * bHigh - product + aHigh * bLow + aLow * bHigh + aLow * bLow;
}

function upperHalf(value: number): number {
  const scaled = value * (2 ** 27 + 1);
  return scaled - (scaled - value);
}

// ---------------------------------------------------------------------------------------------------------------
// The table, computed in whole numbers of 2^-120

const BITS = 120n;
const ONE = 1n << BITS;

const TABLE: readonly Entry[] = makeTable();

function makeTable(): Entry[] {
  const stepSine = series(1n);
  const stepCosine = series(0n);
  const table: Entry[] = [];
  let [sine, cosine] = [0n, ONE];
  while (table.length <= ANGLE_MAX * STEPS_PER_RADIAN) {
    table.push({ sine: pairOf(sine), cosine: pairOf(cosine) });
    [sine, cosine] = [(sine * stepCosine + cosine * stepSine) >> BITS, (cosine * stepCosine - sine * stepSine) >> BITS];
  }
  return table;
}

/** The sine of one step if the series begins with the first power, the cosine if it begins with the power 0. */
function series(power: bigint): bigint {
  const steps = BigInt(STEPS_PER_RADIAN);
  let term = ONE / steps ** power;
  let sum = 0n;
  for (let next = power; term !== 0n; next += 2n) {
    sum += term;
    term = -term / (steps * steps * (next + 1n) * (next + 2n));
  }
  return sum;
}

function pairOf(value: bigint): Pair {
  const high = Number(value) / Number(ONE);
  return { high, low: Number(value - BigInt(high * Number(ONE))) / Number(ONE) };
}
