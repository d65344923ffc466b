/** The options of idempotent XADD, and the commands XCFGSET and XIDMPRECORD (Redis 8.8). */
import type { InSteps } from '../../base/in-steps.ts';
import { fail, NO_SUCH_KEY, SYNTAX_ERROR, genericError } from '../../resp/errors.ts';
import { OK, type Reply } from '../../resp/reply.ts';
import type { StreamId } from '../../values/streams/stream-id.ts';
import { type KeyRef, readElement, readKeyRef } from '../collections/elements.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { after, block, integer, key, oneOf, optional, text } from '../framework/grammar.ts';
import { UPDATES } from '../framework/key-uses.ts';
import { takeSteps } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import {
  emptyIdempotentArgument,
  emptyRecordArgument,
  IDEMPOTENT_TWICE,
  NO_STREAM_PARAMETER,
  NO_SUCH_ENTRY,
  parameterRange,
  parameterTwice,
  RECORD_CONFLICT,
} from './errors.ts';
import { exactId } from './ids.ts';
import { DURATION_SECONDS_MAX, type IdempotentKey, Producers, RECORDS_MAX, timeOfId } from './producers.ts';
import { findStream, type Stream } from './stream.ts';

export const idempotenceGrammar = oneOf(
  'idmp',
  after('IDMPAUTO', text('pid')),
  after('IDMP', block('idmp', text('pid'), text('iid'))),
);

export interface IdempotenceOption {
  readonly producer: string;
  /** Null: it is derived from the entry. */
  readonly idempotentId: string | null;
}

/** Reads IDMP or IDMPAUTO; null if neither comes next. */
export function maybeIdempotence(args: Args, earlier: IdempotenceOption | null): IdempotenceOption | null {
  const isAuto = args.remaining > 1 && args.maybeToken('IDMPAUTO');
  if (!isAuto && !(args.remaining > 2 && args.maybeToken('IDMP'))) return null;
  if (earlier !== null) fail(IDEMPOTENT_TWICE);
  const producer = readId(args) || fail(emptyIdempotentArgument(isAuto ? 'IDMPAUTO' : 'IDMP', 'producer'));
  if (isAuto) return { producer, idempotentId: null };
  return { producer, idempotentId: readId(args) || fail(emptyIdempotentArgument('IDMP', 'idempotent')) };
}

/** An id is part of the names of several elements. A longer one exceeds the limit on changes, after much work. */
const ID_BYTES_MAX = 32 * 1024 * 1024;

function readId(args: Args): string {
  const id = readElement(args);
  return id.length > ID_BYTES_MAX
    ? fail(genericError(`request too large (at most ${ID_BYTES_MAX} bytes in an id)`))
    : id;
}

export function producersOf(view: View, { namespace, key: name }: KeyRef, stream: Stream): Producers {
  return new Producers(stream, view.nowOf(namespace, name));
}

/** The partition time from which the record of an entry ages. As in Redis, an id in the future postpones it. */
export function recordTimeOf(view: View, { namespace, key: name }: KeyRef, id: StreamId): number {
  return Math.max(view.nowOf(namespace, name), timeOfId(id, view.wallAheadOf(namespace, name)));
}

const xcfgset = defineCommand({
  name: 'XCFGSET',
  group: 'stream',
  since: '8.6.0',
  summary: 'Sets how long and how many idempotent ids a stream remembers. A change forgets all present ones.',
  complexity: 'O(N) for N idempotent ids that are forgotten.',
  flags: ['write', 'fast'],
  keyUses: [UPDATES],
  args: [
    key(),
    optional(after('IDMP-DURATION', integer('idmp-duration'))),
    optional(after('IDMP-MAXSIZE', integer('idmp-maxsize'))),
  ],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const stream = findStream(view, keyRef) ?? fail(NO_SUCH_KEY);
    if (args.remaining === 0) fail(NO_STREAM_PARAMETER);
    let durationSeconds: number | undefined;
    let recordsMax: number | undefined;
    while (args.remaining > 0) {
      if (args.remaining < 2) fail(SYNTAX_ERROR);
      if (args.maybeToken(DURATION.name)) durationSeconds = readParameter(args, DURATION, durationSeconds);
      else if (args.maybeToken(SIZE.name)) recordsMax = readParameter(args, SIZE, recordsMax);
      else fail(SYNTAX_ERROR);
    }
    const producers = producersOf(view, keyRef, stream);
    const { state } = producers;
    const limits = {
      durationSeconds: durationSeconds ?? state.durationSeconds,
      recordsMax: recordsMax ?? state.recordsMax,
    };
    function* steps(): InSteps<Reply> {
      const isSame = limits.durationSeconds === state.durationSeconds && limits.recordsMax === state.recordsMax;
      if (isSame && stream.idempotence !== null) return OK;
      yield* producers.clear();
      producers.change(limits);
      stream.save();
      return OK;
    }
    return takeSteps(view, steps());
  },
});

const DURATION = { name: 'IDMP-DURATION', max: DURATION_SECONDS_MAX, unit: 'seconds' };
const SIZE = { name: 'IDMP-MAXSIZE', max: RECORDS_MAX, unit: 'entries' };

function readParameter(args: Args, { name, max, unit }: typeof DURATION, earlier: number | undefined): number {
  if (earlier !== undefined) fail(parameterTwice(name));
  const value = args.integer();
  return value < 1 || value > max ? fail(parameterRange(name, max, unit)) : Number(value);
}

const xidmprecord = defineCommand({
  name: 'XIDMPRECORD',
  group: 'stream',
  since: '8.6.2',
  summary: 'Records the producer and the idempotent id of an existing entry. Redis uses it in its append-only files.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'fast'],
  keyUses: [UPDATES],
  args: [key(), text('pid'), text('iid'), text('stream-id')],
  run: (view, args): Reply => {
    const keyRef = readKeyRef(args);
    const idempotentKey = { producer: readElement(args), idempotentId: readElement(args) };
    const id = exactId(args.text());
    if (idempotentKey.producer === '') fail(emptyRecordArgument('producer'));
    if (idempotentKey.idempotentId === '') fail(emptyRecordArgument('idempotent'));
    return takeSteps(view, recordSteps(view, keyRef, idempotentKey, id));
  },
});

function* recordSteps(view: View, keyRef: KeyRef, idempotentKey: IdempotentKey, id: StreamId): InSteps<Reply> {
  const stream = findStream(view, keyRef) ?? fail(NO_SUCH_KEY);
  if (stream.entry(id) === undefined) fail(NO_SUCH_ENTRY);
  const producers = producersOf(view, keyRef, stream);
  const recorded = yield* producers.find(idempotentKey);
  if (recorded === undefined) producers.add(idempotentKey, id, recordTimeOf(view, keyRef, id));
  else if (recorded !== id) fail(RECORD_CONFLICT);
  producers.sweep();
  stream.save();
  return OK;
}

export const idempotenceCommands = [xcfgset, xidmprecord];
