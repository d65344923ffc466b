/** XREAD and XREADGROUP (t_stream.c, Redis 8.8). */
import type { InSteps } from '../../base/in-steps.ts';
import { fail, INVALID_TIMEOUT, NEGATIVE_TIMEOUT, SYNTAX_ERROR } from '../../resp/errors.ts';
import { type ErrorReply, MapReply, NULL_ARRAY, type Reply, ReplyError } from '../../resp/reply.ts';
import { clampToSafe, parseInt64 } from '../../values/integer.ts';
import {
  formatStreamId,
  ID_BYTES,
  ID_MAX,
  ID_MIN,
  nextStreamId,
  previousStreamId,
  type StreamId,
  streamId,
} from '../../values/streams/stream-id.ts';
import { AnswerSize } from '../framework/answer-size.ts';
import { Args, isToken } from '../framework/args.ts';
import { waitForKeys } from '../framework/blocking.ts';
import { defineCommand } from '../framework/define.ts';
import type { KeyRef } from '../collections/elements.ts';
import { after, block, integer, key, many, optional, text, token } from '../framework/grammar.ts';
import { READS } from '../framework/key-uses.ts';
import { takeSteps } from '../framework/steps.ts';
import type { Condition, View } from '../framework/view.ts';
import { hasEntryAfter, hasFrom, hasNewsFor, hasNewsOrIdleFor } from './conditions.ts';
import { type Delivery, newSteps, type Reader, repeatSteps } from './delivering.ts';
import {
  GROUP_MISSING,
  meaninglessInGroup,
  NEW_WITHOUT_GROUP,
  noGroup,
  onlyForGroups,
  unbalancedStreams,
  blockInScript,
  MIN_IDLE_NEGATIVE,
  MIN_IDLE_NOT_INTEGER,
} from './errors.ts';
import { findMembership, type Membership } from './consumer-group.ts';
import { exactId } from './ids.ts';
import { entrySteps } from './listing.ts';
import { findStream, type Stream } from './stream.ts';

interface Request {
  readonly sources: readonly Source[];
  /** Infinity: all there are. */
  readonly count: number;
  /** Null: the command does not wait. Infinity: it waits indefinitely. */
  readonly timeoutMs: number | null;
  readonly reader: Reader | null;
}

interface Source extends KeyRef {
  /** As it was written. */
  readonly id: string;
}

const streams = after('STREAMS', block('streams', many(key()), many(text('id'))));

const xread = defineCommand({
  name: 'XREAD',
  group: 'stream',
  since: '5.0.0',
  summary: 'Returns the entries of streams that follow the given ids.',
  complexity: 'O(N) where N is the number of entries returned.',
  flags: ['readonly', 'blocking'],
  keysOf: (argv) => streamKeys(argv, 1),
  waitMsOf: (argv) => validOptions(argv, false)?.timeoutMs ?? 0,
  refusalInScript: (argv) => refusalInScript(argv, false),
  args: [optional(after('COUNT', integer('count'))), optional(after('BLOCK', integer('milliseconds'))), streams],
  run: (view, args): Reply => {
    const request = readRequest(args, false);
    const starts = startsOf(view, request.sources);
    return takeSteps(view, readSteps(view, request, starts));
  },
  perKey: {
    requests: (view, args) => {
      const { sources, count } = readRequest(args, false);
      const starts = startsOf(view, sources);
      return sources.map(({ key: name, id }, i) =>
        wordsOf([
          'XREAD',
          ...countWords(count),
          'STREAMS',
          name,
          id === '+' ? id : formatStreamId(starts[i] ?? ID_MIN),
        ]),
      );
    },
    join: (view, args, replies) => {
      const request = readRequest(args, false);
      const found = replies.flatMap(foundIn);
      return found.length > 0 ? shown(view, found) : nothingToRead(view, request, startsOf(view, request.sources));
    },
  },
});

