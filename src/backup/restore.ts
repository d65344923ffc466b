/**
 * Makes the data directory of a new node from a backup and the archive. The node runs within this process, without a network, and
 * stores the entries as it stores any write.
 *
 * No server may ever start on a part of the data, even if this process is killed. So from before the first entry until
 * after the last one, a notice lies in place of the list of members, and a node refuses a list that it cannot read.
 * Rejected: renaming a finished directory, which fails for a mounted volume.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../base/errors.ts';
import { silentLogger } from '../base/log.ts';
import type { Network } from '../base/platform.ts';
import { MEMBERS_FILE, UNFINISHED_RESTORE } from '../cluster/members/members.ts';
import { defaultValues, Settings } from '../config/live.ts';
import { type RunningNode, startNode } from '../node/compose.ts';
import { createLogger } from '../node/pino-log.ts';
import { nodeDisk } from '../node/platform-disk.ts';
import { createNodePlatform } from '../node/platform-node.ts';
import { storeOpener } from '../node/platform-store.ts';
import { readProcessFacts } from '../node/process-facts.ts';
import { readVersion } from '../node/version.ts';
import { decodeContent } from '../partition/records/backup/entries.ts';
import { ReplyError } from '../resp/reply.ts';
import { advanced } from './advance.ts';
import { chainOf, readBackup } from './catalog.ts';
import type { Entries } from './chunks.ts';
import type { Plan } from './coverage.ts';
import { DirectoryPlace } from './directory-place.ts';
import { loadEntries } from './load.ts';
import { NewestChanges } from './newest-changes.ts';
import type { Place } from './place.ts';
import { openMoment } from './replay.ts';
import { Tally } from './tally.ts';

const RESIDENT_BYTES = 64 * 1024 * 1024;
const PATIENCE_MS = 120_000;
const READY_CHECK_MS = 10;

const NO_NETWORK: Network = {
  listen: () => Promise.resolve({ port: 0, close: () => Promise.resolve() }),
  connect: () => Promise.reject(new Error('a node that is being restored has no network')),
};

export interface RestoreOptions {
  /** Absent or empty. */
  readonly directory: string;
  readonly nodeId: string;
  readonly partitions: number;
  readonly replicationFactor: number;
  /** Values that each lock and each sequence skips. */
  readonly advance: number;
}

/** Resolves with the number of keys. */
export async function restoreMoment(place: Place, plan: Plan, options: RestoreOptions): Promise<number> {
  await mustBeEmpty(options.directory);
  if (plan.archived === null) {
    const chain = await chainOf(place, plan.backup);
    return restoreEntries(() => readBackup(place, chain), options);
  }
  const scratch = await mkdtemp(join(tmpdir(), 'kahuna-restore-'));
  try {
    return await restoreEntries(await openMoment(place, plan, new NewestChanges(new DirectoryPlace(scratch))), options);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/** Reads all entries once before it writes anything. */
async function restoreEntries(read: () => Entries, options: RestoreOptions): Promise<number> {
  const tally = new Tally();
  for await (const { body } of tally.count(read())) decodeContent(body);
  // Verifying may have taken long.
  await mustBeEmpty(options.directory);
  await fillDirectory(read(), options);
  return tally.finish().keyCount;
}

async function fillDirectory(entries: Entries, options: RestoreOptions): Promise<void> {
  const { directory, advance } = options;
  const notice = join(directory, MEMBERS_FILE);
  const node = await startWithoutNetwork(options);
  try {
    await nodeDisk.writeFileAtomically(notice, Buffer.from(UNFINISHED_RESTORE));
    await untilReady(node);
    await loadEntries(node.cluster.backups, advance === 0 ? entries : advanced(entries, advance));
  } catch (cause) {
    const reason = cause instanceof ReplyError ? cause.reply.text : messageOf(cause);
    throw new Error(`the restore has failed: ${reason}. Empty ${directory} before you try again`, { cause });
  } finally {
    await node.close(0);
  }
  await nodeDisk.remove(notice);
  await nodeDisk.syncDirectory(directory);
}

async function mustBeEmpty(directory: string): Promise<void> {
  // A new file system has this folder.
  if ((await nodeDisk.list(directory)).some((name) => name !== 'lost+found'))
    throw new Error(`${directory} is not empty: a restore replaces nothing`);
}

function startWithoutNetwork(options: RestoreOptions): Promise<RunningNode> {
  const settings = new Settings({
    ...defaultValues(),
    dir: options.directory,
    'node-id': options.nodeId,
    partitions: options.partitions,
    'replication-factor': options.replicationFactor,
    maxmemory: RESIDENT_BYTES,
    'command-timeout': PATIENCE_MS,
  });
  // A node that must stop, as with a full disk, says why and ends the process.
  const { logger } = createLogger('warning', { isForPeople: true });
  const platform = { ...createNodePlatform(logger), network: NO_NETWORK };
  return startNode({
    platform,
    settings,
    log: silentLogger,
    version: readVersion(),
    facts: readProcessFacts(),
    configPath: '',
    openStore: storeOpener(platform, settings.values, silentLogger),
    onShutdown: () => undefined,
  });
}

async function untilReady({ cluster }: RunningNode): Promise<void> {
  for (let waitedMs = 0; !cluster.isReady; waitedMs += READY_CHECK_MS) {
    if (waitedMs > PATIENCE_MS) throw new Error('the new node did not get ready');
    await sleep(READY_CHECK_MS);
  }
}
