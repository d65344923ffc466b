/**
 * Adding, reading and trimming the entries of streams (t_stream.c, Redis 8.8). A hot path: XADD (benchmark:
 * compat/bench).
 */
import type { InSteps } from '../../base/in-steps.ts';
import { fail, NO_SUCH_KEY, SYNTAX_ERROR, wrongArity } from '../../resp/errors.ts';
import { NULL_ARRAY, OK, type Reply } from '../../resp/reply.ts';
import { clampToSafe, type Int64 } from '../../values/integer.ts';
import { autoIdempotentId } from '../../values/streams/auto-idempotent-id.ts';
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
import { type KeyRef, readElement, readKeyRef } from '../collections/elements.ts';
import { after, block, integer, key, many, oneOf, optional, text, token } from '../framework/grammar.ts';
import { INSPECTS, REMOVES_FROM, UPDATES } from '../framework/key-uses.ts';
import { takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import {
  ENTRIES_ADDED_NEGATIVE,
  ENTRIES_ADDED_SMALL,
  lastIdSmall,
  STREAM_ID_SMALL,
  STREAM_ID_ZERO,
  STREAM_IDS_EXHAUSTED,
  IDEMPOTENT_WITH_ID,
} from './errors.ts';
import {
  idempotenceGrammar,
  type IdempotenceOption,
  maybeIdempotence,
  producersOf,
  recordTimeOf,
} from './idempotence.ts';
import { exactId, readRange, writtenId } from './ids.ts';
import { findStream, openStream, type Stream } from './stream.ts';
import { entrySteps } from './listing.ts';
import { policyGrammar } from './references.ts';
import type { Trim } from './trimmed-entries.ts';
import { readOnlyTrim, readTrim, trimGrammar, trimSteps } from './trimming.ts';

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
    optional(policyGrammar),
    optional(idempotenceGrammar),
    optional(trimGrammar),
    oneOf('id-selector', token('*', 'auto-id'), text('id')),
    many(block('data', text('field'), text('value'))),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const addition = readAddition(args);
    const stream = addition.isCreated ? openStream(view, keyRef) : findStream(view, keyRef);
    if (stream === undefined) return null;
    if (addition.trim !== null || addition.idempotence !== null || stream.idempotence !== null)
      return takeSteps(view, additionSteps(view, keyRef, stream, addition));
    return endAddition(stream, append(view, stream, addition), 0);
  },
});

interface Addition {
  isCreated: boolean;
  /** Null for `*`. */
  written: WrittenId | null;
  idempotence: IdempotenceOption | null;
  trim: Trim | null;
  readonly texts: string[];
}

function readAddition(args: Args): Readonly<Addition> {
  const addition: Addition = { isCreated: true, written: null, idempotence: null, trim: null, texts: [] };
  addition.trim = readTrim(args, () => {
    if (args.maybeToken('*')) return false;
    const idempotence = maybeIdempotence(args, addition.idempotence);
    if (idempotence !== null) addition.idempotence = idempotence;
    else if (args.maybeToken('NOMKSTREAM')) addition.isCreated = false;
    else {
      addition.written = writtenId(args.text());
      return addition.idempotence === null ? false : fail(IDEMPOTENT_WITH_ID);
    }
    return true;
  });
  if (args.remaining < 2 || args.remaining % 2 !== 0) fail(wrongArity('XADD'));
  if (isZero(addition.written)) fail(STREAM_ID_ZERO);
  while (args.remaining > 0) addition.texts.push(readElement(args));
  return addition;
}

function* additionSteps(view: View, keyRef: KeyRef, stream: Stream, addition: Addition): InSteps<Reply> {
  const { idempotence, trim, texts } = addition;
  const producers = producersOf(view, keyRef, stream);
  const idempotentKey = idempotence && {
    producer: idempotence.producer,
    idempotentId: idempotence.idempotentId ?? (yield* autoIdempotentId(texts)),
  };
  const earlierId = idempotentKey === null ? undefined : yield* producers.find(idempotentKey);
  if (earlierId !== undefined) {
    producers.countDuplicate();
    stream.save();
    return formatStreamId(earlierId);
  }
  const id = append(view, stream, addition);
  if (idempotentKey !== null) producers.add(idempotentKey, id, recordTimeOf(view, keyRef, id));
  producers.sweep();
  return endAddition(stream, id, trim === null ? 0 : yield* trimSteps(stream, trim));
}

function append(view: View, stream: Stream, { written, texts }: Addition): StreamId {
  if (stream.lastId === ID_MAX) fail(STREAM_IDS_EXHAUSTED);
  const id = newId(stream, written, view);
  stream.append(id, texts);
  return id;
}

function endAddition(stream: Stream, id: StreamId, trimmedCount: number): Reply {
  stream.save();
  stream.notify('xadd');
  if (trimmedCount > 0) stream.notify('xtrim');
  return formatStreamId(id);
}

function isZero(written: WrittenId | null): boolean {
  return written !== null && written.hasSequence && written.id === ID_MIN;
}

function newId({ lastId }: Stream, written: WrittenId | null, view: View): StreamId {
  if (written === null) return generatedStreamId(lastId, view.wallMs) ?? fail(STREAM_IDS_EXHAUSTED);
  const { id, hasSequence } = written;
  const next = hasSequence || !isSameMs(id, lastId) ? id : nextStreamId(lastId);
  return next === undefined || next <= lastId || !(hasSequence || isSameMs(next, id)) ? fail(STREAM_ID_SMALL) : next;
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

const xtrim = defineCommand({
  name: 'XTRIM',
  group: 'stream',
  since: '5.0.0',
  summary: 'Deletes the oldest entries of a stream and returns their number.',
  complexity: 'O(N) for N entries that are removed.',
  flags: ['write'],
  keyUses: [REMOVES_FROM],
  args: [key(), trimGrammar, optional(policyGrammar)],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const trim = readOnlyTrim(args);
    const stream = findStream(view, keyRef);
    return stream === undefined ? 0 : takeSteps(view, xtrimSteps(stream, trim));
  },
});

function* xtrimSteps(stream: Stream, trim: Trim): InSteps<Reply> {
  const count = yield* trimSteps(stream, trim);
  if (count > 0) {
    stream.save();
    stream.notify('xtrim');
  }
  return count;
}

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

export const entryCommands = [xadd, xlen, xrange, xrevrange, xtrim, xsetid];
