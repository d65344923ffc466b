/** Deleting entries by their ids: XDEL (Redis 7.2), XDELEX and XACKDEL (Redis 8.8). */
import { ELEMENTS_PER_STEP, type InSteps } from '../../base/in-steps.ts';
import { fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { ID_MIN, type StreamId } from '../../values/streams/stream-id.ts';
import { readKeyRef } from '../collections/elements.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { key, many, optional, text } from '../framework/grammar.ts';
import { REMOVES_FROM } from '../framework/key-uses.ts';
import { takeEach, takeSteps } from '../framework/steps.ts';
import { DELETED_ID_COUNT, DELETED_IDS_MISSING, IDS_REQUIRED } from './errors.ts';
import { findGroup, type ConsumerGroup, groupsOf } from './consumer-group.ts';
import { exactId, idsGrammar, readCountedIds, readIds } from './ids.ts';
import { dropReferences, isReferenced, maybePolicy, policyGrammar, type ReferencePolicy } from './references.ts';
import { findStream, type Stream } from './stream.ts';

/** What XDELEX and XACKDEL answer for each id. */
const OUTCOME = { absent: -1, deleted: 1, referenced: 2 } as const;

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
    const { length } = stream;
    const take = (i: number): void => {
      deleteEntry(stream, ids[i] ?? ID_MIN);
    };
    return takeEach(view, ids.length, take, () => endDeleting(stream, length));
  },
});

function deleteEntry(stream: Stream, id: StreamId): boolean {
  if (!stream.drop(id)) return false;
  if (id > stream.maxDeletedId) stream.maxDeletedId = id;
  return true;
}

/** Returns how many entries were deleted. */
function endDeleting(stream: Stream, lengthBefore: number): number {
  if (stream.length < lengthBefore) {
    stream.save();
    stream.notify('xdel');
  }
  return lengthBefore - stream.length;
}

const xdelex = defineCommand({
  name: 'XDELEX',
  group: 'stream',
  since: '8.2.0',
  summary: 'Deletes entries of a stream, with a choice of what happens to those that consumer groups still refer to.',
  complexity: 'O(N) for N ids; with DELREF or ACKED, O(N*G) for G groups.',
  flags: ['write', 'fast'],
  keyUses: [REMOVES_FROM],
  args: [key(), optional(policyGrammar), idsGrammar],
  run: (view, args): Reply => {
    const stream = findStream(view, readKeyRef(args));
    const deletion = readDeletion(args);
    if (stream === undefined) return deletion.ids.map(() => OUTCOME.absent);
    return takeSteps(view, deletionSteps(stream, deletion, null));
  },
});

const xackdel = defineCommand({
  name: 'XACKDEL',
  group: 'stream',
  since: '8.2.0',
  summary: 'Acknowledges pending entries of a consumer group, and deletes them from the stream.',
  complexity: 'O(N) for N ids; with DELREF or ACKED, O(N*G) for G groups.',
  flags: ['write', 'fast'],
  keyUses: [['RW', 'update', 'delete']],
  args: [key(), text('group'), optional(policyGrammar), idsGrammar],
  run: (view, args): Reply => {
    const stream = findStream(view, readKeyRef(args));
    const name = args.text();
    const deletion = readDeletion(args);
    const group = stream === undefined ? undefined : findGroup(stream, name);
    if (stream === undefined || group === undefined) return deletion.ids.map(() => OUTCOME.absent);
    return takeSteps(view, deletionSteps(stream, deletion, group));
  },
});

interface Deletion {
  readonly policy: ReferencePolicy;
  /** As they were written. Redis checks them only if the stream exists. */
  readonly ids: readonly string[];
}

function readDeletion(args: Args): Deletion {
  let policy: ReferencePolicy | null = null;
  let ids: readonly string[] | null = null;
  while (args.remaining > 0) {
    if (args.remaining > 1 && args.maybeToken('IDS')) ids = readCountedIds(args, DELETED_ID_COUNT, DELETED_IDS_MISSING);
    else policy = (policy === null ? maybePolicy(args) : null) ?? fail(SYNTAX_ERROR);
  }
  return { policy: policy ?? 'KEEPREF', ids: ids ?? fail(IDS_REQUIRED) };
}

/** With `acknowledging`, only entries that are pending in that consumer group are deleted. */
function* deletionSteps(
  stream: Stream,
  { policy, ids }: Deletion,
  acknowledging: ConsumerGroup | null,
): InSteps<Reply> {
  const groups = policy === 'KEEPREF' ? [] : groupsOf(stream);
  const outcomeOf = (id: StreamId): number => {
    if (acknowledging?.dropPending(id) === false) return OUTCOME.absent;
    if (policy === 'ACKED' && isReferenced(groups, id)) return OUTCOME.referenced;
    if (policy === 'DELREF') dropReferences(groups, id);
    return deleteEntry(stream, id) || acknowledging !== null ? OUTCOME.deleted : OUTCOME.absent;
  };
  const { length } = stream;
  const idsPerStep = Math.ceil(ELEMENTS_PER_STEP / (groups.length + 1));
  const outcomes: number[] = [];
  for (const id of ids.map((written) => exactId(written))) {
    if (outcomes.push(outcomeOf(id)) % idsPerStep === 0) yield;
  }
  endDeleting(stream, length);
  return outcomes;
}

export const deletingCommands = [xdel, xdelex, xackdel];
