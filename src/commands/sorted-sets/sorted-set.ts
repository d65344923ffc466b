/**
 * A sorted set: its elements are the members, with their scores as payloads. Its state says whether Redis would keep it
 * as a skiplist: that never reverts (t_zset.c, Redis 7.2).
 *
 * The members in order are a CountedTree. That of a large sorted set (score-index.ts) is built when a command first
 * asks for order, and follows all changes from then on. That of a small one is built for each command.
 */
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { fail, NOT_A_FLOAT } from '../../resp/errors.ts';
import { CountedTree } from '../../values/collections/counted-tree.ts';
import { scoreIndexOf } from '../../values/collections/score-index.ts';
import { orderKeyOf } from '../../values/collections/stored-order.ts';
import { parseScore, scoreOf, scorePayload, sortedScore } from '../../values/score.ts';
import { beginReplacement } from '../collections/replacement.ts';
import type { Args } from '../framework/args.ts';
import {
  type ElementList,
  type Elements,
  findElements,
  type KeyRef,
  openElements,
  dropAllElements,
} from '../collections/elements.ts';
import type { KeyEventName } from '../framework/key-events.ts';
import type { View } from '../framework/view.ts';
import {
  type Finder,
  type Limit,
  limited,
  type Near,
  nearEnd,
  neededBy,
  NO_LIMIT,
  type RankRange,
  type Range,
} from './ranges.ts';

const SKIPLIST = '\u0001';

export interface Member {
  readonly name: string;
  readonly score: number;
}

export function readScore(args: Args): number {
  return parseScore(args.text()) ?? fail(NOT_A_FLOAT);
}

/** Reads the score in front of each member, before anything changes; then the arguments can be read again. */
export function readScores(args: Args, read = readScore): readonly number[] {
  const { remaining } = args;
  const scores: number[] = [];
  while (args.remaining > 0) {
    scores.push(read(args));
    args.skip(1);
  }
  args.skip(-remaining);
  return scores;
}

/** The sorted set for reading; undefined if the key is absent. */
export function findSortedSet(view: View, keyRef: KeyRef): Elements | undefined {
  return findElements(view, keyRef, 'zset');
}

/** The sorted set for changes; empty if the key is absent. */
export function openSortedSet(view: View, keyRef: KeyRef): Elements {
  return openElements(view, keyRef, 'zset');
}

/** Undefined if there is no such member. */
export function scoreIn(zset: Elements | undefined, name: string): number | undefined {
  const payload = zset?.get(name);
  return payload === undefined ? undefined : scoreOf(payload);
}

/** True if the member is new. `expected`: how many the command adds, which Redis assumes to be all distinct. */
export function setScore(zset: Elements, name: string, score: number, expected = 1): boolean {
  const isNew = zset.put(name, scorePayload(score));
  if (zset.state === SKIPLIST) return isNew;
  const { count, limits } = zset;
  const isBeyond =
    name.length > limits['zset-max-listpack-value'] || Math.max(count, expected) > limits['zset-max-listpack-entries'];
  if (isNew && isBeyond) zset.setState(SKIPLIST);
  // A listpack stores whole numbers as integers, which have no negative zero.
  else if (Object.is(score, -0)) zset.put(name, scorePayload(0));
  return isNew;
}

export function sortedSetEncoding({ state }: Pick<Elements, 'state'>): string {
  return state === SKIPLIST ? 'skiplist' : 'listpack';
}

// ---------------------------------------------------------------------------------------------------------------
// Members in order

/** If more members than this are needed near an order key, the sorted set is fully loaded instead. */
const NEAR_MAX = 10_000;
/** Up to this many members are read directly rather than located by counting. */
const NEAR_COUNTED_MAX = 100;

/**
 * Members in order: all of them, or only those that `near` finds if others are not in memory. The tree is valid until
 * the sorted set changes.
 */
export function* membersNear(zset: Elements, near: Finder): InSteps<CountedTree> {
  const wanted = zset.isPartlyOrdered ? near(() => equalScore(zset)) : null;
  const members = wanted === null ? null : nearMembers(zset, wanted);
  return members === null ? yield* membersInOrder(zset) : yield* sorted(members);
}

/** Members in order, and ranks among them. */
export interface Selected {
  readonly tree: CountedTree;
  readonly ranks: RankRange;
}

/** The members in a range, as LIMIT limits it. The tree is valid until the sorted set changes. */
export function* membersIn(
  zset: Elements,
  range: Range,
  { limit = NO_LIMIT, isReverse = false }: { readonly limit?: Limit; readonly isReverse?: boolean } = {},
): InSteps<Selected> {
  const members = fewMembersIn(zset, range.near(neededBy(limit), isReverse));
  const tree = members === null ? null : yield* sorted(members);
  if (tree !== null) return { tree, ranks: limited(range.ranks(tree), limit, isReverse) };
  const counted = countedRanks(zset, range);
  if (counted !== null) {
    const { from, to } = limited(counted, limit, isReverse);
    const found =
      to - from <= NEAR_MAX || zset.fitsOnlyAsRange(to - from) ? yield* readRanks(zset, { from, to }) : null;
    if (found !== null) return { tree: yield* sorted(found), ranks: { from: 0, to: found.length } };
  }
  const all = yield* membersInOrder(zset);
  return { tree: all, ranks: limited(range.ranks(all), limit, isReverse) };
}

/** Null if the sorted set has become fully loaded during a pause. */
function* readRanks(zset: Elements, { from, to }: RankRange): InSteps<readonly Member[] | null> {
  // One load brings all of them, because each load makes the command start again.
  if (to - from > NEAR_MAX) zset.loadMembersAt(from, to);
  const found: Member[] = [];
  for (let at = from; at < to; at += NEAR_MAX) {
    if (at > from) yield;
    if (!zset.countMembers()) return null;
    found.push(...zset.membersAt(at, Math.min(to, at + NEAR_MAX)).map(memberOf));
  }
  return found;
}

