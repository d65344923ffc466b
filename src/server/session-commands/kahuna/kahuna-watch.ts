/**
 * KAHUNA.WATCH: the changes of keys after a revision (cluster/changes/change-feed.ts). It works like a blocking read of
 * a stream: each reply names the revision from which the next request resumes, on any node.
 */
import { type FeedPage, type FeedRequest, type KeyChange, valueTypeOf } from '../../../cluster/api.ts';
import { isToken } from '../../../commands/framework/args.ts';
import { after, integer, key, oneOf, optional, text, token } from '../../../commands/framework/grammar.ts';
import { timeoutMsOf } from '../../../commands/framework/waiting-time.ts';
import {
  BAD_TIMESTAMP,
  badHistoryCount,
  fail,
  AS_OF_CHOSEN,
  notEphemeral,
  SYNTAX_ERROR,
} from '../../../resp/errors.ts';
import { type Reply, ReplyError } from '../../../resp/reply.ts';
import { descriptorByNumber, EPHEMERAL_DATABASE } from '../../../values/value.ts';
import { refusalOf } from '../../access/session-access.ts';
import { maybeInteger, mustIntegerAt, mustTimeoutAt, textAt, upperAt } from '../../arguments.ts';
import { sessionCommand } from '../../session/session-command.ts';
import type { Session } from '../../session/session.ts';
import { tooEarly } from '../../../commands/framework/features.ts';
import { waitUnlessUnblocked } from '../../wait-command.ts';

const NO_BYTES = Buffer.alloc(0);
const COUNT_DEFAULT = 100;
const COUNT_MAX = 10_000;
/**
 * Maximum duration of one request to the cluster, in ms: after it, the command checks whether its client is still
 * there.
 */
const ROUND_MS = 1_000;

const watch = sessionCommand({
  name: 'KAHUNA.WATCH',
  group: 'kahuna',
  since: '0.2.0',
  summary: 'Returns the changes to a key or prefix after a revision ($ means now), and the revision to resume at.',
  complexity: 'O(N) where N is the number of changes; O(N) in the keys of the prefix if many keys have changed',
  flags: ['readonly', 'blocking', 'noscript', 'no_multi'],
  categories: ['read'],
  args: [
    integer('revision'),
    oneOf('filter', after('KEY', key()), after('PREFIX', text('prefix'))),
    optional(after('COUNT', integer('count'))),
    optional(after('BLOCK', integer('milliseconds'))),
    optional(token('VALUES')),
    optional(token('NOTTL')),
  ],
  keysOf: (argv) => (argv.length > 3 && isToken(argv[2] ?? NO_BYTES, 'KEY') ? [3] : []),
  waitMsOf: (argv) => {
    const at = argv.findIndex((_, i) => i > 3 && upperAt(argv, i) === 'BLOCK');
    return at === -1 ? 0 : timeoutMsOf(argv[at + 1]);
  },
  isAfterEarlier: true,
  readsPrefix: true,
  run: async (session, argv, server): Promise<Reply> => {
    if (session.asOf !== 0) fail(AS_OF_CHOSEN);
    const wanted = readArguments(session, argv);
    const page = await awaitChanges(session, wanted);
    // The rights of the user may have changed while it waited.
    const entry = server.table.findByFullName('kahuna.watch');
    const refusal = entry === undefined ? null : refusalOf(session, entry, argv);
    if (refusal !== null) throw new ReplyError(refusal);
    if (!wanted.withValues) return [page.upTo, page.changes.map(shown)];
    const values = await session.context.cluster.feed.values(page.changes);
    const told = page.changes.slice(0, values.length).map((change, i) => [...shown(change), values[i] ?? null]);
    const isAll = told.length === page.changes.length;
    return [isAll ? page.upTo : (page.changes[told.length - 1]?.timestamp ?? 0), told];
  },
});

interface Wanted {
  readonly request: Omit<FeedRequest, 'waitMs'>;
  /** Infinity: no timeout. */
  readonly blockMs: number;
  readonly withValues: boolean;
}

function readArguments(session: Session, argv: readonly Buffer[]): Wanted {
  if (session.database === EPHEMERAL_DATABASE) fail(notEphemeral('KAHUNA.WATCH'));
  const from = textAt(argv, 1);
  const revision = maybeInteger(from) ?? 0;
  if (from !== '$' && revision < 1) fail(BAD_TIMESTAMP);
  const word = upperAt(argv, 2);
  if (word !== 'KEY' && word !== 'PREFIX') fail(SYNTAX_ERROR);
  let countMax = COUNT_DEFAULT;
  let blockMs = 0;
  const flags = new Set<string>();
  for (let i = 4; i < argv.length; i++) {
    const option = upperAt(argv, i);
    if (option === 'VALUES' || option === 'NOTTL') {
      flags.add(option);
      continue;
    }
    i++;
    if (i >= argv.length) fail(SYNTAX_ERROR);
    if (option === 'COUNT') {
      countMax = mustIntegerAt(argv, i);
      if (countMax < 1 || countMax > COUNT_MAX) fail(badHistoryCount(COUNT_MAX));
    } else if (option === 'BLOCK') {
      blockMs = mustTimeoutAt(argv, i, session.context.platform.clock.wallMs()) || Number.POSITIVE_INFINITY;
    } else fail(SYNTAX_ERROR);
  }
  const filter = { isPrefix: word === 'PREFIX', text: textAt(argv, 3) };
  const after = from === '$' ? null : revision;
  const omitsExpiry = flags.has('NOTTL');
  if (omitsExpiry && !session.context.cluster.hasFeature('revisionOrder')) fail(tooEarly('KAHUNA.WATCH'));
  const request = { database: session.database, filter, after, countMax, omitsExpiry };
  return { request, blockMs, withValues: flags.has('VALUES') };
}

function awaitChanges(session: Session, { request, blockMs }: Wanted): Promise<FeedPage> {
  const { cluster, platform } = session.context;
  const deadlineMs = platform.clock.monotonicMs() + blockMs;
  let { after } = request;
  const ask = (waitMs: number): Promise<FeedPage> => cluster.feed.read({ ...request, after, waitMs });
  const rounds = async (isOver: () => boolean): Promise<FeedPage> => {
    for (;;) {
      const leftMs = Math.max(0, deadlineMs - platform.clock.monotonicMs());
      const page = await ask(Math.min(leftMs, ROUND_MS));
      if (page.changes.length > 0 || leftMs === 0 || isOver()) return page;
      after = page.upTo;
    }
  };
  return waitUnlessUnblocked(session, { rounds, now: () => ask(0) });
}

/** Revision, key, and type or what else has happened. */
function shown(change: KeyChange): readonly Reply[] {
  if (change.kind === 'set')
    return [change.timestamp, change.key, descriptorByNumber(valueTypeOf(change))?.name ?? 'unknown'];
  if (change.kind === 'deleted') return [change.timestamp, change.key, 'none'];
  return [change.timestamp, null, change.kind];
}

export const kahunaWatchCommands = [watch] as const;
