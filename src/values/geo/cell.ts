/**
 * Positions on earth as numbers, for the scores of a sorted set (geohash.c, Redis 7.2). The map is divided into 2^26
 * columns and as many rows. A cell's number interleaves the bits of its column and of its row, the column's first:
 *
 *   column 2^25 … 2^0     c25 r25 c24 r24 … c0 r0     52 bits
 *
 * So all cells of a square whose sides are powers of two follow each other.
 */
export interface Position {
  /** In degrees. */
  readonly longitude: number;
  readonly latitude: number;
}

export const LONGITUDE_MAX = 180;
/** The map ends where it would be higher than wide (Web Mercator). */
export const LATITUDE_MAX = 85.05112878;
/** Columns and rows are halved this many times. */
export const DIVISIONS_MAX = 26;

const ALPHABET = '0123456789bcdefghjkmnpqrstuvwxyz';

export function isOnMap({ longitude, latitude }: Position): boolean {
  return Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX;
}

/** A position on the eastern or northern edge of the map is in a column or row of its own, after the last. */
export function cellAt(position: Position): number {
  const column = cellIndexOf(position.longitude, LONGITUDE_MAX, DIVISIONS_MAX);
  const row = cellIndexOf(position.latitude, LATITUDE_MAX, DIVISIONS_MAX);
  return cellNumber(column, row);
}

/** The middle of a cell. Takes any score, as Redis does. */
export function positionOf(score: number): Position {
  const cell = Math.trunc(score);
  const low = cell >>> 0;
  const high = Math.floor(cell / 2 ** 32) >>> 0;
  const column = everySecondBit(high >>> 1) * 2 ** 16 + everySecondBit(low >>> 1);
  const row = everySecondBit(high) * 2 ** 16 + everySecondBit(low);
  return { longitude: middleOf(column, LONGITUDE_MAX), latitude: middleOf(row, LATITUDE_MAX) };
}

/** The standard geohash of the position (https://en.wikipedia.org/wiki/Geohash). Its map reaches to the poles. */
export function geohashOf(score: number): string {
  const { longitude, latitude } = positionOf(score);
  const cell = cellNumber(cellIndexOf(longitude, 180, DIVISIONS_MAX), cellIndexOf(latitude, 90, DIVISIONS_MAX));
  let text = '';
  for (let bits = 47; bits > 0; bits -= 5) text += ALPHABET.charAt(Math.floor(cell / 2 ** bits) % 32);
  // The eleventh letter would need three bits more than there are.
  return `${text}0`;
}

/** The column or row of a coordinate, if the map from -max to max is divided that many times. */
export function cellIndexOf(degrees: number, max: number, divisions: number): number {
  return Math.floor(((degrees + max) / (2 * max)) * 2 ** divisions);
}

/** Where a column or row begins. */
export function beginningOf(cellIndex: number, max: number, divisions: number): number {
  return (cellIndex / 2 ** divisions) * (2 * max) - max;
}

export function cellNumber(column: number, row: number): number {
  const high = spread(column >>> 16) * 2 + spread(row >>> 16);
  return high * 2 ** 32 + spread(column & 0xffff) * 2 + spread(row & 0xffff);
}

function middleOf(cellIndex: number, max: number): number {
  const from = beginningOf(cellIndex, max, DIVISIONS_MAX);
  const to = beginningOf(cellIndex + 1, max, DIVISIONS_MAX);
  return Math.max(-max, Math.min(max, (from + to) / 2));
}

/** Puts a zero before each of 16 bits. */
function spread(bits: number): number {
  let spaced = (bits | (bits << 8)) & 0x00ff_00ff;
  spaced = (spaced | (spaced << 4)) & 0x0f0f_0f0f;
  spaced = (spaced | (spaced << 2)) & 0x3333_3333;
  return (spaced | (spaced << 1)) & 0x5555_5555;
}

/** Undoes `spread`; ignores the other bits. */
function everySecondBit(bits: number): number {
  let packed = bits & 0x5555_5555;
  packed = (packed | (packed >>> 1)) & 0x3333_3333;
  packed = (packed | (packed >>> 2)) & 0x0f0f_0f0f;
  packed = (packed | (packed >>> 4)) & 0x00ff_00ff;
  return (packed | (packed >>> 8)) & 0xffff;
}
