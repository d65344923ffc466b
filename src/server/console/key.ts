/**
 * The view of one key: its facts, a page of its value, and its revisions. Parameters:
 *
 *     key, database    the name in base64url, because it may contain any byte
 *     revision         shows the value at this revision, not the current one
 *     cursor, count    the page of a collection
 *     row              opens the element in this row of that page
 *     offset, format   the page of a string or of an opened element
 *     revisions        the number of newer revisions to skip
 */
import { msOfTimestamp } from '../../base/hlc.ts';
import { ErrorReply, fieldsOf, itemsOf, type Reply, textOf } from '../../resp/reply.ts';
import { errorIn, shown, shownAge, shownDuration, shownSize, shownTime } from './cells.ts';
import { COLLECTION_TYPES, type CollectionType } from './collections.ts';
import { pageRange, valueTable } from './value-pages.ts';
import { type ConsoleView, emptyTable, type Link, linkTo, type Table, type ViewSources } from './view.ts';

/** The name must fit into the head of an HTTP request. */
const OPENED_NAME_BYTES_MAX = 4096;
const PAGE_ELEMENTS = 50;
/** A page of large elements has fewer of them, so that it takes about this size. */
const PAGE_BYTES = 1024 * 1024;
/** Only the entries of a stream can have more rows in a page, one for each field. */
const PAGE_ROWS_MAX = 2_000;
const PAGE_REVISIONS = 20;
/** The limit of KAHUNA.REVISIONS. */
const REVISIONS_MAX = 1_000;

interface OpenKey extends ViewSources {
  /** One character per byte. */
  readonly name: string;
  /** Leads to the same key and revision. */
  readonly linkWith: (parameters: Readonly<Record<string, string>>) => Link;
}

/** Null if the name is too long. */
export function linkToKey(name: string, database: string): Link | null {
  if (name.length > OPENED_NAME_BYTES_MAX) return null;
  return linkTo('key', { key: Buffer.from(name, 'latin1').toString('base64url'), database });
}

export async function key(sources: ViewSources): Promise<ConsoleView> {
  const { client, query } = sources;
  const [encoded, database, revision] = [query.get('key') ?? '', query.get('database') ?? '0', query.get('revision')];
  const open: OpenKey = {
    ...sources,
    name: Buffer.from(encoded, 'base64url').toString('latin1'),
    linkWith: (parameters) =>
      linkTo('key', { key: encoded, database, ...(revision === null ? {} : { revision }), ...parameters }),
  };
  const unselected = database === '0' ? null : errorIn([await client.call(['SELECT', database])]);
  if (unselected !== null) return { tables: [emptyTable('Key', unselected)] };
  // Before KAHUNA.ASOF, which would refuse the command, and before a value that is too long ends the session.
  const revisions = await revisionTable(open);
  const unavailable = revision === null ? null : errorIn([await client.call(['KAHUNA.ASOF', revision])]);
  const tables = unavailable === null ? await valueTables(open) : [emptyTable('Key', unavailable)];
  return { tables: [...tables, revisions] };
}

async function valueTables(open: OpenKey): Promise<readonly Table[]> {
  const { client, name, query } = open;
  const revision = query.get('revision');
  const title = revision === null ? 'Key' : `Key at revision ${shown(revision)}`;
  const type = await client.call(['TYPE', name]);
  if (type instanceof ErrorReply) return [emptyTable(title, shown(type.text))];
  if (textOf(type) === 'none') return [emptyTable(title, `${shown(name)} does not exist.`)];
  const collection = COLLECTION_TYPES.get(textOf(type));
  const [length, size, ttl] = await Promise.all([
    client.call([collection?.lengthCommand ?? 'STRLEN', name]),
    client.call(['MEMORY', 'USAGE', name]),
    client.call(['PTTL', name]),
  ]);
  const facts: Table = {
    title,
    columns: ['Key', 'Database', 'Type', collection === undefined ? 'Bytes' : 'Elements', 'Size', 'Expires in'],
    rows: [
      [
        shown(name),
        shown(query.get('database') ?? '0'),
        shown(type),
        shown(length),
        shownSize(size),
        ttl === -1 ? 'never' : shownDuration(ttl),
      ],
    ],
    note: errorIn([ttl]) ?? '',
  };
  if (length instanceof ErrorReply) return [facts, emptyTable('Value', shown(length.text))];
  if (collection === undefined) return [facts, await stringTable(open, Number(length))];
  const fitting = typeof size === 'number' ? Math.floor((PAGE_BYTES * Number(length)) / size) : PAGE_ELEMENTS;
  const count = Math.max(1, Math.min(PAGE_ELEMENTS, numberIn(query, 'count') ?? fitting));
  return [facts, await collectionTable(open, collection, count)];
}

async function stringTable({ client, name, query, linkWith }: OpenKey, length: number): Promise<Table> {
  const offset = numberIn(query, 'offset') ?? 0;
  const [start, end] = pageRange(offset);
  const reply = await client.call(['GETRANGE', name, String(start), String(end - 1)]);
  if (reply instanceof ErrorReply) return emptyTable('Value', shown(reply.text));
  const bytes = Buffer.from(textOf(reply), 'latin1');
  return valueTable({ title: 'Value', length, offset, bytes, asksHex: query.get('format') === 'hex', linkWith });
}

