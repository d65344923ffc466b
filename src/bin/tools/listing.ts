/** Follows the cursor of a listing command up to a limit. */
import { Option } from 'commander';
import type { Reply } from '../../resp/reply.ts';
import { itemsOf, rawText } from '../cli-docs.ts';
import { readCount } from './arguments.ts';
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
  if (names.size > limit) context.host.output.warn(`there are more than these ${limit}; raise --limit`);
  return [...names].sort().slice(0, limit);
}
