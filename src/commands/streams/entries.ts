/**
 * Adding, reading and removing the entries of streams (t_stream.c, Redis 7.2). A hot path: XADD (benchmark:
 * compat/bench).
 */
import {
  ENTRIES_ADDED_NEGATIVE,
  ENTRIES_ADDED_SMALL,
  fail,
  lastIdSmall,
  NO_SUCH_KEY,
  STREAM_ID_SMALL,
  STREAM_ID_ZERO,
  STREAM_IDS_EXHAUSTED,
  SYNTAX_ERROR,
  wrongArity,
} from '../../resp/errors.ts';
import { NULL_ARRAY, OK, type Reply } from '../../resp/reply.ts';
import { clampToSafe, type Int64 } from '../../values/integer.ts';
import { packEntry } from '../../values/streams/entry.ts';
import {
  formatStreamId,
  generatedStreamId,
  ID_MAX,
  ID_MIN,
  isSameMs,
  nextStreamId,
  type StreamId,
  type WrittenId,
} from '../../values/streams/stream-id.ts';
import { AnswerSize } from '../framework/answer-size.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand } from '../framework/spec.ts';
import { readElement, readKeyRef } from '../collections/elements.ts';
import { after, block, integer, key, many, oneOf, optional, text, token } from '../framework/grammar.ts';
import { INSPECTS, REMOVES_FROM, UPDATES } from '../framework/key-uses.ts';
import { takeEach, takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { exactId, readIds, readRange, writtenId } from './ids.ts';
import { findStream, openStream, type Stream } from './stream.ts';
import { entrySteps } from './listing.ts';
import { readOnlyTrim, readTrim, trimGrammar, trimStream } from './trimming.ts';

const xadd = defineCommand({
  name: 'XADD',
  group: 'stream',
  since: '5.0.0',
  summary: 'Appends an entry to a stream and returns its id; creates the stream if it is absent.',
  complexity: 'O(1); O(N) if N entries are trimmed.',
  flags: ['write', 'denyoom', 'fast'],
  keyUses: [UPDATES],
  keyNotes: 'UPDATE instead of INSERT because of the optional trimming feature',
  args: [
    key(),
    optional(token('NOMKSTREAM')),
    optional(trimGrammar),
    oneOf('id-selector', token('*', 'auto-id'), text('id')),
    many(block('data', text('field'), text('value'))),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const options = { isCreated: true };
    let written: WrittenId | null = null;
    const trim = readTrim(args, () => {
      if (args.maybeToken('*')) return false;
      if (args.maybeToken('NOMKSTREAM')) {
        options.isCreated = false;
        return true;
      }
      written = writtenId(args.text());
      return false;
    });
    if (args.remaining < 2 || args.remaining % 2 !== 0) fail(wrongArity('XADD'));
    if (isZero(written)) fail(STREAM_ID_ZERO);
    const stream = options.isCreated ? openStream(view, keyRef) : findStream(view, keyRef);
    if (stream === undefined) return null;
    if (stream.lastId === ID_MAX) fail(STREAM_IDS_EXHAUSTED);
    const id = newId(stream, written, view);
    stream.append(id, readFields(args));
    const end = (trimmed: number): Reply => {
      stream.save();
      stream.notify('xadd');
      if (trimmed > 0) stream.notify('xtrim');
      return formatStreamId(id);
    };
    return trim === null ? end(0) : trimStream(view, stream, trim, end);
  },
});

function isZero(written: WrittenId | null): boolean {
  return written !== null && written.hasSequence && written.id === ID_MIN;
}

function newId({ lastId }: Stream, written: WrittenId | null, view: View): StreamId {
  if (written === null) return generatedStreamId(lastId, view.wallMs) ?? fail(STREAM_IDS_EXHAUSTED);
  const { id, hasSequence } = written;
  const next = hasSequence || !isSameMs(id, lastId) ? id : nextStreamId(lastId);
  return next === undefined || next <= lastId || !(hasSequence || isSameMs(next, id)) ? fail(STREAM_ID_SMALL) : next;
}

function readFields(args: Args): string {
  const texts: string[] = [];
  while (args.remaining > 0) texts.push(readElement(args));
  return packEntry(texts);
}

const xlen = defineCommand({
  name: 'XLEN',
  group: 'stream',
  since: '5.0.0',
  summary: 'Returns how many entries a stream has.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  keyUses: [INSPECTS],
  args: [key()],
  run: (view, args): Reply => findStream(view, readKeyRef(args))?.length ?? 0,
});

function defineRange(name: string, summary: string, isReverse: boolean): DataCommand {
  const [first, second] = isReverse ? (['end', 'start'] as const) : (['start', 'end'] as const);
  return defineCommand({
    name,
    group: 'stream',
    since: '5.0.0',
    summary,
    complexity: 'O(N) for N entries in the reply.',
    flags: ['readonly'],
    args: [key(), text(first), text(second), optional(after('COUNT', integer('count')))],
    run: (view, args): Reply => {
      const keyRef = readKeyRef(args);
      const range = readRange(args, isReverse);
      let count = Number.POSITIVE_INFINITY;
      while (args.remaining > 0) {
        if (args.remaining < 2 || !args.maybeToken('COUNT')) fail(SYNTAX_ERROR);
        count = Math.max(0, clampToSafe(args.integer()));
      }
      const stream = findStream(view, keyRef);
      if (stream === undefined) return [];
      return count === 0
        ? NULL_ARRAY
        : takeSteps(view, entrySteps(stream, { ...range, count, isReverse }, new AnswerSize(view)));
    },
  });
}

const xrange = defineRange('XRANGE', 'Returns the entries of a stream whose ids lie in an interval.', false);
const xrevrange = defineRange(
  'XREVRANGE',
  'Returns the entries of a stream whose ids lie in an interval, the latest first.',
  true,
);

const xdel = defineCommand({
  name: 'XDEL',
  group: 'stream',
  since: '5.0.0',
  summary: 'Deletes entries of a stream and returns how many existed.',
  complexity: 'O(N) for N ids.',
  flags: ['write', 'fast'],
  keyUses: [REMOVES_FROM],
  args: [key(), many(text('id'))],
  run: (view, args): Reply => {
    const stream = findStream(view, readKeyRef(args));
    if (stream === undefined) return 0;
    const ids = readIds(args);
    let count = 0;
    const take = (i: number): void => {
      const id = ids[i] ?? ID_MIN;
      if (!stream.drop(id)) return;
      count++;
      if (id > stream.maxDeletedId) stream.maxDeletedId = id;
    };
    return takeEach(view, ids.length, take, () => {
      if (count > 0) {
        stream.save();
        stream.notify('xdel');
      }
      return count;
    });
  },
});

const xtrim = defineCommand({
  name: 'XTRIM',
  group: 'stream',
  since: '5.0.0',
  summary: 'Deletes the oldest entries of a stream and returns their number.',
  complexity: 'O(N) for N entries that are removed.',
  flags: ['write'],
  keyUses: [REMOVES_FROM],
  args: [key(), trimGrammar],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const trim = readOnlyTrim(args);
    const stream = findStream(view, keyRef);
    if (stream === undefined) return 0;
    return trimStream(view, stream, trim, (count) => {
      if (count > 0) {
        stream.save();
        stream.notify('xtrim');
      }
      return count;
    });
  },
});

