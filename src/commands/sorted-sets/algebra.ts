/**
 * Unions, intersections and differences of sorted sets and sets (t_zset.c zunionInterDiffGenericCommand, Redis 8.8). A
 * member of a set has the score 1.
 */
import { mustExist } from '../../base/assert.ts';
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { hashOfName } from '../../base/maps/name-hash.ts';
import { fail, LIMIT_NEGATIVE, SYNTAX_ERROR } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { parseScore, scoreOf } from '../../values/score.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { ArgSpec, DataCommand, Heading } from '../framework/spec.ts';
import { type Elements, findElements, readKeyRef } from '../collections/elements.ts';
import { after, integer, key, many, oneOf, optional, token } from '../framework/grammar.ts';
import type { KeyEventName } from '../framework/key-events.ts';
import { READS, REPLACES } from '../framework/key-uses.ts';
import { takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { answerMembers } from './answer.ts';
import { noInputKeys, WEIGHT_NOT_A_FLOAT } from './errors.ts';
import { type Member, sorted, storeMembers } from './sorted-set.ts';

type Operation = 'union' | 'intersection' | 'difference';

/** A union spreads its members over many maps: V8 rehashes a growing map all at once, which blocks all clients. */
const MEMBERS_PER_MAP = 4_096;

interface Source {
  /** Undefined: the key is absent. */
  readonly elements: Elements | undefined;
  weight: number;
}

/** A member of a union, with its score so far. */
interface Sum {
  readonly name: string;
  score: number;
}

interface Combination {
  readonly sources: readonly Source[];
  readonly aggregate: Aggregate;
  readonly withScores: boolean;
  /** Of ZINTERCARD. */
  readonly limit: number;
}

interface Aggregate {
  /** What one source adds to the score of a member. */
  readonly weighted: (weight: number, score: number) => number;
  readonly joined: (a: number, b: number) => number;
}

const product = (weight: number, score: number): number => weight * score;
const sum = (a: number, b: number): number => orZero(a + b);

const AGGREGATES = {
  SUM: { weighted: product, joined: sum },
  MIN: { weighted: product, joined: (a, b) => (b < a ? b : a) },
  MAX: { weighted: product, joined: (a, b) => (b > a ? b : a) },
  COUNT: { weighted: (weight) => weight, joined: sum },
} satisfies Record<string, Aggregate>;

/** Infinities of both signs, and infinity times 0, give 0. */
function orZero(score: number): number {
  return Number.isNaN(score) ? 0 : score;
}

interface Accepted {
  readonly command: string;
  readonly weights: boolean;
  readonly scores: boolean;
  readonly limit: boolean;
}

/** Reads `numkeys key [key …]` and the options that the command has. Looks up the keys before it reads the options. */
function readCombination(view: View, args: Args, accepted: Accepted): Combination {
  const keyCount = Number(args.integer());
  if (keyCount < 1) fail(noInputKeys(accepted.command));
  if (keyCount > args.remaining) fail(SYNTAX_ERROR);
  const sources: Source[] = [];
  while (sources.length < keyCount) {
    sources.push({ elements: findElements(view, readKeyRef(args), 'zset', 'set'), weight: 1 });
  }
  let aggregate: Aggregate = AGGREGATES.SUM;
  let withScores = false;
  let limit = 0;
  while (args.remaining > 0) {
    if (accepted.weights && args.remaining > keyCount && args.maybeToken('WEIGHTS')) {
      for (const source of sources) source.weight = parseScore(args.text()) ?? fail(WEIGHT_NOT_A_FLOAT);
    } else if (accepted.weights && args.remaining > 1 && args.maybeToken('AGGREGATE')) aggregate = readAggregate(args);
    else if (accepted.scores && args.maybeToken('WITHSCORES')) withScores = true;
    else if (accepted.limit && args.remaining > 1 && args.maybeToken('LIMIT')) limit = args.atLeast(0, LIMIT_NEGATIVE);
    else fail(SYNTAX_ERROR);
  }
  return { sources, aggregate, withScores, limit: limit === 0 ? Number.POSITIVE_INFINITY : limit };
}

function readAggregate(args: Args): Aggregate {
  for (const [word, aggregate] of Object.entries(AGGREGATES)) if (args.maybeToken(word)) return aggregate;
  return fail(SYNTAX_ERROR);
}

// ---------------------------------------------------------------------------------------------------------------
// Combining

function combine(operation: Operation, combination: Combination): InSteps<Member[]> {
  if (operation === 'union') return union(combination);
  return operation === 'intersection' ? intersection(combination) : difference(combination);
}

/** In the order in which Redis adds up scores: rounding depends on it. */
function smallestFirst(sources: readonly Source[]): readonly Source[] {
  return sources.toSorted((a, b) => (a.elements?.count ?? 0) - (b.elements?.count ?? 0));
}

function scoreFrom({ elements }: Source, payload: string): number {
  return elements?.type === 'set' ? 1 : scoreOf(payload);
}

/** Calls `take` for each member of a source until it returns false. */
function* eachMember(source: Source, take: (name: string, score: number) => boolean): InSteps<void> {
  const list = source.elements?.all();
  for (let at = 0; at < (list?.count ?? 0); at++) {
    if (at % ELEMENTS_PER_STEP === ELEMENTS_PER_STEP - 1) yield;
    if (list !== undefined && !take(list.nameAt(at), scoreFrom(source, list.payloadAt(at)))) return;
  }
}

function* union({ sources, aggregate }: Combination): InSteps<Member[]> {
  const members: Sum[] = [];
  const total = sources.reduce((count, { elements }) => count + (elements?.count ?? 0), 0);
  const maps = Array.from({ length: Math.ceil(total / MEMBERS_PER_MAP) }, () => new Map<string, Sum>());
  for (const source of smallestFirst(sources)) {
    yield* eachMember(source, (name, score) => {
      const weighted = orZero(aggregate.weighted(source.weight, score));
      const byName = mustExist(maps[(hashOfName(name, 0) >>> 0) % maps.length], 'each member has a map');
      const known = byName.get(name);
      if (known === undefined) {
        const member = { name, score: weighted };
        byName.set(name, member);
        members.push(member);
      } else known.score = aggregate.joined(known.score, weighted);
      return true;
    });
  }
  return members;
}

function* intersection({ sources, aggregate, limit }: Combination): InSteps<Member[]> {
  const members: Member[] = [];
  const [first, ...others] = smallestFirst(sources);
  if (first === undefined) return members;
  yield* eachMember(first, (name, score) => {
    let total = orZero(aggregate.weighted(first.weight, score));
    for (const other of others) {
      const payload = other.elements?.get(name);
      if (payload === undefined) return true;
      total = aggregate.joined(total, aggregate.weighted(other.weight, scoreFrom(other, payload)));
    }
    members.push({ name, score: total });
    return members.length < limit;
  });
  return members;
}

function* difference({ sources }: Combination): InSteps<Member[]> {
  const members: Member[] = [];
  const [first, ...others] = sources;
  if (first === undefined) return members;
  yield* eachMember(first, (name, score) => {
    if (others.every(({ elements }) => elements?.get(name) === undefined)) members.push({ name, score });
    return true;
  });
  return members;
}

// ---------------------------------------------------------------------------------------------------------------
// Commands

const WEIGHTS = [
  optional(after('WEIGHTS', many(integer('weight')))),
  optional(after('AGGREGATE', oneOf('aggregate', ...Object.keys(AGGREGATES).map((word) => token(word))))),
];
const WITHSCORES = optional(token('WITHSCORES'));
const COMPLEXITIES = {
  union: 'O(N+M*log(M)) for N members in all sources, and M in the result.',
  intersection: 'O(N*K+M*log(M)) for K sources, the smallest with N members, and M in the result.',
  difference: 'O(L+M*log(M)) for L members in all sources, and M in the result.',
};

function defineAnswer(operation: Operation, name: string, summary: string): DataCommand {
  const weights = operation !== 'difference';
  return defineCommand({
    name,
    group: 'sorted-set',
    since: '6.2.0',
    summary,
    complexity: COMPLEXITIES[operation],
    flags: ['readonly'],
    args: [integer('numkeys'), many(key()), ...(weights ? WEIGHTS : []), WITHSCORES],
    run: (view, args): Reply => {
      const combination = readCombination(view, args, { command: name, weights, scores: true, limit: false });
      return takeSteps(view, answerSteps(view, operation, combination));
    },
  });
}

function* answerSteps(view: View, operation: Operation, combination: Combination): InSteps<Reply> {
  const tree = yield* sorted(yield* combine(operation, combination));
  const { withScores } = combination;
  return yield* answerMembers(view, tree, { ranks: { from: 0, to: tree.size }, isReverse: false, withScores });
}

function defineStore(operation: Operation, spec: Heading & { readonly event: KeyEventName }): DataCommand {
  const { name, event } = spec;
  const weights = operation !== 'difference';
  const args: readonly ArgSpec[] = [key('destination'), integer('numkeys'), many(key()), ...(weights ? WEIGHTS : [])];
  return defineCommand({
    ...spec,
    group: 'sorted-set',
    complexity: COMPLEXITIES[operation],
    flags: ['write', 'denyoom'],
    keyUses: [REPLACES, READS],
    args,
    run: (view, args): Reply => {
      const target = { ...readKeyRef(args), event };
      const combination = readCombination(view, args, { command: name, weights, scores: false, limit: false });
      return takeSteps(
        view,
        (function* (): InSteps<Reply> {
          return yield* storeMembers(view, target, yield* combine(operation, combination));
        })(),
      );
    },
  });
}

const zintercard = defineCommand({
  name: 'ZINTERCARD',
  group: 'sorted-set',
  since: '7.0.0',
  summary: 'Counts the members of the intersection of sorted sets.',
  complexity: 'O(N*K) for K sources, the smallest with N members.',
  flags: ['readonly'],
  args: [integer('numkeys'), many(key()), optional(after('LIMIT', integer('limit')))],
  run: (view, args): Reply => {
    const combination = readCombination(view, args, {
      command: 'ZINTERCARD',
      weights: false,
      scores: false,
      limit: true,
    });
    return takeSteps(view, cardSteps(combination));
  },
});

function* cardSteps(combination: Combination): InSteps<Reply> {
  return (yield* intersection(combination)).length;
}

export const algebraCommands = [
  defineAnswer('union', 'ZUNION', 'Returns the union of sorted sets.'),
  defineAnswer('intersection', 'ZINTER', 'Returns the intersection of sorted sets.'),
  defineAnswer('difference', 'ZDIFF', 'Returns the difference between the first sorted set and the others.'),
  defineStore('union', {
    name: 'ZUNIONSTORE',
    event: 'zunionstore',
    since: '2.0.0',
    summary: 'Stores the union of sorted sets in a key.',
  }),
  defineStore('intersection', {
    name: 'ZINTERSTORE',
    event: 'zinterstore',
    since: '2.0.0',
    summary: 'Stores the intersection of sorted sets in a key.',
  }),
  defineStore('difference', {
    name: 'ZDIFFSTORE',
    event: 'zdiffstore',
    since: '6.2.0',
    summary: 'Stores the difference between the first sorted set and the others in a key.',
  }),
  zintercard,
];
