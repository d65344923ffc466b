/** SORT and SORT_RO (sort.c, Redis 7.2). The keys that BY and GET name may lie in any partitions. */
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { latin1Of } from '../../base/latin1.ts';
import { fail, WRONG_TYPE } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { isCollection } from '../../values/codec.ts';
import { parseScore } from '../../values/score.ts';
import { AnswerSize } from '../framework/answer-size.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand } from '../framework/spec.ts';
import { findElements, type KeyRef, readKeyRef } from '../collections/elements.ts';
import { after, block, integer, key, many, oneOf, optional, pattern, token } from '../framework/grammar.ts';
import { READS, REPLACES } from '../framework/key-uses.ts';
import { List, openList } from '../lists/list.ts';
import { membersOf } from '../sets/set.ts';
import { membersInOrder } from '../sorted-sets/sorted-set.ts';
import { eachInSteps, takeSteps } from '../framework/steps.ts';
import { TextList } from '../framework/text-list.ts';
import type { View } from '../framework/view.ts';
import { UNSORTABLE } from './errors.ts';
import { patternDenial, readSortOptions, sortedKeys, type SortOptions } from './options.ts';
import { sortedInSteps } from './order.ts';
import type { Pattern } from './pattern.ts';

/** Keys of other partitions that are fetched together. */
const KEYS_PER_FETCH = 2000;
const BLANK = 0x20;

const UNKNOWN = "It is marked 'unknown' because the";
const PATTERN_KEYS = {
  notes: `For the optional BY/GET keyword. ${UNKNOWN} key names derive from the content of the key we sort`,
  use: READS,
};
const DESTINATION = {
  notes: `For the optional STORE keyword. ${UNKNOWN} keyword can appear anywhere in the argument array`,
  use: REPLACES,
};

function defineSort(spec: {
  readonly name: string;
  readonly since: string;
  readonly summary: string;
  readonly isWrite: boolean;
}): DataCommand {
  return defineCommand({
    name: spec.name,
    group: 'generic',
    groupCategory: null,
    categories: ['set', 'sortedset', 'list', 'dangerous'],
    since: spec.since,
    summary: spec.summary,
    complexity:
      'O(N+M*log(M)) where N is the number of elements to sort, and M the number of returned elements. O(N) without sorting.',
    flags: spec.isWrite ? ['write', 'denyoom'] : ['readonly'],
    keys: { first: 1, last: 1, step: 1 },
    keysOf: spec.isWrite ? sortedKeys : () => [1],
    keyUses: spec.isWrite ? [READS, REPLACES] : [READS],
    patternDenial,
    hiddenKeys: spec.isWrite ? [PATTERN_KEYS, DESTINATION] : [PATTERN_KEYS],
    args: [
      key(),
      optional(after('BY', pattern('by-pattern'))),
      optional({ ...block('limit', integer('offset'), integer('count')), token: 'LIMIT' }),
      optional(many(after('GET', pattern('get-pattern')))),
      optional(oneOf('order', token('ASC'), token('DESC'))),
      optional(token('ALPHA', 'sorting')),
      ...(spec.isWrite ? [optional(after('STORE', key('destination')))] : []),
    ],
    run: (view, args): Reply => {
      const keyRef = readKeyRef(args);
      return takeSteps(view, sortSteps(view, keyRef, readSortOptions(args, spec.isWrite), args.isInScript));
    },
  });
}

function* sortSteps(view: View, keyRef: KeyRef, options: SortOptions, isInScript: boolean): InSteps<Reply> {
  const { type, texts } = yield* elementsOf(view, keyRef);
  const { gets, destination } = options;
  // When it stores an unsorted set or gives it to a script, Redis orders the elements lexicographically.
  const isUnordered = !options.isSorted && type === 'set' && (destination !== null || isInScript);
  const order = isUnordered ? { ...options, isSorted: true, isAlphabetic: true, by: null } : options;
  const { first, end } = rangeOf(texts.length, options);
  let chosen: readonly string[];
  if (order.isSorted) chosen = yield* inOrder(view, keyRef, texts, order);
  else if (options.isDescending && type !== 'set') {
    chosen = texts.slice(texts.length - end, texts.length - first).reverse();
  } else chosen = texts.slice(first, end);
  yield* expectKeys(view, keyRef, chosen, gets);

  const count = chosen.length * Math.max(1, gets.length);
  const answerAt = (i: number): string | Uint8Array | null => {
    if (gets.length === 0) return chosen[i] ?? '';
    const element = chosen[Math.floor(i / gets.length)] ?? '';
    return (gets[i % gets.length] as Pattern).find(view, keyRef.namespace, element);
  };
  if (destination !== null) {
    const size = new AnswerSize(view);
    return yield* store(view, { namespace: keyRef.namespace, key: destination }, count, (i) => {
      const text = answerAt(i);
      // Without GET, the result is no larger than the source.
      if (gets.length > 0) size.addItem(text);
      return text;
    });
  }
  const reply = new TextList(view, 'array', count);
  yield* eachInSteps(count, (i) => {
    reply.add(answerAt(i));
  });
  return reply.end();
}

type Sortable = 'list' | 'set' | 'zset' | null;