const xsetid = defineCommand({
  name: 'XSETID',
  group: 'stream',
  since: '5.0.0',
  summary: 'Sets the last id of a stream, and optionally its count of added entries and its highest deleted id.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'fast'],
  keyUses: [UPDATES],
  args: [
    key(),
    text('last-id'),
    optional(after('ENTRIESADDED', integer('entries-added'))),
    optional(after('MAXDELETEDID', text('max-deleted-id'))),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const id = exactId(args.text());
    let entriesAdded: Int64 | null = null;
    let maxDeletedId = ID_MIN;
    while (args.remaining > 0) {
      if (args.remaining < 2) fail(SYNTAX_ERROR);
      if (args.maybeToken('ENTRIESADDED')) {
        entriesAdded = args.integer();
        if (entriesAdded < 0) fail(ENTRIES_ADDED_NEGATIVE);
      } else if (args.maybeToken('MAXDELETEDID')) {
        maxDeletedId = exactId(args.text());
        if (id < maxDeletedId) fail(lastIdSmall('the provided max_deleted_entry_id'));
      } else fail(SYNTAX_ERROR);
    }
    const stream = findStream(view, keyRef) ?? fail(NO_SUCH_KEY);
    if (id < stream.maxDeletedId) fail(lastIdSmall('current max_deleted_entry_id'));
    const { topId } = stream;
    if (topId !== undefined && id < topId) fail(lastIdSmall('the target stream top item'));
    if (topId !== undefined && entriesAdded !== null && entriesAdded < stream.length) fail(ENTRIES_ADDED_SMALL);
    stream.lastId = id;
    if (entriesAdded !== null) stream.entriesAdded = entriesAdded;
    if (maxDeletedId !== ID_MIN) stream.maxDeletedId = maxDeletedId;
    stream.save();
    stream.notify('xsetid');
    return OK;
  },
});

export const entryCommands = [xadd, xlen, xrange, xrevrange, xdel, xtrim, xsetid];
