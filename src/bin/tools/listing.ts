/** Follows the cursor of a listing command up to a limit. */
import { Option } from 'commander';
import { ErrorReply, itemsOf, type Reply } from '../../resp/reply.ts';
import { latin1 } from '../cli-connection.ts';
import { rawText } from '../cli-docs.ts';
import { given, readCount } from './arguments.ts';
import type { ToolContext } from './context.ts';

export const PAGE_COUNT = 500;

export function limitOption(byDefault = 1_000): Option {
  return new Option('--limit <count>', 'show at most this many').argParser(readCount).default(byDefault);
}

/** Sorted names, with one character per byte. Warns if there are more than `limit`. */
export async function listNames(
  context: ToolContext,
  limit: number,
  page: (cursor: string) => Promise<Reply>,
): Promise<string[]> {
  const names = new Set<string>();
  let cursor = '0';
  do {
    const [next = '0', found] = itemsOf(await page(cursor));
    for (const name of itemsOf(found)) if (typeof name === 'string') names.add(name);
    cursor = rawText(next);
  } while (cursor !== '0' && names.size <= limit);
  return firstOf(context, limit, [...names].sort());
}

/** As `listNames`, for the keys with a prefix. */
export async function listKeys(
  context: ToolContext,
  prefix: string,
  { at, limit }: { readonly at?: string; readonly limit: number },
): Promise<string[]> {
  const filter = given({ PREFIX: prefix, COUNT: PAGE_COUNT, ASOF: at });
  const words = filter.map((word) => latin1(String(word)));
  const keys: string[] = [];
  for (let after: readonly string[] = []; keys.length <= limit;) {
    const reply = await context.replyTo(['KAHUNA.RANGE', ...words, ...after]);
    // The version of the cluster, the user's rights or the database may allow only a scan.
    if (reply instanceof ErrorReply) {
      if (after.length > 0) context.host.output.warn(`scanning instead, after ${reply.text}`);
      return listNames(context, limit, (cursor) => context.call('KAHUNA.SCAN', cursor, ...filter));
    }
    const [, last, entries] = itemsOf(reply);
    for (const [, key] of itemsOf(entries).map(itemsOf)) if (typeof key === 'string') keys.push(key);
    if (typeof last !== 'string') break;
    after = ['AFTER', last];
  }
  return firstOf(context, limit, keys);
}

function firstOf(context: ToolContext, limit: number, names: readonly string[]): string[] {
  if (names.length > limit) context.host.output.warn(`there are more than these ${limit}; raise --limit`);
  return names.slice(0, limit);
}
