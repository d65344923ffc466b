/** SPOP and SRANDMEMBER (t_set.c, Redis 7.2). */
import type { InSteps } from '../../base/in-steps.ts';
import { fail, MUST_BE_POSITIVE, SYNTAX_ERROR } from '../../resp/errors.ts';
import { type Reply, SetReply } from '../../resp/reply.ts';
import { parseInt64 } from '../../values/integer.ts';
import { AnswerSize } from '../answer-size.ts';
import { defineCommand } from '../define.ts';
import { drawElements, DRAWN_BYTES } from '../element-draws.ts';
import { type Elements, findElements, type KeyPlace, readPlace } from '../elements.ts';
import { integer, key, optional } from '../grammar.ts';
import { TAKES } from '../key-uses.ts';
import { randomPlaces } from '../random-places.ts';
import { eachInSteps, takeSteps } from '../steps.ts';
import type { View } from '../view.ts';

const srandmember = defineCommand({
  name: 'SRANDMEMBER',
  group: 'set',
  since: '1.0.0',
  summary: 'Returns one or more random members of a set.',
  complexity: 'O(1); with a count O(N) for N members in the reply.',
  flags: ['readonly'],
  args: [key(), optional(integer('count'))],
  run: (view, args): Reply => {
    if (args.remaining > 2) fail(SYNTAX_ERROR);
    return drawElements(view, args, { type: 'set', token: null, shownPayload: (payload) => payload });
  },
});

const spop = defineCommand({
  name: 'SPOP',
  group: 'set',
  since: '1.0.0',
  summary: 'Removes one or more random members of a set and returns them; the last one takes the key along.',
  complexity: 'O(1); with a count O(N) for N members in the reply.',
  flags: ['write', 'fast'],
  keyUses: [TAKES],
  args: [key(), optional(integer('count'))],
  run: (view, args): Reply => {
    if (args.remaining > 2) fail(SYNTAX_ERROR);
    const place = readPlace(args);
    if (args.remaining === 0) {
      const set = findElements(view, place, 'set');
      if (set === undefined) return null;
      const members = set.all();
      const member = members.nameAt(view.random.u32() % members.count);
      set.drop(member);
      set.notify('spop');
      return member;
    }
    const count = parseInt64(args.bytes());
    if (count === undefined || count < 0) return fail(MUST_BE_POSITIVE);
    const set = findElements(view, place, 'set');
    if (set === undefined) return new SetReply([]);
    return takeSteps(view, popSteps(view, place, { set, count: Number(count) }));
  },
});

function* popSteps(
  view: View,
  place: KeyPlace,
  { set, count: wanted }: { readonly set: Elements; readonly count: number },
): InSteps<Reply> {
  const all = set.all();
  const places = randomPlaces(view, all.count, wanted);
  const members: string[] = [];
  const size = new AnswerSize(view);
  yield* eachInSteps(places.count, (i) => {
    const member = all.nameAt(places.at(i));
    size.add(DRAWN_BYTES + member.length);
    members.push(member);
  });
  if (places.count === set.count) {
    view.remove(place.namespace, place.key);
    view.notify('spop', place.namespace, place.key);
    view.notify('del', place.namespace, place.key);
  } else if (places.count > 0) {
    yield* eachInSteps(places.count, (i) => set.drop(members[i] ?? ''));
    set.notify('spop');
  }
  return new SetReply(members);
}

export const randomCommands = [srandmember, spop];
