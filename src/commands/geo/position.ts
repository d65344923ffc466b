/** Positions, units and distances in arguments and answers of the geo commands (geo.c, Redis 7.2). */
import { fail } from '../../resp/errors.ts';
import { DoubleReply, type Reply } from '../../resp/reply.ts';
import { isOnMap, type Position, positionOf } from '../../values/geo/cell.ts';
import type { Args } from '../framework/args.ts';
import type { Elements } from '../collections/elements.ts';
import { oneOf, token } from '../framework/grammar.ts';
import { readScore, scoreIn } from '../sorted-sets/sorted-set.ts';
import type { View } from '../framework/view.ts';
import { invalidPosition, UNSUPPORTED_UNIT } from './errors.ts';

export const UNIT = oneOf('unit', token('M'), token('KM'), token('FT'), token('MI'));

export function readPosition(args: Args): Position {
  const position = { longitude: readScore(args), latitude: readScore(args) };
  return isOnMap(position) ? position : fail(invalidPosition(position.longitude, position.latitude));
}

/** The unit's length in metres. */
export function readUnit(args: Args): number {
  if (args.maybeToken('M')) return 1;
  if (args.maybeToken('KM')) return 1000;
  if (args.maybeToken('FT')) return 0.3048;
  return args.maybeToken('MI') ? 1609.34 : fail(UNSUPPORTED_UNIT);
}

/** Undefined if there is no such member. */
export function positionIn(zset: Elements | undefined, name: string): Position | undefined {
  const score = scoreIn(zset, name);
  return score === undefined ? undefined : positionOf(score);
}

export function positionReply(view: View, { longitude, latitude }: Position): Reply {
  return [coordinateReply(view, longitude), coordinateReply(view, latitude)];
}

/** More digits than a double needs. */
function coordinateReply(view: View, degrees: number): Reply {
  const digits = degrees.toFixed(17).replace(/\.?0+$/, '');
  return view.protocol === 3 ? new DoubleReply(degrees, digits) : digits;
}

/** Four digits after the point, rounded like util.c fixedpoint_d2string: ties go to the even digit. */
export function distanceReply(distance: number): Reply {
  const nearestEven = 2 ** 52;
  const digits = String(distance * 10_000 + nearestEven - nearestEven).padStart(5, '0');
  return `${digits.slice(0, -4)}.${digits.slice(-4)}`;
}
