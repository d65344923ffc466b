/** The entrance of this folder: what the backup commands of kahuna-cli do and print. Errors have messages for people. */
import { resolve } from 'node:path';
import Table from 'cli-table3';
import type { RedisOptions } from 'ioredis';
import type { Timestamp } from '../base/ids.ts';
import { deleteBackup, listBackups, mustFindChain, verifyBackup } from './catalog.ts';
import { withSource } from './connection.ts';
import { createBackup } from './create.ts';
import { type Manifest, timeOf } from './manifest.ts';
import { openPlace, type PlaceOptions } from './open-place.ts';
import type { Place } from './place.ts';
import type { RestoreOptions } from './restore.ts';

export interface Invocation {
  readonly place: string;
  readonly options: PlaceOptions;
  /** Prints the text for people, or the facts for programs. */
  print(text: string, facts: unknown): void;
}

export interface CreateFlags {
  readonly incremental?: boolean;
  readonly rate: number;
  readonly at?: Timestamp;
}

export interface RestoreFlags extends Omit<RestoreOptions, 'directory'> {
  readonly backup?: string;
}

interface Facts extends Pick<Manifest, 'id' | 'timestamp' | 'base'> {
  readonly time: string;
  readonly keys: number;
  readonly bytes: number;
}

export async function create(call: Invocation, server: RedisOptions, flags: CreateFlags): Promise<void> {
  const place = await placeOf(call);
  const options = { isIncremental: flags.incremental === true, bytesPerSecond: flags.rate, at: flags.at };
  const facts = factsOf(await withSource(server, (source) => createBackup(source, place, options)));
  call.print(`Created ${facts.id}: ${kindOf(facts)}, ${facts.keys} keys, ${sizeOf(facts)}.`, facts);
}

export async function list(call: Invocation): Promise<void> {
  const place = await placeOf(call);
  const head = ['id', 'state', 'kind', 'keys', 'size'];
  const table = new Table({ head, style: { head: [], border: [], compact: true } });
  const rows = (await listBackups(place)).map(({ id, state, manifest }) => {
    const facts = manifest === null ? null : factsOf(manifest);
    table.push([id, state, ...(facts === null ? ['', '', ''] : [kindOf(facts), facts.keys, sizeOf(facts)])]);
    return { id, state, ...facts };
  });
  call.print(rows.length === 0 ? `${place.name} has no backups.` : table.toString(), rows);
}

export async function verify(call: Invocation, id: string | undefined): Promise<void> {
  const place = await placeOf(call);
  const chain = await mustFindChain(place, id);
  await verifyBackup(place, chain);
  const facts = factsOf(chain[0]);
  call.print(`${facts.id} is intact: ${facts.keys} keys as of ${facts.time}.`, facts);
}

export async function remove(call: Invocation, id: string): Promise<void> {
  await deleteBackup(await placeOf(call), id);
  call.print(`Deleted ${id}.`, { id });
}

export async function restore(call: Invocation, path: string, flags: RestoreFlags): Promise<void> {
  const place = await placeOf(call);
  const chain = await mustFindChain(place, flags.backup);
  const directory = resolve(path);
  const { restoreBackup } = await import('./restore.ts');
  await restoreBackup(place, chain, { ...flags, directory });
  const facts = factsOf(chain[0]);
  const shape = `--node-id ${flags.nodeId} --partitions ${flags.partitions} --replication-factor ${flags.replicationFactor}`;
  const lines = [
    `Restored ${facts.id}: ${facts.keys} keys as of ${facts.time}.`,
    flags.advance === 0
      ? 'Fencing tokens and sequence values given out since then will be given out again; see --advance.'
      : `The fencing counters and sequences that existed then have skipped ${flags.advance} values.`,
    'Settings, such as requirepass, are not in a backup. Start the node with yours, and with these:',
    `  kahuna-server --dir ${forShell(directory)} ${shape}`,
  ];
  call.print(lines.join('\n'), { ...facts, directory });
}

function placeOf({ place, options }: Invocation): Promise<Place> {
  return openPlace(place, options, process.env);
}

function factsOf({ id, timestamp, base, keyCount, chunks }: Manifest): Facts {
  const bytes = chunks.reduce((sum, { size }) => sum + size, 0);
  return { id, time: timeOf(timestamp), timestamp, base, keys: keyCount, bytes };
}

function kindOf({ base }: Facts): string {
  return base === null ? 'full' : `based on ${base}`;
}

function sizeOf({ bytes }: Facts): string {
  if (bytes < 1e3) return `${bytes} bytes`;
  return bytes < 1e6 ? `${(bytes / 1e3).toFixed(1)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;
}

function forShell(word: string): string {
  return /^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
