/**
 * Shared by the steps of transactions (participant.ts, transaction-calls.ts): their specs, the names of their keys, and
 * the changes that a transaction has prepared.
 */
import { assert, mustExist } from '../../../base/assert.ts';
import type { InSteps } from '../../../base/in-steps.ts';
import { KahunaError } from '../../../base/errors.ts';
import { decode, type Schema } from '../../../base/schema.ts';
import type { Call } from '../../../commands/framework/call.ts';
import { defineCommand } from '../../../commands/framework/define.ts';
import { leaseTimeOf } from '../../../commands/framework/lookup.ts';
import type { CommandFlag, DataCommand } from '../../../commands/framework/spec.ts';
import type { View } from '../../../commands/framework/view.ts';
import { stepMalformed, tryAgain } from '../../../resp/errors.ts';
import { type Reply, ReplyError } from '../../../resp/reply.ts';
import { LargeCollection } from '../../../values/collections/large.ts';
import { PackedCollection } from '../../../values/collections/packed.ts';
import { Lock } from '../../../values/locks/lock.ts';
import { LOCK_NAMESPACE, TRANSACTION_NAMESPACE, type Value } from '../../../values/value.ts';
import type { ValueBlob } from '../../../values/blob.ts';
import { UNSWAPPED } from '../../records/databases.ts';
import { type PartitionWideChange, partitionWideChangeOf } from '../../records/open-transactions.ts';
import type { Fetched } from '../../records/transaction-messages.ts';
import type { ElementChanges, FetchedObject, KeyName, KeyWrite } from '../../records/transaction-parts.ts';
import { EvaluationView } from '../evaluation-view.ts';
import { applyFlushes } from '../partition-wide/flushes.ts';

/** An internal command whose only argument is a request of type T. */
export interface Step<T> extends DataCommand {
  readonly request: Schema<T>;
}

const STEP_NAME = Buffer.from('%');

export function stepCall(command: DataCommand, payload: Buffer): Call {
  return { command, argv: [STEP_NAME, payload], database: 0 };
}

/**
 * A payload that cannot be read is answered with an error, because another version of this program may have sent it.
 */
export function spec<T>(
  name: string,
  flags: 'readonly' | 'write' | readonly CommandFlag[],
  request: Schema<T>,
  run: (view: EvaluationView, request: T, payload: Uint8Array) => Reply,
): Step<T> {
  const decodeRequest = (payload: Uint8Array): T => decode(request, payload);
  return defineCommand({
    name,
    group: 'kahuna',
    since: '0.2.0',
    summary: 'A step of a request across partitions; internal',
    complexity: 'O(N)',
    flags: typeof flags === 'string' ? [flags] : flags,
    args: [{ name: 'payload', type: 'string' }],
    request,
    run: (view: View, args): Reply => {
      assert(view instanceof EvaluationView, 'steps are evaluated at the leader of a partition');
      const payload = args.bytes();
      return run(view, mustBeReadable(decodeRequest, payload), payload);
    },
  }) as Step<T>;
}

export function mustBeReadable<T>(read: (payload: Uint8Array) => T, payload: Uint8Array): T {
  try {
    return read(payload);
  } catch (error) {
    if (error instanceof KahunaError) throw new ReplyError(stepMalformed(error.message));
    throw error;
  }
}

/** Elements of a new collection that are added without a pause. */
const PUT_AT_ONCE_MAX = 1_000;
/** Keys or elements between two points at which a step may pause. */
const TAKEN_PER_STEP = 32;

/** Returns a function to call for each key or element. It returns true if it is time to pause before this one. */
export function everyFew(): () => boolean {
  let count = 0;
  return () => {
    count++;
    return count % TAKEN_PER_STEP === 0;
  };
}

export function* everyOf<T>(items: readonly T[], holds: (item: T) => boolean): InSteps<boolean> {
  const isStepDue = everyFew();
  for (const item of items) {
    if (isStepDue()) yield;
    if (!holds(item)) return false;
  }
  return true;
}

/** Translates database numbers to namespaces. Throws WrongPartition if a key has left the partition. */
export function located<T extends KeyName>(view: EvaluationView, names: readonly T[]): readonly T[] {
  view.participants.mustBeHere(names);
  if (view.namespaces.databases === UNSWAPPED) return names;
  return names.map((name) => ({ ...name, namespace: view.namespaceOf(name.namespace) }));
}

/** A coordinator gets no lease that has ended, so it knows that the clock of an overdue one is stopped. */
export function withoutLapsed(view: EvaluationView, key: string, value: Value): Value {
  if (!(value instanceof Lock)) return value;
  const grants = value.grantsAt(leaseTimeOf(view, LOCK_NAMESPACE, key));
  return grants === value.grants ? value : value.with(grants);
}

/** The answer that has these objects. */
export function fetchedIn(view: EvaluationView, hasObjects: boolean, objects: readonly FetchedObject[]): Fetched {
  const { participants, nowMs, wallMs } = view;
  const settled = view.reads.settledTimestamp;
  return { hasObjects, term: participants.term, settled, nowMs, wallMs, objects, closed: participants.closedTimestamp };
}

