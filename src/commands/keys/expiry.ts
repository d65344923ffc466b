/** When keys expire (expire.c, Redis 7.2). */
import { NOT_AN_INTEGER, fail, invalidExpireTime } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { parseInt64 } from '../../values/integer.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand } from '../framework/spec.ts';
import {
  absoluteMs,
  fromWall,
  isRelative,
  isInSeconds,
  timeGrammar,
  timeSummary,
  shownMs,
  type ExpiryUnit,
} from '../framework/expiry-time.ts';
import { key, oneOf, optional, token } from '../framework/grammar.ts';
import { UPDATES } from '../framework/key-uses.ts';
import type { View } from '../framework/view.ts';
import { readKeyRef } from '../collections/elements.ts';
import { EXPIRE_GT_LT_CONFLICT, EXPIRE_NX_CONFLICT, unsupportedOption } from './errors.ts';

/** The words that `Conditions` reads. */
export const conditionGrammar = optional(oneOf('condition', token('NX'), token('XX'), token('GT'), token('LT')));

function defineExpire(name: string, since: string, unit: ExpiryUnit): DataCommand {
  return defineCommand({
    name,
    group: 'generic',
    since,
    summary: timeSummary('Sets', 'a key', unit),
    complexity: 'O(1)',
    flags: ['write', 'fast'],
    keyUses: [UPDATES],
    args: [key(), timeGrammar(unit), conditionGrammar],
    libraryLockUse: 'renew',
    run: (view, args) => expire(view, args, name, unit),
  });
}

function expire(view: View, args: Args, command: string, unit: ExpiryUnit): Reply {
  const name = args.key();
  const argument = args.bytes();
  const conditions = readConditions(args);
  const amount = parseInt64(argument) ?? fail(NOT_AN_INTEGER);
  const atMs = absoluteMs(view, amount, unit) ?? fail(invalidExpireTime(command));
  const expiresAtMs = isRelative(unit) ? atMs : fromWall(view, atMs, { namespace: args.database, key: name });
  const object = view.find(args.database, name, 'partial');
  if (object === undefined || !passes(conditions, expiresAtMs, object.expiresAtMs)) return 0;
  if (expiresAtMs <= view.nowMs) {
    view.remove(args.database, name);
  } else {
    view.put(args.database, name, object.value, expiresAtMs);
  }
  view.notify(expiresAtMs <= view.nowMs ? 'del' : 'expire', args.database, name);
  return 1;
}

export class Conditions {
  nx = false;
  xx = false;
  gt = false;
  lt = false;

  /** Takes the next argument if it is a condition. */
  maybeTake(args: Args): boolean {
    if (args.maybeToken('NX')) this.nx = true;
    else if (args.maybeToken('XX')) this.xx = true;
    else if (args.maybeToken('GT')) this.gt = true;
    else if (args.maybeToken('LT')) this.lt = true;
    else return false;
    return true;
  }
}

function readConditions(args: Args): Conditions {
  const conditions = new Conditions();
  while (args.remaining > 0) if (!conditions.maybeTake(args)) fail(unsupportedOption(args.text()));
  if (conditions.nx && (conditions.xx || conditions.gt || conditions.lt)) fail(EXPIRE_NX_CONFLICT);
  if (conditions.gt && conditions.lt) fail(EXPIRE_GT_LT_CONFLICT);
  return conditions;
}

/** A key without expiry counts as expiring after every time, so GT never and LT always passes. */
export function passes(conditions: Conditions, expiresAtMs: number, present: number): boolean {
  if (conditions.nx && present !== 0) return false;
  if (conditions.xx && present === 0) return false;
  if (conditions.gt && (present === 0 || expiresAtMs <= present)) return false;
  return !(conditions.lt && present !== 0 && expiresAtMs >= present);
}

function defineTtl(name: string, since: string, unit: ExpiryUnit): DataCommand {
  return defineCommand({
    name,
    group: 'generic',
    since,
    summary: timeSummary('Returns', 'a key', unit),
    complexity: 'O(1)',
    flags: ['readonly', 'fast'],
    tellsTimeFrom: 0,
    args: [key()],
    runsAtElements: false,
    run: (view, args): Reply => {
      const keyRef = readKeyRef(args);
      const object = view.peek(keyRef.namespace, keyRef.key);
      if (object === undefined) return -2;
      if (object.expiresAtMs === 0) return -1;
      const ms = shownMs(view, object.expiresAtMs, keyRef, unit);
      return isInSeconds(unit) ? Math.floor((ms + 500) / 1000) : ms;
    },
  });
}

const persist = defineCommand({
  name: 'PERSIST',
  group: 'generic',
  since: '2.2.0',
  summary: 'Removes the time to live of a key.',
  complexity: 'O(1)',
  flags: ['write', 'fast'],
  keyUses: [UPDATES],
  args: [key()],
  run: (view, args): Reply => {
    const name = args.key();
    const object = view.find(args.database, name, 'partial');
    if (object === undefined || object.expiresAtMs === 0) return 0;
    view.put(args.database, name, object.value, 0);
    view.notify('persist', args.database, name);
    return 1;
  },
});

export const expiryCommands = [
  defineExpire('EXPIRE', '1.0.0', 'EX'),
  defineExpire('PEXPIRE', '2.6.0', 'PX'),
  defineExpire('EXPIREAT', '1.2.0', 'EXAT'),
  defineExpire('PEXPIREAT', '2.6.0', 'PXAT'),
  defineTtl('TTL', '1.0.0', 'EX'),
  defineTtl('PTTL', '2.6.0', 'PX'),
  defineTtl('EXPIRETIME', '7.0.0', 'EXAT'),
  defineTtl('PEXPIRETIME', '7.0.0', 'PXAT'),
  persist,
];
