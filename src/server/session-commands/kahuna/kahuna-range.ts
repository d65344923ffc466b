/** KAHUNA.RANGE: keys in byte order, with the revision from which to watch them (cluster/requests/key-ranges.ts). */
import { endOfPrefix, type KeyRange, prefixOfRange, rangeAfter, successorOf } from '../../../base/key-range.ts';
import type { RangeRequest } from '../../../cluster/api.ts';
import { Args } from '../../../commands/framework/args.ts';
import { after, block, integer, oneOf, optional, text, token } from '../../../commands/framework/grammar.ts';
import { BAD_LEX_RANGE } from '../../../commands/sorted-sets/errors.ts';
import {
  AS_OF_CHOSEN,
  BAD_TIMESTAMP,
  badHistoryCount,
  fail,
  genericError,
  notEphemeral,
  SYNTAX_ERROR,
} from '../../../resp/errors.ts';
import type { Reply } from '../../../resp/reply.ts';
import { descriptorByNumber, EPHEMERAL_DATABASE } from '../../../values/value.ts';
import { sessionCommand } from '../../session/session-command.ts';

const COUNT_DEFAULT = 100;
const COUNT_MAX = 10_000;
const IN_TRANSACTION = genericError('KAHUNA.RANGE reads a snapshot of its own, and cannot be part of KAHUNA.TX');

const range = sessionCommand({
  name: 'KAHUNA.RANGE',
  group: 'kahuna',
  since: '0.5.0',
  summary: 'Returns the keys of a prefix or range in byte order, and the revision from which to watch them.',
  complexity: 'O(N) in each partition, where N is COUNT; with ASOF, also O(M) in the changes since then',
  flags: ['readonly', 'noscript', 'no_multi'],
  categories: ['read'],
  args: [
    oneOf(
      'keys',
      after('PREFIX', text('prefix')),
      block('range', after('FROM', text('min')), after('TO', text('max'))),
    ),
    optional(after('AFTER', text('key'))),
    optional(after('COUNT', integer('count'))),
    optional(token('REV')),
    optional(token('VALUES')),
    optional(after('ASOF', integer('timestamp'))),
  ],
  featureOf: () => 'keyRanges',
  isAfterEarlier: true,
  readsPrefix: (argv) => ({ at: 2, prefix: prefixOfRange(readRange(new Args().reset(argv, 0))) }),
  run: async (session, argv): Promise<Reply> => {
    if (session.database === EPHEMERAL_DATABASE) fail(notEphemeral('KAHUNA.RANGE'));
    if (session.openTransaction !== null) fail(IN_TRANSACTION);
    const request = readRequest(new Args().reset(argv, session.database));
    if (request.at !== 0 && session.asOf !== 0) fail(AS_OF_CHOSEN);
    const page = await session.context.cluster.ranges.read({ ...request, at: request.at || session.asOf });
    const entries = page.entries.map(({ revision, key, type, value }) => {
      const entry = [revision, key, descriptorByNumber(type)?.name ?? 'unknown'];
      return request.withValues ? [...entry, value] : entry;
    });
    return [page.revision, page.last, entries];
  },
});

function readRequest(args: Args): RangeRequest {
  let whole = readRange(args);
  let last: string | null = null;
  let [countMax, at, withValues] = [COUNT_DEFAULT, 0, false];
  while (args.remaining > 0) {
    if (args.maybeToken('AFTER')) last = args.text();
    else if (args.maybeToken('COUNT')) countMax = args.atLeast(1, badHistoryCount(COUNT_MAX));
    else if (args.maybeToken('REV')) whole = { ...whole, isReverse: true };
    else if (args.maybeToken('VALUES')) withValues = true;
    else if (args.maybeToken('ASOF')) at = args.atLeast(1, BAD_TIMESTAMP);
    else fail(SYNTAX_ERROR);
  }
  if (countMax > COUNT_MAX) fail(badHistoryCount(COUNT_MAX));
  return { database: args.database, range: last === null ? whole : rangeAfter(whole, last), countMax, at, withValues };
}

function readRange(args: Args): KeyRange {
  if (args.maybeToken('PREFIX')) {
    const start = args.text();
    return { start, end: endOfPrefix(start), isReverse: false };
  }
  const start = args.maybeToken('FROM') ? boundOf(args.text(), '(') : fail(SYNTAX_ERROR);
  const end = args.maybeToken('TO') ? boundOf(args.text(), '[') : fail(SYNTAX_ERROR);
  return start === null ? { start: '', end: '', isReverse: false } : { start, end, isReverse: false };
}

/** The first name after a bound; null if there is none. With the bracket `behind`, the bound lies behind its name. */
function boundOf(bound: string, behind: '(' | '['): string | null {
  if (bound === '-') return '';
  if (bound === '+') return null;
  if (!/^[[(]/.test(bound)) fail(BAD_LEX_RANGE);
  return bound.startsWith(behind) ? successorOf(bound.slice(1)) : bound.slice(1);
}

export const kahunaRangeCommands = [range] as const;
