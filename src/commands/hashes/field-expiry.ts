/** When fields expire (t_hash.c, Redis 8.8). Partition time decides, as for keys (expiry-time.ts). */
import { fail } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { type Args, mustIntegerIn } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand } from '../framework/spec.ts';
import { type Elements, openElements, readElement, readKeyRef } from '../collections/elements.ts';
import { isInSeconds, timeGrammar, timeSummary, shownMs, type ExpiryUnit } from '../framework/expiry-time.ts';
import { conditionGrammar, Conditions, passes } from '../keys/expiry.ts';
import { key } from '../framework/grammar.ts';
import { UPDATES } from '../framework/key-uses.ts';
import type { View } from '../framework/view.ts';
import {
  CONDITIONS_CONFLICT,
  FIELD_COUNT_NOT_GREATER,
  FIELDS_INCOMPLETE,
  FIELDS_MISSING,
  FIELDS_TWICE,
  TOO_FEW_FIELDS,
  unknownArgument,
} from './errors.ts';
import {
  blockHere,
  FIELDS_MAX,
  expiryOfField,
  type FieldBlock,
  fieldsGrammar,
  readFields,
  readFieldTime,
  takeFields,
} from './field-arguments.ts';
import { setExpiringField, setField } from './hash.ts';

/** Answers for one field. */
const NO_FIELD = -2;
const NO_EXPIRY = -1;
const NOT_MET = 0;
const DONE = 1;
const DELETED = 2;

function defineExpire(name: string, unit: ExpiryUnit): DataCommand {
  return defineCommand({
    name,
    group: 'hash',
    since: '7.4.0',
    summary: timeSummary('Sets', 'hash fields', unit),
    complexity: 'O(N) for N fields.',
    flags: ['write', 'fast'],
    keyUses: [UPDATES],
    args: [key(), timeGrammar(unit), conditionGrammar, fieldsGrammar()],
    run: (view, args) => expireFields(view, args, name, unit),
  });
}

function expireFields(view: View, args: Args, command: string, unit: ExpiryUnit): Reply {
  const keyRef = readKeyRef(args);
  const hash = openElements(view, keyRef, 'hash');
  const time = readFieldTime(view, args.bytes(), unit, command);
  const { conditions, fields } = readExpireOptions(args);
  const fieldExpiresAtMs = hash.heldCount === 0 ? null : expiryOfField(view, keyRef, time);
  const reply: number[] = [];
  const take = (): void => {
    reply.push(expireField(hash, readElement(args), { conditions, fieldExpiresAtMs }));
  };
  return takeFields(view, args, fields, take, () => {
    if (reply.includes(DONE)) hash.notify('hexpire');
    if (reply.includes(DELETED)) hash.notify('hdel');
    return reply;
  });
}

function expireField(
  hash: Elements,
  field: string,
  { conditions, fieldExpiresAtMs }: { readonly conditions: Conditions; readonly fieldExpiresAtMs: number | null },
): number {
  const present = hash.fieldExpiryOf(field);
  if (present === undefined) return NO_FIELD;
  if (!passes(conditions, fieldExpiresAtMs ?? 0, present)) return NOT_MET;
  if (fieldExpiresAtMs === null) {
    hash.drop(field);
    return DELETED;
  }
  setExpiringField(hash, field, { value: hash.get(field) ?? '', fieldExpiresAtMs });
  return DONE;
}

function readExpireOptions(args: Args): { readonly conditions: Conditions; readonly fields: FieldBlock } {
  const conditions = new Conditions();
  let fields: FieldBlock | null = null;
  while (args.remaining > 0) {
    if (args.maybeToken('FIELDS')) {
      if (fields !== null) fail(FIELDS_TWICE);
      if (args.remaining < 2) fail(FIELDS_INCOMPLETE);
      const count = mustIntegerIn(args.bytes(), 1, FIELDS_MAX, FIELD_COUNT_NOT_GREATER);
      if (count > args.remaining) fail(TOO_FEW_FIELDS);
      fields = blockHere(args, count, 1);
    } else if (!conditions.maybeTake(args)) fail(unknownArgument(args.text()));
  }
  if (fields === null) return fail(FIELDS_MISSING);
  if (Object.values(conditions).filter(Boolean).length > 1) fail(CONDITIONS_CONFLICT);
  return { conditions, fields };
}

// ---------------------------------------------------------------------------------------------------------------

/** Defines a command that replies with a number for each field; `show` gets the time at which the field expires. */
function defineTtl(name: string, unit: ExpiryUnit): DataCommand {
  return defineCommand({
    name,
    group: 'hash',
    since: '7.4.0',
    summary: timeSummary('Returns', 'fields', unit),
    complexity: 'O(N) for N fields.',
    flags: ['readonly', 'fast'],
    args: [key(), fieldsGrammar()],
    run: (view, args): Reply => {
      const keyRef = readKeyRef(args);
      const hash = openElements(view, keyRef, 'hash');
      const fields = readFields(args);
      const reply: number[] = [];
      const take = (): void => {
        const fieldExpiresAtMs = hash.fieldExpiryOf(readElement(args));
        if (fieldExpiresAtMs === undefined) reply.push(NO_FIELD);
        else if (fieldExpiresAtMs === 0) reply.push(NO_EXPIRY);
        else {
          const ms = shownMs(view, fieldExpiresAtMs, keyRef, unit);
          reply.push(isInSeconds(unit) ? Math.ceil(ms / 1000) : ms);
        }
      };
      return takeFields(view, args, fields, take, () => reply);
    },
  });
}

const hpersist = defineCommand({
  name: 'HPERSIST',
  group: 'hash',
  since: '7.4.0',
  summary: 'Removes the time to live of fields.',
  complexity: 'O(N) for N fields.',
  flags: ['write', 'fast'],
  keyUses: [UPDATES],
  args: [key(), fieldsGrammar()],
  run: (view, args): Reply => {
    const hash = openElements(view, readKeyRef(args), 'hash');
    const fields = readFields(args);
    const reply: number[] = [];
    const take = (): void => {
      const field = readElement(args);
      const fieldExpiresAtMs = hash.fieldExpiryOf(field);
      if (fieldExpiresAtMs === undefined) reply.push(NO_FIELD);
      else if (fieldExpiresAtMs === 0) reply.push(NO_EXPIRY);
      else {
        setField(hash, field, hash.get(field) ?? '');
        reply.push(DONE);
      }
    };
    return takeFields(view, args, fields, take, () => {
      if (reply.includes(DONE)) hash.notify('hpersist');
      return reply;
    });
  },
});

export const fieldExpiryCommands = [
  defineExpire('HEXPIRE', 'EX'),
  defineExpire('HPEXPIRE', 'PX'),
  defineExpire('HEXPIREAT', 'EXAT'),
  defineExpire('HPEXPIREAT', 'PXAT'),
  defineTtl('HTTL', 'EX'),
  defineTtl('HPTTL', 'PX'),
  defineTtl('HEXPIRETIME', 'EXAT'),
  defineTtl('HPEXPIRETIME', 'PXAT'),
  hpersist,
];