async function collectionTable(open: OpenKey, type: CollectionType, count: number): Promise<Table> {
  const { client, name, query, linkWith } = open;
  const position = { cursor: query.get('cursor') ?? '', count };
  const reply = await client.call(type.read(name, position));
  if (reply instanceof ErrorReply) return emptyTable('Value', shown(reply.text));
  const { rows, next } = type.pageOf(reply, position);
  const thisPage = { cursor: position.cursor, count: String(count) };
  const opened = numberIn(query, 'row');
  if (opened !== null) return elementTable(open, rows[opened], thisPage);
  const listed = rows.slice(0, PAGE_ROWS_MAX);
  const cut = listed.length < rows.length ? `Only the first ${PAGE_ROWS_MAX} fields of these entries are shown.` : '';
  return {
    title: 'Value',
    columns: type.columns,
    rows: listed.map((row) => row.map(shown)),
    note: rows.length === 0 ? 'This page has no elements.' : cut,
    links: listed.map((_, row) => linkWith({ ...thisPage, row: String(row) })),
    pages: [
      ...(position.cursor === '' ? [] : [{ label: 'First', link: linkWith({}) }]),
      ...(next === null ? [] : [{ label: 'Next', link: linkWith({ cursor: next }) }]),
    ],
  };
}

/** The title names the element, because the collection may have changed since its page was shown. */
function elementTable(
  { query, linkWith }: OpenKey,
  cells: readonly string[] | undefined,
  page: Readonly<Record<string, string>>,
): Table {
  if (cells === undefined) return emptyTable('Element', 'The element no longer exists.');
  const value = cells.at(-1) ?? '';
  const offset = numberIn(query, 'offset') ?? 0;
  const table = valueTable({
    title: ['Element', ...cells.slice(0, -1).map(shown)].join(' '),
    length: value.length,
    offset,
    bytes: Buffer.from(value.slice(...pageRange(offset)), 'latin1'),
    asksHex: query.get('format') === 'hex',
    linkWith: (parameters) => linkWith({ ...page, row: query.get('row') ?? '', ...parameters }),
  });
  return { ...table, pages: [...(table.pages ?? []), { label: 'All elements', link: linkWith(page) }] };
}

async function revisionTable({ client, name, query, clock, linkWith }: OpenKey): Promise<Table> {
  const skipped = Math.min(numberIn(query, 'revisions') ?? 0, REVISIONS_MAX - PAGE_REVISIONS);
  const end = skipped + PAGE_REVISIONS;
  const ask = (count: number): Promise<Reply> => client.call(['KAHUNA.REVISIONS', name, 'COUNT', String(count)]);
  const full = await ask(Math.min(end + 1, REVISIONS_MAX));
  // The command refuses to read many revisions of a huge value.
  const isTooLong = full instanceof ErrorReply && full.text.includes('fewer with COUNT');
  const reply = isTooLong ? await ask(skipped + 1) : full;
  const all = itemsOf(reply).map(fieldsOf);
  const listed = all.slice(skipped, end);
  const key = { key: query.get('key') ?? '', database: query.get('database') ?? '0' };
  const page = (label: string, at: number) => ({ label, link: linkWith({ revisions: String(at) }) });
  const onlyCurrent = all.length === 1 ? 'Older revisions are listed as long as version-retention keeps them.' : '';
  return {
    title: 'Revisions',
    columns: ['Revision', 'Written', 'Age', 'Type', 'Expires'],
    rows: listed.map((revision) => {
      const writtenMs = msOfTimestamp(Number(revision.get('revision')));
      const [type, expiresMs] = [shown(revision.get('type')), Number(revision.get('expires-at'))];
      return [
        shown(revision.get('revision')),
        shownTime(writtenMs),
        shownAge(clock.wallMs() - writtenMs),
        ...(type === 'none' ? ['deleted', shown(null)] : [type, expiresMs === -1 ? 'never' : shownTime(expiresMs)]),
      ];
    }),
    note: errorIn([reply]) ?? (isTooLong ? 'The values are too large to list more revisions.' : onlyCurrent),
    // The newest revision is the current value, which can be read without any history.
    links: listed.map((revision, i) => {
      if (textOf(revision.get('type')) === 'none') return null;
      const past = { revision: textOf(revision.get('revision')), revisions: String(skipped) };
      return linkTo('key', skipped + i === 0 ? key : { ...key, ...past });
    }),
    pages: [
      ...(skipped > 0 ? [page('Newer', Math.max(0, skipped - PAGE_REVISIONS))] : []),
      ...(all.length > end ? [page('Older', end)] : []),
    ],
  };
}

/** Null unless the parameter is a whole number that is not negative. */
function numberIn(query: URLSearchParams, name: string): number | null {
  const text = query.get(name) ?? '';
  return /^\d{1,15}$/.test(text) ? Number(text) : null;
}
