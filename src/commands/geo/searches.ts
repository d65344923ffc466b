/** Searches for members in an area (geo.c georadiusGeneric, Redis 7.2). */
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import type { Reply } from '../../resp/reply.ts';
import { type Area, distanceInside, scoresAround } from '../../values/geo/area.ts';
import { type Position, positionOf } from '../../values/geo/cell.ts';
import { defineCommand } from '../framework/define.ts';
import type { ArgSpec, DataCommand } from '../framework/spec.ts';
import { type Elements, type KeyRef, readKeyRef } from '../collections/elements.ts';
import { after, block, double, integer, key, many, oneOf, optional, text, token } from '../framework/grammar.ts';
import { READS, REPLACES } from '../framework/key-uses.ts';
import { scoresBetween } from '../sorted-sets/ranges.ts';
import { findSortedSet, type Member, membersIn, membersInOrder, storeMembers } from '../sorted-sets/sorted-set.ts';
import { sortedInSteps } from '../sorting/order.ts';
import { takeSteps } from '../framework/steps.ts';
import { TextList } from '../framework/text-list.ts';
import type { View } from '../framework/view.ts';
import { distanceReply, positionReply, UNIT } from './position.ts';
import { type Query, type QueryForm, readQuery } from './queries.ts';

/** This many edges of a polygon take about as long as the distance to one member. */
const EDGES_PER_ELEMENT = 32;

interface Found extends Member {
  readonly position: Position;
  /** In metres. */
  readonly distance: number;
}

function* membersInside(zset: Elements, area: Area, countMax: number): InSteps<Found[]> {
  const found: Found[] = [];
  // Each member is tested against every edge of a polygon.
  const cost = area.shape === 'polygon' ? Math.ceil(area.vertices.length / EDGES_PER_ELEMENT) : 1;
  const membersPerStep = Math.ceil(ELEMENTS_PER_STEP / cost);
  // The order of a small sorted set is built for each use, so the cells share it.
  const all = zset.isSmall ? yield* membersInOrder(zset) : null;
  for (const { from, to } of scoresAround(area)) {
    const cell = scoresBetween({ score: from, isOpen: false }, { score: to, isOpen: true });
    const { tree, ranks } = all === null ? yield* membersIn(zset, cell) : { tree: all, ranks: cell.ranks(all) };
    for (let rank = ranks.from; rank < ranks.to; rank++) {
      if (found.length === countMax) return found;
      if (rank % membersPerStep === 0) yield;
      const score = tree.numberAt(rank);
      const position = positionOf(score);
      const distance = distanceInside(area, position);
      if (distance !== undefined) found.push({ name: tree.textAt(rank), score, position, distance });
    }
  }
  return found;
}

/** The first `count` in this order. Members at equal distances keep their relative order. */
function* firstInOrder(found: readonly Found[], order: Query['order'], count: number): InSteps<readonly Found[]> {
  if (order === 'none') return found.length > count ? found.slice(0, count) : found;
  const sign = order === 'nearest first' ? 1 : -1;
  return yield* sortedInSteps(found, (a, b) => sign * (a.distance - b.distance), count);
}

function* searchSteps(view: View, source: KeyRef, query: Query): InSteps<Reply> {
  const { area, unit, count, isAny, order, target, storesDistances } = query;
  // It was looked up before, with the arguments.
  view.countsLookups = false;
  const zset = findSortedSet(view, source);
  let found: readonly Found[] = [];
  if (zset !== undefined && area !== null) {
    const inside = yield* membersInside(zset, area, isAny ? count : Number.POSITIVE_INFINITY);
    found = yield* firstInOrder(inside, order, count);
  }
  if (target === null) return yield* answerFound(view, found, query);
  const stored = storesDistances ? found.map(({ name, distance }) => ({ name, score: distance / unit })) : found;
  return yield* storeMembers(view, target, stored);
}

/** A member is its name alone, or a list with the name and the details that were asked for. */
function* answerFound(view: View, found: readonly Found[], query: Query): InSteps<Reply> {
  const { unit, withDistance, withCell, withPosition } = query;
  const hasDetails = withDistance || withCell || withPosition;
  const answer = new TextList(view, 'array', found.length);
  for (const [i, { name, score, position, distance }] of found.entries()) {
    if (i % ELEMENTS_PER_STEP === ELEMENTS_PER_STEP - 1) yield;
    const reply: Reply[] = [name];
    if (withDistance) reply.push(distanceReply(distance / unit));
    if (withCell) reply.push(BigInt(Math.trunc(score)));
    if (withPosition) reply.push(positionReply(view, position));
    answer.add(hasDetails ? reply : name);
  }
  return answer.end();
}

// ---------------------------------------------------------------------------------------------------------------
// Commands

