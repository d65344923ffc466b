/** Reading and setting fields together with their time to live (t_hash.c, Redis 8.8; NX and XX of Valkey 9.1). */
import { SYNTAX_ERROR, fail, wrongArity } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { AnswerSize } from '../framework/answer-size.ts';
import { type Args, mustIntegerIn } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { type Elements, openElements, readElement, readKeyRef } from '../collections/elements.ts';
import { UNITS } from '../framework/expiry-time.ts';
import { block, expiration, key, oneOf, optional, text, token } from '../framework/grammar.ts';
import { TAKES, UPDATES } from '../framework/key-uses.ts';
import type { View } from '../framework/view.ts';
import {
  FIELD_COUNT_INVALID,
  FIELDS_MISSING,
  FIELDS_TWICE,
  FXX_FNX_CONFLICT,
  MISSING_EXPIRE_TIME,
  TOO_FEW_FIELDS,
  expirationsConflict,
  unknownArgument,
} from './errors.ts';
import {
  blockHere,
  expiryOfField,
  type FieldBlock,
  FIELDS_MAX,
  fieldsGrammar,
  type FieldTime,
  readFields,
  readFieldTime,
  takeFields,
} from './field-arguments.ts';
import { setExpiringField } from './hash.ts';

const hgetdel = defineCommand({
  name: 'HGETDEL',
  group: 'hash',
  since: '8.0.0',
  summary: 'Returns the values of fields and deletes them.',
  complexity: 'O(N) for N fields.',
  flags: ['write', 'fast'],
  keyUses: [TAKES],
  countsLookups: true,
  args: [key(), fieldsGrammar()],
  run: (view, args): Reply => {
    const hash = openElements(view, readKeyRef(args), 'hash');
    let isChanged = false;
    const drop = (field: string): void => {
      hash.drop(field);
      isChanged = true;
    };
    return takeValues(view, args, { hash, fields: readFields(args), use: drop }, () => {
      if (isChanged) hash.notify('hdel');
    });
  },
});

/** Replies with the values of fields; `use` gets each field that is there. Then `end` is called. */
function takeValues(
  view: View,
  args: Args,
  {
    hash,
    fields,
    use,
  }: {
    readonly hash: Elements;
    readonly fields: FieldBlock;
    readonly use: (field: string, value: string) => void;
  },
  end: () => void,
): Reply {
  const size = new AnswerSize(view);
  const values: Reply[] = [];
  const take = (): void => {
    const field = readElement(args);
    const value = hash.get(field);
    values.push(value ?? null);
    if (value === undefined) return;
    size.add(value.length);
    use(field, value);
  };
  return takeFields(view, args, fields, take, () => {
    end();
    return values;
  });
}

const hgetex = defineCommand({
  name: 'HGETEX',
  group: 'hash',
  since: '8.0.0',
  summary: 'Returns the values of fields and changes their time to live.',
  complexity: 'O(N) for N fields.',
  flags: ['write', 'fast'],
  keyNotes: 'RW and UPDATE because it changes the TTL',
  countsLookups: true,
  args: [key(), expiration(token('PERSIST')), fieldsGrammar()],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const hash = openElements(view, keyRef, 'hash');
    const { time, isKept, fields } = readOptions(view, args, 'HGETEX');
    const fieldExpiresAtMs = time === null || hash.heldCount === 0 ? 0 : expiryOfField(view, keyRef, time);
    let isChanged = false;
    const change = (field: string, value: string): void => {
      if (fieldExpiresAtMs === null) hash.drop(field);
      else if (time !== null || (isKept && hash.fieldExpiryOf(field) !== 0))
        setExpiringField(hash, field, { value, fieldExpiresAtMs });
      else return;
      isChanged = true;
    };
    return takeValues(view, args, { hash, fields, use: change }, () => {
      if (isChanged) hash.notify(fieldExpiresAtMs === null ? 'hdel' : time === null ? 'hpersist' : 'hexpire');
    });
  },
});

