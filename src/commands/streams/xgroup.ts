/** XGROUP and XACK (t_stream.c, Redis 7.2). */
import type { InSteps } from '../../base/in-steps.ts';
import { fail, unknownSubcommandOrArity } from '../../resp/errors.ts';
import { OK, type Reply } from '../../resp/reply.ts';
import type { Int64 } from '../../values/integer.ts';
import { UNKNOWN } from '../../values/streams/read-counter.ts';
import { ID_MIN } from '../../values/streams/stream-id.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { type KeyRef, readKeyRef } from '../collections/elements.ts';
import { after, integer, key, many, oneOf, optional, text, token } from '../framework/grammar.ts';
import { EXTENDS, REMOVES_FROM, UPDATES } from '../framework/key-uses.ts';
import { eachInSteps, takeEach, takeSteps } from '../framework/steps.ts';
import { defineContainerWithHelp } from '../framework/syntax.ts';
import type { View } from '../framework/view.ts';
import { BAD_ENTRIES_READ, GROUP_EXISTS, GROUP_NEEDS_KEY, noGroupOf } from './errors.ts';
import { findGroup, ConsumerGroup, findMembership, type Membership } from './consumer-group.ts';
import { exactId, looseId, readIds } from './ids.ts';
import { findStream, openStream, type Stream } from './stream.ts';

const NO_BYTES = new Uint8Array(0);
const idSelector = oneOf('id-selector', text('id'), token('$', 'new-id'));

const create = defineCommand({
  name: 'XGROUP|CREATE',
  group: 'stream',
  since: '5.0.0',
  summary: 'Creates a consumer group that reads the entries after a given id.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom'],
  keyUses: [EXTENDS],
  args: [
    key(),
    text('group'),
    idSelector,
    optional(token('MKSTREAM')),
    optional(after('ENTRIESREAD', integer('entries-read'))),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const name = args.text();
    const id = args.text();
    const { makesStream, entriesRead } = readOptions(args, 'create');
    const found = findStream(view, keyRef);
    if (found === undefined && !makesStream) fail(GROUP_NEEDS_KEY);
    refuseMoreThan(args, 8);
    const lastId = id === '$' ? (found?.lastId ?? ID_MIN) : exactId(id);
    const stream = found ?? openStream(view, keyRef);
    if (found === undefined) stream.save();
    if (findGroup(stream, name) !== undefined) fail(GROUP_EXISTS);
    new ConsumerGroup(stream, name, { lastId, entriesRead: atMostAdded(stream, entriesRead) }).save();
    stream.notify('xgroup-create');
    return OK;
  },
});

const setId = defineCommand({
  name: 'XGROUP|SETID',
  group: 'stream',
  since: '5.0.0',
  summary: 'Sets the last delivered id of a consumer group.',
  complexity: 'O(1)',
  flags: ['write'],
  keyUses: [UPDATES],
  args: [key(), text('group'), idSelector, optional(after('ENTRIESREAD', integer('entriesread')))],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const name = args.text();
    const id = args.text();
    const { entriesRead } = readOptions(args, 'setid');
    const { stream, group } = mustFind(view, keyRef, name);
    refuseMoreThan(args, 7);
    group.moveTo(id === '$' ? stream.lastId : looseId(id));
    group.entriesRead = atMostAdded(stream, entriesRead);
    group.save();
    stream.notify('xgroup-setid');
    return OK;
  },
});

const destroy = defineCommand({
  name: 'XGROUP|DESTROY',
  group: 'stream',
  since: '5.0.0',
  summary: 'Deletes a consumer group and its pending entries; returns 1, or 0 if there is none.',
  complexity: 'O(N) for N pending entries.',
  flags: ['write'],
  keyUses: [REMOVES_FROM],
  args: [key(), text('group')],
  run: (view, args): Reply => {
    const stream = findStream(view, readKeyRef(args)) ?? fail(GROUP_NEEDS_KEY);
    const group = findGroup(stream, args.text());
    if (group === undefined) return 0;
    const names = group.elementNames();
    const drop = (i: number): void => {
      stream.dropElement(names[i] ?? '');
    };
    return takeEach(view, names.length, drop, () => {
      stream.notify('xgroup-destroy');
      return 1;
    });
  },
});

