/** Setting and reading the positions of members (geo.c, Redis 7.2). A position is a score of a sorted set. */
import { fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import { NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { cellAt, geohashOf, positionOf } from '../../values/geo/cell.ts';
import { distanceBetween } from '../../values/geo/distance.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { readElement, readKeyRef } from '../collections/elements.ts';
import { block, double, key, many, oneOf, optional, text, token } from '../framework/grammar.ts';
import { UPDATES } from '../framework/key-uses.ts';
import { findSortedSet, openSortedSet, readScores, scoreIn, setScore } from '../sorted-sets/sorted-set.ts';
import { takeArguments } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import type { DataCommand } from '../framework/spec.ts';
import { answerNamed } from '../collections/named-elements.ts';
import { distanceReply, positionIn, positionReply, readPosition, readUnit, UNIT } from './position.ts';

const geoadd = defineCommand({
  name: 'GEOADD',
  group: 'geo',
  since: '3.2.0',
  summary: 'Sets the positions of members and returns how many members are new.',
  complexity: 'O(log(N)) per member, in a sorted set of N.',
  flags: ['write', 'denyoom'],
  keyUses: [UPDATES],
  args: [
    key(),
    optional(oneOf('condition', token('NX'), token('XX'))),
    optional(token('CH', 'change')),
    many(block('data', double('longitude'), double('latitude'), text('member'))),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const { isNx, isXx, tellsChanged } = readAddOptions(args);
    const cells = readScores(args, () => cellAt(readPosition(args)));
    const zset = openSortedSet(view, keyRef);
    let added = 0;
    let changed = 0;
    const take = (): void => {
      const cell = cells[cells.length - args.remaining / 3] ?? 0;
      args.skip(2);
      const name = readElement(args);
      const before = scoreIn(zset, name);
      if (cell === before || (before === undefined ? isXx : isNx)) return;
      setScore(zset, name, cell);
      if (before === undefined) added++;
      else changed++;
    };
    return takeArguments(view, args, take, () => {
      if (added + changed > 0) zset.notify('zadd');
      return tellsChanged ? added + changed : added;
    });
  },
});

function readAddOptions(args: Args): {
  readonly isNx: boolean;
  readonly isXx: boolean;
  readonly tellsChanged: boolean;
} {
  let [isNx, isXx, tellsChanged] = [false, false, false];
  for (;;) {
    if (args.maybeToken('NX')) isNx = true;
    else if (args.maybeToken('XX')) isXx = true;
    else if (args.maybeToken('CH')) tellsChanged = true;
    else break;
  }
  if (args.remaining === 0 || args.remaining % 3 !== 0 || (isNx && isXx)) fail(SYNTAX_ERROR);
  return { isNx, isXx, tellsChanged };
}

const geodist = defineCommand({
  name: 'GEODIST',
  group: 'geo',
  since: '3.2.0',
  summary: 'Returns the distance between two members.',
  complexity: 'O(1)',
  flags: ['readonly'],
  args: [key(), text('member1'), text('member2'), optional(UNIT)],
  run: (view, args): Reply => {
    if (args.remaining > 4) fail(SYNTAX_ERROR);
    const keyRef = readKeyRef(args);
    const names = [readElement(args), readElement(args)] as const;
    const unit = args.remaining > 0 ? readUnit(args) : 1;
    const zset = findSortedSet(view, keyRef);
    const from = positionIn(zset, names[0]);
    const to = positionIn(zset, names[1]);
    return from === undefined || to === undefined ? null : distanceReply(distanceBetween(from, to) / unit);
  },
});

/** Defines a command that replies with what `answer` makes of the score of each member, undefined if it is absent. */
function defineLookup(
  name: string,
  summary: string,
  answer: (score: number | undefined, view: View) => Reply,
): DataCommand {
  return defineCommand({
    name,
    group: 'geo',
    since: '3.2.0',
    summary,
    complexity: 'O(N) for N members.',
    flags: ['readonly'],
    args: [key(), optional(many(text('member')))],
    run: (view, args): Reply => {
      const zset = findSortedSet(view, readKeyRef(args));
      return answerNamed(view, args, (member) => answer(scoreIn(zset, member), view));
    },
  });
}

const geohash = defineLookup('GEOHASH', 'Returns the positions of members as geohash strings.', (score) =>
  score === undefined ? null : geohashOf(score),
);

const geopos = defineLookup('GEOPOS', 'Returns the longitudes and latitudes of members.', (score, view) =>
  score === undefined ? NULL_ARRAY : positionReply(view, positionOf(score)),
);

export const geoMemberCommands = [geoadd, geodist, geohash, geopos];
