/** The units and bounds in which the specs of settings are written: sizes in bytes, and times in milliseconds. */
export const KB = 1024;
export const MB = 1024 * KB;
export const GB = 1024 * MB;
export const SECOND = 1000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
/** Redis accepts up to 2^63; the difference has no practical effect. */
export const LONG_MAX = Number.MAX_SAFE_INTEGER;
