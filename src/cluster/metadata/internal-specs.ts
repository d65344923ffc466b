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
import type { Reply } from '../../resp/reply.ts';
import { mustItems } from '../internal-replies.ts';
import { scriptSpecs } from './script-catalog.ts';
import { functionSpecs, generationSpecs, memberSpecs, relationSpecs, settingSpecs, userSpecs } from './shared-text.ts';

/** A read in constant time. */
function query(name: string, group: DataCommand['group'], summary: string, run: DataCommand['run']): DataCommand {
  const flags = ['readonly', 'fast'] as const;
  return defineCommand({ name, group, since: '0.1.0', summary, complexity: 'O(1)', flags, args: [], arity: -1, run });
}

/** Answers with the key counts of the session's database in a partition; `keyspaceOf` reads the answer. */
export const keyspaceSpec = query('%KEYSPACE', 'generic', 'Keys of a database in one partition', (view, args) => {
  const { count, averageTtlMs, hashes } = evaluationOf(view).keyspace.expiring(args.database);
  return [view.keyspace.keyCount(args.database), count, averageTtlMs, hashes];
});

/** Throws ReplyError if the partition answered with an error. */
export function keyspaceOf(reply: Reply): KeyspaceCounts {
  const [keys = 0, expiring = 0, averageTtlMs = 0, expiringHashes = 0] = mustItems(reply).map(Number);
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
export const timestampSpec = query('%TIMESTAMP', 'kahuna', 'Timestamp of one partition', (view) =>
  Math.max(view.timestamp, timestampFromMs(view.nowMs)),
);

/** An empty read: its answer shows that the leader still leads. */
export const confirmSpec = query('%CONFIRM', 'server', 'Makes a leader confirm its leadership', () => 1);

/** Answers with what two partitions must have in common to be merged; `mergeFactsOf` reads the answer. */
export const mergeFactsSpec = query('%MERGEFACTS', 'kahuna', 'Time, flushes and swaps of one partition', (view) => [
  view.nowMs,
  Buffer.from(databasesSignature(evaluationOf(view).namespaces.partitionWide)),
]);

/** Throws ReplyError if the partition answered with an error. */
export function mergeFactsOf(reply: Reply): MergeFacts {
  const [nowMs, databases] = mustItems(reply) as readonly [number, Buffer | string];
  return { nowMs, databases: databases.toString() };
}

const TEXTS = [userSpecs, functionSpecs, memberSpecs, settingSpecs, generationSpecs, relationSpecs];

export const internalSpecs: readonly DataCommand[] = [
  mergeFactsSpec,
  confirmSpec,
  keyspaceSpec,
  timestampSpec,
  killSpec,
  ...Object.values(scriptSpecs),
  ...TEXTS.flatMap(({ replace, read }) => [replace, read]),
  backupPageSpec,
  backupChangesSpec,
  backupLoadSpec,
];