const xreadgroup = defineCommand({
  name: 'XREADGROUP',
  group: 'stream',
  since: '5.0.0',
  summary: 'Delivers new or idle entries of streams to a consumer of a group, or redelivers its pending entries.',
  complexity: 'O(N) for N entries in the reply.',
  flags: ['write', 'blocking'],
  keyUses: [READS],
  keysOf: (argv) => streamKeys(argv, 4),
  waitMsOf: (argv) => validOptions(argv, true)?.timeoutMs ?? 0,
  refusalInScript: (argv) => refusalInScript(argv, true),
  aboutOne: oneStream,
  args: [
    after('GROUP', block('group-block', text('group'), text('consumer'))),
    optional(after('COUNT', integer('count'))),
    optional(after('BLOCK', integer('milliseconds'))),
    optional(after('CLAIM', integer('min-idle-time'))),
    optional(token('NOACK')),
    streams,
  ],
  wakesOnDeletion: true,
  run: (view, args): Reply => {
    const request = readRequest(args, true);
    const { sources, reader } = request;
    if (reader === null) return fail(GROUP_MISSING);
    // Redis looks at all of them before it delivers anything.
    const starts = sources.map((source) => {
      mustFind(view, source, reader);
      if (source.id === '$' || source.id === '+') fail(meaninglessInGroup(source.id));
      // To Redis, the greatest id means the same as `>`.
      const id = source.id === '>' ? ID_MAX : exactId(source.id);
      return id === ID_MAX ? null : id;
    });
    if (reader.minIdleMs !== null) return takeSteps(view, claimingSteps(view, request, reader, starts));
    // A wait is an exception, which is much more expensive if it leaves a generator.
    return takeSteps(view, deliverySteps(view, request, reader, starts)) ?? nothingToDeliver(view, request);
  },
  perKey: {
    requests: (_view, args) => {
      const { sources, count, reader } = readRequest(args, true);
      const { group, consumer, isTrusted, minIdleMs } = reader ?? fail(GROUP_MISSING);
      const options = [...countWords(count), ...(isTrusted ? ['NOACK'] : [])];
      if (minIdleMs !== null) options.push('CLAIM', String(minIdleMs));
      return sources.map(({ key: name, id }) =>
        wordsOf(['XREADGROUP', 'GROUP', group, consumer, ...options, 'STREAMS', name, id]),
      );
    },
    join: (view, args, replies) => {
      const found = replies.flatMap(foundIn);
      return found.length > 0 ? shown(view, found) : nothingToDeliver(view, readRequest(args, true));
    },
  },
});

function wordsOf(words: readonly string[]): readonly Buffer[] {
  return words.map((word) => Buffer.from(word, 'latin1'));
}

function countWords(count: number): readonly string[] {
  return count === Number.POSITIVE_INFINITY ? [] : ['COUNT', String(count)];
}

/** The streams and entries in an answer. */
function foundIn(reply: Reply): readonly Found[] {
  if (reply instanceof MapReply) return reply.entries as readonly Found[];
  return Array.isArray(reply) ? (reply as readonly Found[]) : [];
}

/** One key, and its id in the second half of what follows STREAMS. */
function oneStream(argv: readonly Buffer[], at: number): readonly Buffer[] {
  const keys = streamKeys(argv, 4);
  return argv.filter((_, i) => i < (keys[0] ?? 0) || i === at || i === at + keys.length);
}

/** The keys stand in the first half of what follows STREAMS. */
function streamKeys(argv: readonly Uint8Array[], from: number): readonly number[] {
  let at = from;
  while (at < argv.length - 1 && !isToken(argv[at] ?? new Uint8Array(), 'STREAMS')) at++;
  const count = Math.max(0, Math.floor((argv.length - at - 1) / 2));
  const keys: number[] = [];
  for (let i = 1; i <= count; i++) keys.push(at + i);
  return keys;
}

// ---------------------------------------------------------------------------------------------------------------
// Arguments

function readRequest(args: Args, isGroup: boolean): Request {
  const { count, timeoutMs, reader } = readOptions(args, isGroup);
  return { sources: readSources(args, isGroup), count, timeoutMs, reader };
}

