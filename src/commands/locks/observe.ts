/**
 * KAHUNA.LOCK OBSERVE: INFO that waits for another holder. The request names the token that its client knows, so a
 * leader keeps nothing that the next one would need. It has no place among the waiters (leader/waiting/parked.ts).
 */
import { fail, resultOrError, SYNTAX_ERROR } from '../../resp/errors.ts';
import { ErrorReply, MapReply, NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { DATABASE_COUNT, LOCK_NAMESPACE } from '../../values/value.ts';
import type { KeyRef } from '../collections/elements.ts';
import { Args } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import { after, integer, key, optional, token as word } from '../framework/grammar.ts';
import type { DataCommand } from '../framework/spec.ts';
import type { AwaitedKey, Condition, View } from '../framework/view.ts';
import { EPHEMERAL, hasWordFrom, readResource } from './arguments.ts';
import { BAD_BLOCK, BAD_TOKEN } from './errors.ts';
import { type Fields, type Holder, holderOfGrant } from './holders.ts';
import { withValuesHidden } from './read-rights.ts';
import { BY_HOLDERS, type Family, headingOf, type Holders, holdersOf } from './subcommands.ts';
import { liveGrants } from './grants.ts';
import { findLock } from './lock-tokens.ts';

const OPTIONS_AT = 4;

interface Observation {
  readonly name: KeyRef;
  readonly token: number;
  /** 0 = it does not wait. */
  readonly timeoutMs: number;
  readonly showsValues: boolean;
}

export function defineObserve(family: Family, describe: (holders: Holders) => Fields): DataCommand {
  return defineCommand({
    ...headingOf(family, 'OBSERVE', "Replies as INFO does, as soon as the holder's token differs from the given one."),
    complexity: BY_HOLDERS,
    flags: ['readonly', 'blocking'],
    args: [
      key('resource'),
      integer('token'),
      optional(after('BLOCK', integer('milliseconds'))),
      optional(word('NOVALUES')),
      EPHEMERAL,
    ],
    featureOf: () => 'registration',
    limitedTo: withValuesHidden(OPTIONS_AT),
    asksEphemeral: (argv) => hasWordFrom(argv, OPTIONS_AT, 'EPHEMERAL'),
    waitMsOf,
    run: (view, args): Reply => {
      const observation = readObservation(args);
      const { name, token, timeoutMs, showsValues } = observation;
      const holders = holdersOf(view, name, family, showsValues);
      const metAtMs = differsAtMs(view, holders?.first, token);
      const untilMs = view.firstRunMs + timeoutMs;
      if (metAtMs !== 0 && view.mayWait && view.nowMs < untilMs)
        view.waitFor(awaitedKeys(view, family, observation), untilMs, metAtMs);
      return holders === null ? NULL_ARRAY : new MapReply(describe(holders));
    },
  });
}

/** See Condition.metAtMs. A lease with a TTL of 0 still runs, because its renewal is waiting. */
function differsAtMs(view: View, first: Holder | undefined, known: number): number {
  const { token = 0, ttlMs = -1 } = first ?? {};
  if (token !== known) return 0;
  return ttlMs === -1 ? Number.POSITIVE_INFINITY : view.nowMs + Math.max(1, ttlMs);
}

/** The lock of a library ends with its key, without a change of the record. */
function awaitedKeys({ ephemeral }: View, family: Family, { name, token }: Observation): readonly AwaitedKey[] {
  const condition: Condition = {
    name: `token ${token} in ${name.namespace}`,
    type: null,
    takes: false,
    metAtMs: (view) => differsAtMs(view, firstHolder(view, name, family), token),
  };
  const record = { namespace: LOCK_NAMESPACE, key: name.key, condition };
  return ephemeral === undefined && name.namespace < DATABASE_COUNT ? [record, { ...name, condition }] : [record];
}

/** It runs after each change of the lock, so it must not sort the holders. */
function firstHolder(view: View, name: KeyRef, family: Family): Holder | undefined {
  const oldest = liveGrants(view, name.key, findLock(view, name.key)).any;
  return oldest === undefined ? holdersOf(view, name, family, false)?.first : holderOfGrant(view, name.key, oldest);
}

function readObservation(args: Args): Observation {
  const name = { namespace: args.database, key: readResource(args) };
  const token = args.atLeast(0, BAD_TOKEN);
  let timeoutMs = 0;
  let showsValues = true;
  let isEphemeral = false;
  while (args.remaining > 0) {
    if (timeoutMs === 0 && args.maybeToken('BLOCK')) timeoutMs = args.atLeast(0, BAD_BLOCK) || Number.POSITIVE_INFINITY;
    else if (showsValues && args.maybeToken('NOVALUES')) showsValues = false;
    else if (!isEphemeral && args.maybeToken('EPHEMERAL')) isEphemeral = true;
    else fail(SYNTAX_ERROR);
  }
  return { name, token, timeoutMs, showsValues };
}

function waitMsOf(argv: readonly Buffer[]): number {
  const observation = resultOrError(() => readObservation(new Args().reset(argv.slice(1), LOCK_NAMESPACE)));
  return observation instanceof ErrorReply ? 0 : observation.timeoutMs;
}