/** The members that `finder` selects, if they are so few that it is cheaper to read them than to find their ranks. */
function fewMembersIn(zset: Elements, finder: Finder): readonly Member[] | null {
  const near = zset.isPartlyOrdered ? finder(() => equalScore(zset)) : null;
  const countMax = zset.isCounted ? NEAR_COUNTED_MAX : NEAR_MAX;
  if (near === null || (near.count > countMax && near.count !== Number.POSITIVE_INFINITY)) return null;
  return nearMembers(zset, near, countMax);
}

/** How many members lie in a range. */
export function* countIn(zset: Elements, range: Range): InSteps<number> {
  const members = fewMembersIn(zset, range.near(Number.POSITIVE_INFINITY, false));
  const { from, to } =
    members === null
      ? (countedRanks(zset, range) ?? range.ranks(yield* membersInOrder(zset)))
      : range.ranks(yield* sorted(members));
  return to - from;
}

/** The ranks of a range among all members; null if the sorted set must be fully loaded to determine them. */
function countedRanks(zset: Elements, range: Range): RankRange | null {
  if (!zset.countMembers()) return null;
  return range.countedRanks({
    size: zset.count,
    countBelow: (orderKey) => zset.countBelow(orderKey),
    equalScore: () => equalScore(zset),
  });
}

/** The number of members before this one, which must exist. */
export function* rankOf(zset: Elements, { name, score }: Member): InSteps<number> {
  if (zset.isSmall) {
    let before = 0;
    for (const other of membersOf(zset.all())) {
      if (other.score < score || (other.score === score && other.name < name)) before++;
    }
    return before;
  }
  if (zset.countMembers()) return zset.countBelow(orderKeyOf(name, scorePayload(score)));
  return (yield* membersInOrder(zset)).countBefore(score, name);
}

function memberOf([name, payload]: readonly [string, string]): Member {
  return { name, score: scoreOf(payload) };
}

/** Null: too many, or all are in memory. */
function nearMembers(zset: Elements, near: Near, countMax = NEAR_MAX): readonly Member[] | null {
  const members = zset.partOfOrder({ ...near, count: Math.min(near.count, countMax + 1) });
  if (members === null || members.length > countMax) return null;
  return members.map(memberOf);
}

/** The score that all members share, in its sortable form; null if they have several scores. */
function equalScore(zset: Elements): string | null {
  const [first, last] = [false, true].map((isReverse) => zset.partOfOrder(nearEnd(1, isReverse))?.[0]?.[1]);
  if (first === undefined || last === undefined) return null;
  const score = sortedScore(first);
  return score === sortedScore(last) ? score : null;
}

/** The tree is valid until the sorted set changes. */
export function* membersInOrder(zset: Elements): InSteps<CountedTree> {
  if (zset.isSmall) return yield* sorted(membersOf(zset.all()));
  const index = scoreIndexOf(zset.indexed());
  yield* index.build();
  return index.tree;
}

function* membersOf(list: ElementList): Generator<Member, void> {
  for (let at = 0; at < list.count; at++) yield { name: list.nameAt(at), score: scoreOf(list.payloadAt(at)) };
}

/** Members, none of them twice, in order. Sorted runs are added faster than single members. */
export function* sorted(members: Iterable<Member>): InSteps<CountedTree> {
  const tree = new CountedTree();
  let run: Member[] = [];
  for (const member of members) {
    run.push(member);
    if (run.length < ELEMENTS_PER_STEP) continue;
    addRun(tree, run);
    run = [];
    yield;
  }
  addRun(tree, run);
  return tree;
}

function addRun(tree: CountedTree, run: Member[]): void {
  run.sort((a, b) => (a.score === b.score ? (a.name < b.name ? -1 : 1) : a.score < b.score ? -1 : 1));
  for (const { name, score } of run) tree.add(score, name);
}

// ---------------------------------------------------------------------------------------------------------------
// Many members

/** A key, and what happens to it. */
export interface ChangedKeyRef extends KeyRef {
  readonly event: KeyEventName;
}

/** Stores the members at a key, replacing any value. Returns their number; if it is 0, the key is deleted. */
export function* storeMembers(view: View, keyRef: ChangedKeyRef, members: readonly Member[]): InSteps<number> {
  const endReplacement = beginReplacement(view, keyRef);
  const isReplaced = view.remove(keyRef.namespace, keyRef.key);
  const zset = openSortedSet(view, keyRef);
  for (const [i, { name, score }] of members.entries()) {
    if (i % ELEMENTS_PER_STEP === ELEMENTS_PER_STEP - 1) yield;
    setScore(zset, name, score);
  }
  endReplacement();
  if (members.length > 0) zset.notify(keyRef.event);
  else if (isReplaced) view.notify('del', keyRef.namespace, keyRef.key);
  return members.length;
}

/** Removing the last member deletes the key. */
export function* dropMembers(view: View, keyRef: ChangedKeyRef, members: readonly Member[]): InSteps<void> {
  if (members.length === 0) return;
  const zset = openSortedSet(view, keyRef);
  if (members.length === zset.count) {
    dropAllElements(view, keyRef, keyRef.event);
    return;
  }
  for (const [i, { name }] of members.entries()) {
    if (i % ELEMENTS_PER_STEP === ELEMENTS_PER_STEP - 1) yield;
    zset.drop(name);
  }
  zset.notify(keyRef.event);
}