function readOptions(args: Args, isGroup: boolean, onBlock?: () => void): Omit<Request, 'sources'> {
  let named: Pick<Reader, 'group' | 'consumer'> | null = null;
  let minIdleMs: number | null = null;
  let isTrusted = false;
  let count = 0;
  let timeoutMs: number | null = null;
  for (;;) {
    if (args.remaining > 1 && args.maybeToken('BLOCK')) {
      onBlock?.();
      timeoutMs = readTimeout(args);
    } else if (args.remaining > 1 && args.maybeToken('CLAIM')) minIdleMs = readMinIdle(args, isGroup);
    else if (args.remaining > 1 && args.maybeToken('COUNT')) count = Math.max(0, clampToSafe(args.integer()));
    else if (args.remaining > 2 && args.maybeToken('GROUP')) {
      if (!isGroup) fail(onlyForGroups('GROUP'));
      named = { group: args.text(), consumer: args.text() };
    } else if (args.maybeToken('NOACK')) {
      if (!isGroup) fail(onlyForGroups('NOACK'));
      isTrusted = true;
    } else break;
  }
  if (args.remaining < 2 || !args.maybeToken('STREAMS')) fail(SYNTAX_ERROR);
  return {
    count: count === 0 ? Number.POSITIVE_INFINITY : count,
    timeoutMs,
    reader: named === null ? null : { group: named.group, consumer: named.consumer, isTrusted, minIdleMs },
  };
}

function readSources(args: Args, isGroup: boolean): readonly Source[] {
  if (args.remaining % 2 !== 0) {
    fail(isGroup ? unbalancedStreams('xreadgroup', '>') : unbalancedStreams('xread', '$'));
  }
  const keys: string[] = [];
  while (keys.length < args.remaining) keys.push(args.key());
  return keys.map((name) => ({ namespace: args.database, key: name, id: args.text() }));
}

/** Null if they are wrong. The streams are not read, because there may be very many. */
function validOptions(
  argv: readonly Buffer[],
  isGroup: boolean,
  onBlock?: () => void,
): Omit<Request, 'sources'> | null {
  try {
    return readOptions(new Args().reset(argv, 0), isGroup, onBlock);
  } catch (error) {
    if (error instanceof ReplyError) return null;
    throw error;
  }
}

/** Redis 7.2 refuses BLOCK as soon as it meets the word. */
function refusalInScript(argv: readonly Buffer[], isGroup: boolean): ErrorReply | null {
  let refusal: ErrorReply | null = null;
  validOptions(argv, isGroup, () => {
    refusal = blockInScript(isGroup ? 'xreadgroup' : 'xread');
  });
  return refusal;
}

function readMinIdle(args: Args, isGroup: boolean): number {
  if (!isGroup) fail(onlyForGroups('CLAIM'));
  const minIdleMs = parseInt64(args.bytes()) ?? fail(MIN_IDLE_NOT_INTEGER);
  return minIdleMs < 0 ? fail(MIN_IDLE_NEGATIVE) : clampToSafe(minIdleMs);
}

/** Infinity for 0. */
function readTimeout(args: Args): number {
  const timeoutMs = parseInt64(args.bytes()) ?? fail(INVALID_TIMEOUT);
  if (timeoutMs < 0) fail(NEGATIVE_TIMEOUT);
  return timeoutMs === 0 ? Number.POSITIVE_INFINITY : clampToSafe(timeoutMs);
}

// ---------------------------------------------------------------------------------------------------------------
// XREAD

/** Entries after these ids are wanted. A request that has waited keeps those that it began with. */
function startsOf(view: View, sources: readonly Source[]): readonly StreamId[] {
  const { remembered } = view;
  return sources.map((source, i) => {
    const stream = remembered === '' ? findStream(view, source) : undefined;
    // Only `$` needs what was remembered. The pieces of `perKey` see it too, but their streams have other positions.
    if (source.id === '$')
      return remembered === '' ? lastIdAtFirst(view, stream) : remembered.slice(i * ID_BYTES, (i + 1) * ID_BYTES);
    // Any entry ends the wait of `+`.
    if (source.id === '+') return ID_MIN;
    return source.id === '>' ? fail(NEW_WITHOUT_GROUP) : exactId(source.id);
  });
}

/**
 * The last id of the stream when the request arrived. If only an earlier leader knew that id, entries count as newer if
 * the time in their id is not before the arrival. An id far ahead of the clock is not a timestamp.
 */
function lastIdAtFirst(view: View, stream: Stream | undefined): StreamId {
  const lastId = stream?.lastId ?? ID_MIN;
  const waitedMs = view.nowMs - view.firstRunMs;
  if (waitedMs <= 0 || lastId >= streamId(view.wallMs + waitedMs, 0)) return lastId;
  const before = previousStreamId(streamId(Math.max(0, view.wallMs - waitedMs), 0)) ?? ID_MIN;
  return before < lastId ? before : lastId;
}

