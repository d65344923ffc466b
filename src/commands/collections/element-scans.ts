/** HSCAN, SSCAN and ZSCAN (db.c scanGenericCommand, Redis 7.2). */
import type { Reply } from '../../resp/reply.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { Args } from '../framework/args.ts';
import { readScanCursor, readScanFilters } from '../keys/scans.ts';
import { takeEach } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import type { CommandDefinition, DataCommand } from '../framework/spec.ts';
import { defineCommand } from '../framework/define.ts';
import { key, integer, optional, after, pattern, token } from '../framework/grammar.ts';
import { type ElementList, type Elements, findElements, readKeyRef } from './elements.ts';

interface ElementScan extends Pick<CommandDefinition, 'name' | 'group' | 'summary'> {
  readonly type: CollectionType;
  /** True if OBJECT ENCODING reports an encoding that Redis scans in one call. */
  readonly isCompact: (elements: Elements) => boolean;
  /** The option that asks for the names of the elements alone. */
  readonly namesOnlyWord?: string;
  /** Formats one element for the reply. */
  readonly shown: (name: string, payload: string, elements: Elements) => readonly Reply[];
}

export function defineScan(scan: ElementScan): DataCommand {
  return defineCommand({
    ...scan,
    since: '2.8.0',
    complexity: 'O(1) per call; O(N) for a complete iteration over N elements.',
    flags: ['readonly'],
    args: [
      key(),
      integer('cursor'),
      optional(after('MATCH', pattern())),
      optional(after('COUNT', integer('count'))),
      ...(scan.namesOnlyWord === undefined ? [] : [optional(token(scan.namesOnlyWord))]),
    ],
    run: (view, args) => scanElements(view, args, scan),
  });
}

/**
 * Reads `key cursor [MATCH pattern] [COUNT count]` and replies with a page of elements. A compact collection is
 * returned in one page, as in Redis, however it is stored here.
 */
function scanElements(view: View, args: Args, { type, namesOnlyWord, isCompact, shown }: ElementScan): Reply {
  const keyRef = readKeyRef(args);
  const cursor = readScanCursor(args);
  const elements = findElements(view, keyRef, type);
  // Redis checks the options only if the key exists.
  if (elements === undefined) return ['0', []];
  const { count, matches, isNamesOnly } = readScanFilters(args, { takesType: false, namesOnlyWord });
  const page = elements.isSmall || isCompact(elements) ? null : elements.page(Number(cursor), count);
  const list: ElementList = page?.list ?? elements.all();
  const found: Reply[] = [];
  const take = (i: number): void => {
    const at = page === null ? i : (page.indexes[i] ?? 0);
    const name = list.nameAt(at);
    if (matches(name)) found.push(...(isNamesOnly ? [name] : shown(name, list.payloadAt(at), elements)));
  };
  return takeEach(view, page === null ? list.count : page.indexes.length, take, () => [String(page?.next ?? 0), found]);
}
