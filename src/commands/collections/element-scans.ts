/** HSCAN, SSCAN and ZSCAN (db.c scanGenericCommand, Redis 7.2). */
import type { Reply } from '../../resp/reply.ts';
import type { CollectionType } from '../../values/collections/types.ts';
import type { Args } from '../framework/args.ts';
import { type ElementList, type Elements, findElements, readKeyRef } from './elements.ts';
import { readScanCursor, readScanFilters } from '../keys/scans.ts';
import { takeEach } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';

interface ElementScan {
  readonly type: CollectionType;
  readonly takesNoValues: boolean;
  /** Formats one element for the reply. */
  readonly shown: (name: string, payload: string, noValues: boolean, elements: Elements) => readonly Reply[];
}

/**
 * Reads `key cursor [MATCH pattern] [COUNT count]` and replies with a page of elements. A small collection is returned
 * in one page, as in Redis.
 */
export function scanElements(view: View, args: Args, { type, takesNoValues, shown }: ElementScan): Reply {
  const keyRef = readKeyRef(args);
  const cursor = readScanCursor(args);
  const elements = findElements(view, keyRef, type);
  // Redis checks the options only if the key exists.
  if (elements === undefined) return ['0', []];
  const { count, matches, noValues } = readScanFilters(args, { takesType: false, takesNoValues });
  const page = elements.isSmall ? null : elements.page(Number(cursor), count);
  const list: ElementList = page?.list ?? elements.all();
  const found: Reply[] = [];
  const take = (i: number): void => {
    const at = page === null ? i : (page.indexes[i] ?? 0);
    const name = list.nameAt(at);
    if (matches(name)) found.push(...shown(name, list.payloadAt(at), noValues, elements));
  };
  return takeEach(view, page === null ? list.count : page.indexes.length, take, () => [String(page?.next ?? 0), found]);
}
