/**
 * XINFO (t_stream.c, Redis 7.2). The fields that Redis 8 has added appear only for streams and consumer groups that use
 * what they describe, because clients from before Redis 8 may reject a reply with further fields.
 */
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { fail, NO_SUCH_KEY, unknownSubcommandOrArity } from '../../resp/errors.ts';
import { MapReply, type Reply } from '../../resp/reply.ts';
import { clampToSafe } from '../../values/integer.ts';
import { nodeOf } from '../../values/streams/entry.ts';
import { lagOf, UNKNOWN } from '../../values/streams/read-counter.ts';
import { formatStreamId, ID_MAX, ID_MIN, type StreamId } from '../../values/streams/stream-id.ts';
import { AnswerSize } from '../framework/answer-size.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { type KeyRef, readKeyRef } from '../collections/elements.ts';
import { toWall } from '../framework/expiry-time.ts';
import { after, block, integer, key, optional, text, token } from '../framework/grammar.ts';
import { takeSteps } from '../framework/steps.ts';
import { defineContainerWithHelp } from '../framework/syntax.ts';
import type { View } from '../framework/view.ts';
import { noGroupOf } from './errors.ts';
import { findGroup, type ConsumerGroup, groupCountOf, loadedGroupsOf, type Pending } from './consumer-group.ts';
import { producersOf } from './idempotence.ts';
import { entrySteps } from './listing.ts';
import { findStream, showEntry, type Stream, USUAL_NODE_ENTRIES } from './stream.ts';

/** Entries of each kind that FULL shows by default. */
const USUAL_COUNT = 10;
const NO_BYTES = new Uint8Array(0);

type Field = readonly [name: string, value: Reply];

const streamInfo = defineCommand({
  name: 'XINFO|STREAM',
  group: 'stream',
  since: '5.0.0',
  summary: 'Returns information about a stream; with FULL, also its entries, groups and consumers.',
  complexity: 'O(1); with FULL, O(N) for N items in the reply.',
  flags: ['readonly'],
  args: [key(), optional(block('full-block', token('FULL'), optional(after('COUNT', integer('count')))))],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const stream = findStream(view, keyRef) ?? fail(NO_SUCH_KEY);
    const count = args.remaining === 0 ? null : readFull(args);
    return takeSteps(
      view,
      count === null ? briefSteps(view, keyRef, stream) : fullSteps(view, { keyRef, stream, count }),
    );
  },
});

function* briefSteps(view: View, keyRef: KeyRef, stream: Stream): InSteps<Reply> {
  const size = new AnswerSize(view);
  return new MapReply([
    ...headOf(stream),
    ...(yield* idempotenceOf(view, keyRef, stream)),
    ['groups', groupCountOf(stream)],
    ['first-entry', entryAt(stream, stream.firstId, size)],
    ['last-entry', entryAt(stream, stream.topId, size)],
  ]);
}

/** How many entries of each kind are wanted; Infinity for 0. */
function readFull(args: Args): number {
  const subcommand = args.argv[1] ?? NO_BYTES;
  if (!args.maybeToken('FULL')) fail(unknownSubcommandOrArity('XINFO', subcommand));
  if (args.remaining === 0) return USUAL_COUNT;
  if (args.remaining !== 2 || !args.maybeToken('COUNT')) fail(unknownSubcommandOrArity('XINFO', subcommand));
  const count = clampToSafe(args.integer());
  if (count < 0) return USUAL_COUNT;
  return count === 0 ? Number.POSITIVE_INFINITY : count;
}

function headOf(stream: Stream): Field[] {
  // Redis packs entries into nodes; the size of its radix tree follows from that.
  const nodes = nodeCountOf(stream);
  return [
    ['length', stream.length],
    ['radix-tree-keys', nodes],
    ['radix-tree-nodes', nodes + 1],
    ['last-generated-id', formatStreamId(stream.lastId)],
    ['max-deleted-entry-id', formatStreamId(stream.maxDeletedId)],
    ['entries-added', stream.entriesAdded],
    ['recorded-first-entry-id', formatStreamId(stream.firstId ?? ID_MIN)],
  ];
}

/** An estimate, if nodes in the middle have become empty or the oldest entries have no node. */
function nodeCountOf(stream: Stream): number {
  const { firstId, lastNode, length } = stream;
  const first = firstId === undefined ? undefined : nodeOf(stream.entry(firstId) ?? '');
  if (first === undefined || lastNode === null)
    return Math.ceil(length / (stream.nodeEntriesMax || USUAL_NODE_ENTRIES));
  return Math.min(length, lastNode.number - first + Math.min(1, lastNode.liveCount));
}

function* idempotenceOf(view: View, keyRef: KeyRef, stream: Stream): InSteps<Field[]> {
  const { idempotence } = stream;
  if (idempotence === null) return [];
  const { producerCount, recordCount } = yield* producersOf(view, keyRef, stream).count();
  return [
    ['idmp-duration', idempotence.durationSeconds],
    ['idmp-maxsize', idempotence.recordsMax],
    ['pids-tracked', producerCount],
    ['iids-tracked', recordCount],
    ['iids-added', idempotence.addedCount],
    ['iids-duplicates', idempotence.duplicateCount],
  ];
}

