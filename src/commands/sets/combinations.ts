/** Intersections, unions and differences of sets (t_set.c, Redis 7.2). */
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { fail, KEY_COUNT_NOT_POSITIVE, KEY_COUNT_TOO_BIG, LIMIT_NEGATIVE, SYNTAX_ERROR } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { ElementTable } from '../../values/collections/element-table.ts';
import type { Namespace } from '../../values/value.ts';
import { beginReplacement } from '../collections/replacement.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand } from '../framework/spec.ts';
import { type Elements, findElements, openElements, readKeyRef } from '../collections/elements.ts';
import { after, integer, key, many, optional } from '../framework/grammar.ts';
import type { KeyEventName } from '../framework/key-events.ts';
import { type KeyUse, READS, REPLACES, UPDATES } from '../framework/key-uses.ts';
import { eachInSteps, takeSteps } from '../framework/steps.ts';
import { TextList } from '../framework/text-list.ts';
import type { View } from '../framework/view.ts';
import { addMember, inOrder, type Members, membersOf } from './set.ts';

/** Roughly how many members of a set can be loaded in bulk in the time of one look-up in the store. */
const LOOKUPS_PER_LOADED = 8;

const INTERSECTION_COMPLEXITY = 'O(N*M) for M sets, the smallest with N members.';

type MaybeSet = Elements | undefined;

interface Combination {
  readonly name: 'SINTER' | 'SUNION' | 'SDIFF';
  readonly noun: string;
  readonly complexity: string;
  readonly storeUse: KeyUse;
  /** Keyspace event of the form that stores, such as SINTERSTORE. */
  readonly event: KeyEventName;
  /** Of one set or more; an absent one is undefined. */
  readonly members: (view: View, sets: readonly MaybeSet[]) => InSteps<readonly string[]>;
}

const combinations: readonly Combination[] = [
  {
    name: 'SINTER',
    noun: 'intersection',
    complexity: INTERSECTION_COMPLEXITY,
    storeUse: UPDATES,
    event: 'sinterstore',
    members: (_view, sets) => intersection(sets, Number.POSITIVE_INFINITY),
  },
  {
    name: 'SUNION',
    noun: 'union',
    complexity: 'O(N) for N members in all sets.',
    storeUse: REPLACES,
    event: 'sunionstore',
    members: union,
  },
  {
    name: 'SDIFF',
    noun: 'difference',
    complexity: 'O(N) for N members in all sets.',
    storeUse: REPLACES,
    event: 'sdiffstore',
    members: difference,
  },
];

function defineRead({ name, noun, complexity, members }: Combination): DataCommand {
  function* steps(view: View, args: Args): InSteps<Reply> {
    const sets = yield* findSets(view, args.database, readKeys(args, args.remaining));
    const found = yield* members(view, sets);
    const reply = new TextList(view, 'set', found.length);
    yield* eachInSteps(found.length, (at) => {
      reply.add(found[at] ?? '');
    });
    return reply.end();
  }
  return defineCommand({
    name,
    group: 'set',
    since: '1.0.0',
    summary: `Returns the ${noun} of sets.`,
    complexity,
    flags: ['readonly'],
    args: [many(key())],
    run: (view, args): Reply => takeSteps(view, steps(view, args)),
  });
}

function defineStore({ name, noun, complexity, storeUse, event, members }: Combination): DataCommand {
  function* steps(view: View, args: Args): InSteps<Reply> {
    const keyRef = readKeyRef(args);
    const sets = yield* findSets(view, args.database, readKeys(args, args.remaining));
    const found = yield* members(view, sets);
    const endReplacement = beginReplacement(view, keyRef);
    const isReplaced = view.remove(keyRef.namespace, keyRef.key);
    const destination = openElements(view, keyRef, 'set');
    yield* eachInSteps(found.length, (at) => {
      addMember(destination, found[at] ?? '');
    });
    endReplacement();
    if (found.length > 0) destination.notify(event);
    else if (isReplaced) view.notify('del', keyRef.namespace, keyRef.key);
    return found.length;
  }
  return defineCommand({
    name: `${name}STORE`,
    group: 'set',
    since: '1.0.0',
    summary: `Stores the ${noun} of sets in a key and returns how many members it has.`,
    complexity,
    flags: ['write', 'denyoom'],
    keyUses: [storeUse, READS],
    args: [key('destination'), many(key())],
    run: (view, args): Reply => takeSteps(view, steps(view, args)),
  });
}

const sintercard = defineCommand({
  name: 'SINTERCARD',
  group: 'set',
  since: '7.0.0',
  summary: 'Counts the members of the intersection of sets, optionally up to a limit.',
  complexity: INTERSECTION_COMPLEXITY,
  flags: ['readonly'],
  args: [integer('numkeys'), many(key()), optional(after('LIMIT', integer('limit')))],
  run: (view, args): Reply => {
    const keyCount = args.atLeast(1, KEY_COUNT_NOT_POSITIVE);
    if (keyCount > args.remaining) return fail(KEY_COUNT_TOO_BIG);
    const keys = readKeys(args, keyCount);
    return takeSteps(view, countSteps(view, args.database, keys, readLimit(args)));
  },
});

