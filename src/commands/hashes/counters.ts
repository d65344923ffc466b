/** Fields that hold numbers (t_hash.c, Redis 7.2). */
import { INCREMENT_NAN, INCREMENT_OVERFLOW, fail } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { addLongDoubles, formatLongDouble, parseLongDouble, ZERO } from '../../values/float.ts';
import { addInt64, parseInt64Text } from '../../values/integer.ts';
import { defineCommand } from '../framework/define.ts';
import { openElements, readElement, readKeyRef } from '../collections/elements.ts';
import { double, integer, key, text } from '../framework/grammar.ts';
import { HASH_NOT_A_FLOAT, HASH_NOT_AN_INTEGER, NAN_OR_INFINITY } from './errors.ts';
import { setExpiringField } from './hash.ts';

const hincrby = defineCommand({
  name: 'HINCRBY',
  group: 'hash',
  since: '2.0.0',
  summary: 'Adds an amount to the number in a field; an absent field counts as 0.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'fast'],
  args: [key(), text('field'), integer('increment')],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const field = readElement(args);
    const by = args.integer();
    const hash = openElements(view, keyRef, 'hash');
    const value = hash.get(field);
    const old = value === undefined ? 0 : (parseInt64Text(value) ?? fail(HASH_NOT_AN_INTEGER));
    const sum = addInt64(old, by) ?? fail(INCREMENT_OVERFLOW);
    setExpiringField(hash, field, { value: String(sum), fieldExpiresAtMs: hash.fieldExpiryOf(field) ?? 0 });
    hash.notify('hincrby');
    return sum;
  },
});

const hincrbyfloat = defineCommand({
  name: 'HINCRBYFLOAT',
  group: 'hash',
  since: '2.6.0',
  summary: 'Adds a decimal amount to the number in a field; an absent field counts as 0.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'fast'],
  args: [key(), text('field'), double('increment')],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const field = readElement(args);
    const by = args.longDouble();
    if (typeof by === 'string') fail(NAN_OR_INFINITY);
    const hash = openElements(view, keyRef, 'hash');
    const value = hash.get(field);
    const old = value === undefined ? ZERO : (parseLongDouble(value) ?? fail(HASH_NOT_A_FLOAT));
    const digits = formatLongDouble(addLongDoubles(old, by) ?? fail(INCREMENT_NAN));
    setExpiringField(hash, field, { value: digits, fieldExpiresAtMs: hash.fieldExpiryOf(field) ?? 0 });
    hash.notify('hincrbyfloat');
    return digits;
  },
});

export const counterCommands = [hincrby, hincrbyfloat];
