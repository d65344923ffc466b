/** Reads points in time as people write them. */

const UNITS: readonly (readonly [name: RegExp, ms: number])[] = [
  [/^(ms|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1_000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
];
const DATE_AND_TIME =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(?:(Z|UTC)|([+-]\d\d)(?::?(\d\d))?)?)?$/;
/** The steps by which time zones set their clocks back. */
const CLOCK_CHANGES_MS = [1_800_000, 3_600_000];

/**
 * Milliseconds since 1970, or NaN. A time without a zone is local, as in date(1) and journalctl. A local time that a
 * change of the clocks skips or repeats is NaN, because a guess could be wrong by an hour.
 */
export function readTimeMs(text: string, nowMs: number): number {
  if (/ ago$/i.test(text)) return nowMs - readSpanMs(text.slice(0, -' ago'.length).toLowerCase());
  const [, date, time = '00:00', utc, hours, minutes = '00'] = DATE_AND_TIME.exec(text.toUpperCase()) ?? [];
  if (date === undefined || !isDay(date)) return Number.NaN;
  const written = `${date}T${time}`;
  if (hours !== undefined) return Date.parse(`${written}${hours}:${minutes}`);
  const writtenMs = Date.parse(`${written}Z`);
  if (utc !== undefined) return writtenMs;
  const ms = Date.parse(written);
  const isShownAt = (atMs: number): boolean => atMs - new Date(atMs).getTimezoneOffset() * 60_000 === writtenMs;
  return isShownAt(ms) && !CLOCK_CHANGES_MS.some((stepMs) => isShownAt(ms + stepMs)) ? ms : Number.NaN;
}

/** Date takes 30 February for a day in March. */
function isDay(date: string): boolean {
  const ms = Date.parse(date);
  return !Number.isNaN(ms) && new Date(ms).toISOString().startsWith(date);
}

/** `90s`, `1.5 hours` or `2 hours 30 minutes`. */
function readSpanMs(text: string): number {
  if (!/^(\d{1,8}(\.\d{1,8})? ?[a-z]+ ?)+$/.test(text)) return Number.NaN;
  let ms = 0;
  for (const [, amount, unit = ''] of text.matchAll(/([\d.]+) ?([a-z]+)/g)) {
    ms += Number(amount) * (UNITS.find(([name]) => name.test(unit))?.[1] ?? Number.NaN);
  }
  return Math.round(ms);
}