function* readSteps(view: View, request: Request, starts: readonly StreamId[]): InSteps<Reply> {
  const found: Found[] = [];
  const size = new AnswerSize(view);
  for (const [i, source] of request.sources.entries()) {
    const stream = findStream(view, source);
    const from = source.id === '+' ? stream?.topId : nextStreamId(starts[i] ?? ID_MIN);
    if (stream === undefined || from === undefined || !hasFrom(stream, from)) continue;
    found.push([source.key, yield* entrySteps(stream, { from, to: ID_MAX, count: request.count }, size)]);
  }
  return found.length > 0 ? shown(view, found) : nothingToRead(view, request, starts);
}

/** Waits, if the request says so. */
function nothingToRead(view: View, { sources, timeoutMs }: Request, starts: readonly StreamId[]): Reply {
  if (timeoutMs === null) return NULL_ARRAY;
  if (view.mayWait) view.remembered = starts.join('');
  // A stream that is named several times is awaited from the lowest of its ids.
  const lowest = new Map<string, StreamId>();
  const keys = sources.map(({ namespace, key: name }, i) => {
    const start = starts[i] ?? ID_MIN;
    if (start <= (lowest.get(name) ?? start)) lowest.set(name, start);
    return { namespace, key: name, condition: hasEntryAfter(lowest.get(name) ?? start) };
  });
  return waitForKeys(view, keys, { timeoutMs });
}

type Found = readonly [key: string, entries: Reply];

function shown(view: View, found: readonly Found[]): Reply {
  return view.protocol === 3 ? new MapReply(found) : found;
}

// ---------------------------------------------------------------------------------------------------------------
// XREADGROUP

function mustFind(view: View, source: Source, { group }: Reader): Membership {
  return findMembership(view, source, group) ?? fail(noGroup(source.key, group, ' in XREADGROUP with GROUP option'));
}

/**
 * `starts`: what is pending after these ids is repeated; null: new entries are wanted. Returns null if there is nothing
 * to deliver. Without CLAIM it never pauses then.
 */
function* deliverySteps(
  view: View,
  { sources, count }: Request,
  reader: Reader,
  starts: readonly (StreamId | null)[],
): InSteps<Reply> {
  const found: Found[] = [];
  const size = new AnswerSize(view);
  for (const [i, source] of sources.entries()) {
    const { stream, group } = mustFind(view, source, reader);
    const nowMs = view.nowOf(source.namespace, source.key);
    const delivery: Delivery = { stream, group, reader, count, size, nowMs, wallMs: view.wallMs };
    const start = starts[i] ?? null;
    const entries = start === null ? yield* newSteps(delivery) : yield* repeatSteps(delivery, start);
    if (entries !== null) found.push([source.key, entries]);
  }
  return found.length > 0 ? shown(view, found) : null;
}

/** A reader with CLAIM also waits for the time at which a pending entry will have been idle for long enough. */
function* claimingSteps(
  view: View,
  request: Request,
  reader: Reader,
  starts: readonly (StreamId | null)[],
): InSteps<Reply> {
  const reply = yield* deliverySteps(view, request, reader, starts);
  if (reply !== null || request.timeoutMs === null) return reply ?? NULL_ARRAY;
  const condition = conditionFor(reader);
  const metAtMs = request.sources.reduce((first, source) => Math.min(first, condition.metAtMs(view, source)), Infinity);
  return nothingToDeliver(view, request, metAtMs);
}

/** Waits, if the request says so. A waiting client must also learn that the stream or the consumer group is gone. */
function nothingToDeliver(view: View, { sources, timeoutMs, reader }: Request, metAtMs = Infinity): Reply {
  if (timeoutMs === null) return NULL_ARRAY;
  const condition = conditionFor(reader ?? fail(GROUP_MISSING));
  const keys = sources.map(({ namespace, key: name }) => ({ namespace, key: name, condition }));
  return waitForKeys(view, keys, { timeoutMs, metAtMs });
}

function conditionFor({ group, minIdleMs }: Reader): Condition {
  return minIdleMs === null ? hasNewsFor(group) : hasNewsOrIdleFor(group, minIdleMs);
}

export const readingCommands = [xread, xreadgroup];
