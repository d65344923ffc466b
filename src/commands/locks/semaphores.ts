/**
 * KAHUNA.SEMAPHORE. A semaphore is a lock whose grants take some of a limited number of permits (grants.ts). Each
 * request states the limit, so a semaphore need not be created, and takes no more space than a lock while it is free.
 */
import { after, integer, optional } from '../framework/grammar.ts';
import { defineContainerWithHelp } from '../framework/syntax.ts';
import { defineBreak } from './break.ts';
import { defineToken } from './fencing.ts';
import {
  defineAcquire,
  defineExtend,
  defineInfo,
  defineList,
  defineRelease,
  defineWaiters,
  type Family,
  holdersReply,
  WAITERS_SHOWN_MAX,
} from './subcommands.ts';

const SEMAPHORES: Family = {
  name: 'KAHUNA.SEMAPHORE',
  since: '0.3.0',
  kind: 'semaphore',
  owns: ({ terms }) => terms.mode === 'semaphore',
  hasKeys: false,
};

const info = defineInfo(
  SEMAPHORES,
  'Returns the limit, the used and available permits, the number of waiters and the holders, or nil if there are none.',
  (holders) => {
    const { kind, limit, all, waiterCount } = holders;
    if (kind !== 'semaphore') return null;
    const used = all.reduce((sum, { permits }) => sum + permits, 0);
    return [
      ['limit', limit],
      ['used', used],
      ['available', limit - used],
      ['waiters', waiterCount],
      ['holders', holdersReply(holders)],
    ];
  },
);

export const semaphoreCommand = defineContainerWithHelp(
  {
    name: SEMAPHORES.name,
    group: 'kahuna',
    since: SEMAPHORES.since,
    summary: 'A container for commands on semaphores with fencing tokens.',
    groupCategory: 'kahuna',
  },
  [
    defineAcquire(
      SEMAPHORES,
      'Acquires or renews permits of a semaphore. Returns a fencing token, or nil if too few are available or others wait.',
      [after('LIMIT', integer('limit')), optional(after('PERMITS', integer('permits')))],
    ),
    defineExtend(
      SEMAPHORES,
      "Extends the lease of an owner's permits. Returns its fencing token, or nil if it holds none.",
    ),
    defineRelease(SEMAPHORES, 'Releases all permits of an owner. Returns 1, or 0 if it holds none.'),
    info,
    defineWaiters(
      SEMAPHORES,
      `Returns the first ${WAITERS_SHOWN_MAX} requests that wait for permits, with their owners and the time that they have waited.`,
    ),
    defineToken(
      SEMAPHORES,
      'Returns the fencing token of an owner, or nil if it holds no permits. Without OWNER, returns a number that no token has exceeded.',
    ),
    defineList(SEMAPHORES, 'Iterates over the semaphores that have holders.'),
    defineBreak(SEMAPHORES, 'Takes the permits from all holders or from one, and fences them. Returns their number.'),
  ],
);
