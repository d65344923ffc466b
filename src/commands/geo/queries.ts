/** The arguments of a search for members in an area (geo.c georadiusGeneric, Redis 7.2; polygons of Valkey 9). */
import { fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import type { Area, CenteredArea } from '../../values/geo/area.ts';
import type { Position } from '../../values/geo/cell.ts';
import { polygonOf } from '../../values/geo/polygon.ts';
import { parseInt64Text } from '../../values/integer.ts';
import { parseScore } from '../../values/score.ts';
import type { Args } from '../framework/args.ts';
import { type Elements, readElement, readKeyRef } from '../collections/elements.ts';
import type { ChangedKeyRef } from '../sorted-sets/sorted-set.ts';
import {
  ANY_WITHOUT_COUNT,
  BOX_NEGATIVE,
  GEO_COUNT_NOT_POSITIVE,
  HEIGHT_NOT_A_NUMBER,
  noSearchArea,
  noSearchCenter,
  RADIUS_NEGATIVE,
  RADIUS_NOT_A_NUMBER,
  storesNoDetails,
  UNKNOWN_MEMBER,
  WIDTH_NOT_A_NUMBER,
  TOO_FEW_VERTICES,
  VERTEX_COUNT_INVALID,
} from './errors.ts';
import { positionIn, readPosition, readUnit } from './position.ts';

/**
 * GEORADIUS and its variants take centre and radius as positional arguments; GEOSEARCH and its variants take them after
 * keywords.
 */
export type QueryForm = 'around position' | 'around member' | 'search';

export interface QuerySyntax {
  readonly form: QueryForm;
  /** STORE and STOREDIST name a key. */
  readonly mayStore: boolean;
}

export interface Query {
  /** Null: the key is absent, and the area was not read. */
  readonly area: Area | null;
  /** The length of the unit in which distances are returned, in metres. */
  readonly unit: number;
  /** Infinity: no limit. */
  readonly count: number;
  /** Takes any members in the area, not the nearest. */
  readonly isAny: boolean;
  readonly order: 'none' | 'nearest first' | 'farthest first';
  readonly withDistance: boolean;
  readonly withCell: boolean;
  readonly withPosition: boolean;
  /** Null: the members are returned, not stored. */
  readonly target: ChangedKeyRef | null;
  /** Distances become the scores of what is stored. */
  readonly storesDistances: boolean;
}

type Draft = { -readonly [Name in keyof Query]: Query[Name] } & {
  center: Position | null;
  /** Given by a keyword. */
  centerBy: 'member' | 'position' | null;
  size: Size | null;
};

type Size = Omit<CenteredArea, 'center'>;

/** `target`: the destination that the command names before the source. */
export function readQuery(
  args: Args,
  zset: Elements | undefined,
  { form, mayStore }: QuerySyntax,
  target: ChangedKeyRef | null = null,
): Query {
  const draft: Draft = {
    ...{ area: null, unit: 1, count: Number.POSITIVE_INFINITY, isAny: false, order: 'none' },
    ...{ withDistance: false, withCell: false, withPosition: false, target, storesDistances: false },
    ...{ center: null, centerBy: null, size: null },
  };
  if (form === 'around position') draft.center = readPosition(args);
  else if (form === 'around member') draft.center = readMember(args, zset);
  // Redis does not look at the radius either if there is no member to begin with.
  if (form === 'around member' && zset === undefined) args.skip(2);
  else if (form !== 'search') readRadius(args, draft);
  while (args.remaining > 0) {
    const isKnown =
      readDetail(args, draft) ||
      readOrder(args, draft) ||
      (form === 'search' ? readArea(args, zset, draft) : mayStore && readTarget(args, draft));
    if (!isKnown) fail(SYNTAX_ERROR);
  }
  checkQuery(args, form, draft);
  if (draft.center !== null && draft.size !== null) draft.area = { center: draft.center, ...draft.size };
  return draft;
}

function checkQuery(args: Args, form: QueryForm, draft: Draft): void {
  const hasDetails = draft.withDistance || draft.withCell || draft.withPosition;
  if (draft.target !== null && hasDetails) {
    fail(storesNoDetails(form === 'search' ? 'GEOSEARCHSTORE' : 'STORE option in GEORADIUS'));
  }
  const command = args.argv[0]?.toString('latin1') ?? '';
  if (form === 'search' && draft.area === null) {
    if (draft.centerBy === null) fail(noSearchCenter(command));
    if (draft.size === null) fail(noSearchArea(command));
  }
  if (draft.isAny && draft.count === Number.POSITIVE_INFINITY) fail(ANY_WITHOUT_COUNT);
  if (draft.count !== Number.POSITIVE_INFINITY && draft.order === 'none' && !draft.isAny) draft.order = 'nearest first';
}

function readDetail(args: Args, draft: Draft): boolean {
  if (args.maybeToken('WITHDIST')) draft.withDistance = true;
  else if (args.maybeToken('WITHHASH')) draft.withCell = true;
  else if (args.maybeToken('WITHCOORD')) draft.withPosition = true;
  else return false;
  return true;
}

function readOrder(args: Args, draft: Draft): boolean {
  if (args.maybeToken('ANY')) draft.isAny = true;
  else if (args.maybeToken('ASC')) draft.order = 'nearest first';
  else if (args.maybeToken('DESC')) draft.order = 'farthest first';
  else if (args.remaining > 1 && args.maybeToken('COUNT')) {
    draft.count = Number(args.integer());
    if (draft.count <= 0) fail(GEO_COUNT_NOT_POSITIVE);
  } else return false;
  return true;
}

function readTarget(args: Args, draft: Draft): boolean {
  if (args.remaining < 2) return false;
  if (args.maybeToken('STORE')) draft.storesDistances = false;
  else if (args.maybeToken('STOREDIST')) draft.storesDistances = true;
  else return false;
  draft.target = { ...readKeyRef(args), event: 'georadiusstore' };
  return true;
}

function readArea(args: Args, zset: Elements | undefined, draft: Draft): boolean {
  const mayBePolygon = draft.centerBy === null && draft.size === null;
  if (draft.target !== null && args.maybeToken('STOREDIST')) draft.storesDistances = true;
  else if (mayBePolygon && args.remaining > 2 && args.maybeToken('BYPOLYGON')) draft.area = readPolygon(args);
  else return draft.area === null && readCenteredArea(args, zset, draft);
  return true;
}

function readPolygon(args: Args): Area {
  const count = Number(parseInt64Text(args.text()) ?? fail(VERTEX_COUNT_INVALID));
  if (count !== (count | 0)) fail(VERTEX_COUNT_INVALID);
  if (count < 3 || count * 2 > args.remaining) fail(TOO_FEW_VERTICES);
  return polygonOf(Array.from({ length: count }, () => readPosition(args)));
}

function readCenteredArea(args: Args, zset: Elements | undefined, draft: Draft): boolean {
  const { remaining } = args;
  if (remaining > 1 && draft.centerBy !== 'position' && args.maybeToken('FROMMEMBER')) {
    draft.center = readMember(args, zset);
    draft.centerBy = 'member';
  } else if (remaining > 2 && draft.centerBy !== 'member' && args.maybeToken('FROMLONLAT')) {
    draft.center = readPosition(args);
    draft.centerBy = 'position';
  } else if (remaining > 2 && draft.size?.shape !== 'box' && args.maybeToken('BYRADIUS')) readRadius(args, draft);
  else if (remaining > 3 && draft.size?.shape !== 'circle' && args.maybeToken('BYBOX')) readBox(args, draft);
  else return false;
  return true;
}

/** Null if the key is absent. */
function readMember(args: Args, zset: Elements | undefined): Position | null {
  const name = readElement(args);
  return zset === undefined ? null : (positionIn(zset, name) ?? fail(UNKNOWN_MEMBER));
}

function readRadius(args: Args, draft: Draft): void {
  const radius = readLength(args, RADIUS_NOT_A_NUMBER);
  if (radius < 0) fail(RADIUS_NEGATIVE);
  draft.unit = readUnit(args);
  draft.size = { shape: 'circle', eastward: radius * draft.unit, northward: radius * draft.unit };
}

function readBox(args: Args, draft: Draft): void {
  const width = readLength(args, WIDTH_NOT_A_NUMBER);
  const height = readLength(args, HEIGHT_NOT_A_NUMBER);
  if (width < 0 || height < 0) fail(BOX_NEGATIVE);
  draft.unit = readUnit(args);
  draft.size = { shape: 'box', eastward: (width * draft.unit) / 2, northward: (height * draft.unit) / 2 };
}

function readLength(args: Args, error: ErrorReply): number {
  return parseScore(args.text()) ?? fail(error);
}
