/** Substrings: reading, appending, overwriting (t_string.c, Redis 7.2). */
import { STRING_TOO_LONG, fail } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { clampToSafe } from '../../values/integer.ts';
import { append, byteLength, setRange, sliceString } from '../../values/string.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { integer, key, text } from '../framework/grammar.ts';
import { EXTENDS, INSPECTS, UPDATES } from '../framework/key-uses.ts';
import { PartialString, STRING_BYTES_MAX } from '../framework/lookup.ts';
import type { View } from '../framework/view.ts';
import type { Heading, DataCommand } from '../framework/spec.ts';
import { OFFSET_OUT_OF_RANGE } from './errors.ts';

const appendCommand = defineCommand({
  name: 'APPEND',
  group: 'string',
  since: '2.0.0',
  summary: 'Appends to a string and returns its new length.',
  complexity: 'O(1), in the length of the appended string.',
  flags: ['write', 'denyoom', 'fast'],
  keyUses: [EXTENDS],
  args: [key(), text('value')],
  run: (view, args): Reply => {
    const name = args.key();
    const string = new PartialString(view, args.database, name);
    const old = string.value;
    const added = args.bytes();
    if (byteLength(old) + added.length > STRING_BYTES_MAX) fail(STRING_TOO_LONG);
    const value = append(string.load(byteLength(old), byteLength(old) + added.length), added);
    string.replace(value);
    view.notify('append', args.database, name);
    return byteLength(value);
  },
});

const strlen = defineCommand({
  name: 'STRLEN',
  group: 'string',
  since: '2.2.0',
  summary: 'Returns the length of a string.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  keyUses: [INSPECTS],
  args: [key()],
  run: (view, args): Reply => byteLength(new PartialString(view, args.database, args.key()).value),
});

const setrange = defineCommand({
  name: 'SETRANGE',
  group: 'string',
  since: '2.2.0',
  summary: 'Overwrites a part of a string.',
  complexity: 'O(M) where M is the length of the value argument.',
  flags: ['write', 'denyoom'],
  keyUses: [UPDATES],
  args: [key(), integer('offset'), text('value')],
  run: (view, args): Reply => {
    const name = args.key();
    const offset = clampToSafe(args.integer());
    if (offset < 0) fail(OFFSET_OUT_OF_RANGE);
    const string = new PartialString(view, args.database, name);
    const old = string.value;
    const patch = args.bytes();
    if (patch.length === 0) return byteLength(old);
    if (offset + patch.length > STRING_BYTES_MAX) fail(STRING_TOO_LONG);
    const value = setRange(string.load(offset, offset + patch.length), offset, patch);
    string.replace(value);
    view.notify('setrange', args.database, name);
    return byteLength(value);
  },
});

function defineGetRange(heading: Heading): DataCommand {
  return defineCommand({
    ...heading,
    group: 'string',
    complexity: 'O(N) where N is the length of the returned string.',
    flags: ['readonly'],
    args: [key(), integer('start'), integer('end')],
    run: readRange,
  });
}

const getrange = defineGetRange({ name: 'GETRANGE', since: '2.4.0', summary: 'Reads a part of a string.' });
const substr = defineGetRange({ name: 'SUBSTR', since: '1.0.0', summary: 'The old name of GETRANGE.' });

/** Negative positions count from the end; what lies outside is cut off. */
function readRange(view: View, args: Args): Reply {
  const name = args.key();
  let start = clampToSafe(args.integer());
  let end = clampToSafe(args.integer());
  const string = new PartialString(view, args.database, name);
  const length = byteLength(string.value);
  if (start < 0 && end < 0 && start > end) return '';
  start = Math.max(0, start < 0 ? length + start : start);
  end = Math.min(length - 1, Math.max(0, end < 0 ? length + end : end));
  return start > end ? '' : sliceString(string.load(start, end + 1), start, end + 1);
}

export const stringRangeCommands = [appendCommand, strlen, setrange, getrange, substr];
