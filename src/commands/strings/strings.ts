/**
 * Reading and writing whole strings. A hot path: GET, SET without options (benchmark: compat/bench). Semantics and
 * order of errors are those of t_string.c, Redis 7.2; the conditions of SET are Redis 8.4's.
 */
import { SYNTAX_ERROR, fail } from '../../resp/errors.ts';
import { OK, type Reply } from '../../resp/reply.ts';
import { toReply } from '../../values/string.ts';
import type { StringValue } from '../../values/value.ts';
import { type Args, isToken } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import {
  type ExpiryUnit,
  expiryOf,
  notifyExpiry,
  timeGrammar,
  takeExpiryChoice,
  type ExpiryChoice,
} from '../framework/expiry-time.ts';
import { expiration, key, oneOf, optional, text, token } from '../framework/grammar.ts';
import { CREATES, READS_AND_UPDATES, REPLACES, TAKES } from '../framework/key-uses.ts';
import { asString, findString, deleteKey } from '../framework/lookup.ts';
import { WITH_LOCK_HINT, type View } from '../framework/view.ts';
import type { Heading, DataCommand } from '../framework/spec.ts';
import { type Condition, holds, maybeCondition, COMPARISONS } from './string-conditions.ts';

const get = defineCommand({
  name: 'GET',
  group: 'string',
  since: '1.0.0',
  summary: 'Reads a string.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [key()],
  run: (view, args): Reply => {
    const value = findString(view, args.database, args.key());
    return value === undefined ? null : toReply(value);
  },
});

const set = defineCommand({
  name: 'SET',
  group: 'string',
  since: '1.0.0',
  summary: 'Sets a string.',
  complexity: 'O(1); with IFDEQ or IFDNE O(N) where N is the length of the present value.',
  flags: ['write', 'denyoom'],
  storesArgument: true,
  keyUses: [['RW', 'access', 'update', 'variable_flags']],
  keyUseOf: (argv) => (argv.slice(3).some((word) => isToken(word, 'GET')) ? READS_AND_UPDATES : REPLACES),
  keyNotes: 'RW and ACCESS due to the optional `GET` argument',
  // After the value there may be a condition or an expiry.
  mayRunLongFrom: 4,
  tellsTimeFrom: 4,
  args: [
    key(),
    text('value'),
    optional(oneOf('condition', token('NX'), token('XX'), ...COMPARISONS)),
    optional(token('GET')),
    expiration(token('KEEPTTL')),
  ],
  libraryLockUse: 'acquire',
  run: (view, args): Reply => {
    const name = args.key();
    const value = args.value();
    if (args.remaining > 0) return setWithOptions(view, args, { name, value });
    view.put(args.database, name, value, 0);
    view.notify('set', args.database, name);
    return OK;
  },
});

interface SetOptions extends ExpiryChoice {
  presence: 'NX' | 'XX' | null;
  condition: Condition | null;
  wantsOld: boolean;
}

/**
 * A word may come twice, and then counts once; words that exclude each other are a syntax error. As in Redis, NX or XX
 * may follow a condition, but not precede it.
 */
function readSetOptions(args: Args): SetOptions {
  const options: SetOptions = { presence: null, condition: null, wantsOld: false, hasWord: false, expiry: null };
  while (args.remaining > 0) if (!readSetOption(args, options)) fail(SYNTAX_ERROR);
  return options;
}

function readSetOption(args: Args, options: SetOptions): boolean {
  if (options.presence !== 'XX' && args.maybeToken('NX')) {
    options.presence = 'NX';
  } else if (options.presence !== 'NX' && args.maybeToken('XX')) {
    options.presence = 'XX';
  } else if (args.maybeToken('GET')) {
    options.wantsOld = true;
  } else {
    return takeExpiryChoice(args, options, 'KEEPTTL') || readCondition(args, options);
  }
  return true;
}

function readCondition(args: Args, options: SetOptions): boolean {
  const condition = maybeCondition(args);
  if (condition === null || options.presence !== null) return false;
  if (options.condition !== null && options.condition.kind !== condition.kind) return false;
  options.condition = condition;
  return true;
}

function setWithOptions(view: View, args: Args, target: { readonly name: string; readonly value: StringValue }): Reply {
  const options = readSetOptions(args);
  const { presence, condition } = options;
  let expiresAtMs =
    options.expiry === null
      ? 0
      : expiryOf(view, options.expiry, { namespace: args.database, key: target.name, command: 'SET' });

  view.countsLookups = options.wantsOld;
  const old = view.find(args.database, target.name, options.wantsOld || condition !== null ? undefined : 'partial');
  const oldReply = old === undefined || !options.wantsOld ? null : toReply(asString(old.value));
  if (presence === (old === undefined ? 'XX' : 'NX')) return oldReply;
  if (condition !== null && !holds(condition, old === undefined ? undefined : asString(old.value))) return oldReply;

  if (options.hasWord && old !== undefined) expiresAtMs = old.expiresAtMs;
  // A write that depends on the old key renews a lock, or takes it over.
  const dependsOnOld = presence === 'XX' || condition !== null || options.hasWord;
  const hasLockHint = presence === 'NX' || (dependsOnOld && old?.lockMark?.hasHint === true);
  view.put(args.database, target.name, target.value, expiresAtMs, hasLockHint ? WITH_LOCK_HINT : undefined);
  view.notify('set', args.database, target.name);
  if (options.expiry !== null) notifyExpiry(view, { namespace: args.database, key: target.name }, expiresAtMs);
  return options.wantsOld ? oldReply : OK;
}