const hsetex = defineCommand({
  name: 'HSETEX',
  group: 'hash',
  since: '8.0.0',
  summary: 'Sets fields of a hash with a time to live, optionally only if the key or the fields exist, or do not.',
  complexity: 'O(N) for N fields.',
  flags: ['write', 'denyoom', 'fast'],
  keyUses: [UPDATES],
  args: [
    key(),
    optional(oneOf('key-condition', token('NX'), token('XX'))),
    optional(oneOf('condition', token('FNX'), token('FXX'))),
    expiration(token('KEEPTTL')),
    fieldsGrammar(block('data', text('field'), text('value'))),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const { keyPresence, presence, time, isKept, fields } = readOptions(view, args, 'HSETEX');
    const hash = openElements(view, keyRef, 'hash');
    if (keyPresence !== null && hash.count > 0 !== (keyPresence === 'XX')) return 0;
    if (presence !== null && !isPresence(args, hash, fields, presence)) return 0;
    const fieldExpiresAtMs = time === null ? 0 : expiryOfField(view, keyRef, time);
    const take = (): void => {
      const field = readElement(args);
      const value = readElement(args);
      if (fieldExpiresAtMs === null) hash.drop(field);
      else
        setExpiringField(hash, field, {
          value,
          fieldExpiresAtMs: isKept ? (hash.fieldExpiryOf(field) ?? 0) : fieldExpiresAtMs,
        });
    };
    return takeFields(view, args, fields, take, () => {
      view.notify('hset', keyRef.namespace, keyRef.key);
      if (time !== null) hash.notify(fieldExpiresAtMs === null ? 'hdel' : 'hexpire');
      return 1;
    });
  },
});

type Presence = 'FNX' | 'FXX';
type KeyPresence = 'NX' | 'XX';

/** True if none of the fields is there (FNX), or all are (FXX). */
function isPresence(args: Args, hash: Elements, { at, count }: FieldBlock, presence: Presence): boolean {
  args.skip(at - (args.argv.length - args.remaining));
  for (let i = 0; i < count; i++) {
    const isThere = hash.get(readElement(args)) !== undefined;
    if (isThere !== (presence === 'FXX')) return false;
    args.skip(1);
  }
  return true;
}

interface Conditions {
  keyPresence: KeyPresence | null;
  presence: Presence | null;
}

interface FieldOptions extends Readonly<Conditions> {
  readonly time: FieldTime | null;
  /** PERSIST or KEEPTTL. */
  readonly isKept: boolean;
  readonly fields: FieldBlock;
}

function readOptions(view: View, args: Args, command: 'HGETEX' | 'HSETEX'): FieldOptions {
  const [keeps, words] = command === 'HSETEX' ? ['KEEPTTL', 2] : ['PERSIST', 1];
  const conditions: Conditions = { keyPresence: null, presence: null };
  let time: FieldTime | null = null;
  let isKept = false;
  let fields: FieldBlock | null = null;
  while (args.remaining > 0) {
    if (command === 'HSETEX' && takeCondition(args, conditions)) continue;
    const unit = UNITS.find((word) => args.maybeToken(word));
    if (unit !== undefined || args.maybeToken(keeps)) {
      if (time !== null || isKept) fail(expirationsConflict(keeps));
      if (unit === undefined) isKept = true;
      else if (args.remaining === 0) fail(MISSING_EXPIRE_TIME);
      else time = readFieldTime(view, args.bytes(), unit, command);
    } else if (args.maybeToken('FIELDS')) {
      if (fields !== null) fail(FIELDS_TWICE);
      if (args.remaining === 0) fail(wrongArity(command));
      const count = mustIntegerIn(args.bytes(), 1, FIELDS_MAX, FIELD_COUNT_INVALID);
      if (count * words > args.remaining) fail(TOO_FEW_FIELDS);
      fields = blockHere(args, count, words);
    } else fail(unknownArgument(args.text()));
  }
  return { ...conditions, time, isKept, fields: fields ?? fail(FIELDS_MISSING) };
}

/** False if the next argument is no condition. */
function takeCondition(args: Args, conditions: Conditions): boolean {
  const word = (['FNX', 'FXX', 'NX', 'XX'] as const).find((condition) => args.maybeToken(condition));
  if (word === undefined) return false;
  if (word === 'FNX' || word === 'FXX') {
    conditions.presence = conditions.presence === null ? word : fail(FXX_FNX_CONFLICT);
  } else {
    conditions.keyPresence = (conditions.keyPresence ?? word) === word ? word : fail(SYNTAX_ERROR);
  }
  return true;
}

export const expiringFieldCommands = [hgetdel, hgetex, hsetex];
