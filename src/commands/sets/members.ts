/** Adding and removing the members of sets, and asking for them (t_set.c, Redis 7.2). A hot path: SADD (compat/bench). */
import type { Reply } from '../../resp/reply.ts';
import { defineCommand, NEEDS_NO_CLOCK } from '../framework/define.ts';
import { findElements, openElements, readElement, readKeyRef } from '../collections/elements.ts';
import { key, many, text } from '../framework/grammar.ts';
import { EXTENDS, INSPECTS, REMOVES_FROM, TAKES } from '../framework/key-uses.ts';
import { takeArguments, takeEach } from '../framework/steps.ts';
import { TextList } from '../framework/text-list.ts';
import { dropNamed, answerNamed } from '../collections/named-elements.ts';
import { addMember, findSet, membersOf, openSet } from './set.ts';

const sadd = defineCommand({
  name: 'SADD',
  group: 'set',
  since: '1.0.0',
  summary: 'Adds members to a set and returns how many are new.',
  complexity: 'O(N) for N arguments.',
  ...NEEDS_NO_CLOCK,
  flags: ['write', 'denyoom', 'fast'],
  keyUses: [EXTENDS],
  args: [key(), many(text('member'))],
  run: (view, args): Reply => {
    const set = openSet(view, args);
    const given = args.remaining;
    let added = 0;
    const take = (): void => {
      if (addMember(set, readElement(args), given)) added++;
    };
    return takeArguments(view, args, take, () => {
      if (added > 0) set.notify('sadd');
      return added;
    });
  },
});

const srem = defineCommand({
  name: 'SREM',
  group: 'set',
  since: '1.0.0',
  summary: 'Removes members of a set and returns how many existed. Deletes the key if it becomes empty.',
  complexity: 'O(N) for N members.',
  ...NEEDS_NO_CLOCK,
  flags: ['write', 'fast'],
  keyUses: [REMOVES_FROM],
  args: [key(), many(text('member'))],
  run: (view, args): Reply => dropNamed(view, args, openSet(view, args), 'srem'),
});

const smove = defineCommand({
  name: 'SMOVE',
  group: 'set',
  since: '1.0.0',
  summary: 'Moves a member from one set to another.',
  complexity: 'O(1)',
  flags: ['write', 'fast'],
  keyUses: [TAKES, EXTENDS],
  args: [key('source'), key('destination'), text('member')],
  byKey: (argv, call): Reply => {
    const [, from, to, member] = argv as readonly [Buffer, Buffer, Buffer, Buffer];
    if (call('SREM', [Buffer.from('SREM'), from, member]) !== 1) return 0;
    call('SADD', [Buffer.from('SADD'), to, member]);
    return 1;
  },
  run: (view, args): Reply => {
    const from = readKeyRef(args);
    const to = readKeyRef(args);
    const source = findElements(view, from, 'set');
    if (source === undefined) return 0;
    const destination = openElements(view, to, 'set');
    const member = readElement(args);
    if (from.key === to.key) return source.get(member) === undefined ? 0 : 1;
    if (!source.drop(member)) return 0;
    source.notify('srem');
    if (addMember(destination, member)) destination.notify('sadd');
    return 1;
  },
});

const scard = defineCommand({
  name: 'SCARD',
  group: 'set',
  since: '1.0.0',
  summary: 'Returns how many members a set has.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  keyUses: [INSPECTS],
  args: [key()],
  run: (view, args): Reply => findSet(view, args)?.count ?? 0,
});

const sismember = defineCommand({
  name: 'SISMEMBER',
  group: 'set',
  since: '1.0.0',
  summary: 'Returns whether a set has a member.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  keyUses: [INSPECTS],
  args: [key(), text('member')],
  run: (view, args): Reply => (findSet(view, args)?.get(readElement(args)) === undefined ? 0 : 1),
});

const smismember = defineCommand({
  name: 'SMISMEMBER',
  group: 'set',
  since: '6.2.0',
  summary: 'Returns, for each given member, whether it belongs to a set.',
  complexity: 'O(N) for N members.',
  flags: ['readonly', 'fast'],
  args: [key(), many(text('member'))],
  run: (view, args): Reply => {
    const set = findSet(view, args);
    return answerNamed(view, args, (member) => (set?.get(member) === undefined ? 0 : 1));
  },
});

const smembers = defineCommand({
  name: 'SMEMBERS',
  group: 'set',
  since: '1.0.0',
  summary: 'Returns the members of a set.',
  complexity: 'O(N) for a set of N members.',
  flags: ['readonly'],
  args: [key()],
  run: (view, args): Reply => {
    const set = findSet(view, args);
    const reply = new TextList(view, 'set', set?.count ?? 0);
    if (set === undefined) return reply.end();
    const members = membersOf(set);
    const take = (at: number): void => {
      reply.add(members.nameAt(at));
    };
    return takeEach(view, members.count, take, () => reply.end());
  },
});

export const memberCommands = [sadd, srem, smove, scard, sismember, smismember, smembers];
