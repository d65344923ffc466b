/** Views that list names, such as those of keys and sequences: the matches of a pattern, page by page, with some facts. */
import { ErrorReply, fieldsOf, itemsOf, type Reply, textOf } from '../../resp/reply.ts';
import { errorIn, shown, shownDuration, shownSize } from './cells.ts';
import type { Words } from './console-client.ts';
import { linkToKey } from './key.ts';
import { type ConsoleView, type Link, linkTo, type ReadView, type Table, type ViewSources } from './view.ts';

/** A page ends with the step that reaches this many names, or at one of the bounds of the search. */
const PAGE_NAMES = 50;
const SEARCH_STEPS_MAX = 400;
const SEARCH_MS_MAX = 2_000;
/** COUNT of a step after one that has found nothing. Wider steps would fill the slow log. */
const WIDE_STEP_NAMES = 250;
/** What the page sends for a plain text. */
const PREFIX_PATTERN = /^([^*?[\\]+)\*$/;
/** A cursor of KAHUNA.RANGE is this mark and a name in base64url. It must fit into a URL. */
const AFTER = 'after-';
const AFTER_BYTES_MAX = 4_096;

interface Listing {
  /** Its name in links. */
  readonly view: string;
  readonly title: string;
  readonly columns: readonly string[];
  /** Takes the arguments of SCAN. */
  readonly scan: Words;
  /** KAHUNA.RANGE lists these names. */
  readonly isOrdered?: true;
  readonly questions: (name: string) => readonly Words[];
  /** The cells after the name, built from the replies to the queries about it; null if the name is gone by now. */
  readonly cells: (replies: readonly Reply[]) => readonly string[] | null;
  /** What a name opens. */
  readonly link?: (name: string, database: string) => Link | null;
  /** Further tables about the names of the page. */
  readonly details?: (listed: readonly Listed[], sources: ViewSources) => Promise<readonly Table[]>;
}

export interface Listed {
  readonly name: string;
  readonly replies: readonly Reply[];
  readonly cells: readonly string[];
}

export const keys = viewOf({
  view: 'keys',
  title: 'Keys',
  columns: ['Key', 'Type', 'Size', 'Expires in'],
  scan: ['SCAN'],
  isOrdered: true,
  questions: (name) => [
    ['TYPE', name],
    ['MEMORY', 'USAGE', name],
    ['PTTL', name],
  ],
  cells: ([type, size, ttl]) =>
    ttl === -2 ? null : [shown(type), shownSize(size), ttl === -1 ? 'never' : shownDuration(ttl)],
  link: linkToKey,
});

export const sequences = viewOf({
  view: 'sequences',
  title: 'Sequences',
  columns: ['Name', 'Current', 'Increment', 'Maximum'],
  scan: ['KAHUNA.SEQ', 'LIST'],
  questions: (name) => [['KAHUNA.SEQ', 'GET', name]],
  cells: ([reply]) => ['current', 'increment', 'max'].map((field) => shown(fieldsOf(reply).get(field))),
});

export function viewOf(listing: Listing): ReadView {
  const { title, columns } = listing;
  return async (sources): Promise<ConsoleView> => {
    const found = await search(listing, sources);
    if (found instanceof ErrorReply) return { tables: [{ title, columns, rows: [], note: shown(found.text) }] };
    const { names, cursor } = found;
    const replies = await Promise.all(
      names.map((name) => Promise.all(listing.questions(name).map((words) => sources.client.call(words)))),
    );
    const listed = names.flatMap((name, i): Listed[] => {
      const cells = listing.cells(replies[i] ?? []);
      return cells === null ? [] : [{ name, replies: replies[i] ?? [], cells }];
    });
    const rows = listed.map(({ name, cells }) => [shown(name), ...cells]);
    const links = listed.map(({ name }) => listing.link?.(name, sources.query.get('database') || '0') ?? null);
    const nothing =
      cursor === '0' ? 'Nothing found that this user may see.' : 'Nothing found so far. The next page searches on.';
    const note = errorIn(replies.flat()) ?? (rows.length === 0 ? nothing : '');
    const pages = otherSearches(listing, sources.query);
    const tables = [
      { title, columns, rows, note, links, pages },
      ...((await listing.details?.(listed, sources)) ?? []),
    ];
    return cursor === '0' ? { tables } : { tables, cursor };
  };
}

/** What else the user may have meant by a plain text. */
function otherSearches({ view }: Listing, query: URLSearchParams): NonNullable<Table['pages']> {
  const text = PREFIX_PATTERN.exec(query.get('pattern') ?? '')?.[1];
  if (text === undefined) return [];
  const database = query.get('database') || '0';
  return [
    { label: 'Match anywhere in the name', link: linkTo(view, { pattern: `*${text}*`, database }) },
    { label: 'Match the exact name', link: linkTo(view, { pattern: text, database }) },
  ];
}

interface Found {
  readonly names: readonly string[];
  readonly cursor: string;
}

/**
 * Null if SCAN must search instead: the pattern is no prefix, or KAHUNA.RANGE is refused, for example during an upgrade
 * or for a user who may read only some of the keys.
 */
async function orderedPage(
  client: ViewSources['client'],
  pattern: string,
  cursor: string,
): Promise<Found | ErrorReply | null> {
  const prefix = pattern === '*' ? '' : PREFIX_PATTERN.exec(pattern)?.[1];
  if (prefix === undefined || (cursor !== '0' && !cursor.startsWith(AFTER))) return null;
  // The right to SCAN decides everywhere in the console whether a user sees names.
  if (client.refusalOf(['SCAN', '0']) !== null) return null;
  const after =
    cursor === '0' ? [] : ['AFTER', Buffer.from(cursor.slice(AFTER.length), 'base64url').toString('latin1')];
  const reply = await client.call(['KAHUNA.RANGE', 'PREFIX', prefix, 'COUNT', String(PAGE_NAMES), ...after]);
  if (reply instanceof ErrorReply) return cursor === '0' ? null : reply;
  const [, last, entries] = itemsOf(reply);
  const names = itemsOf(entries).map((entry) => textOf(itemsOf(entry)[1]));
  if (typeof last !== 'string') return { names, cursor: '0' };
  if (last.length > AFTER_BYTES_MAX) return null;
  return { names, cursor: AFTER + Buffer.from(last, 'latin1').toString('base64url') };
}

async function search(listing: Listing, { client, query, clock }: ViewSources): Promise<Found | ErrorReply> {
  const parameter = (name: string): string => Buffer.from(query.get(name) ?? '').toString('latin1');
  const database = parameter('database') || '0';
  const selected = database === '0' ? null : await client.call(['SELECT', database]);
  if (selected instanceof ErrorReply) return selected;
  // SCAN also names keys outside the user's patterns, as it does in Redis.
  const isVisible = (name: string): boolean =>
    listing.questions(name).some((words) => client.refusalOf(words) === null);
  const pattern = parameter('pattern') || '*';
  const endMs = clock.monotonicMs() + SEARCH_MS_MAX;
  const names: string[] = [];
  let cursor = parameter('cursor') || '0';
  const ordered = listing.isOrdered === true ? await orderedPage(client, pattern, cursor) : null;
  if (ordered instanceof ErrorReply) return ordered;
  if (ordered !== null) return { ...ordered, names: ordered.names.filter(isVisible) };
  if (cursor.startsWith(AFTER)) cursor = '0';
  let count = PAGE_NAMES;
  for (let step = 0; step < SEARCH_STEPS_MAX; step++) {
    const reply = await client.call([...listing.scan, cursor, 'MATCH', pattern, 'COUNT', String(count)]);
    if (reply instanceof ErrorReply) return reply;
    const [next, matches] = itemsOf(reply);
    const visible = itemsOf(matches).map(textOf).filter(isVisible);
    names.push(...visible);
    cursor = textOf(next);
    count = visible.length === 0 ? WIDE_STEP_NAMES : PAGE_NAMES;
    if (cursor === '0' || names.length >= PAGE_NAMES || clock.monotonicMs() > endMs) break;
  }
  return { names: names.sort(), cursor };
}