const CENTER = optional(
  oneOf(
    'from',
    after('FROMMEMBER', text('member')),
    after('FROMLONLAT', block('fromlonlat', double('longitude'), double('latitude'))),
  ),
);
const SHAPE = oneOf(
  'by',
  block('circle', after('BYRADIUS', double('radius')), UNIT),
  block('box', after('BYBOX', double('width')), double('height'), UNIT),
  block(
    'polygon',
    after('BYPOLYGON', integer('num-vertices')),
    many(block('vertices', double('longitude'), double('latitude'))),
  ),
);
const ORDER = optional(oneOf('order', token('ASC'), token('DESC')));
const COUNT = optional(block('count-block', after('COUNT', integer('count')), optional(token('ANY'))));
const DETAILS = [optional(token('WITHCOORD')), optional(token('WITHDIST')), optional(token('WITHHASH'))];
const STORE = optional(oneOf('store', after('STORE', key('storekey')), after('STOREDIST', key('storedistkey'))));
const SEARCHED = 'O(N+log(M)) for N members in cells around the area, of M members.';

const geosearch = defineCommand({
  name: 'GEOSEARCH',
  group: 'geo',
  since: '6.2.0',
  summary: 'Finds the members in a circle, a box or a polygon.',
  complexity: SEARCHED,
  flags: ['readonly'],
  args: [key(), CENTER, SHAPE, ORDER, COUNT, ...DETAILS],
  arity: -7,
  run: (view, args): Reply => {
    const source = readKeyRef(args);
    const query = readQuery(args, findSortedSet(view, source), { form: 'search', mayStore: false });
    return takeSteps(view, searchSteps(view, source, query));
  },
});

const geosearchstore = defineCommand({
  name: 'GEOSEARCHSTORE',
  group: 'geo',
  since: '6.2.0',
  summary: 'Stores the members in a circle, a box or a polygon in another key.',
  complexity: SEARCHED,
  flags: ['write', 'denyoom'],
  keyUses: [REPLACES, READS],
  args: [key('destination'), key('source'), CENTER, SHAPE, ORDER, COUNT, optional(token('STOREDIST'))],
  arity: -8,
  run: (view, args): Reply => {
    const target = { ...readKeyRef(args), event: 'geosearchstore' } as const;
    const source = readKeyRef(args);
    const query = readQuery(args, findSortedSet(view, source), { form: 'search', mayStore: true }, target);
    return takeSteps(view, searchSteps(view, source, query));
  },
});

/** The older searches for members in a circle. */
function defineRadius(spec: {
  readonly name: string;
  readonly mayStore: boolean;
  readonly form: QueryForm;
  readonly center: readonly ArgSpec[];
  readonly summary: string;
}): DataCommand {
  const { mayStore } = spec;
  const mandatory = [key(), ...spec.center, double('radius'), UNIT];
  return defineCommand({
    name: spec.name,
    group: 'geo',
    since: mayStore ? '3.2.0' : '3.2.10',
    summary: spec.summary,
    complexity: SEARCHED,
    flags: mayStore ? ['write', 'denyoom'] : ['readonly'],
    args: [...mandatory, ...DETAILS, COUNT, ORDER, ...(mayStore ? [STORE] : [])],
    ...(mayStore && {
      keys: { first: 1, last: 1, step: 1 },
      keyWords: { words: ['STORE', 'STOREDIST'], from: mandatory.length + 1 },
      keyUses: [READS, REPLACES],
    }),
    run: (view, args): Reply => {
      const source = readKeyRef(args);
      const query = readQuery(args, findSortedSet(view, source), { form: spec.form, mayStore });
      return takeSteps(view, searchSteps(view, source, query));
    },
  });
}

const POSITION = { form: 'around position', center: [double('longitude'), double('latitude')] } as const;
const MEMBER = { form: 'around member', center: [text('member')] } as const;

export const geoSearchCommands = [
  geosearch,
  geosearchstore,
  defineRadius({
    ...POSITION,
    name: 'GEORADIUS',
    mayStore: true,
    summary: 'Finds the members in a circle around a position, and may store them in another key.',
  }),
  defineRadius({
    ...POSITION,
    name: 'GEORADIUS_RO',
    mayStore: false,
    summary: 'Finds the members in a circle around a position.',
  }),
  defineRadius({
    ...MEMBER,
    name: 'GEORADIUSBYMEMBER',
    mayStore: true,
    summary: 'Finds the members in a circle around a member, and may store them in another key.',
  }),
  defineRadius({
    ...MEMBER,
    name: 'GEORADIUSBYMEMBER_RO',
    mayStore: false,
    summary: 'Finds the members in a circle around a member.',
  }),
];