const setnx = defineCommand({
  name: 'SETNX',
  group: 'string',
  since: '1.0.0',
  summary: 'Sets a string if the key is absent.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'fast'],
  storesArgument: true,
  keyUses: [CREATES],
  args: [key(), text('value')],
  libraryLockUse: 'acquire',
  run: (view, args): Reply => {
    const name = args.key();
    if (view.find(args.database, name, 'partial') !== undefined) return 0;
    view.put(args.database, name, args.value(), 0, WITH_LOCK_HINT);
    view.notify('set', args.database, name);
    return 1;
  },
});

function defineSetExpiring(heading: Heading, unit: ExpiryUnit): DataCommand {
  return defineCommand({
    ...heading,
    group: 'string',
    complexity: 'O(1)',
    flags: ['write', 'denyoom'],
    storesArgument: true,
    keyUses: [REPLACES],
    args: [key(), timeGrammar(unit), text('value')],
    run: (view, args): Reply => {
      const expiring = { namespace: args.database, key: args.key(), command: heading.name };
      const expiresAtMs = expiryOf(view, { unit, argument: args.bytes() }, expiring);
      view.put(args.database, expiring.key, args.value(), expiresAtMs);
      view.notify('set', args.database, expiring.key);
      notifyExpiry(view, expiring, expiresAtMs);
      return OK;
    },
  });
}

const setex = defineSetExpiring(
  { name: 'SETEX', since: '2.0.0', summary: 'Sets a string and its time to live in seconds.' },
  'EX',
);
const psetex = defineSetExpiring(
  { name: 'PSETEX', since: '2.6.0', summary: 'Sets a string and its time to live in milliseconds.' },
  'PX',
);

const getset = defineCommand({
  name: 'GETSET',
  group: 'string',
  since: '1.0.0',
  summary: 'Replaces a string and returns the old one.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'fast'],
  storesArgument: true,
  countsLookups: true,
  args: [key(), text('value')],
  run: (view, args): Reply => {
    const name = args.key();
    const old = findString(view, args.database, name);
    view.put(args.database, name, args.value(), 0);
    view.notify('set', args.database, name);
    return old === undefined ? null : toReply(old);
  },
});

const getdel = defineCommand({
  name: 'GETDEL',
  group: 'string',
  since: '6.2.0',
  summary: 'Reads a string and deletes its key.',
  complexity: 'O(1)',
  flags: ['write', 'fast'],
  keyUses: [TAKES],
  countsLookups: true,
  args: [key()],
  run: (view, args): Reply => {
    const name = args.key();
    const old = findString(view, args.database, name);
    if (old === undefined) return null;
    deleteKey(view, args.database, name);
    return toReply(old);
  },
});

const getex = defineCommand({
  name: 'GETEX',
  group: 'string',
  since: '6.2.0',
  summary: 'Reads a string and changes its time to live.',
  complexity: 'O(1)',
  flags: ['write', 'fast'],
  keyNotes: 'RW and UPDATE because it changes the TTL',
  countsLookups: true,
  args: [key(), expiration(token('PERSIST'))],
  libraryLockUse: 'renew',
  run: (view, args): Reply => {
    const name = args.key();
    const options: ExpiryChoice = { expiry: null, hasWord: false };
    while (args.remaining > 0) if (!takeExpiryChoice(args, options, 'PERSIST')) fail(SYNTAX_ERROR);
    // Redis checks the number only if the key exists: GETEX of an absent key is null for any number.
    const object = view.find(args.database, name);
    if (object === undefined) return null;
    const value = asString(object.value);
    if (options.expiry !== null) {
      const expiring = { namespace: args.database, key: name, command: 'GETEX' };
      const expiresAtMs = expiryOf(view, options.expiry, expiring);
      view.put(args.database, name, value, expiresAtMs);
      view.notify(expiresAtMs <= view.nowOf(args.database, name) ? 'del' : 'expire', args.database, name);
    } else if (options.hasWord && object.expiresAtMs !== 0) {
      view.put(args.database, name, value, 0);
      view.notify('persist', args.database, name);
    }
    return toReply(value);
  },
});

export const stringCommands = [get, set, setnx, setex, psetex, getset, getdel, getex];
