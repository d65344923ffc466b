/**
 * The entry point of this folder: what the backup commands of kahuna-cli do and print. Errors have human-readable
 * messages.
 */
import { resolve } from 'node:path';
import Table from 'cli-table3';
import type { RedisOptions } from 'ioredis';
import { unreachable } from '../base/assert.ts';
import { quoteForShell } from '../base/quoted-words.ts';
import type { RetryContext } from '../base/retry.ts';
import { nodeClock, NodeTimers } from '../node/platform/platform-time.ts';
import { type ArchiveEvent, Archiver } from './archiver.ts';
import { type Archive, describeHole, listArchives, pruneArchives, type Span } from './archives.ts';
import { completeBackups, deleteBackup, listBackups, manifestsOf } from './catalog.ts';
import { withSource } from './connection.ts';
import { coveredSpans, describeSpan, planRestore, type Stock } from './coverage.ts';
import { createBackup } from './create.ts';
import { type Facts, factsOf, listingOf, verifyTarget } from './reports.ts';
import { timeOf } from './manifest.ts';
import { openTarget } from './open-target.ts';
import type { BackupTarget } from './target.ts';
import type { RestoreOptions } from './restore.ts';
import type { TargetOptions } from './s3-options.ts';

export interface Invocation {
  readonly target: string;
  readonly options: TargetOptions;
  /** Prints the human-readable text, or the machine-readable report. */
  print(text: string, facts: unknown): void;
  readonly warn: (text: string) => void;
  /** Aborted by Ctrl-C at the prompt. */
  readonly signal: AbortSignal;
}

export interface CreateFlags {
  readonly incremental?: boolean;
  readonly rate: number;
  readonly at?: Span;
}

export interface ArchiveFlags {
  readonly interval: number;
  readonly lease: number;
  readonly rate: number;
  readonly once?: boolean;
}

export interface RestoreFlags extends Omit<RestoreOptions, 'directory' | 'signal'> {
  readonly backup?: string;
  readonly at?: Span;
}

export async function create(call: Invocation, server: RedisOptions, flags: CreateFlags): Promise<void> {
  const target = await targetOf(call);
  const options = { isIncremental: flags.incremental === true, bytesPerSecond: flags.rate, at: flags.at?.to };
  const facts = factsOf(await withSource(server, contextOf(call), (source) => createBackup(source, target, options)));
  call.print(`Created ${facts.id}: ${kindOf(facts)}, ${facts.keys} keys, ${sizeOf(facts)}.`, facts);
}

export async function archive(call: Invocation, server: RedisOptions, flags: ArchiveFlags): Promise<void> {
  const target = await targetOf(call);
  const report = (event: ArchiveEvent): void => {
    if (event.event === 'gap' || event.event === 'failure') call.warn(textOf(event));
    else call.print(textOf(event), { ...event, time: timeOf(event.timestamp) });
  };
  const options = { intervalMs: flags.interval, leaseMs: flags.lease, bytesPerSecond: flags.rate, report };
  await withSource(server, contextOf(call), async (source) => {
    const archiver = new Archiver(source, target, options);
    try {
      await (flags.once === true ? archiver.catchUp() : archiver.run());
    } catch (error) {
      if (flags.once === true || !call.signal.aborted) throw error;
    }
  });
}

export async function list(call: Invocation): Promise<void> {
  const target = await targetOf(call);
  const head = ['id', 'state', 'kind', 'keys', 'size'];
  const table = new Table({ head, style: { head: [], border: [], compact: true } });
  const listed = await listBackups(target);
  for (const { id, state, manifest } of listed) {
    const facts = manifest === null ? null : factsOf(manifest);
    table.push([id, state, ...(facts === null ? ['', '', ''] : [kindOf(facts), facts.keys, sizeOf(facts)])]);
  }
  const archives = await listArchives(target);
  const backups = manifestsOf(listed);
  const lines = [listed.length === 0 ? `${target.name} has no backups.` : table.toString()];
  for (const one of archives) lines.push(summaryOf(one), ...one.holes.map((hole) => describeHole(one, hole)));
  if (archives.length > 0) lines.push(coverageOf({ backups, archives }));
  call.print(lines.join('\n'), listingOf(listed, archives));
}

