/**
 * Internal commands that nodes use for the point-in-time reads of their sessions (txn/past/as-of-reads.ts). Clients cannot
 * call them.
 */
import { assert } from '../../../base/assert.ts';
import { encode, timestamp } from '../../../base/schema.ts';
import type { DataCommand } from '../../../commands/framework/spec.ts';
import { databaseSwapped, NO_HISTORY } from '../../../resp/errors.ts';
import { ReplyError } from '../../../resp/reply.ts';
import { FOUND_KEYS, KEYS_AT, type ObjectAt, OBJECTS_AT, PAGE_AT } from '../../records/past/as-of-codec.ts';
import { CHANGES_PAGE, CHANGES_SINCE, REVISION_VALUES, REVISIONS } from '../../records/past/past-changes-codec.ts';
import type { EvaluationView } from '../evaluation-view.ts';
import { HistoryReads } from './history-reads.ts';
import { spec } from '../steps/transaction-steps.ts';

/** Answers with the objects of the keys as of a timestamp. */
export const keysAtSpec = spec('%PASTKEYS', 'readonly', KEYS_AT, (view, { at, keys }) => {
  const named = keys.map(({ namespace, key }) => ({ namespace: view.namespaceOf(namespace), key }));
  const found = pastOf(view)
    .keysAt(named, at)
    .map((key): ObjectAt => {
      if (key?.value === undefined) return null;
      return { ...key, value: key.value };
    });
  return encode(OBJECTS_AT, found);
});

/** Answers with a page of the keys that existed at a timestamp. */
export const pageAtSpec = spec('%PASTPAGE', 'readonly', PAGE_AT, (view, { at, namespace, type, count, cursor }) => {
  const request = {
    namespace: view.namespaceOf(namespace),
    cursor,
    count,
    matches: () => true,
    filter: '*',
    ...(type === 0 ? {} : { type }),
  };
  return encode(FOUND_KEYS, pastOf(view).scanAt(request, at, false));
});

/**
 * Answers with a closed timestamp: everything up to it has committed, and no leader will commit anything else at or
 * below it. It is at least the requested one, unless a transaction that is prepared here may still commit below that.
 * Requires that history is kept.
 */
export const closeSpec = spec('%CLOSE', 'readonly', timestamp, (view, at) => {
  // Without history, several changes of a collection may be merged into one version.
  if (!pastOf(view).isKept && view.changes.holds.floor === 0) throw new ReplyError(NO_HISTORY);
  // A client must be able to resume from the answer.
  view.clock.promise(Math.max(at, pastOf(view).floor));
  view.reads.observeEvaluated();
  return Math.min(view.clock.logged, view.participants.locks.preparedFloor);
});

/** Answers with a page of the changes between two timestamps. */
export const changesSpec = spec('%CHANGES', 'readonly', CHANGES_SINCE, (view, { database, ...since }) => {
  const namespace = view.namespaceOf(database);
  // Before the last swap, the changes of another namespace counted as those of the database.
  const namedAt = view.namespaces.namedAt(namespace);
  if (namedAt > since.after) throw new ReplyError(databaseSwapped(database, namedAt));
  // This time range is closed: no transaction that is prepared here commits in it. So the search and those transactions
  // do not wait for each other.
  view.clock.promise(since.upTo);
  view.reads.observeEvaluated();
  return encode(CHANGES_PAGE, pastOf(view).changes({ ...since, namespace }));
});

/** Answers with the string values of the given revisions. */
export const revisionsSpec = spec('%REVISIONS', 'readonly', REVISIONS, (view, { database, names }) => {
  const namespace = view.namespaceOf(database);
  const namedAt = view.namespaces.namedAt(namespace);
  if (names.some(({ revision }) => revision < namedAt)) throw new ReplyError(databaseSwapped(database, namedAt));
  return encode(REVISION_VALUES, pastOf(view).revisions(namespace, names));
});

export const asOfSpecs: readonly DataCommand[] = [keysAtSpec, pageAtSpec, closeSpec, changesSpec, revisionsSpec];

export function pastOf(view: EvaluationView): HistoryReads {
  assert(view.past instanceof HistoryReads, 'a leader reads the past from its own data');
  return view.past;
}
