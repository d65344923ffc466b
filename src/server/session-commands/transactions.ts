/**
 * MULTI and its companions; multi.ts implements them.
 */
import { key, many } from '../../commands/framework/grammar.ts';
import { INSPECTS } from '../../commands/framework/key-uses.ts';
import { longestExecStepMs } from '../../commands/framework/request-size.ts';
import { beginTransaction, discardTransaction, execTransaction, unwatch, watch } from '../multi.ts';
import { sessionCommand } from '../session/session-command.ts';

const multi = sessionCommand({
  name: 'MULTI',
  group: 'transactions',
  since: '1.2.0',
  summary: 'Starts a transaction: queues commands for EXEC.',
  complexity: 'O(1)',
  flags: ['noscript', 'loading', 'stale', 'fast', 'allow_busy'],
  args: [],
  isImmediateInMulti: true,
  begins: 'MULTI',
  controlsMulti: true,
  run: (session) => beginTransaction(session),
});

const exec = sessionCommand({
  name: 'EXEC',
  group: 'transactions',
  since: '1.2.0',
  summary: 'Runs the queued commands atomically.',
  complexity: 'Depends on commands in the transaction',
  flags: ['noscript', 'loading', 'stale', 'skip_slowlog'],
  args: [],
  isImmediateInMulti: true,
  ends: 'MULTI',
  commits: true,
  controlsMulti: true,
  run: (session, argv, server) => {
    server.cluster.longSteps.expect(longestExecStepMs(session.transaction?.memoryBytes ?? 0));
    return execTransaction(session, argv, server);
  },
});

const discard = sessionCommand({
  name: 'DISCARD',
  group: 'transactions',
  since: '2.0.0',
  summary: 'Discards the queued commands.',
  complexity: 'O(N), when N is the number of queued commands',
  flags: ['noscript', 'loading', 'stale', 'fast', 'allow_busy'],
  args: [],
  isImmediateInMulti: true,
  ends: 'MULTI',
  controlsMulti: true,
  run: (session) => discardTransaction(session),
});

const watchSpec = sessionCommand({
  name: 'WATCH',
  group: 'transactions',
  since: '2.2.0',
  summary: 'Makes EXEC do nothing if one of these keys changes before it.',
  complexity: 'O(1) for every key.',
  flags: ['noscript', 'loading', 'stale', 'fast', 'allow_busy'],
  args: [many(key())],
  keys: { first: 1, last: -1, step: 1 },
  keyUses: [INSPECTS],
  isImmediateInMulti: true,
  needsPresent: true,
  hasOwnLimit: true,
  controlsMulti: true,
  run: (session, argv) => watch(session, argv),
});

const unwatchSpec = sessionCommand({
  name: 'UNWATCH',
  group: 'transactions',
  since: '2.2.0',
  summary: 'Forgets the watched keys.',
  complexity: 'O(1)',
  flags: ['noscript', 'loading', 'stale', 'fast', 'allow_busy'],
  args: [],
  controlsMulti: true,
  run: (session) => unwatch(session),
});

export const transactionCommands = [discard, exec, multi, unwatchSpec, watchSpec] as const;
