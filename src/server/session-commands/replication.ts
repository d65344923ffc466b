/**
 * WAIT and WAITAOF: the number of copies of this connection's last write that are on disk, as far as the cluster knows.
 */
import { integer } from '../../commands/framework/grammar.ts';
import { timeoutMsOf } from '../../commands/framework/waiting-time.ts';
import { MUST_BE_POSITIVE, fail, rangeError } from '../../resp/errors.ts';
import type { Reply } from '../../resp/reply.ts';
import { mustIntegerAt, mustTimeoutAt } from '../arguments.ts';
import { sessionCommand } from '../session/session-command.ts';
import type { Session } from '../session/session.ts';
import { waitForReplicas } from '../wait-command.ts';

/** A write is acknowledged only when a majority has fsynced it; so these ask for copies beyond that. */
const wait = sessionCommand({
  name: 'WAIT',
  group: 'generic',
  since: '3.0.0',
  summary: "Waits until the connection's writes are on more replicas.",
  complexity: 'O(1)',
  flags: [],
  categories: ['connection'],
  groupCategory: null,
  args: [integer('numreplicas'), integer('timeout')],
  waitMsOf: (argv) => timeoutMsOf(argv.at(-1)),
  isAfterEarlier: true,
  takesLong: 'waiting',
  run: (session, argv) => {
    const count = mustIntegerAt(argv, 1);
    return waitFor(session, count, mustTimeout(session, argv, 2));
  },
  // The reply leaves once a majority has all earlier writes of the connection; the leader does not count as a replica.
  runInScript: ({ context }, argv) => {
    mustIntegerAt(argv, 1);
    mustTimeoutAt(argv, 2, context.platform.clock.wallMs());
    return Math.floor((context.cluster.partitions()[0]?.replicas.length ?? 1) / 2);
  },
});

const waitAof = sessionCommand({
  name: 'WAITAOF',
  group: 'generic',
  since: '7.2.0',
  summary: "Waits until the connection's writes are on the disks of more replicas.",
  complexity: 'O(1)',
  flags: ['noscript'],
  categories: ['connection'],
  groupCategory: null,
  args: [integer('numlocal'), integer('numreplicas'), integer('timeout')],
  waitMsOf: (argv) => timeoutMsOf(argv.at(-1)),
  isAfterEarlier: true,
  takesLong: 'waiting',
  run: async (session, argv): Promise<Reply> => {
    const local = mustIntegerAt(argv, 1);
    if (local < 0 || local > 1) return fail(rangeError(0, 1));
    const count = mustIntegerAt(argv, 2, MUST_BE_POSITIVE);
    if (count < 0) return fail(MUST_BE_POSITIVE);
    const timeoutMs = mustTimeout(session, argv, 3);
    // An acknowledged write has a synced copy besides those that are counted (cluster/members/replica-wait.ts).
    return [1, await waitFor(session, count, timeoutMs)];
  },
});

function mustTimeout(session: Session, argv: readonly Buffer[], index: number): number {
  return mustTimeoutAt(argv, index, session.context.platform.clock.wallMs());
}

function waitFor(session: Session, count: number, timeoutMs: number): Promise<number> {
  // Inside EXEC nothing may wait: returns the current count (replication.c, CLIENT_DENY_BLOCKING).
  return waitForReplicas(session, session.isInExec ? 0 : count, timeoutMs);
}

export const replicationCommands = [wait, waitAof] as const;
