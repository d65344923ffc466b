/**
 * Writes the data directory of a new node, for a restore or a recovery. The node runs within this process, without a
 * network, and stores the entries as it stores any write.
 *
 * No server may ever start on partial data, even if this process is killed. So from before the first file until after
 * the last entry, a notice is stored in place of the list of members, and a node refuses a list that it cannot read.
 * Rejected: renaming a finished directory, which fails for a mounted volume.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { silentLogger } from '../base/log.ts';
import type { Disk, Network } from '../base/platform.ts';
import { MEMBERS_FILE } from '../cluster/members/members.ts';
import { SPLITS_BY_DEFAULT_FILE } from '../cluster/rebalancing/split-defaults.ts';
import { defaultValues, Settings } from '../config/live.ts';
import { SettingsRecord } from '../config/settings-record.ts';
import { type RunningNode, startNode } from '../node/compose.ts';
import { createLogger } from '../node/logging/pino-log.ts';
import { nodeDisk } from '../node/platform/platform-disk.ts';
import { createNodePlatform } from '../node/platform/platform-node.ts';
import { storeOpener } from '../node/platform/platform-store.ts';
import { readProcessFacts } from '../node/process-facts.ts';
import { readVersion } from '../node/version.ts';
import { ReplyError } from '../resp/reply.ts';
import type { Entries } from './chunks.ts';
import { loadEntries } from './load.ts';
import { withBoundedClock } from '../node/platform/bounded-clock.ts';

const RESIDENT_BYTES = 64 * 1024 * 1024;
const GRACE_MS = 120_000;
const READY_CHECK_MS = 10;

const NO_NETWORK: Network = {
  listen: () => Promise.resolve({ port: 0, close: () => Promise.resolve() }),
  connect: () => Promise.reject(new Error('a node that is being restored has no network')),
};

export interface NewDirectory {
  /** Absent or empty. */
  readonly directory: string;
  readonly nodeId: string;
  readonly partitions: number;
  readonly replicationFactor: number;
}

export async function mustBeEmpty(directory: string, work: 'restore' | 'recovery'): Promise<void> {
  // A new file system has this folder.
  if ((await nodeDisk.list(directory)).some((name) => name !== 'lost+found'))
    throw new Error(`${directory} is not empty: a ${work} replaces nothing`);
}

export async function markUnfinished(directory: string, notice: string): Promise<void> {
  await nodeDisk.makeDirectory(directory);
  await nodeDisk.writeFileAtomically(join(directory, MEMBERS_FILE), Buffer.from(notice));
}

export async function markFinished(directory: string): Promise<void> {
  await nodeDisk.remove(join(directory, MEMBERS_FILE));
  await nodeDisk.syncDirectory(directory);
}

/** The directory must be marked as unfinished. */
export async function loadDirectory(entries: Entries, options: NewDirectory): Promise<void> {
  const node = await startWithoutNetwork(options);
  try {
    await untilReady(node);
    await loadEntries(node.cluster.backups, entries);
  } catch (cause) {
    throw cause instanceof ReplyError ? new Error(cause.reply.text, { cause }) : cause;
  } finally {
    await node.close(0);
  }
  // The next start is the first of an operator. Its settings are an offer, and its password replaces the stored one.
  await new SettingsRecord({ disk: nodeDisk, directory: options.directory, log: silentLogger }).set(
    'password',
    new Map(),
  );
}

/**
 * The node that loads the entries starts in spite of the notice, and must not replace it. If it changes the list of
 * members, the next start finds that in the metadata group. It does not mark the cluster as new either, because the
 * application may never have run with more partitions.
 */
function withoutNotice(directory: string): Disk {
  const list = async (path: string): Promise<string[]> =>
    (await nodeDisk.list(path)).filter((name) => path !== directory || name !== MEMBERS_FILE);
  const writeFileAtomically: Disk['writeFileAtomically'] = (path, content) =>
    [MEMBERS_FILE, SPLITS_BY_DEFAULT_FILE].some((name) => path === `${directory}/${name}`)
      ? Promise.resolve()
      : nodeDisk.writeFileAtomically(path, content);
  return { ...nodeDisk, list, writeFileAtomically };
}

function startWithoutNetwork(options: NewDirectory): Promise<RunningNode> {
  const settings = new Settings({
    ...defaultValues(),
    dir: options.directory,
    'node-id': options.nodeId,
    partitions: options.partitions,
    'replication-factor': options.replicationFactor,
    maxmemory: RESIDENT_BYTES,
    'command-timeout': GRACE_MS,
  });
  // A node that must stop, as with a full disk, reports why and exits the process.
  const { logger } = createLogger('warning', { isForPeople: true });
  const platform = {
    ...withBoundedClock(createNodePlatform(logger), logger),
    network: NO_NETWORK,
    disk: withoutNotice(options.directory),
  };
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
    if (waitedMs > GRACE_MS) throw new Error('the new node did not get ready');
    await sleep(READY_CHECK_MS);
  }
}
