/**
 * A set: its elements are the members, without payloads. Its state says which encoding Redis would use; a hash table
 * never reverts (t_set.c, Redis 7.2).
 */
import { parseInt64Text } from '../../values/integer.ts';
import type { Args } from '../framework/args.ts';
import { type ElementList, type Elements, findElements, openElements, readKeyRef } from '../collections/elements.ts';
import type { View } from '../framework/view.ts';

/** Sets with more members are not sorted, because that would take too long. */
const ORDERED_MAX = 512;

const LISTPACK = '';
const HASH_TABLE = '\u0001';
const INTSET = '\u0002';

export type Members = Pick<ElementList, 'count' | 'nameAt'>;

/** The set at the key that is the next argument; undefined if it is absent. */
export function findSet(view: View, args: Args): Elements | undefined {
  return findElements(view, readKeyRef(args), 'set');
}

/** The same, for writing; empty if it is absent. */
export function openSet(view: View, args: Args): Elements {
  return openElements(view, readKeyRef(args), 'set');
}

/** True if the member is new. `expected`: how many the command adds, which Redis assumes to be all distinct. */
export function addMember(set: Elements, member: string, expected = 1): boolean {
  if (set.get(member) !== undefined) return false;
  if (set.count === 0 && expected <= set.limits['set-max-intset-entries'] && isInteger(member)) set.setState(INTSET);
  set.add(member, '');
  const encoding = encodingWith(set, member, expected);
  if (encoding !== set.state) set.setState(encoding);
  return true;
}

function encodingWith({ state, count, limits }: Elements, added: string, expected: number): string {
  if (state === HASH_TABLE) return HASH_TABLE;
  const size = Math.max(count, expected);
  if (state === INTSET && isInteger(added)) return size > limits['set-max-intset-entries'] ? HASH_TABLE : INTSET;
  const isLong = added.length > limits['set-max-listpack-value'];
  return isLong || size > limits['set-max-listpack-entries'] ? HASH_TABLE : LISTPACK;
}

export function setEncoding({ state }: Pick<Elements, 'state'>): string {
  if (state === INTSET) return 'intset';
  return state === HASH_TABLE ? 'hashtable' : 'listpack';
}

/** All members. Those of an intset are in order, as in Redis. */
export function membersOf(set: Elements): Members {
  const members = set.all();
  return set.state === INTSET
    ? listOf(inOrder(Array.from({ length: members.count }, (_, i) => members.nameAt(i))))
    : members;
}

function listOf(names: readonly string[]): Members {
  return { count: names.length, nameAt: (at) => names[at] ?? '' };
}

/** The members of a set that is made of these, in the order of Redis if it is an intset. */
export function inOrder(members: readonly string[]): readonly string[] {
  if (members.length > ORDERED_MAX || !members.every(isInteger)) return members;
  return members
    .map((member) => BigInt(member))
    .sort((a, b) => (a < b ? -1 : 1))
    .map(String);
}

function isInteger(member: string): boolean {
  return parseInt64Text(member) !== undefined;
}
