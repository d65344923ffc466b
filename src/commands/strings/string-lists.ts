/** Several strings atomically (t_string.c, Redis 7.2; MSETEX of Redis 8.4). */
import type { InSteps } from '../../base/in-steps.ts';
import { SYNTAX_ERROR, fail, wrongArity } from '../../resp/errors.ts';
import { OK, type Reply } from '../../resp/reply.ts';
import { byteLength, toReply } from '../../values/string.ts';
import { AnswerSize } from '../framework/answer-size.ts';
import { type Args, mustIntegerIn } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { expiryOf, isRelative, notifyExpiry, takeExpiryChoice, type ExpiryChoice } from '../framework/expiry-time.ts';
import { block, expiration, integer, key, many, oneOf, optional, text, token } from '../framework/grammar.ts';
import { CREATES, REPLACES } from '../framework/key-uses.ts';
import { isString } from '../framework/lookup.ts';
import { takeArguments, takeSteps } from '../framework/steps.ts';
import { WITH_LOCK_HINT, type View } from '../framework/view.ts';
import { BAD_KEY_COUNT, BAD_PAIR_COUNT } from './errors.ts';

const KEY_COUNT_MAX = 2_147_483_647;

const mget = defineCommand({
  name: 'MGET',
  group: 'string',
  since: '1.0.0',
  summary: 'Reads several strings atomically.',
  complexity: 'O(N) for N keys.',
  flags: ['readonly', 'fast'],
  args: [many(key())],
  run: (view, args): Reply => {
    const values: Reply[] = [];
    const size = new AnswerSize(view);
    const take = (): void => {
      const value = view.find(args.database, args.key())?.value;
      if (value === undefined || !isString(value)) {
        values.push(null);
        return;
      }
      size.add(byteLength(value));
      values.push(toReply(value));
    };
    return takeArguments(view, args, take, () => values);
  },
});

const mset = defineCommand({
  name: 'MSET',
  group: 'string',
  since: '1.0.1',
  summary: 'Sets several strings atomically.',
  complexity: 'O(N) for N keys.',
  flags: ['write', 'denyoom'],
  storesArgument: true,
  keyUses: [REPLACES],
  args: [many(block('data', key(), text('value')))],
  run: (view, args): Reply => {
    if (args.remaining % 2 !== 0) fail(wrongArity('MSET'));
    const take = (): void => {
      const name = args.key();
      view.put(args.database, name, args.value(), 0);
      view.notify('set', args.database, name);
    };
    return takeArguments(view, args, take, () => OK);
  },
});

const msetnx = defineCommand({
  name: 'MSETNX',
  group: 'string',
  since: '1.0.1',
  summary: 'Sets several strings atomically, if none of the keys exists.',
  complexity: 'O(N) for N keys.',
  flags: ['write', 'denyoom'],
  storesArgument: true,
  keyUses: [CREATES],
  args: [many(block('data', key(), text('value')))],
  run: (view, args): Reply => {
    if (args.remaining % 2 !== 0) fail(wrongArity('MSETNX'));
    const pairs = { from: 1, end: args.argv.length };
    return takeSteps(
      view,
      setPairs(view, args, { ...pairs, presence: 'NX', keepsTtl: false, expiresAtMs: () => 0, isExpiring: false }),
    );
  },
});

function exists(view: View, args: Args, at: number): boolean {
  const name = args.argv[at];
  return name !== undefined && view.find(args.database, name.toString('latin1'), 'partial') !== undefined;
}

const msetex = defineCommand({
  name: 'MSETEX',
  group: 'string',
  since: '8.4.0',
  summary: 'Atomically sets the string values of one or more keys, with a condition and an expiration time.',
  complexity: 'O(N) for N keys.',
  flags: ['write', 'denyoom'],
  keyUses: [REPLACES],
  args: [
    integer('numkeys'),
    many(block('data', key(), text('value'))),
    optional(oneOf('condition', token('NX'), token('XX'))),
    expiration(token('KEEPTTL')),
  ],
  run: (view, args): Reply => {
    const count = mustIntegerIn(args.bytes(), 1, KEY_COUNT_MAX, BAD_KEY_COUNT);
    if (count * 2 > args.remaining) fail(BAD_PAIR_COUNT);
    const pairs = { from: 2, end: 2 + count * 2 };
    args.skip(count * 2);
    const { expiry, presence, hasWord: keepsTtl } = readMsetexOptions(args);
    const expiryAt = (key: string): number =>
      expiry === null ? 0 : expiryOf(view, expiry, { namespace: args.database, key, command: 'MSETEX' });
    // A bad time is an error whether or not the keys are to be set. A wall-clock time maps to a different partition
    // time in each partition.
    const first = expiryAt(args.argv[pairs.from]?.toString('latin1') ?? '');
    const expiresAtMs = expiry === null || isRelative(expiry.unit) ? (): number => first : expiryAt;
    return takeSteps(
      view,
      setPairs(view, args, { ...pairs, presence, keepsTtl, expiresAtMs, isExpiring: expiry !== null }),
    );
  },
});

interface PairsToSet {
  readonly from: number;
  readonly end: number;
  readonly presence: 'NX' | 'XX' | null;
  readonly keepsTtl: boolean;
  readonly expiresAtMs: (key: string) => number;
  readonly isExpiring: boolean;
}

function* setPairs(view: View, args: Args, set: PairsToSet): InSteps<Reply> {
  for (let at = set.from; set.presence !== null && at < set.end; at += 2) {
    if (exists(view, args, at) === (set.presence === 'NX')) return 0;
    yield;
  }
  args.reset(args.argv, args.database).skip(set.from - 1);
  for (let at = set.from; at < set.end; at += 2) {
    const name = args.key();
    const expiresAtMs = set.keepsTtl
      ? (view.find(args.database, name, 'partial')?.expiresAtMs ?? 0)
      : set.expiresAtMs(name);
    view.put(args.database, name, args.value(), expiresAtMs, set.presence === 'NX' ? WITH_LOCK_HINT : undefined);
    // In Redis's order.
    if (set.isExpiring) notifyExpiry(view, { namespace: args.database, key: name }, expiresAtMs);
    view.notify('set', args.database, name);
    yield;
  }
  return 1;
}

function readMsetexOptions(args: Args): Pick<PairsToSet, 'presence'> & ExpiryChoice {
  let presence: 'NX' | 'XX' | null = null;
  const choice: ExpiryChoice = { expiry: null, hasWord: false };
  while (args.remaining > 0) {
    if (presence !== 'XX' && args.maybeToken('NX')) presence = 'NX';
    else if (presence !== 'NX' && args.maybeToken('XX')) presence = 'XX';
    else if (!takeExpiryChoice(args, choice, 'KEEPTTL')) fail(SYNTAX_ERROR);
  }
  return { presence, ...choice };
}

export const stringListCommands = [mget, mset, msetnx, msetex];
