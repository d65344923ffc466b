/** The errors of options and administrative commands that came after Redis 7.2, in Redis 8 or in Valkey. */
import { cString, genericError } from './errors.ts';
import { ErrorReply } from './reply.ts';

export function bitopNeedsTwoSources(operation: string): ErrorReply {
  return genericError(`BITOP ${operation} must be called with at least two source keys.`);
}

export const INCREMENT_INFINITE = genericError('BYFLOAT increment cannot be Infinity');
export const VALUE_INFINITE = genericError('value cannot be Infinity');
export const APPLIED_INFINITE = genericError('applied increment would be Infinity');
export const APPLIED_OVERFLOW = genericError('applied increment would overflow');

export const VERTEX_COUNT_INVALID = genericError('invalid number of vertices');
export const TOO_FEW_VERTICES = genericError('GEOSEARCH BYPOLYGON must have at least 3 vertices');

export const NO_SCRIPT_TO_SHOW = new ErrorReply('NOSCRIPT No matching script.');
export const COMMANDLOG_TYPE = genericError('type should be one of the following: slow, large-request, large-reply');

// Filters of CLIENT KILL and CLIENT LIST

export function filterNotAnInteger(filter: string): ErrorReply {
  return genericError(`${filter} is not an integer or out of range`);
}

export function filterNotPositive(filter: string): ErrorReply {
  return genericError(`${filter} should be greater than 0`);
}

export function filterDatabaseRange(filter: string, last: number): ErrorReply {
  return genericError(`${filter} number should be between 0 and ${last}`);
}

export function unknownFilterLetters(what: 'flags' | 'capa', filter: string, letters: string): ErrorReply {
  const name = filter.startsWith('NOT-') ? filter : 'provided';
  return genericError(`Unknown ${what} found in the ${name} filter: ${cString(letters)}`);
}

// Keys by slot

export const INVALID_SLOT = genericError('Invalid slot');
export const INVALID_SLOT_OR_COUNT = genericError('Invalid slot or number of keys');
export const SLOT_OUT_OF_RANGE = genericError('Invalid or out of range slot');
export const SLOT_METRIC_UNKNOWN = genericError('Unrecognized sort metric for ORDERBY.');
export const SLOT_LIMIT_RANGE = genericError('Limit has to lie in between 1 and 16384 (maximum number of slots).');
export const SLOT_FILTER_TWICE = genericError('Multiple filters of the same type are disallowed.');
export const SLOT_OPTION_TWICE = genericError('SLOT option can only be specified once');
export const CURSOR_OF_OTHER_SLOT = genericError('Cursor slot mismatch with SLOT argument');
export const INVALID_CLUSTER_CURSOR = genericError('Invalid cursor');
export const SLOTS_TOO_LARGE = genericError(
  'these slots have too many keys to read within command-timeout; ask for fewer slots, or use CLUSTERSCAN',
);

export function slotsBackwards(first: number, last: number): ErrorReply {
  return genericError(`Start slot number ${first} is greater than end slot number ${last}`);
}
