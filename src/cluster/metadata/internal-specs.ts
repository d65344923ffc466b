/**
 * Internal commands that nodes send each other; clients cannot call them.
 */
import { timestampFromMs } from '../../base/hlc.ts';
import { defineCommand } from '../../commands/framework/define.ts';
import type { KeyspaceCounts } from '../../commands/framework/keyspace-counts.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import { killSpec } from '../../commands/scripts/kill-spec.ts';
import { backupChangesSpec, backupLoadSpec, backupPageSpec } from '../../partition/evaluate/past/backup-specs.ts';
import { evaluationOf } from '../../partition/evaluate/past/hold-specs.ts';
import { databasesSignature } from '../../partition/records/merges.ts';
import type { MergeFacts } from '../../partition/replica/freezing.ts';
import { ErrorReply, type Reply, ReplyError } from '../../resp/reply.ts';
import { scriptSpecs } from './script-catalog.ts';
import { functionSpecs, generationSpecs, memberSpecs, relationSpecs, settingSpecs, userSpecs } from './shared-text.ts';

/** Answers with the key counts of the session's database in a partition; `keyspaceOf` reads the answer. */
export const keyspaceSpec: DataCommand = defineCommand({
  name: '%KEYSPACE',
  group: 'generic',
  since: '0.1.0',
  summary: 'Keys of a database in one partition; internal',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [],
  arity: -1,
  run: (view, args): Reply => {
    const { count, averageTtlMs, hashes } = evaluationOf(view).keyspace.expiring(args.database);
    return [view.keyspace.keyCount(args.database), count, averageTtlMs, hashes];
  },
});

/** Throws ReplyError if the partition answered with an error. */
export function keyspaceOf(reply: Reply): KeyspaceCounts {
  if (reply instanceof ErrorReply) throw new ReplyError(reply);
  const [keys = 0, expiring = 0, averageTtlMs = 0, expiringHashes = 0] = Array.isArray(reply) ? reply.map(Number) : [];
  return { keys, expiring, averageTtlMs, expiringHashes };
}

/** Adds the counts of two partitions; each key with an expiry has the same weight in the average. */
export function joinKeyspaces(a: KeyspaceCounts, b: KeyspaceCounts): KeyspaceCounts {
  const expiring = a.expiring + b.expiring;
  const ttls = a.averageTtlMs * a.expiring + b.averageTtlMs * b.expiring;
  const averageTtlMs = expiring === 0 ? 0 : Math.round(ttls / expiring);
  return { keys: a.keys + b.keys, expiring, averageTtlMs, expiringHashes: a.expiringHashes + b.expiringHashes };
}

/** Answers with a timestamp after everything that the partition has acknowledged. */
export const timestampSpec: DataCommand = defineCommand({
  name: '%TIMESTAMP',
  group: 'kahuna',
  since: '0.1.0',
  summary: 'Timestamp of one partition; internal',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [],
  arity: -1,
  run: (view): Reply => Math.max(view.timestamp, timestampFromMs(view.nowMs)),
});

/** An empty read: its answer shows that the leader still leads. */
export const confirmSpec: DataCommand = defineCommand({
  name: '%CONFIRM',
  group: 'server',
  since: '0.2.0',
  summary: 'Makes a leader confirm its leadership; internal',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [],
  arity: -1,
  run: (): Reply => 1,
});

/** Answers with what two partitions must have in common to be merged; `mergeFactsOf` reads the answer. */
export const mergeFactsSpec: DataCommand = defineCommand({
  name: '%MERGEFACTS',
  group: 'kahuna',
  since: '0.2.0',
  summary: 'Time, flushes and swaps of one partition; internal',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [],
  arity: -1,
  run: (view): Reply => [view.nowMs, Buffer.from(databasesSignature(evaluationOf(view).namespaces.partitionWide))],
});

/** Throws ReplyError if the partition answered with an error. */
export function mergeFactsOf(reply: Reply): MergeFacts {
  if (reply instanceof ErrorReply) throw new ReplyError(reply);
  const [nowMs, databases] = reply as readonly [number, Buffer | string];
  return { nowMs, databases: databases.toString() };
}

export const internalSpecs: readonly DataCommand[] = [
  mergeFactsSpec,
  confirmSpec,
  keyspaceSpec,
  timestampSpec,
  killSpec,
  ...Object.values(scriptSpecs),
  userSpecs.replace,
  userSpecs.read,
  functionSpecs.replace,
  functionSpecs.read,
  memberSpecs.replace,
  memberSpecs.read,
  settingSpecs.replace,
  settingSpecs.read,
  generationSpecs.replace,
  generationSpecs.read,
  relationSpecs.replace,
  relationSpecs.read,
  backupPageSpec,
  backupChangesSpec,
  backupLoadSpec,
];
