/** Shows replies as tables for people. Whatever bytes a cell holds, it is one line that cannot control the terminal. */
import Table from 'cli-table3';
import { fieldsOf, itemsOf, MapReply, type Reply } from '../../resp/reply.ts';
import { latin1, utf8 } from '../cli-connection.ts';
import { formatForPeople, formatRaw } from '../cli-format.ts';

/** Texts in it have one character per byte, as in replies. */
export type Row = ReadonlyMap<string, Reply>;

/** The library's time grows with the square of the rows, so a long table is restarted after this many. */
const PAGE_ROWS = 200;
const CELL_LENGTH_MAX = 200;
const BORDERS = ['top', 'bottom']
  .flatMap((side) => [side, `${side}-mid`, `${side}-left`, `${side}-right`])
  .concat('left', 'left-mid', 'mid', 'mid-mid', 'right', 'right-mid');

const yesOrNo = (flag: number): string => (flag === 0 ? 'no' : 'yes');
const time = (ms: number): string =>
  ms < 0 || Number.isNaN(new Date(ms).getTime()) ? '-' : new Date(ms).toISOString();

/** How the numbers of a field are shown, by its name. */
const FORMATS: Readonly<Record<string, (value: number) => string>> = {
  bytes: size,
  memory: size,
  connected: yesOrNo,
  pinned: yesOrNo,
  ttl: (ms) => (ms < 0 ? '-' : `${(ms / 1000).toFixed(1)} s`),
  time,
  'acquired-at': time,
  'created-at': time,
  'updated-at': time,
  'expires-at': time,
};

export function rowsOf(reply: Reply | undefined): Row[] {
  if (!Array.isArray(reply)) throw new Error('the server answered in an unknown form');
  return itemsOf(reply).map(fieldsOf);
}

export const rowOf = (fields: Readonly<Record<string, Reply>>): Row => new Map(Object.entries(fields));

export const mapOf = (row: Row): MapReply => new MapReply([...row]);

/** Text as it is; in quotes and with escapes if it is binary or could be misread; `-` for nothing. */
export function cell(reply: Reply = null): string {
  if (reply === null) return '-';
  if (Array.isArray(reply))
    return (
      itemsOf(reply)
        .map((item) => cell(item))
        .join(' ') || '-'
    );
  const bytes = formatRaw(reply).slice(0, -1);
  const text = utf8(bytes);
  const isPlain = latin1(text) === bytes && !/^-?$|^["\s]|\s$|[\p{C}\p{Zl}\p{Zp}]/u.test(text);
  return isPlain ? text : formatForPeople(bytes).trimEnd();
}

export function rowTable(rows: readonly Row[], columns: readonly string[]): string {
  const cut = (text: string): string => (text.length > CELL_LENGTH_MAX ? `${text.slice(0, CELL_LENGTH_MAX)}…` : text);
  return table(
    columns,
    rows.map((row) => columns.map((name) => cut(field(row, name)))),
  );
}

/** One field a line, at its full length. */
export function fieldTable(row: Row): string {
  const names = [...row.keys()];
  const width = Math.max(...names.map((name) => name.length));
  return names.map((name) => `${name.padEnd(width)}  ${field(row, name)}\n`).join('');
}

export function table(heads: readonly string[], rows: readonly string[][], pageRows = PAGE_ROWS): string {
  const pages: string[] = [];
  for (let first = 0; first === 0 || first < rows.length; first += pageRows) {
    const page = new Table({
      chars: { ...Object.fromEntries(BORDERS.map((name) => [name, ''])), middle: '  ' },
      style: { 'padding-left': 0, 'padding-right': 0, head: [], border: [] },
    });
    page.push([...heads], ...rows.slice(first, first + pageRows));
    pages.push(
      page
        .toString()
        .split('\n')
        .map((line) => `${line.trimEnd()}\n`)
        .join(''),
    );
  }
  return pages.join('\n');
}

function size(bytes: number): string {
  const units = ['kB', 'MB', 'GB', 'TB'];
  const power = Math.min(units.length, Math.floor(Math.log2(bytes) / 10));
  return bytes < 1024 ? `${bytes} B` : `${(bytes / 1024 ** power).toFixed(1)} ${units[power - 1] ?? ''}`;
}

function field(row: Row, name: string): string {
  const value = row.get(name);
  return (typeof value === 'number' ? FORMATS[name]?.(value) : undefined) ?? cell(value);
}
