/**
 * The area of a search, and the cells in which its members lie: the square with the centre, and up to eight around it,
 * so large that together they cover the area. Members are returned in the order of these squares, which is Redis's
 * (geohash_helper.c geohashCalculateAreasByShapeWGS84, geo.c membersOfAllNeighbors, Redis 7.2).
 *
 * Redis's squares do not always cover an area that is large or near a pole; then larger ones are taken here.
 */
import {
  beginningOf,
  cellNumber,
  DIVISIONS_MAX,
  LATITUDE_MAX,
  LONGITUDE_MAX,
  type Position,
  cellIndexOf,
} from './cell.ts';
import { distanceBetween, EARTH_RADIUS, latitudeDistance, toDegrees, toRadians } from './distance.ts';
import { type Bounds, isInPolygon, type Polygon } from './polygon.ts';

export type Area = CenteredArea | Polygon;

/** A circle has one radius; a box has one extent to the east and west, and one to the north and south. In metres. */
export interface CenteredArea {
  readonly center: Position;
  readonly shape: 'circle' | 'box';
  readonly eastward: number;
  readonly northward: number;
}

/** Scores from the first up to, not including, the last. */
export interface ScoreRange {
  readonly from: number;
  readonly to: number;
}

interface Square {
  readonly column: number;
  readonly row: number;
  readonly divisions: number;
}

/** Half of the equator's length on the map, in metres. */
const MAP_RADIUS = 20_037_726.37;
const NEIGHBOURS: readonly (readonly [east: number, north: number])[] = [
  ...([
    [0, 0],
    [0, 1],
    [0, -1],
    [1, 0],
    [-1, 0],
  ] as const),
  ...([
    [1, 1],
    [-1, 1],
    [1, -1],
    [-1, -1],
  ] as const),
];
/** Positions on the eastern and northern edges of the map lie after all squares. */
const EDGES: ScoreRange = { from: 2 ** 52, to: 2 ** 54 };

/** The distance from the centre in metres; undefined if the position is outside. */
export function distanceInside(area: Area, position: Position): number | undefined {
  if (area.shape === 'polygon') return isInPolygon(area, position) ? distanceBetween(area.center, position) : undefined;
  const { center, shape, eastward, northward } = area;
  if (shape === 'box') {
    if (latitudeDistance(center, position) > northward) return undefined;
    if (distanceBetween({ ...center, latitude: position.latitude }, position) > eastward) return undefined;
    return distanceBetween(center, position);
  }
  // Most members outside the area are at least this far to the north or south. The margin leaves doubtful ones to the
  // exact distance.
  if (latitudeDistance(center, position) > northward * 1.000001) return undefined;
  const distance = distanceBetween(center, position);
  return distance > eastward ? undefined : distance;
}

/** The scores of all members inside, and of some others. */
export function scoresAround(area: Area): ScoreRange[] {
  const bounds = area.shape === 'polygon' ? area.bounds : boundsOf(area);
  const square = squareFor(area, bounds);
  const { divisions } = square;
  const count = 2 ** divisions;
  const cellsEach = 4 ** (DIVISIONS_MAX - divisions);
  const found = new Set<number>();
  for (const [east, north] of NEIGHBOURS) {
    const row = square.row + north;
    if (row < 0 || row >= count || !isTouched(square, bounds, east, north)) continue;
    found.add(cellNumber((square.column + east + count) % count, row));
  }
  return [...Array.from(found, (cell) => ({ from: cell * cellsEach, to: (cell + 1) * cellsEach })), EDGES];
}

// ---------------------------------------------------------------------------------------------------------------
// Squares

function squareFor(area: Area, bounds: Bounds): Square {
  let divisions = usualDivisions(area);
  while (divisions > 1 && !isCovered(squareAt(area.center, divisions), bounds)) divisions--;
  return squareAt(area.center, divisions);
}

function squareAt({ longitude, latitude }: Position, divisions: number): Square {
  const last = 2 ** divisions - 1;
  return {
    column: Math.min(last, cellIndexOf(longitude, LONGITUDE_MAX, divisions)),
    // The centre of a polygon may be nearer to a pole than the map reaches.
    row: Math.min(last, cellIndexOf(Math.max(-LATITUDE_MAX, latitude), LATITUDE_MAX, divisions)),
    divisions,
  };
}

