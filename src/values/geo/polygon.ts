/**
 * Polygons as Valkey 9 understands them: their edges are straight lines in longitude and latitude, so none crosses the
 * 180th meridian.
 */
import { cosine, sine } from './angles.ts';
import type { Position } from './cell.ts';
import { toDegrees, toRadians } from './distance.ts';

/** In degrees. The longitudes may lie beyond the edges of the map, which continues on its other side. */
export interface Bounds {
  readonly west: number;
  readonly east: number;
  readonly south: number;
  readonly north: number;
}

export interface Polygon {
  readonly shape: 'polygon';
  readonly vertices: readonly Position[];
  readonly bounds: Bounds;
  /** The mean direction of the vertices, seen from the centre of the earth. It may lie outside the bounds. */
  readonly center: Position;
}

export function polygonOf(vertices: readonly Position[]): Polygon {
  const bounds = { west: Infinity, east: -Infinity, south: Infinity, north: -Infinity };
  const sum = { x: 0, y: 0, z: 0 };
  for (const { longitude, latitude } of vertices) {
    bounds.west = Math.min(bounds.west, longitude);
    bounds.east = Math.max(bounds.east, longitude);
    bounds.south = Math.min(bounds.south, latitude);
    bounds.north = Math.max(bounds.north, latitude);
    const fromAxis = cosine(toRadians(latitude));
    sum.x += fromAxis * cosine(toRadians(longitude));
    sum.y += fromAxis * sine(toRadians(longitude));
    sum.z += sine(toRadians(latitude));
  }
  const center = {
    longitude: toDegrees(Math.atan2(sum.y, sum.x)),
    latitude: toDegrees(Math.atan2(sum.z, Math.sqrt(sum.x * sum.x + sum.y * sum.y))),
  };
  return { shape: 'polygon', vertices, bounds, center };
}

/** A position is inside if a line from it to the east crosses an odd number of edges. */
export function isInPolygon({ vertices, bounds }: Polygon, { longitude, latitude }: Position): boolean {
  if (longitude < bounds.west || longitude > bounds.east || latitude < bounds.south || latitude > bounds.north) {
    return false;
  }
  let crossings = 0;
  let previous = vertices.at(-1);
  for (const vertex of vertices) {
    if (previous !== undefined && vertex.latitude > latitude !== previous.latitude > latitude) {
      const shift = (previous.longitude - vertex.longitude) * (latitude - vertex.latitude);
      if (longitude < vertex.longitude + shift / (previous.latitude - vertex.latitude)) crossings++;
    }
    previous = vertex;
  }
  return crossings % 2 === 1;
}
