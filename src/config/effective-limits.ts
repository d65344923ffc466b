/** The limits that follow from the settings, once their minimums and special values such as 0 are applied. */
import { SETTINGS, type SettingValues } from './settings.ts';
import { KB, MB } from './units.ts';

/** Minimum of `maxmemory`, in bytes; smaller values count as this. */
const RESIDENT_BYTES_MIN = 8 * MB;

/** Maximum size of resident values, from `maxmemory`, in bytes. */
export function residentBytesMax(values: SettingValues): number {
  const { maxmemory } = values;
  return maxmemory === 0 ? SETTINGS.maxmemory.default : Math.max(maxmemory, RESIDENT_BYTES_MIN);
}

/** Redis also treats smaller limits as mistakes: no client could be served within them. */
const CLIENT_BYTES_MIN = 128 * KB;

/** Maximum memory of all clients together, from `maxmemory-clients`, in bytes; null = no limit is set. */
export function clientBytesMax(values: SettingValues): number | null {
  const limit = values['maxmemory-clients'];
  if (limit === 0) return null;
  return Math.max(CLIENT_BYTES_MIN, limit > 0 ? limit : (-limit / 100) * residentBytesMax(values));
}

/**
 * Above this size, values are removed from memory; in bytes. A node whose data is larger than its memory always uses
 * about this much. So it stays below the usual alarm level of 90 percent of `maxmemory`.
 */
export function residentBytesGoal(values: SettingValues): number {
  return Math.floor(residentBytesMax(values) * 0.875);
}

/** Maximum duration of a script, in ms; Infinity = no limit. */
export function scriptTimeMsMax(values: SettingValues): number {
  return values['lua-time-max'] === 0 ? Number.POSITIVE_INFINITY : values['lua-time-max'];
}

/**
 * Maximum time that a script may run without a pause where it cannot pause, in ms; Infinity = no limit. It blocks the
 * whole node, so in a cluster it must end well before the other nodes consider this one dead.
 */
export function scriptUnpausedMsMax(values: SettingValues, isAlone: boolean): number {
  return isAlone ? Number.POSITIVE_INFINITY : Math.floor(values['election-timeout'] / 3);
}