/** Clients' transactions write to the namespace of transaction records only to change databases as a whole. */
export function mustBeWritable(writes: readonly KeyWrite[]): void {
  let isPastFlushes = false;
  for (const { namespace, key, object, elements, isStaged = false } of writes) {
    const change = namespace === TRANSACTION_NAMESPACE ? partitionWideChangeOf(key) : null;
    if (namespace === TRANSACTION_NAMESPACE && (object !== null || change === null))
      throw new ReplyError(stepMalformed('it writes what is no key'));
    if (change?.kind !== 'flush') isPastFlushes = true;
    else if (isPastFlushes) throw new ReplyError(stepMalformed('a flush follows another change'));
    if (object?.value instanceof LargeCollection !== (elements !== undefined || isStaged))
      throw new ReplyError(stepMalformed('it writes a collection without its elements'));
  }
}

export function* apply(view: EvaluationView, writes: readonly KeyWrite[]): InSteps<void> {
  const isStepDue = everyFew();
  let presentlyEarlierBy = 0;
  const moveTo = (earlierBy: number): void => {
    if (earlierBy !== presentlyEarlierBy) view.changes.continueAt(view.timestamp + presentlyEarlierBy - earlierBy);
    presentlyEarlierBy = earlierBy;
  };
  for (const write of applyFlushes(view, writes)) {
    const { namespace, key, object, elements, isStaged, forgetsPast = false } = write;
    if (isStepDue()) yield;
    moveTo(write.earlierBy ?? 0);
    const options = { forgetsPast, lockMark: object?.lockMark };
    if (namespace === TRANSACTION_NAMESPACE)
      applySwap(view, mustExist(partitionWideChangeOf(key), 'what is written there was looked at'));
    else if (elements !== undefined)
      yield* applyElements(view, { namespace, key }, mustExist(object, 'the head comes along'), elements);
    else if (object !== null && isStaged === true)
      view.store(namespace, key, stagedValueFor(view, { namespace, key }), object.expiresAtMs, options);
    else if (object !== null && object.value instanceof PackedCollection && object.value.count > PUT_AT_ONCE_MAX)
      yield* putElements(view, { namespace, key }, { ...object, value: object.value, forgetsPast });
    else if (object !== null) view.store(namespace, key, object.value, object.expiresAtMs, options);
    else {
      // The key was set in a way that forgets its past, and then deleted.
      if (forgetsPast) view.store(namespace, key, '', 0, { forgetsPast });
      view.erase(namespace, key);
    }
  }
  moveTo(0);
}

/**
 * The collection that the transaction has sent for the key before (staged-values.ts). Throws ReplyError if this leader
 * does not have it.
 */
function stagedValueFor({ participants }: EvaluationView, { namespace, key }: KeyName): LargeCollection {
  const stagedValue = participants.own?.stagedValue ?? null;
  if (stagedValue?.namespace === namespace && stagedValue.key === key && stagedValue.collection.id !== '')
    return stagedValue.collection;
  throw new ReplyError(tryAgain('the elements of a collection were lost with a leader'));
}

/** Stores a collection with so many elements that they are added in steps. */
function* putElements(
  view: EvaluationView,
  { namespace, key }: KeyName,
  {
    value,
    expiresAtMs,
    lockMark,
    forgetsPast,
  }: ValueBlob & { readonly value: PackedCollection; readonly forgetsPast: boolean },
): InSteps<void> {
  const { type, state } = value;
  const collection = new LargeCollection(type, { id: '', seed: view.random.u32(), count: 0, bytes: 0, state });
  view.store(namespace, key, collection, expiresAtMs, { forgetsPast, lockMark });
  const isStepDue = everyFew();
  for (const [name, payload] of value.entries()) {
    if (isStepDue()) yield;
    view.setElement(namespace, key, name, payload);
  }
}

/** Changes elements of the key's collection in place. The key has not changed since the transaction read it. */
function* applyElements(
  view: EvaluationView,
  { namespace, key }: KeyName,
  { value: head, expiresAtMs, lockMark }: ValueBlob,
  elements: ElementChanges,
): InSteps<void> {
  const collection = view.reads.resident(namespace, key)?.value;
  if (!(collection instanceof LargeCollection && head instanceof LargeCollection))
    throw new ReplyError(stepMalformed('it changes elements of what is no large collection'));
  if (head.state !== collection.state) view.setElementState(namespace, key, head.state);
  const isStepDue = everyFew();
  for (const [name, payload] of elements) {
    if (isStepDue()) yield;
    view.setElement(namespace, key, name, payload);
  }
  view.store(namespace, key, collection, expiresAtMs, { lockMark });
}

function applySwap(view: EvaluationView, change: PartitionWideChange): void {
  assert(change.kind === 'swap', 'flushes stand first');
  view.databases.swap(change.first, change.second);
}
