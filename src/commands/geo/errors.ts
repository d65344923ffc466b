/** The errors of the geo commands, in the words of Redis and Valkey (geo.c). */
import { cString } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';

/** As C's `%f` prints the numbers. */
export function invalidPosition(longitude: number, latitude: number): ErrorReply {
  const shown = (degrees: number): string => {
    if (!Number.isFinite(degrees)) return degrees > 0 ? 'inf' : '-inf';
    return Math.abs(degrees) < 1e21 ? degrees.toFixed(6) : `${BigInt(degrees)}.000000`;
  };
  return new ErrorReply(`ERR invalid longitude,latitude pair ${shown(longitude)},${shown(latitude)}`);
}

export const UNSUPPORTED_UNIT = new ErrorReply('ERR unsupported unit provided. please use M, KM, FT, MI');
export const UNKNOWN_MEMBER = new ErrorReply('ERR could not decode requested zset member');
export const RADIUS_NOT_A_NUMBER = new ErrorReply('ERR need numeric radius');
export const RADIUS_NEGATIVE = new ErrorReply('ERR radius cannot be negative');
export const WIDTH_NOT_A_NUMBER = new ErrorReply('ERR need numeric width');
export const HEIGHT_NOT_A_NUMBER = new ErrorReply('ERR need numeric height');
export const BOX_NEGATIVE = new ErrorReply('ERR height or width cannot be negative');
export const GEO_COUNT_NOT_POSITIVE = new ErrorReply('ERR COUNT must be > 0');
export const ANY_WITHOUT_COUNT = new ErrorReply('ERR the ANY argument requires COUNT argument');
export const storesNoDetails = (option: string): ErrorReply =>
  new ErrorReply(`ERR ${option} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`);
/** `command` as the client wrote it. */
export const noSearchCenter = (command: string): ErrorReply =>
  new ErrorReply(`ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for ${cString(command)}`);
export const noSearchArea = (command: string): ErrorReply =>
  new ErrorReply(`ERR exactly one of BYRADIUS and BYBOX can be specified for ${cString(command)}`);

export const VERTEX_COUNT_INVALID = new ErrorReply('ERR invalid number of vertices');
export const TOO_FEW_VERTICES = new ErrorReply('ERR GEOSEARCH BYPOLYGON must have at least 3 vertices');