function entryAt(stream: Stream, id: StreamId | undefined, size: AnswerSize): Reply {
  return id === undefined ? null : showEntry(size, id, stream.entry(id) ?? '');
}

interface FullInfo {
  readonly keyRef: KeyRef;
  readonly stream: Stream;
  readonly count: number;
}

function* fullSteps(view: View, { keyRef, stream, count }: FullInfo): InSteps<Reply> {
  const entries = yield* entrySteps(stream, { from: ID_MIN, to: ID_MAX, count }, new AnswerSize(view));
  const groups: Reply[] = [];
  for (const group of loadedGroupsOf(stream)) {
    const index = yield* group.byConsumer();
    const pending = yield* firstOf(group.walkPending({ from: ID_MIN, to: ID_MAX }), count);
    const consumers: Reply[] = [];
    for (const { name, seenAtMs, activeAtMs } of group.consumers()) {
      const own = yield* firstOf(group.pendingWith(index.idsOf(name)), count);
      consumers.push(
        new MapReply([
          ['name', name],
          ['seen-time', toWall(view, seenAtMs, keyRef)],
          ['active-time', activeAtMs === -1 ? -1 : toWall(view, activeAtMs, keyRef)],
          ['pel-count', index.countOf(name)],
          ['pending', own.map((one) => [formatStreamId(one.id), ...timesOf(view, one, keyRef)])],
        ]),
      );
    }
    groups.push(
      new MapReply([
        ['name', group.name],
        ['last-delivered-id', formatStreamId(group.lastId)],
        ['entries-read', group.entriesRead === UNKNOWN ? null : group.entriesRead],
        ['lag', lagOf(group, stream)],
        ['pel-count', index.count],
        ...(group.hasReleased ? [['nacked-count', index.countOf(null)] as const] : []),
        ['pending', pending.map((one) => [formatStreamId(one.id), one.consumer ?? '', ...timesOf(view, one, keyRef)])],
        ['consumers', consumers],
      ]),
    );
  }
  const idempotence = yield* idempotenceOf(view, keyRef, stream);
  return new MapReply([...headOf(stream), ...idempotence, ['entries', entries], ['groups', groups]]);
}

function timesOf(view: View, { deliveredAtMs, count, consumer }: Pending, keyRef: KeyRef): readonly Reply[] {
  return [consumer === null ? 0 : toWall(view, deliveredAtMs, keyRef), count];
}

/** `count` is at least 1. */
function* firstOf(entries: Iterable<Pending>, count: number): InSteps<readonly Pending[]> {
  const first: Pending[] = [];
  for (const entry of entries) {
    if (first.push(entry) === count) break;
    if (first.length % ELEMENTS_PER_STEP === 0) yield;
  }
  return first;
}

const groupsInfo = defineCommand({
  name: 'XINFO|GROUPS',
  group: 'stream',
  since: '5.0.0',
  summary: 'Lists the consumer groups of a stream.',
  complexity: 'O(N) for N groups.',
  flags: ['readonly'],
  args: [key()],
  run: (view, args): Reply => {
    const stream = findStream(view, readKeyRef(args)) ?? fail(NO_SUCH_KEY);
    return loadedGroupsOf(stream).map(
      (group) =>
        new MapReply([
          ['name', group.name],
          ['consumers', group.consumerCount],
          ['pending', group.pendingCount],
          ['last-delivered-id', formatStreamId(group.lastId)],
          ['entries-read', group.entriesRead === UNKNOWN ? null : group.entriesRead],
          ['lag', lagOf(group, stream)],
        ]),
    );
  },
});

const consumersInfo = defineCommand({
  name: 'XINFO|CONSUMERS',
  group: 'stream',
  since: '5.0.0',
  summary: 'Lists the consumers of a group.',
  complexity: 'O(N) for N consumers.',
  flags: ['readonly'],
  args: [key(), text('group')],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const stream = findStream(view, keyRef) ?? fail(NO_SUCH_KEY);
    const name = args.text();
    const group = findGroup(stream, name) ?? fail(noGroupOf(name, keyRef.key));
    return takeSteps(view, consumerSteps(group, view.nowOf(keyRef.namespace, keyRef.key)));
  },
});

function* consumerSteps(group: ConsumerGroup, nowMs: number): InSteps<Reply> {
  const index = yield* group.byConsumer();
  return group.consumers().map(({ name, seenAtMs, activeAtMs }) => {
    return new MapReply([
      ['name', name],
      ['pending', index.countOf(name)],
      ['idle', Math.max(0, nowMs - seenAtMs)],
      ['inactive', activeAtMs === -1 ? -1 : Math.max(0, nowMs - activeAtMs)],
    ]);
  });
}

const xinfo = defineContainerWithHelp(
  {
    name: 'XINFO',
    group: 'stream',
    since: '5.0.0',
    summary: 'A container for commands that inspect streams.',
  },
  [streamInfo, groupsInfo, consumersInfo],
);

export const infoCommands = [xinfo];
