/** Ids as arguments (t_stream.c, Redis 7.2). */
import { fail } from '../../resp/errors.ts';
import type { ErrorReply } from '../../resp/reply.ts';
import {
  ID_MAX,
  ID_MIN,
  nextStreamId,
  parseStreamId,
  previousStreamId,
  type StreamId,
  type WrittenId,
} from '../../values/streams/stream-id.ts';
import type { Args } from '../framework/args.ts';
import { after, block, integer, many, text as textArgument } from '../framework/grammar.ts';
import { BAD_INTERVAL_END, BAD_INTERVAL_START, BAD_STREAM_ID } from './errors.ts';

const TEXT_MAX = 127;

/** One id, also with a sequence number that the stream is to choose. */
export function writtenId(text: string, missing: 'first' | 'last' = 'first'): WrittenId {
  return (text.length > TEXT_MAX ? undefined : parseStreamId(text, missing)) ?? fail(BAD_STREAM_ID);
}

/** Undefined if it is no id with a sequence number, or without one, which is then 0. */
export function maybeId(text: string): StreamId | undefined {
  const written = text.length > TEXT_MAX ? undefined : parseStreamId(text, 'first');
  return written?.hasSequence === true ? written.id : undefined;
}

/** One id; its sequence number is 0 if it is omitted. */
export function exactId(text: string, missing: 'first' | 'last' = 'first'): StreamId {
  const { id, hasSequence } = writtenId(text, missing);
  return hasSequence ? id : fail(BAD_STREAM_ID);
}

/** Also `-` and `+`: the least and the greatest. */
export function looseId(text: string, missing: 'first' | 'last' = 'first'): StreamId {
  if (text === '-') return ID_MIN;
  return text === '+' ? ID_MAX : exactId(text, missing);
}

/** Where an interval begins: `(id` is not in it. */
export function startId(text: string): StreamId {
  if (text.length < 2 || !text.startsWith('(')) return looseId(text);
  return nextStreamId(exactId(text.slice(1))) ?? fail(BAD_INTERVAL_START);
}

/** Where it ends. */
export function endId(text: string): StreamId {
  if (text.length < 2 || !text.startsWith('(')) return looseId(text, 'last');
  return previousStreamId(exactId(text.slice(1), 'last')) ?? fail(BAD_INTERVAL_END);
}

/** Both are included. */
export interface IdRange {
  readonly from: StreamId;
  readonly to: StreamId;
}

/** Reads `start end`, or `end start`. */
export function readRange(args: Args, isReverse = false): IdRange {
  const first = args.text();
  const second = args.text();
  const from = startId(isReverse ? second : first);
  return { from, to: endId(isReverse ? first : second) };
}

/** The remaining arguments, which must all be ids. */
export function readIds(args: Args): readonly StreamId[] {
  const ids: StreamId[] = [];
  while (args.remaining > 0) ids.push(exactId(args.text()));
  return ids;
}

export const idsGrammar = after('IDS', block('ids', integer('numids'), many(textArgument('id'))));

/** Reads what follows IDS: a number, and that many ids as they were written. */
export function readCountedIds(args: Args, badCount: ErrorReply, tooFew: ErrorReply): readonly string[] {
  const count = args.atLeast(1, badCount);
  return count > args.remaining ? fail(tooFew) : Array.from({ length: count }, () => args.text());
}
