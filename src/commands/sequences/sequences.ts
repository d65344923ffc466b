/**
 * Durable sequences: KAHUNA.SEQ. values/sequences/sequence.ts describes the values, and ids.ts the ids.
 */
import { SYNTAX_ERROR, fail } from '../../resp/errors.ts';
import { MapReply, OK, type Reply } from '../../resp/reply.ts';
import { int64, parseInt64 } from '../../values/integer.ts';
import {
  IDEMPOTENCY_IDS_MAX,
  IDEMPOTENCY_ID_BYTES_MAX,
  IDEMPOTENCY_RETENTION_MS,
} from '../../values/sequences/idempotency.ts';
import {
  Sequence,
  type SequenceChange,
  type SequenceParameters,
  createSequence,
  hasParameters,
  update,
} from '../../values/sequences/sequence.ts';
import { SEQUENCE_NAMESPACE } from '../../values/value.ts';
import type { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { after, block, integer, key, oneOf, optional, pattern, text, token } from '../framework/grammar.ts';
import { REMOVES } from '../framework/key-uses.ts';
import { scanNamespace } from '../keys/scans.ts';
import { defineContainerWithHelp } from '../framework/syntax.ts';
import type { View } from '../framework/view.ts';
import { hasWord } from '../locks/arguments.ts';
import { RECORD_TTL_MS_MAX } from '../once/record.ts';
import {
  EMPTY_SEQUENCE_NAME,
  IDEMPOTENCY_MISMATCH,
  MAX_BELOW_START,
  MAX_NEEDS_ASCENT,
  NO_SEQUENCE,
  RESERVE_COUNT,
  SEQUENCE_EXHAUSTED,
  SEQUENCE_EXISTS,
  ZERO_INCREMENT,
  badIdempotencyId,
  badIdempotencyTtl,
  idempotencyWindowFull,
  MAX_BELOW_CURRENT,
  SEQUENCE_REVERSED,
} from './errors.ts';
import { allocateOnce, type Draw } from './ids.ts';

/** Sequences belong to no database, and are always durable. */
const ON_SEQUENCES = { group: 'kahuna', namespace: SEQUENCE_NAMESPACE, asksEphemeral: () => false } as const;

const create = defineCommand({
  name: 'KAHUNA.SEQ|CREATE',
  since: '0.1.0',
  summary: 'Creates a sequence. Does nothing if it already exists with the same parameters.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'fast'],
  ...ON_SEQUENCES,
  args: [
    key('name'),
    optional(after('START', integer('start'))),
    optional(after('INCREMENT', integer('increment'))),
    optional(after('MAX', integer('max'))),
  ],
  run: (view, args): Reply => {
    const name = readName(args);
    const parameters = readParameters(args);
    const present = findSequence(view, name);
    if (present !== undefined) return hasParameters(present, parameters) ? OK : fail(SEQUENCE_EXISTS);
    view.put(SEQUENCE_NAMESPACE, name, createSequence(parameters, view.nowMs), 0);
    return OK;
  },
});

function readParameters(args: Args): SequenceParameters {
  let start: bigint | null = null;
  let increment: bigint | null = null;
  let max: bigint | null = null;
  while (args.remaining > 0) {
    if (args.remaining < 2) fail(SYNTAX_ERROR);
    if (start === null && args.maybeToken('START')) start = BigInt(args.integer());
    else if (increment === null && args.maybeToken('INCREMENT')) increment = BigInt(args.integer());
    else if (max === null && args.maybeToken('MAX')) max = BigInt(args.integer());
    else fail(SYNTAX_ERROR);
  }
  const parameters = { start: start ?? 0n, increment: increment ?? 1n, max };
  if (parameters.increment === 0n) fail(ZERO_INCREMENT);
  if (max !== null && parameters.increment < 0n) fail(MAX_NEEDS_ASCENT);
  if (max !== null && max < parameters.start) fail(MAX_BELOW_START);
  return parameters;
}

const updateCommand = defineCommand({
  name: 'KAHUNA.SEQ|UPDATE',
  since: '0.3.0',
  summary: 'Changes the increment or the maximum of a sequence, or moves it forward. No value can repeat.',
  complexity: 'O(1)',
  flags: ['write', 'fast'],
  ...ON_SEQUENCES,
  arity: -4,
  args: [
    key('name'),
    optional(after('INCREMENT', integer('increment'))),
    optional(oneOf('maximum', after('MAX', integer('max')), token('NOMAX'))),
    optional(after('AFTER', integer('value'))),
  ],
  run: (view, args): Reply => {
    const name = readName(args);
    const change = readChange(args);
    const sequence = findSequence(view, name) ?? fail(NO_SEQUENCE);
    const updated = update(sequence, change, view.nowOf(SEQUENCE_NAMESPACE, name));
    if (typeof updated === 'string') return fail(UPDATE_REFUSALS[updated]);
    if (updated !== sequence) view.put(SEQUENCE_NAMESPACE, name, updated, 0);
    return OK;
  },
});

const UPDATE_REFUSALS = { reversed: SEQUENCE_REVERSED, descending: MAX_NEEDS_ASCENT, pastMax: MAX_BELOW_CURRENT };

function readChange(args: Args): SequenceChange {
  const change: SequenceChange = {};
  while (args.remaining > 0) {
    if (change.increment === undefined && args.maybeToken('INCREMENT')) change.increment = BigInt(args.integer());
    else if (change.max === undefined && args.maybeToken('MAX')) change.max = BigInt(args.integer());
    else if (change.max === undefined && args.maybeToken('NOMAX')) change.max = null;
    else if (change.after === undefined && args.maybeToken('AFTER')) change.after = BigInt(args.integer());
    else fail(SYNTAX_ERROR);
  }
  return change.increment === 0n ? fail(ZERO_INCREMENT) : change;
}

const IDEMPOTENCY = optional(
  block('idempotency', after('IDEMPOTENCY', text('id')), optional(after('PX', integer('milliseconds')))),
);

const next = defineCommand({
  name: 'KAHUNA.SEQ|NEXT',
  since: '0.1.0',
  summary: 'Returns the next value of a sequence. A repeated idempotency id returns the same value again.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'fast'],
  ...ON_SEQUENCES,
  args: [key('name'), IDEMPOTENCY],
  featureOf: (argv) => (hasWord(argv, 5, 'PX') ? 'sequenceIds' : null),
  run: (view, args): Reply => take(view, readDraw(args, readName(args), null)).last,
});

const reserve = defineCommand({
  name: 'KAHUNA.SEQ|RESERVE',
  since: '0.1.0',
  summary: 'Reserves consecutive values of a sequence, either all or none. Returns the first and the last.',
  complexity: 'O(1)',
  flags: ['write', 'denyoom', 'fast'],
  ...ON_SEQUENCES,
  args: [key('name'), integer('count'), IDEMPOTENCY],
  featureOf: (argv) => (hasWord(argv, 6, 'PX') ? 'sequenceIds' : null),
  run: (view, args): Reply => {
    const name = readName(args);
    const count = BigInt(args.integer());
    if (count < 1n) fail(RESERVE_COUNT);
    const { first, last } = take(view, readDraw(args, name, count));
    return [first, last];
  },
});

const ALLOCATION_REFUSALS = {
  exhausted: SEQUENCE_EXHAUSTED,
  mismatch: IDEMPOTENCY_MISMATCH,
  windowFull: idempotencyWindowFull(IDEMPOTENCY_IDS_MAX),
};

function take(view: View, draw: Draw): { readonly first: Reply; readonly last: Reply } {
  const { name } = draw;
  const sequence = findSequence(view, name) ?? fail(NO_SEQUENCE);
  const allocation = allocateOnce(view, sequence, draw);
  if (typeof allocation === 'string') return fail(ALLOCATION_REFUSALS[allocation]);
  if (allocation.sequence !== sequence) view.put(SEQUENCE_NAMESPACE, name, allocation.sequence, 0);
  return { first: int64(allocation.first) ?? 0, last: int64(allocation.last) ?? 0 };
}

const get = defineCommand({
  name: 'KAHUNA.SEQ|GET',
  since: '0.1.0',
  summary: 'Returns the parameters and the state of a sequence.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  ...ON_SEQUENCES,
  args: [key('name')],
  run: (view, args): Reply => {
    const sequence = findSequence(view, readName(args)) ?? fail(NO_SEQUENCE);
    return new MapReply([
      ['current', int64(sequence.current) ?? 0],
      ['start', int64(sequence.start) ?? 0],
      ['increment', int64(sequence.increment) ?? 0],
      ['max', sequence.max === null ? null : (int64(sequence.max) ?? 0)],
      ['revision', sequence.revision],
      ['created-at', sequence.createdAtMs],
      ['updated-at', sequence.updatedAtMs],
    ]);
  },
});

const deleteCommand = defineCommand({
  name: 'KAHUNA.SEQ|DELETE',
  since: '0.1.0',
  summary: 'Deletes a sequence. A sequence created later under the same name starts over.',
  complexity: 'O(1)',
  flags: ['write', 'fast'],
  ...ON_SEQUENCES,
  keyUses: [REMOVES],
  args: [key('name')],
  run: (view, args): Reply => (view.remove(SEQUENCE_NAMESPACE, readName(args)) ? 1 : 0),
});

const list = defineCommand({
  name: 'KAHUNA.SEQ|LIST',
  since: '0.1.0',
  summary: 'Iterates over the names of sequences.',
  complexity: 'O(1) for every call. O(N) for a complete iteration, where N is the number of sequences.',
  flags: ['readonly'],
  ...ON_SEQUENCES,
  args: [integer('cursor'), optional(after('MATCH', pattern())), optional(after('COUNT', integer('count')))],
  allKeys: { kind: 'paged', cursorAt: 2 },
  run: (view, args): Reply => scanNamespace(view, args, SEQUENCE_NAMESPACE),
});

function readName(args: Args): string {
  const name = args.key();
  return name === '' ? fail(EMPTY_SEQUENCE_NAME) : name;
}

/** Parses `[IDEMPOTENCY id [PX milliseconds]]` to the end. */
function readDraw(args: Args, name: string, count: bigint | null): Draw {
  const id = args.maybeToken('IDEMPOTENCY') ? args.text() : null;
  const ttlMs = id !== null && args.maybeToken('PX') ? parseInt64(args.bytes()) : IDEMPOTENCY_RETENTION_MS;
  args.end();
  if (id === '' || (id?.length ?? 0) > IDEMPOTENCY_ID_BYTES_MAX) fail(badIdempotencyId(IDEMPOTENCY_ID_BYTES_MAX));
  if (typeof ttlMs !== 'number' || ttlMs < 1 || ttlMs > RECORD_TTL_MS_MAX)
    return fail(badIdempotencyTtl(RECORD_TTL_MS_MAX));
  return { name, count, id, ttlMs };
}

function findSequence(view: View, name: string): Sequence | undefined {
  const value = view.find(SEQUENCE_NAMESPACE, name)?.value;
  return value instanceof Sequence ? value : undefined;
}

const sequenceCommand = defineContainerWithHelp(
  {
    name: 'KAHUNA.SEQ',
    group: 'kahuna',
    since: '0.1.0',
    summary: 'A container for commands on durable sequences.',
    groupCategory: 'kahuna',
  },
  [create, updateCommand, next, reserve, get, deleteCommand, list],
);

export const sequenceCommands = [sequenceCommand];
