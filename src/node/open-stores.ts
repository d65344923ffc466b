/** Opens what a node keeps in its data directory. */
import type { Pacer } from '../base/pacer.ts';
import { KahunaError, messageOf } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import type { Platform } from '../base/platform.ts';
import { awaitUpgradedMajority, type BuildCheck } from '../cluster/members/versions/build-check.ts';
import type { StartingVersion } from '../cluster/members/versions/cluster-version.ts';
import { newestOf, versionNumbered } from '../cluster/versions.ts';
import type { Settings } from '../config/live.ts';
import { INDEXES } from '../partition/records/index-table.ts';
import { restoreIndexes } from '../partition/replica/restore-indexes.ts';
import { METADATA_SLOT, namespaceOfRecord, slotOfRecord } from '../storage/data/keys.ts';
import type { KeyValueStore } from '../storage/data/key-value-store.ts';
import { storedFormat } from '../storage/data/recovery.ts';
import { openDataStore } from '../storage/data/state.ts';
import type { DataStore } from '../storage/data/types.ts';
import type { Checkpoints } from '../storage/data/wal/wal-holes.ts';
import { openRaftLog } from '../storage/log/open.ts';
import type { RaftLog } from '../storage/log/types.ts';
import { WHOLE_STORE } from '../storage/space/compactor.ts';
import { DiskSpace } from '../storage/space/disk-space.ts';
import { ReclaimingStore } from '../storage/space/reclaiming-store.ts';
import { LOCK_NAMESPACE } from '../values/value.ts';
import { listenAddressOf, listening } from './cluster-port.ts';
import { PAGE_BYTES } from './platform/direct-file.ts';

/** The journal of an index is written as one batch, so it must be much smaller than the store's write buffer. */
const JOURNALS_PER_WRITE_BUFFER = 8;
/**
 * Each node reduces its buffers by a random share of up to this. Replicas get the same writes, so with equal buffers
 * they would all sort and compact at once, and no majority would be fast.
 */
const BUFFER_SPREAD = 1 / 8;

export interface StoreRequest {
  readonly directory: string;
  readonly checkpoints: Checkpoints;
  readonly writeBufferBytes: number;
  readonly spareBytes: () => number;
}

export interface StoreOptions {
  readonly platform: Platform;
  readonly settings: Settings;
  readonly log: Logger;
  /** Opens the ordered store in a directory, after checking its files. */
  readonly openStore: (
    request: StoreRequest,
  ) => Promise<{ readonly store: KeyValueStore; readonly isTailTorn: boolean }>;
  /** See IndexOptions. Absent = a share of the write buffer. */
  readonly indexJournalBytes?: number;
}

export const storeDirectoryOf = (directory: string): string => `${directory}/data`;

export async function openDirectory(
  { platform, settings, log }: StoreOptions,
  directory: string,
): Promise<{ readonly lock: { release(): Promise<void> }; readonly space: DiskSpace }> {
  const { 'log-segment-size': segmentBytes, 'data-write-buffer-size': writeBufferBytes } = settings.values;
  try {
    await platform.disk.makeDirectory(directory);
    const space = new DiskSpace({
      platform,
      directory,
      log,
      // The log is written in whole pages.
      sizes: { segmentBytes: segmentBytes - (segmentBytes % PAGE_BYTES), writeBufferBytes },
      reserveBytes: () => settings.values['disk-reserve'],
    });
    return { space, lock: await platform.disk.lock(directory) };
  } catch (error) {
    if (error instanceof KahunaError) throw error;
    throw new KahunaError(
      'DIRECTORY',
      `dir: ${directory} cannot be used as data directory: ${messageOf(error)}`,
      error,
    );
  }
}

export async function openStores(
  options: StoreOptions & { readonly pace: Pacer },
  check: BuildCheck,
  { known, current }: StartingVersion,
  space: DiskSpace,
): Promise<{ readonly raftLog: RaftLog; readonly data: DataStore }> {
  const { platform, log, settings } = options;
  const { topology } = check;
  const directory = settings.values.dir;
  const identity = { clusterId: topology.clusterId, nodeId: topology.self.id };
  const raftLog = await openRaftLog({
    disk: platform.disk,
    directory: `${directory}/log`,
    identity,
    process: platform.process,
    log,
    random: platform.random,
    segmentBytes: space.sizes.segmentBytes,
    nextSegmentBytes: () => space.nextSegmentBytes(),
  });
  const dataDirectory = storeDirectoryOf(directory);
  const checkpoints = new Map([...raftLog.recovered].map(([group, { checkpoint }]) => [group, checkpoint]));
  const random = platform.random.fork('indexes');
  const ownShare = 1 - BUFFER_SPREAD * random.float();
  const { writeBufferBytes } = space.sizes;
  const journalBytes = options.indexJournalBytes ?? writeBufferBytes / JOURNALS_PER_WRITE_BUFFER;
  const { store, isTailTorn } = await options.openStore({
    directory: dataDirectory,
    checkpoints,
    writeBufferBytes: Math.ceil(ownShare * writeBufferBytes),
    spareBytes: () => space.spareBytes,
  });
  if ((storedFormat(store) ?? Number.POSITIVE_INFINITY) < known[0].dataFormat)
    await listening(awaitUpgradedMajority(check, listenAddressOf(settings.values, topology)));
  space.storeBytes = await store.approximateSize(WHOLE_STORE);
  const data = await openDataStore({
    formats: { current: versionNumbered(known, current).dataFormat, newest: newestOf(known).dataFormat },
    store: space.isKnown ? new ReclaimingStore({ store, space, platform, log, isShort: isLockRecord }) : store,
    isTailTorn,
    identity,
    machineBootId: platform.process.machineBootId,
    process: platform.process,
    disk: platform.disk,
    eventLoop: platform,
    directory: dataDirectory,
    log,
    // The storage class sets the history, because it knows the held timestamps (partition/replica/history-keeper.ts).
    history: null,
    checkpoints,
    indexes: {
      definitions: INDEXES,
      timers: platform.timers,
      pace: options.pace,
      random,
      journalBytesMax: Math.ceil(ownShare * journalBytes),
      hasSpace: () => space.level === 'ok',
    },
  });
  await restoreIndexes(data, raftLog.recovered);
  return { raftLog, data };
}

function isLockRecord(key: Uint8Array): boolean {
  return namespaceOfRecord(key) === LOCK_NAMESPACE && slotOfRecord(key) < METADATA_SLOT;
}
