/** KAHUNA.HOLD: keeps a timestamp readable for as long as the client renews a lease. */
import { mustIntegerIn } from '../../../commands/framework/args.ts';
import { after, integer, text } from '../../../commands/framework/grammar.ts';
import { BAD_TIMESTAMP, fail, mustNotBeFuture, SYNTAX_ERROR } from '../../../resp/errors.ts';
import { ErrorReply, MapReply, type Reply } from '../../../resp/reply.ts';
import { textAt, upperAt } from '../../arguments.ts';
import { sessionCommand } from '../../session/session-command.ts';
import { sessionContainer } from '../../session/session-container.ts';
import { helpCommand } from '../help.ts';

const BAD_HOLD_ID = new ErrorReply('ERR the id of a hold is an integer, as KAHUNA.HOLD ACQUIRE returns it');

const HOLDER_BYTES_MAX = 128;
const LEASE_MIN_MS = 1_000;
const LEASE_MAX_MS = 30 * 24 * 3_600_000;
const BAD_HOLDER = new ErrorReply(`ERR a holder must have 1 to ${HOLDER_BYTES_MAX} bytes`);
const BAD_LEASE = new ErrorReply(`ERR a lease must be ${LEASE_MIN_MS} to ${LEASE_MAX_MS} milliseconds`);

const HOLD = { group: 'kahuna', since: '0.1.0', flags: ['noscript', 'no_multi'] } as const;

const acquire = sessionCommand({
  ...HOLD,
  name: 'KAHUNA.HOLD|ACQUIRE',
  summary: 'Retains history from a timestamp onward while the lease is renewed. Timestamp 0 means now.',
  complexity: 'O(N) where N is the number of partitions: a small write in each',
  args: [text('holder'), integer('timestamp'), after('PX', integer('lease'))],
  isAfterEarlier: true,
  run: async (session, argv): Promise<Reply> => {
    const holder = textAt(argv, 2);
    if (holder.length < 1 || holder.length > HOLDER_BYTES_MAX) return fail(BAD_HOLDER);
    const at = mustIntegerIn(argv[3], 0, Infinity, BAD_TIMESTAMP);
    const leaseMs = leaseAt(argv, 4);
    const { cluster } = session.context;
    const now = at === 0 ? 0 : await cluster.calls.latestTimestamp();
    mustNotBeFuture(at, now);
    const hold = await cluster.holds.acquire(holder, { at, leaseMs });
    return new MapReply([
      ['id', hold.id],
      ['timestamp', hold.at],
    ]);
  },
});

const renew = sessionCommand({
  ...HOLD,
  name: 'KAHUNA.HOLD|RENEW',
  summary: 'Renews the lease of a hold. Returns 1, or 0 if it no longer exists.',
  complexity: 'O(1)',
  args: [integer('id'), after('PX', integer('lease'))],
  run: async (session, argv): Promise<Reply> => {
    const id = idAt(argv);
    const leaseMs = leaseAt(argv, 3);
    return (await session.context.cluster.holds.renew(id, leaseMs)) ? 1 : 0;
  },
});

const release = sessionCommand({
  ...HOLD,
  name: 'KAHUNA.HOLD|RELEASE',
  summary: 'Releases a hold. Returns 1, or 0 if it no longer exists.',
  complexity: 'O(1)',
  args: [integer('id')],
  run: async (session, argv): Promise<Reply> => ((await session.context.cluster.holds.release(idAt(argv))) ? 1 : 0),
});

const list = sessionCommand({
  ...HOLD,
  name: 'KAHUNA.HOLD|LIST',
  summary: 'Lists the holds with their holders, timestamps and leases.',
  complexity: 'O(N) where N is the number of holds',
  args: [],
  run: async (session): Promise<Reply> => {
    const holds = await session.context.cluster.holds.list();
    return holds.map(
      ({ id, holder, at, ttlMs }) =>
        new MapReply([
          ['id', id],
          ['holder', holder],
          ['timestamp', at],
          ['ttl', ttlMs],
        ]),
    );
  },
});

const floor = sessionCommand({
  ...HOLD,
  name: 'KAHUNA.HOLD|FLOOR',
  summary: 'Returns the oldest timestamp at which all keys can be read.',
  complexity: 'O(N) where N is the number of partitions',
  args: [],
  run: (session): Promise<Reply> => session.context.cluster.calls.historyFloor(),
});

const help = helpCommand('KAHUNA.HOLD', { group: 'kahuna', since: '0.1.0' });

function leaseAt(argv: readonly Buffer[], at: number): number {
  if (upperAt(argv, at) !== 'PX') return fail(SYNTAX_ERROR);
  return mustIntegerIn(argv[at + 1], LEASE_MIN_MS, LEASE_MAX_MS, BAD_LEASE);
}

function idAt(argv: readonly Buffer[]): number {
  return mustIntegerIn(argv[2], 1, Infinity, BAD_HOLD_ID);
}

export const kahunaHoldsCommands = [
  sessionContainer(
    {
      name: 'KAHUNA.HOLD',
      group: 'kahuna',
      since: '0.1.0',
      summary: 'A container for commands on holds, which retain history.',
    },
    [acquire, floor, help, list, release, renew],
  ),
] as const;