export async function verify(call: Invocation, id: string | undefined): Promise<void> {
  const target = await targetOf(call);
  const { facts, archives } = await verifyTarget(target, id);
  const lines = [`${facts.id} is intact: ${facts.keys} keys as of ${facts.time}.`];
  for (const one of archives) lines.push(`${summaryOf(one)} All are intact.`);
  if (archives.length > 0) lines.push(coverageOf({ backups: await completeBackups(target), archives }));
  call.print(lines.join('\n'), facts);
}

export async function prune(call: Invocation, before: Span): Promise<void> {
  const target = await targetOf(call);
  const files = await pruneArchives(target, await completeBackups(target), before, call.signal);
  call.print(`Deleted ${files} files of the archive.`, { files });
}

export async function remove(call: Invocation, id: string): Promise<void> {
  await deleteBackup(await targetOf(call), id);
  call.print(`Deleted ${id}.`, { id });
}

export async function restore(call: Invocation, path: string, flags: RestoreFlags): Promise<void> {
  const target = await targetOf(call);
  const plan = await planRestore(target, flags);
  const directory = resolve(path);
  const { restorePointInTime } = await import('./restore.ts');
  const keys = await restorePointInTime(target, plan, { ...flags, directory, signal: call.signal });
  const segments = plan.archived?.segments.length ?? 0;
  const facts = { ...factsOf(plan.backup), time: timeOf(plan.at), timestamp: plan.at, keys, segments };
  const shape = `--node-id ${flags.nodeId} --partitions ${flags.partitions} --replication-factor ${flags.replicationFactor}`;
  const lines = [
    `Restored ${facts.id}${segments === 0 ? '' : ` and ${segments} segments`}: ${facts.keys} keys as of ${facts.time}.`,
    flags.advance === 0
      ? 'Fencing tokens and sequence values given out since then will be given out again; see --advance.'
      : `The restored sequences have skipped ${flags.advance} values, and the restored locks continue with 16-digit tokens.`,
    'Node settings, such as requirepass, are not in a backup. Start the node with yours, and with these:',
    `  kahuna-server --dir ${quoteForShell(directory)} ${shape}`,
  ];
  call.print(lines.join('\n'), { ...facts, directory });
}

function targetOf(call: Invocation): Promise<BackupTarget> {
  return openTarget(call.target, call.options, process.env, contextOf(call));
}

function contextOf({ signal, warn }: Invocation): RetryContext {
  return { clock: nodeClock, timers: new NodeTimers(), signal, warn };
}

function coverageOf(stock: Stock): string {
  return `Covered: ${coveredSpans(stock).map(describeSpan).join('\n         gap\n         ') || 'nothing'}`;
}

function summaryOf({ folder, segments, end }: Archive): string {
  return `${folder}: ${segments.length} segments from ${timeOf(segments[0]?.after ?? end)} to ${timeOf(end)}.`;
}

function textOf(event: ArchiveEvent): string {
  switch (event.event) {
    case 'began':
      return `Began ${event.archive} with backup ${event.backup}.`;
    case 'resumed':
      return `Going on with ${event.archive} from ${timeOf(event.timestamp)}.`;
    case 'segment':
      return `Archived up to ${timeOf(event.timestamp)}: ${event.changes} changes.`;
    case 'gap':
      return `gap: ${event.archive} ends at ${timeOf(event.timestamp)}, because this cluster does not hold all changes since then. A new archive begins with a full backup`;
    case 'failure':
      return `the archive is behind, and tries again: ${event.reason}`;
    default:
      return unreachable(event);
  }
}

function kindOf({ base }: Facts): string {
  return base === null ? 'full' : `based on ${base}`;
}

function sizeOf({ bytes }: Facts): string {
  if (bytes < 1e3) return `${bytes} bytes`;
  return bytes < 1e6 ? `${(bytes / 1e3).toFixed(1)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;
}