const createConsumer = defineCommand({
  name: 'XGROUP|CREATECONSUMER',
  group: 'stream',
  since: '6.2.0',
  summary: 'Creates a consumer in a group; returns 1, or 0 if it already exists.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom'],
  keyUses: [EXTENDS],
  args: [key(), text('group'), text('consumer')],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const { stream, group } = mustFind(view, keyRef, args.text());
    const name = args.text();
    if (group.consumer(name) !== undefined) return 0;
    group.setConsumer(name, { seenAtMs: view.nowOf(keyRef.namespace, keyRef.key), activeAtMs: -1 });
    stream.notify('xgroup-createconsumer');
    return 1;
  },
});

const deleteConsumer = defineCommand({
  name: 'XGROUP|DELCONSUMER',
  group: 'stream',
  since: '5.0.0',
  summary: 'Deletes a consumer of a group, and returns how many entries were pending for it.',
  complexity: 'O(N) for N pending entries of the consumer.',
  flags: ['write'],
  keyUses: [REMOVES_FROM],
  args: [key(), text('group'), text('consumer')],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const { stream, group } = mustFind(view, keyRef, args.text());
    const consumer = args.text();
    if (group.consumer(consumer) === undefined) return 0;
    return takeSteps(view, deleteConsumerSteps({ stream, group }, consumer));
  },
});

function* deleteConsumerSteps({ stream, group }: Membership, consumer: string): InSteps<Reply> {
  const ids = [...(yield* group.byConsumer()).idsOf(consumer)];
  group.dropConsumer(consumer);
  yield* eachInSteps(ids.length, (i) => group.dropPending(ids[i] ?? ID_MIN));
  stream.notify('xgroup-delconsumer');
  return ids.length;
}

function mustFind(view: View, keyRef: KeyRef, name: string): Membership {
  const stream = findStream(view, keyRef) ?? fail(GROUP_NEEDS_KEY);
  return { stream, group: findGroup(stream, name) ?? fail(noGroupOf(name, keyRef.key)) };
}

function readOptions(
  args: Args,
  subcommand: 'create' | 'setid',
): { readonly makesStream: boolean; readonly entriesRead: Int64 } {
  let makesStream = false;
  let entriesRead: Int64 = UNKNOWN;
  while (args.remaining > 0) {
    if (subcommand === 'create' && args.maybeToken('MKSTREAM')) makesStream = true;
    else if (args.remaining > 1 && args.maybeToken('ENTRIESREAD')) {
      entriesRead = args.integer();
      if (entriesRead < UNKNOWN) fail(BAD_ENTRIES_READ);
    } else refuseMoreThan(args, 0);
  }
  return { makesStream, entriesRead };
}

function atMostAdded({ entriesAdded }: Stream, entriesRead: Int64): Int64 {
  return entriesRead > entriesAdded ? entriesAdded : entriesRead;
}

/** Options may come twice as long as the command has no more words than with each once. */
function refuseMoreThan({ argv }: Args, wordsMax: number): void {
  if (argv.length > wordsMax) fail(unknownSubcommandOrArity('XGROUP', argv[1] ?? NO_BYTES));
}

const xack = defineCommand({
  name: 'XACK',
  group: 'stream',
  since: '5.0.0',
  summary: 'Acknowledges pending entries of a consumer group and returns how many were acknowledged.',
  complexity: 'O(N) for N ids.',
  flags: ['write', 'fast'],
  keyUses: [UPDATES],
  args: [key(), text('group'), many(text('id'))],
  run: (view, args): Reply => {
    const group = findMembership(view, readKeyRef(args), args.text())?.group;
    if (group === undefined) return 0;
    const ids = readIds(args);
    let count = 0;
    const take = (i: number): void => {
      if (group.dropPending(ids[i] ?? ID_MIN)) count++;
    };
    return takeEach(view, ids.length, take, () => count);
  },
});

const xgroup = defineContainerWithHelp(
  {
    name: 'XGROUP',
    group: 'stream',
    since: '5.0.0',
    summary: 'A container for commands on consumer groups.',
  },
  [create, setId, destroy, createConsumer, deleteConsumer],
);

export const groupCommands = [xgroup, xack];