/** Redis's choice. */
function usualDivisions(area: Area): number {
  const { center } = area;
  const radius = radiusOf(area);
  let divisions = radius === 0 ? DIVISIONS_MAX : Math.ceil(Math.log2(MAP_RADIUS / radius)) - 1;
  if (radius > 0 && Math.abs(center.latitude) > 66) divisions -= Math.abs(center.latitude) > 80 ? 2 : 1;
  divisions = Math.max(1, Math.min(DIVISIONS_MAX, divisions));
  const bounds = area.shape === 'polygon' ? area.bounds : usualBounds(area);
  return divisions > 1 && isBeyondNeighbours(bounds, squareAt(center, divisions)) ? divisions - 1 : divisions;
}

/** The distance from the centre to the farthest corner, in metres. */
function radiusOf(area: Area): number {
  if (area.shape !== 'polygon')
    return area.shape === 'circle' ? area.eastward : Math.hypot(area.eastward, area.northward);
  const { west, east, south, north } = area.bounds;
  const corners = [west, east].flatMap((longitude) => [south, north].map((latitude) => ({ longitude, latitude })));
  const radius = Math.max(...corners.map((corner) => distanceBetween(area.center, corner)));
  // Rounding can make the distance to the opposite side of the earth undefined.
  return Number.isNaN(radius) ? MAP_RADIUS : radius;
}

/** The bounds as Redis estimates them. */
function usualBounds({ center: { longitude, latitude }, eastward, northward }: CenteredArea): Bounds {
  const height = toDegrees(northward / EARTH_RADIUS);
  const highest = latitude + (latitude < 0 ? -height : height);
  const width = toDegrees(eastward / EARTH_RADIUS / Math.cos(toRadians(highest)));
  return { west: longitude - width, east: longitude + width, south: latitude - height, north: latitude + height };
}

/** As Redis measures it: a neighbour beyond the edge of the map is the square on the other side. */
function isBeyondNeighbours({ west, east, south, north }: Bounds, { column, row, divisions }: Square): boolean {
  const last = 2 ** divisions - 1;
  return (
    beginningOf(((row + 1) & last) + 1, LATITUDE_MAX, divisions) < north ||
    beginningOf((row - 1) & last, LATITUDE_MAX, divisions) > south ||
    beginningOf(((column + 1) & last) + 1, LONGITUDE_MAX, divisions) < east ||
    beginningOf((column - 1) & last, LONGITUDE_MAX, divisions) > west
  );
}

// ---------------------------------------------------------------------------------------------------------------
// Bounds

function boundsOf({ center, eastward, northward }: CenteredArea): Bounds {
  const height = toDegrees(northward / EARTH_RADIUS);
  const south = center.latitude - height;
  const north = center.latitude + height;
  // Meridians are nearest to each other at the latitude that is nearest to a pole.
  const highest = Math.min(LATITUDE_MAX, Math.max(-south, north));
  const angle = Math.min(Math.PI / 2, eastward / EARTH_RADIUS / 2);
  const width = toDegrees(2 * Math.asin(Math.min(1, Math.sin(angle) / Math.cos(toRadians(highest)))));
  // Rounding must exclude nothing.
  const margin = 1e-9;
  return {
    west: center.longitude - width - margin,
    east: center.longitude + width + margin,
    south: south - margin,
    north: north + margin,
  };
}

/** True if the square and those around it cover the bounds, as far as these lie on the map. */
function isCovered({ column, row, divisions }: Square, { west, east, south, north }: Bounds): boolean {
  return (
    (row <= 1 || beginningOf(row - 1, LATITUDE_MAX, divisions) <= south) &&
    (row >= 2 ** divisions - 2 || beginningOf(row + 2, LATITUDE_MAX, divisions) >= north) &&
    beginningOf(column - 1, LONGITUDE_MAX, divisions) <= west &&
    beginningOf(column + 2, LONGITUDE_MAX, divisions) >= east
  );
}

/** True unless the bounds end before the neighbour in this direction. */
function isTouched({ column, row, divisions }: Square, bounds: Bounds, east: number, north: number): boolean {
  // With only two columns, each is the other's neighbour on both sides.
  if (divisions === 1) return true;
  return (
    (east !== 1 || beginningOf(column + 1, LONGITUDE_MAX, divisions) <= bounds.east) &&
    (east !== -1 || beginningOf(column, LONGITUDE_MAX, divisions) >= bounds.west) &&
    (north !== 1 || beginningOf(row + 1, LATITUDE_MAX, divisions) <= bounds.north) &&
    (north !== -1 || beginningOf(row, LATITUDE_MAX, divisions) >= bounds.south)
  );
}