function* countSteps(view: View, namespace: Namespace, keys: readonly string[], limit: number): InSteps<Reply> {
  const found = yield* intersection(yield* findSets(view, namespace, keys), limit);
  return found.length;
}

/** 0 stands for none, as in Redis. */
function readLimit(args: Args): number {
  let limit = 0;
  while (args.remaining > 0) {
    if (args.remaining < 2 || !args.maybeToken('LIMIT')) fail(SYNTAX_ERROR);
    limit = args.atLeast(0, LIMIT_NEGATIVE);
  }
  return limit === 0 ? Number.POSITIVE_INFINITY : limit;
}

// ---------------------------------------------------------------------------------------------------------------
// Reading the sets

function readKeys(args: Args, count: number): readonly string[] {
  return Array.from({ length: count }, () => args.key());
}

function* findSets(view: View, namespace: Namespace, keys: readonly string[]): InSteps<readonly MaybeSet[]> {
  const sets: MaybeSet[] = [];
  yield* eachInSteps(keys.length, (i) => sets.push(findElements(view, { namespace, key: keys[i] ?? '' }, 'set')));
  return sets;
}

// ---------------------------------------------------------------------------------------------------------------
// Combining them

function* intersection(given: readonly MaybeSet[], limit: number): InSteps<readonly string[]> {
  const sets = given.filter((set) => set !== undefined).sort((a, b) => a.count - b.count);
  const [smallest, ...others] = sets;
  if (smallest === undefined || sets.length < given.length) return [];
  prepare(others, smallest.count);
  const isCommon = (member: string): boolean => others.every((set) => set.get(member) !== undefined);
  return yield* chosen(membersOf(smallest), { isWanted: isCommon, lookups: sets.length, limit });
}

function* union(view: View, sets: readonly MaybeSet[]): InSteps<readonly string[]> {
  const members = yield* gather(view, sets);
  return inOrder(yield* chosen(members, { isWanted: () => true, lookups: 1 }));
}

function* difference(view: View, [first, ...rest]: readonly MaybeSet[]): InSteps<readonly string[]> {
  if (first === undefined) return [];
  const others = rest.filter((set) => set !== undefined);
  // Looks for each member in each set, or gathers their members first: whichever is cheaper.
  const gathered = others.reduce((sum, set) => sum + set.count, 0);
  if (gathered < first.count * others.length) {
    const members = yield* gather(view, others);
    const isLeft = (member: string): boolean => members.get(member) === undefined;
    return inOrder(yield* chosen(first.all(), { isWanted: isLeft, lookups: 1 }));
  }
  prepare(others, first.count);
  const isLeft = (member: string): boolean => others.every((set) => set.get(member) === undefined);
  return inOrder(yield* chosen(first.all(), { isWanted: isLeft, lookups: rest.length }));
}

/** Loads the sets from which so many members are needed that reading them one by one would take longer. */
function prepare(sets: readonly Elements[], lookups: number): void {
  for (const set of sets) if (!set.isSmall && set.count < LOOKUPS_PER_LOADED * lookups) set.large();
}

/** All members of the sets, each once. */
function* gather(view: View, sets: readonly MaybeSet[]): InSteps<GatheredMembers> {
  const table = new ElementTable(view.random.u32());
  for (const set of sets) {
    const members = set?.all();
    if (members === undefined) continue;
    yield* eachInSteps(members.count, (at) => {
      table.set(members.nameAt(at), '');
    });
    yield;
  }
  return { count: table.size, nameAt: (at) => table.nameAt(at), get: (member) => table.get(member) };
}

interface GatheredMembers extends Members {
  readonly get: (member: string) => string | undefined;
}

/** The members that are wanted, up to a limit. `lookups`: the number of look-ups per member. */
function* chosen(
  members: Members,
  {
    isWanted,
    lookups,
    limit = Number.POSITIVE_INFINITY,
  }: { readonly isWanted: (member: string) => boolean; readonly lookups: number; readonly limit?: number },
): InSteps<readonly string[]> {
  const found: string[] = [];
  let left = ELEMENTS_PER_STEP;
  for (let at = 0; at < members.count && found.length < limit; at++) {
    if (left <= 0) {
      yield;
      left = ELEMENTS_PER_STEP;
    }
    left -= lookups;
    const member = members.nameAt(at);
    if (isWanted(member)) found.push(member);
  }
  return found;
}

export const combinationCommands = [
  ...combinations.flatMap((spec) => [defineRead(spec), defineStore(spec)]),
  sintercard,
];
