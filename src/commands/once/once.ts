/**
 * KAHUNA.ONCE where it is evaluated; server/once.ts is the part of the client's node.
 *
 * Problem: a client that has lost its node does not know whether its last write was applied, and cannot send it again.
 *
 * Idea: the request travels as a transaction whose first call, the *guard*, names a record (record.ts). The evaluation
 * answers from the record if there is one. Otherwise it runs the other calls and writes their reply into the record.
 * The record is one more key of the transaction, so it commits with the write: in one log entry if all keys are in one
 * partition, and otherwise by two-phase commit. Two attempts with one id conflict on that key like any two writes.
 *
 * Invariant: an evaluation that keeps a change also writes the record.
 */
import type { InSteps } from '../../base/in-steps.ts';
import * as s from '../../base/schema.ts';
import { KahunaError } from '../../base/errors.ts';
import { fail, FUNCTION_NOT_FOUND, stepMalformed } from '../../resp/errors.ts';
import { ErrorReply, OK, type Reply } from '../../resp/reply.ts';
import { ONCE_NAMESPACE } from '../../values/value.ts';
import { Args } from '../framework/args.ts';
import { mustHaveHeadroom } from '../framework/capacity.ts';
import { defineCommand } from '../framework/define.ts';
import { after, integer, key, many, text } from '../framework/grammar.ts';
import type { CommandDefinition, DataCommand } from '../framework/spec.ts';
import { takeArguments } from '../framework/steps.ts';
import type { View } from '../framework/view.ts';
import { scanNamespace } from '../keys/scans.ts';
import { NOT_COMMITTED } from './errors.ts';
import { recordCommit, recordedReply, recordReply, type RecordRequest } from './record.ts';

/** The second argument of the commands below; the first is the key of the record. On the wire: append-only. */
export const ONCE_REQUEST = s.struct({
  digest: s.latin1,
  ttlMs: s.varint,
  /** The client has sent no MULTI, and gets the reply of its one command instead of an array. */
  isSingle: s.bool,
});

interface OnceRequest extends RecordRequest {
  readonly isSingle: boolean;
}

function readRequest(args: Args): OnceRequest {
  try {
    return { key: args.key(), ...s.decode(ONCE_REQUEST, args.bytes()) };
  } catch (error) {
    if (error instanceof KahunaError) return fail(stepMalformed(error.message));
    throw error;
  }
}

function internal(
  definition: Pick<CommandDefinition, 'name' | 'summary' | 'flags' | 'args'> &
    Pick<DataCommand, 'run'> &
    Partial<Pick<DataCommand, 'allKeys'>>,
): DataCommand {
  const spec = defineCommand({
    ...definition,
    group: 'transactions',
    since: '0.3.0',
    complexity: 'O(1)',
    namespace: ONCE_NAMESPACE,
  });
  return { ...spec, origin: 'node for client' };
}

const RECORD_ARGS = [key('record'), text('request')];

export const guardSpec = internal({
  name: '%ONCE',
  summary: 'Returns the recorded reply of its transaction, or null if there is none.',
  flags: ['write', 'denyoom'],
  args: RECORD_ARGS,
  run: (view, args) => recordedReply(view, readRequest(args)) ?? null,
});

export const placeholderSpec = internal({
  name: '%ONCE-OK',
  summary: 'Takes the place of a KAHUNA.ONCE without a command among the replies of EXEC.',
  flags: [],
  args: [],
  run: () => OK,
});

export const commitSpec = internal({
  name: '%ONCE-COMMIT',
  summary: 'Adds its record to an interactive transaction and returns null, unless there is a recorded reply.',
  flags: ['write'],
  args: RECORD_ARGS,
  run: (view, args) => {
    const request = readRequest(args);
    const recorded = recordedReply(view, request);
    if (recorded === undefined) recordCommit(view, request);
    return recorded ?? null;
  },
});

/** Its record makes the answer final: a commit that is still under way has read the record as absent, and fails. */
export const outcomeSpec = internal({
  name: '%ONCE-OUTCOME',
  summary: 'Returns the reply of an interactive commit. If there was none, it records that there will be none.',
  flags: ['write'],
  args: RECORD_ARGS,
  run: (view, args) => {
    const request = readRequest(args);
    const recorded = recordedReply(view, request);
    if (recorded !== undefined) return recorded;
    // Only a new record needs disk space, so this command does not have the guard's flag `denyoom` itself.
    mustHaveHeadroom(view, guardSpec);
    view.mustHaveRoomForOnceRecord?.(request.key);
    recordReply(view, request, NOT_COMMITTED);
    return NOT_COMMITTED;
  },
});

export const listSpec = internal({
  name: '%ONCE-LIST',
  summary: 'Iterates over the keys of the records.',
  flags: ['readonly'],
  args: [integer('cursor'), after('COUNT', integer('count'))],
  allKeys: { kind: 'paged', cursorAt: 1 },
  run: (view, args) => {
    view.countsLookups = false;
    return scanNamespace(view, args, ONCE_NAMESPACE);
  },
});

export const deleteSpec = internal({
  name: '%ONCE-DELETE',
  summary: 'Deletes records, and returns their number.',
  flags: ['write'],
  args: [many(key('record'))],
  run: (view, args) => {
    let count = 0;
    const take = (): void => {
      if (view.remove(ONCE_NAMESPACE, args.key())) count++;
    };
    return takeArguments(view, args, take, () => count);
  },
});

export const onceSpecs = [guardSpec, placeholderSpec, commitSpec, outcomeSpec, listSpec, deleteSpec];

/**
 * The first execution of a transaction, after its guard has found no record. `calls` are the steps of its other calls.
 * They end with the replies, or with something else if a watched key has changed. That is not recorded, so that the
 * client can try again with the same id.
 */
export function* recording(view: View, guard: readonly Buffer[], calls: InSteps<Reply>): InSteps<Reply> {
  const request = readRequest(new Args().reset(guard, 0));
  view.mustHaveRoomForOnceRecord?.(request.key);
  const start = view.savepoint();
  const replies = yield* calls;
  if (!Array.isArray(replies)) return replies;
  const reply: Reply = request.isSingle ? ((replies as readonly Reply[])[0] ?? null) : replies;
  view.countsLookups = false;
  // A script can return such an error after it has written.
  if (invitesRepetition(reply)) view.rollback(start);
  else recordReply(view, request, reply);
  return reply;
}

/** True for the errors that promise that nothing was applied, and that the same request may succeed later. */
function invitesRepetition(reply: Reply): boolean {
  if (!(reply instanceof ErrorReply)) return false;
  return reply === FUNCTION_NOT_FOUND || /^(NOSCRIPT|TRYAGAIN|LOADING|BUSY|OOM|NOREPLICAS) /.test(reply.text);
}
