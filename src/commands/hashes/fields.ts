/**
 * Setting and reading the fields of hashes (t_hash.c, Redis 7.2). A hot path: HSET and HGET (benchmark: compat/bench).
 */
import { fail, wrongArity } from '../../resp/errors.ts';
import { OK, type Reply } from '../../resp/reply.ts';
import { AnswerSize } from '../framework/answer-size.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand, NEEDS_NO_CLOCK } from '../framework/define.ts';
import type { DataCommand } from '../framework/spec.ts';
import { readElement } from '../collections/elements.ts';
import { block, key, many, text } from '../framework/grammar.ts';
import { EXTENDS, INSPECTS, REMOVES_FROM, UPDATES } from '../framework/key-uses.ts';
import { takeArguments, takeEach } from '../framework/steps.ts';
import { TextList } from '../framework/text-list.ts';
import type { View } from '../framework/view.ts';
import { dropNamed, answerNamed } from '../collections/named-elements.ts';
import { findHash, openHash, setField } from './hash.ts';

/** More fields are set in steps, between which the evaluation may pause. */
const FIELDS_AT_ONCE_MAX = 32;

const pairs = many(block('data', text('field'), text('value')));

const hset = defineCommand({
  name: 'HSET',
  group: 'hash',
  since: '2.0.0',
  summary: 'Sets fields of a hash and returns how many are new.',
  complexity: 'O(N) for N fields.',
  ...NEEDS_NO_CLOCK,
  flags: ['write', 'denyoom', 'fast'],
  keyUses: [UPDATES],
  args: [key(), pairs],
  run: (view, args): Reply => setFields(view, args, { name: 'HSET', reply: (added) => added }),
});

const hmset = defineCommand({
  name: 'HMSET',
  group: 'hash',
  since: '2.0.0',
  summary: 'Sets fields of a hash, as HSET does.',
  complexity: 'O(N) for N fields.',
  flags: ['write', 'denyoom', 'fast'],
  keyUses: [UPDATES],
  args: [key(), pairs],
  run: (view, args): Reply => setFields(view, args, { name: 'HMSET', reply: () => OK }),
});

function setFields(
  view: View,
  args: Args,
  { name, reply }: { readonly name: string; readonly reply: (added: number) => Reply },
): Reply {
  if (args.remaining % 2 === 0) fail(wrongArity(name));
  const hash = openHash(view, args);
  const given = args.remaining / 2;
  let added = 0;
  const take = (): void => {
    const field = readElement(args);
    if (setField(hash, field, readElement(args), given)) added++;
  };
  if (given > 1 && given <= FIELDS_AT_ONCE_MAX) {
    hash.atOnce(() => {
      while (args.remaining > 0) take();
    });
  }
  return takeArguments(view, args, take, () => {
    hash.notify('hset');
    return reply(added);
  });
}

const hsetnx = defineCommand({
  name: 'HSETNX',
  group: 'hash',
  since: '2.0.0',
  summary: 'Sets a field of a hash if it is absent.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'fast'],
  keyUses: [EXTENDS],
  args: [key(), text('field'), text('value')],
  run: (view, args): Reply => {
    const hash = openHash(view, args);
    const field = readElement(args);
    if (hash.get(field) !== undefined) return 0;
    setField(hash, field, readElement(args));
    hash.notify('hset');
    return 1;
  },
});

const hdel = defineCommand({
  name: 'HDEL',
  group: 'hash',
  since: '2.0.0',
  summary: 'Deletes fields of a hash and returns how many existed. Deletes the key if it becomes empty.',
  complexity: 'O(N) for N fields.',
  ...NEEDS_NO_CLOCK,
  flags: ['write', 'fast'],
  keyUses: [REMOVES_FROM],
  args: [key(), many(text('field'))],
  run: (view, args): Reply => dropNamed(view, args, openHash(view, args), 'hdel'),
});

// ---------------------------------------------------------------------------------------------------------------
// One field, or some

const hget = defineCommand({
  name: 'HGET',
  group: 'hash',
  since: '2.0.0',
  summary: 'Returns the value of a field.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [key(), text('field')],
  run: (view, args): Reply => findHash(view, args)?.get(readElement(args)) ?? null,
});

const hmget = defineCommand({
  name: 'HMGET',
  group: 'hash',
  since: '2.0.0',
  summary: 'Returns the values of fields.',
  complexity: 'O(N) for N fields.',
  flags: ['readonly', 'fast'],
  args: [key(), many(text('field'))],
  run: (view, args): Reply => {
    const hash = findHash(view, args);
    const size = new AnswerSize(view);
    return answerNamed(view, args, (field) => {
      const value = hash?.get(field) ?? null;
      size.add(value?.length ?? 0);
      return value;
    });
  },
});

const hexists = defineCommand({
  name: 'HEXISTS',
  group: 'hash',
  since: '2.0.0',
  summary: 'Returns whether a hash has a field.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  keyUses: [INSPECTS],
  args: [key(), text('field')],
  run: (view, args): Reply => (findHash(view, args)?.get(readElement(args)) === undefined ? 0 : 1),
});

const hstrlen = defineCommand({
  name: 'HSTRLEN',
  group: 'hash',
  since: '3.2.0',
  summary: 'Returns the length of the value of a field.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  keyUses: [INSPECTS],
  args: [key(), text('field')],
  run: (view, args): Reply => findHash(view, args)?.get(readElement(args))?.length ?? 0,
});

const hlen = defineCommand({
  name: 'HLEN',
  group: 'hash',
  since: '2.0.0',
  summary: 'Returns how many fields a hash has.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  keyUses: [INSPECTS],
  args: [key()],
  run: (view, args): Reply => findHash(view, args)?.count ?? 0,
});

// ---------------------------------------------------------------------------------------------------------------
// All fields

/** Defines a command that replies with the names of all fields, their values, or both. */
function defineAll(name: string, summary: string, shown: 'names' | 'values' | 'both'): DataCommand {
  return defineCommand({
    name,
    group: 'hash',
    since: '2.0.0',
    summary,
    complexity: 'O(N) for a hash of N fields.',
    flags: ['readonly'],
    args: [key()],
    run: (view, args): Reply => {
      const fields = findHash(view, args)?.all();
      const count = fields?.count ?? 0;
      const reply = shown === 'both' ? new TextList(view, 'map', count * 2) : new TextList(view, 'array', count);
      if (fields === undefined) return reply.end();
      const take = (at: number): void => {
        if (shown !== 'values') reply.add(fields.nameAt(at));
        if (shown !== 'names') reply.add(fields.payloadAt(at));
      };
      return takeEach(view, count, take, () => reply.end());
    },
  });
}

const hgetall = defineAll('HGETALL', 'Returns the fields of a hash with their values.', 'both');
const hkeys = defineAll('HKEYS', 'Returns the fields of a hash.', 'names');
const hvals = defineAll('HVALS', 'Returns the values of a hash.', 'values');

export const fieldCommands = [hset, hmset, hsetnx, hdel, hget, hmget, hexists, hstrlen, hlen, hgetall, hkeys, hvals];
