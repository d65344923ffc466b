/** How the console reads one page of each type of collection. */
import { itemsOf, type Reply, textOf } from '../../resp/reply.ts';
import type { Words } from './console-client.ts';

export interface ElementPage {
  /** Texts have one character per byte. */
  readonly rows: readonly (readonly string[])[];
  /** Null after the last page. */
  readonly next: string | null;
}

interface Position {
  /** Empty for the first page. */
  readonly cursor: string;
  readonly count: number;
}

export interface CollectionType {
  /** The last column holds the value of the element, which can be opened. */
  readonly columns: readonly string[];
  readonly lengthCommand: string;
  readonly read: (key: string, position: Position) => Words;
  readonly pageOf: (reply: Reply, position: Position) => ElementPage;
}

export const COLLECTION_TYPES: ReadonlyMap<string, CollectionType> = new Map([
  ['hash', scanned(['Field', 'Value'], 'HLEN', 'HSCAN')],
  ['set', scanned(['Member'], 'SCARD', 'SSCAN')],
  [
    'list',
    {
      columns: ['Index', 'Element'],
      lengthCommand: 'LLEN',
      read: (key, position) => ['LRANGE', key, ...indexRange(position)],
      pageOf: (reply, position) => indexedPage(reply, position, (element) => [textOf(element)]),
    },
  ],
  [
    'zset',
    {
      columns: ['Rank', 'Score', 'Member'],
      lengthCommand: 'ZCARD',
      read: (key, position) => ['ZRANGE', key, ...indexRange(position), 'WITHSCORES'],
      pageOf: (reply, position) => indexedPage(reply, position, (pair) => itemsOf(pair).map(textOf).reverse()),
    },
  ],
  [
    'stream',
    {
      columns: ['ID', 'Field', 'Value'],
      lengthCommand: 'XLEN',
      read: (key, { cursor, count }) => ['XRANGE', key, cursor || '-', '+', 'COUNT', String(count + 1)],
      pageOf: (reply, { count }) => {
        const entries = itemsOf(reply).map(itemsOf);
        const rows = entries
          .slice(0, count)
          .flatMap(([id, fields]) => inRows(fields, 2).map((field) => [textOf(id), ...field]));
        return { rows, next: entries.length > count ? textOf(entries[count]?.[0]) : null };
      },
    },
  ],
]);

function scanned(columns: readonly string[], lengthCommand: string, scan: string): CollectionType {
  return {
    columns,
    lengthCommand,
    read: (key, { cursor, count }) => [scan, key, cursor || '0', 'COUNT', String(count)],
    pageOf: (reply) => {
      const [next, found] = itemsOf(reply);
      return { rows: inRows(found, columns.length), next: textOf(next) === '0' ? null : textOf(next) };
    },
  };
}

function firstIndex({ cursor }: Position): number {
  return /^\d{1,15}$/.test(cursor) ? Number(cursor) : 0;
}

/** It has one element more than the page, which shows whether another page follows. */
function indexRange(position: Position): Words {
  return [String(firstIndex(position)), String(firstIndex(position) + position.count)];
}

function indexedPage(reply: Reply, position: Position, cellsOf: (element: Reply) => readonly string[]): ElementPage {
  const first = firstIndex(position);
  const elements = itemsOf(reply);
  return {
    rows: elements.slice(0, position.count).map((element, i) => [String(first + i), ...cellsOf(element)]),
    next: elements.length > position.count ? String(first + position.count) : null,
  };
}

function inRows(reply: Reply | undefined, width: number): readonly (readonly string[])[] {
  const texts = itemsOf(reply).map(textOf);
  return Array.from({ length: texts.length / width }, (_, i) => texts.slice(i * width, (i + 1) * width));
}