/** In their natural order, which for sorted sets is by score. */
function* elementsOf(
  view: View,
  keyRef: KeyRef,
): InSteps<{ readonly type: Sortable; readonly texts: readonly string[] }> {
  const value = view.find(keyRef.namespace, keyRef.key)?.value;
  if (value === undefined) return { type: null, texts: [] };
  const type = isCollection(value) ? value.type : fail(WRONG_TYPE);
  if (type !== 'list' && type !== 'set' && type !== 'zset') return fail(WRONG_TYPE);
  // This look-up is the second one.
  view.countsLookups = false;
  const elements = findElements(view, keyRef, type) ?? fail(WRONG_TYPE);
  const texts: string[] = [];
  if (type === 'list') {
    const list = new List(elements);
    for (const text of list.values()) {
      texts.push(text);
      if (texts.length % ELEMENTS_PER_STEP === 0) yield;
    }
  } else if (type === 'set') {
    const members = membersOf(elements);
    yield* eachInSteps(members.count, (at) => texts.push(members.nameAt(at)));
  } else {
    const members = yield* membersInOrder(elements);
    yield* eachInSteps(members.size, (at) => texts.push(members.textAt(at)));
  }
  return { type, texts };
}

/** The range that LIMIT selects from this many elements. */
function rangeOf(length: number, { first, count }: SortOptions): { readonly first: number; readonly end: number } {
  const start = Math.min(Math.max(first, 0), length);
  return { first: start, end: count < 0 ? length : Math.min(length, start + count) };
}

// ---------------------------------------------------------------------------------------------------------------
// Order

interface Weighted {
  readonly text: string;
  /** Null: the key that BY names is absent. */
  readonly weight: number | string | null;
}

/** The elements that LIMIT leaves, in order. */
function* inOrder(
  view: View,
  keyRef: KeyRef,
  texts: readonly string[],
  options: SortOptions,
): InSteps<readonly string[]> {
  const { by, isAlphabetic, isDescending } = options;
  if (by !== null) yield* expectKeys(view, keyRef, texts, [by]);
  const items: Weighted[] = [];
  const seen = { isUnsortable: false };
  const size = new AnswerSize(view);
  yield* eachInSteps(texts.length, (i) => {
    const text = texts[i] ?? '';
    const found = by === null ? text : by.find(view, keyRef.namespace, text);
    const weight = found instanceof Uint8Array ? latin1Of(found) : found;
    // Many elements can name the same long value, and each keeps a copy of it.
    if (isAlphabetic && by !== null) size.add(weight?.length ?? 0);
    const number = isAlphabetic || weight === null ? 0 : numberIn(weight);
    if (number === undefined) seen.isUnsortable = true;
    items.push({ text, weight: isAlphabetic ? weight : (number ?? 0) });
  });
  if (seen.isUnsortable) fail(UNSORTABLE);
  const compare = isAlphabetic ? byWeight : byWeightAndText;
  const { first, end } = rangeOf(texts.length, options);
  const sorted = yield* sortedInSteps(items, isDescending ? (a, b) => compare(b, a) : compare, end);
  const chosen: string[] = [];
  yield* eachInSteps(end - first, (i) => chosen.push(sorted[first + i]?.text ?? ''));
  return chosen;
}

/** Absent ones first. */
function byWeight({ weight: a }: Weighted, { weight: b }: Weighted): number {
  if (a === b) return 0;
  return a === null || (b !== null && a < b) ? -1 : 1;
}

function byWeightAndText(a: Weighted, b: Weighted): number {
  return byWeight(a, b) || (a.text < b.text ? -1 : Number(a.text > b.text));
}

/** As C's strtod reads it: up to a zero byte, skipping leading blanks; an empty text is 0. */
function numberIn(text: string): number | undefined {
  // Most begin with a digit and hold no zero byte.
  const [whole = ''] = text.includes('\0') ? text.split('\0', 1) : [text];
  if (whole === '') return 0;
  return parseScore(whole.charCodeAt(0) > BLANK ? whole : whole.replace(/^[ \t-\r]+/, ''));
}

// ---------------------------------------------------------------------------------------------------------------
// Other keys

/**
 * Called before looking up the keys that the patterns name, so that keys of other partitions are fetched in one batch.
 */
function* expectKeys(
  view: View,
  { namespace }: KeyRef,
  elements: readonly string[],
  patterns: readonly Pattern[],
): InSteps<void> {
  let different: readonly string[] | null = null;
  for (const each of patterns) {
    if (!each.hasWildcard) continue;
    for (let at = 0; at < elements.length; at += KEYS_PER_FETCH) {
      if (at > 0) yield;
      view.expect?.(() => {
        different ??= [...new Set(elements)];
        return different.slice(at, at + KEYS_PER_FETCH).flatMap((element) => each.keyFor(namespace, element) ?? []);
      });
    }
  }
}

/** Stores the result as a list at a key, replacing any value. */
function* store(
  view: View,
  keyRef: KeyRef,
  count: number,
  answerAt: (i: number) => string | Uint8Array | null,
): InSteps<number> {
  const texts: string[] = [];
  yield* eachInSteps(count, (i) => {
    const text = answerAt(i) ?? '';
    texts.push(typeof text === 'string' ? text : latin1Of(text));
  });
  const isReplaced = view.remove(keyRef.namespace, keyRef.key);
  const list = openList(view, keyRef);
  yield* eachInSteps(count, (i) => {
    list.push('RIGHT', texts[i] ?? '');
  });
  if (count > 0) list.notify('sortstore');
  else if (isReplaced) view.notify('del', keyRef.namespace, keyRef.key);
  return count;
}

export const sortCommands: readonly DataCommand[] = [
  defineSort({
    name: 'SORT',
    since: '1.0.0',
    summary: 'Sorts the elements of a list, a set or a sorted set, and may store them as a list.',
    isWrite: true,
  }),
  defineSort({
    name: 'SORT_RO',
    since: '7.0.0',
    summary: 'Sorts the elements of a list, a set or a sorted set.',
    isWrite: false,
  }),
];
