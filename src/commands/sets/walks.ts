/** SPOP, SRANDMEMBER and SSCAN (t_set.c and db.c, Redis 7.2). */
import type { InSteps } from '../../base/in-steps.ts';
import { fail, MUST_BE_POSITIVE, SYNTAX_ERROR } from '../../resp/errors.ts';
import { type Reply, SetReply } from '../../resp/reply.ts';
import { AnswerSize } from '../framework/answer-size.ts';
import { defineCommand } from '../framework/define.ts';
import { drawElements, DRAWN_BYTES } from '../collections/element-draws.ts';
import { type Elements, findElements, type KeyRef, readKeyRef, dropAllElements } from '../collections/elements.ts';
import { integer, key, optional } from '../framework/grammar.ts';
import { TAKES } from '../framework/key-uses.ts';
import { randomElements, randomName } from '../collections/random-elements.ts';
import { eachInSteps, takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { defineScan } from '../collections/element-scans.ts';
import { setEncoding } from './set.ts';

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
  summary: 'Removes one or more random members of a set and returns them. Deletes the key if it becomes empty.',
  complexity: 'O(1); with a count O(N) for N members in the reply.',
  flags: ['write', 'fast'],
  keyUses: [TAKES],
  args: [key(), optional(integer('count'))],
  run: (view, args): Reply => {
    if (args.remaining > 2) fail(SYNTAX_ERROR);
    const keyRef = readKeyRef(args);
    if (args.remaining === 0) {
      const set = findElements(view, keyRef, 'set');
      if (set === undefined) return null;
      const member = randomName(view, set);
      set.drop(member);
      set.notify('spop');
      return member;
    }
    const count = args.atLeast(0, MUST_BE_POSITIVE);
    const set = findElements(view, keyRef, 'set');
    if (set === undefined) return new SetReply([]);
    return takeSteps(view, popSteps(view, keyRef, { set, count }));
  },
});

function* popSteps(
  view: View,
  keyRef: KeyRef,
  { set, count: wanted }: { readonly set: Elements; readonly count: number },
): InSteps<Reply> {
  const drawn = randomElements(view, set, wanted);
  const members: string[] = [];
  const size = new AnswerSize(view);
  yield* eachInSteps(drawn.count, () => {
    const member = drawn.list.nameAt(drawn.next());
    size.add(DRAWN_BYTES + member.length);
    members.push(member);
  });
  if (drawn.count === set.count) {
    dropAllElements(view, keyRef, 'spop');
  } else if (drawn.count > 0) {
    yield* eachInSteps(drawn.count, (i) => set.drop(members[i] ?? ''));
    set.notify('spop');
  }
  return new SetReply(members);
}

const sscan = defineScan({
  name: 'SSCAN',
  group: 'set',
  summary: 'Iterates over the members of a set.',
  type: 'set',
  isCompact: (set) => setEncoding(set) !== 'hashtable',
  shown: (member) => [member],
});

export const walkCommands = [srandmember, spop, sscan];
