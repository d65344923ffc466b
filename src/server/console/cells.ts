/** Formats the elements of replies for display. */
import { isUtf8 } from 'node:buffer';
import { ErrorReply, type Reply, textOf } from '../../resp/reply.ts';

const SHOWN_BYTES_MAX = 256;
const NOTHING = '–';
/** Characters that are invisible or reorder their neighbours, and the backslash that begins an escape. */
const MISLEADING = /[\p{C}\p{Zl}\p{Zp}\\]/gu;
const NOT_PLAIN_ASCII = /[^ -~]|\\/g;

const DATE_MS_MAX = 8.64e15;

type Part = Reply | undefined;

/** The text of the first error among the replies; null if there is none. */
export function errorIn(replies: readonly Reply[]): string | null {
  const error = replies.find((reply) => reply instanceof ErrorReply);
  return error === undefined ? null : shown(error.text);
}

/** UTF-8 is shown as it is; other bytes and misleading characters as \xNN. A long text is cut. */
export function shown(reply: Part): string {
  if (reply === undefined || reply === null || reply instanceof ErrorReply) return NOTHING;
  const bytes = Buffer.from(textOf(reply), 'latin1');
  if (bytes.length === 0) return '""';
  const encoding = isUtf8(bytes) ? 'utf8' : 'latin1';
  const escape = (character: string): string =>
    Buffer.from(character, encoding).toString('hex').replace(/../g, '\\x$&');
  const text = bytes
    .toString(encoding, 0, SHOWN_BYTES_MAX)
    .replace(encoding === 'utf8' ? MISLEADING : NOT_PLAIN_ASCII, escape);
  return bytes.length > SHOWN_BYTES_MAX ? `${text}… (${bytes.length} bytes)` : text;
}

export function shownCount(count: number | null): string {
  return count === null ? NOTHING : Math.round(count).toLocaleString('en');
}

export function shownSize(bytes: Part): string {
  return inUnits(bytes, { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 });
}

export function shownDuration(ms: Part): string {
  return inUnits(ms, { µs: 0.001, ms: 1, s: 1000, min: 60_000, h: 3_600_000, d: 86_400_000 });
}

/** In whole seconds at least, because the clocks of machines differ. */
export function shownAge(ms: number): string {
  return ms < 1000 ? '0 s' : shownDuration(ms - (ms % 1000));
}

/** In UTC, as the logs and the names of backups have it. */
export function shownTime(wallMs: number): string {
  if (Math.abs(wallMs) > DATE_MS_MAX) return NOTHING;
  // Swedish has the notation of ISO 8601.
  const format = new Intl.DateTimeFormat('sv', { dateStyle: 'short', timeStyle: 'medium', timeZone: 'UTC' });
  return `${format.format(wallMs)} UTC`;
}

function inUnits(reply: Part, units: Readonly<Record<string, number>>): string {
  if (typeof reply !== 'number' && typeof reply !== 'bigint') return NOTHING;
  const unit = Object.entries(units).findLast(([, size]) => size <= reply);
  return unit === undefined ? '0' : `${Number((Number(reply) / unit[1]).toFixed(1))} ${unit[0]}`;
}
