/** Fenced locks, exclusive and shared: KAHUNA.LOCK and KAHUNA.FENCE. grants.ts has the rules. */
import type { InSteps } from '../../base/in-steps.ts';
import { NULL_ARRAY, type Reply } from '../../resp/reply.ts';
import { LOCK_NAMESPACE } from '../../values/value.ts';
import { defineCommand } from '../framework/define.ts';
import { integer, key, many, optional, token as word } from '../framework/grammar.ts';
import { takeSteps } from '../framework/steps.ts';
import { defineContainerWithHelp } from '../framework/syntax.ts';
import type { View } from '../framework/view.ts';
import { acquireArguments, hasOption, readAcquisition, readResources, waitMsOf } from './arguments.ts';
import { defineBreak } from './break.ts';
import { defineToken, fence } from './fencing.ts';
import { type Acquisition, grant, liveGrants, maybeWait, obstacle } from './grants.ts';
import { clientFields, type Fields, leaseFields } from './holders.ts';
import { expectFloors, findLock } from './lock-tokens.ts';
import { defineObserve } from './observe.ts';
import {
  defineAcquire,
  defineExtend,
  defineInfo,
  defineList,
  defineRelease,
  defineWaiters,
  type Family,
  type Holders,
  holdersReply,
  WAITERS_SHOWN_MAX,
} from './subcommands.ts';

const LOCKS: Family = {
  name: 'KAHUNA.LOCK',
  since: '0.1.0',
  kind: 'lock',
  owns: ({ terms }) => terms.mode !== 'semaphore',
  hasKeys: true,
};

const RESOURCES_PER_STEP = 16;
const TERMS = [optional(word('SHARED'))];

const acquire = defineAcquire(
  LOCKS,
  'Acquires or renews an exclusive or shared lock. Returns its fencing token, or nil if others hold it or wait for it.',
  TERMS,
);

const MACQUIRE = { name: 'KAHUNA.LOCK|MACQUIRE', lease: { verb: 'MACQUIRE', kind: 'lock' } } as const;

const macquire = defineCommand({
  ...MACQUIRE,
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Acquires or renews several locks, either all or none. Returns their fencing tokens.',
  complexity: 'O(N) where N is the number of resources.',
  flags: ['write', 'denyoom', 'blocking'],
  args: [integer('numkeys'), many(key('resource')), ...acquireArguments(TERMS)],
  namespace: LOCK_NAMESPACE,
  asksEphemeral: (argv) => hasOption(argv, 'EPHEMERAL'),
  waitMsOf: (argv) => waitMsOf(argv, MACQUIRE, readResources),
  run: (view, args): Reply => {
    const resources = readResources(args);
    const acquisition = readAcquisition(args, MACQUIRE, view.nowMs);
    return takeSteps(view, acquireAll(view, resources, acquisition));
  },
});

/**
 * The request waits for its first obstacle in the order of the names, and keeps a place in the queues of the locks before
 * that one. The places prevent starvation. It is in no queue of a later name, so requests cannot wait for each other in
 * a cycle, even if two queues disagree about which of them is older. A cycle through a client that already holds a lock
 * ends when the places give way (partition/leader/locks/giving-way.ts).
 */
function* acquireAll(view: View, resources: readonly string[], acquisition: Acquisition): InSteps<Reply> {
  const unrecorded: string[] = [];
  const wanted: string[] = [];
  for (const [i, resource] of [...new Set(resources)].sort().entries()) {
    if (i > 0 && i % RESOURCES_PER_STEP === 0) yield;
    const lock = findLock(view, resource);
    if (lock === undefined) unrecorded.push(resource);
    if (liveGrants(view, resource, lock).of(acquisition.owner) === undefined) wanted.push(resource);
    const fitsMs = obstacle(view, resource, lock, acquisition);
    if (fitsMs === null) continue;
    maybeWait(view, wanted, acquisition, fitsMs);
    return NULL_ARRAY;
  }
  expectFloors(view, unrecorded);
  const tokens: number[] = [];
  for (const [i, resource] of resources.entries()) {
    if (i > 0 && i % RESOURCES_PER_STEP === 0) yield;
    tokens.push(grant(view, resource, findLock(view, resource), acquisition));
  }
  return tokens;
}

const info = defineInfo(
  LOCKS,
  'Returns the owner, token, expiry, number of waiters, kind and client of a lock, and all holders of a shared one, or nil if it is free.',
  describeLock,
);

function describeLock(holders: Holders): Fields {
  const { kind, mode, first, waiterCount } = holders;
  const several: Fields =
    mode === 'exclusive'
      ? []
      : [
          ['mode', mode],
          ['holders', holdersReply(holders)],
        ];
  return [
    ['owner', first.owner],
    ['token', first.token],
    ...leaseFields(first),
    ['waiters', waiterCount],
    ...several,
    ['kind', kind],
    ...clientFields(first),
  ];
}

const lockCommand = defineContainerWithHelp(
  {
    name: 'KAHUNA.LOCK',
    group: 'kahuna',
    since: '0.1.0',
    summary: 'A container for commands on locks with fencing tokens.',
    groupCategory: 'kahuna',
  },
  [
    acquire,
    macquire,
    defineExtend(
      LOCKS,
      'Extends the lease of a lock. Returns its fencing token, or nil if the owner does not hold it.',
    ),
    defineRelease(LOCKS, 'Releases a lock. Returns 1, or 0 if the owner does not hold it.'),
    info,
    defineObserve({ ...LOCKS, since: '0.5.0' }, describeLock),
    defineWaiters(
      { ...LOCKS, since: '0.3.0' },
      `Returns the first ${WAITERS_SHOWN_MAX} requests that wait for a lock, with their owners and the time that they have waited.`,
    ),
    defineToken(
      LOCKS,
      'Returns the fencing token of an owner, or nil if it does not hold the lock. Without OWNER, returns a number that no token has exceeded.',
    ),
    defineList(LOCKS, 'Iterates over the resources whose locks are held, including the locks of libraries.'),
    defineBreak(LOCKS, 'Takes a lock from all its holders or from one, and fences them. Returns their number.'),
  ],
);

export const lockCommands = [lockCommand, fence];
