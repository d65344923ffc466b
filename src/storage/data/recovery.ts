/** Opens the data store: reads, checks and cleans it before it is used. stored-groups.ts gives the reasons. */
import { KahunaError, messageOf } from '../../base/errors.ts';
import type { GroupId, LogIndex, Timestamp } from '../../base/ids.ts';
import { syncWriteAhead } from './checkpoint.ts';
import { readCoverage } from './indexes/coverage.ts';
import { progressKey } from './indexes/format.ts';
import { entriesIn, type KeyValueStore, readEntries, writeBatch } from './key-value-store.ts';
import {
  BOOT_KEY,
  CHUNK_RANGE,
  chunkKey,
  DATA_FORMAT,
  decodeGroup,
  EMPTY_GROUP,
  encodeGroup,
  GROUP_RANGE,
  groupKey,
  groupOfKey,
  HISTORY_KEY,
  IDENTITY_KEY,
  openMetadata,
  REPLACEMENT_RANGE,
  replacementKey,
  sealMetadata,
  STORED_BOOT,
  STORED_CHUNK,
  STORED_HISTORY,
  STORED_IDENTITY,
  STORED_REPLACEMENT,
  type StoredGroup,
  type StoredHistory,
  type StoredReplacement,
} from './metadata.ts';
import type { DataStoreOptions } from './options.ts';

type Groups = ReadonlyMap<GroupId, StoredGroup>;
type Marks = ReadonlyMap<GroupId, StoredReplacement>;

export interface RecoveredStore {
  readonly isSameBoot: boolean;
  /** Groups with an interrupted install are included with index 0. */
  readonly groups: Map<GroupId, StoredGroup>;
  readonly history: StoredHistory & { readonly timestampMax: Timestamp };
  readonly marks: Map<GroupId, StoredReplacement>;
}

/** Rejects with KahunaError 'WRONG_DIRECTORY', 'DATA_DAMAGED', 'BYTES_MALFORMED', 'DATA_WRITE_FAILED'. */
export async function recoverStore(options: DataStoreOptions): Promise<RecoveredStore> {
  const { store } = options;
  const isNew = await checkIdentity(options);
  const marks = await cleanReplacements(options);
  const stored = await readGroups(store);
  const isSameBoot = !isNew && isBootUnchanged(options) && !hasSuspects(stored, options);
  const groups = withDoubts(stored, options, isSameBoot);
  if (!isSameBoot) await noteBoot(options, groups, marks);
  const historyValue = store.getSync(HISTORY_KEY);
  const history = historyValue === undefined ? NO_HISTORY : openMetadata(HISTORY_KEY, STORED_HISTORY, historyValue);
  let timestampMax: Timestamp = 0;
  for (const group of groups.values()) timestampMax = Math.max(timestampMax, group.timestampMax);
  options.log.info('the database was opened', {
    groups: groups.size,
    isNew,
    isSameBoot,
    interruptedInstalls: marks.size,
  });
  return { isSameBoot, groups, history: { ...history, timestampMax }, marks };
}

const NO_HISTORY: StoredHistory = { mode: 'off', since: 0, floor: 0 };

/**
 * The format with which a store is marked; null if it is new, or if the mark is damaged, which `recoverStore` reports.
 */
export function storedFormat(store: KeyValueStore): number | null {
  try {
    const value = store.getSync(IDENTITY_KEY);
    return value === undefined ? null : openMetadata(IDENTITY_KEY, STORED_IDENTITY, value).format;
  } catch (error) {
    if (error instanceof KahunaError) return null;
    throw error;
  }
}

/** Returns whether the store is new; a new store is assigned to this node. */
async function checkIdentity(options: DataStoreOptions): Promise<boolean> {
  const { store, identity, directory, formats = { current: DATA_FORMAT, newest: DATA_FORMAT } } = options;
  const value = store.getSync(IDENTITY_KEY);
  if (value === undefined) {
    await checkEmpty(options);
    await writeIdentity(options, formats.current);
    return true;
  }
  const found = openMetadata(IDENTITY_KEY, STORED_IDENTITY, value);
  if (found.format > formats.newest) {
    throw wrongDirectory(`${directory} has data format ${found.format}; this version reads up to ${formats.newest}`);
  }
  if (found.clusterId !== identity.clusterId || found.nodeId !== identity.nodeId) {
    throw wrongDirectory(
      `${directory} belongs to node ${found.nodeId} of cluster ${found.clusterId}, ` +
        `not to node ${identity.nodeId} of cluster ${identity.clusterId}`,
    );
  }
  if (found.format < formats.current) {
    // The formats differ only by additions, which builds that only know format 1 must not read.
    await writeIdentity(options, formats.current);
    options.log.info('the data directory has a new format, which earlier versions refuse', {
      from: found.format,
      to: formats.current,
    });
  }
  return false;
}

async function writeIdentity({ store, identity, disk, directory }: DataStoreOptions, format: number): Promise<void> {
  const batch = store.batch();
  batch.put(IDENTITY_KEY, sealMetadata(IDENTITY_KEY, STORED_IDENTITY, { ...identity, format }));
  await written(writeBatch(batch));
  await written(syncWriteAhead(disk, directory));
}

/** Tells a failure of the disk apart from a bug, which has another exit code. */
async function written(write: Promise<void>): Promise<void> {
  try {
    await write;
  } catch (error) {
    if (error instanceof KahunaError) throw error;
    throw new KahunaError('DATA_WRITE_FAILED', `a write to the data store failed: ${messageOf(error)}`, error);
  }
}

async function checkEmpty(options: DataStoreOptions): Promise<void> {
  const found = await readEntries(options.store, { start: Buffer.of(0), end: Buffer.of(0xff), keysOnly: true }, 1);
  if (found.length === 0) return;
  throw new KahunaError(
    'DATA_DAMAGED',
    `data damaged in ${options.directory}: it holds records but no identity; rebuild this replica from its peers`,
  );
}

/** Empties every range whose replacement was interrupted, and completes removals. Returns the remaining marks. */
async function cleanReplacements(options: DataStoreOptions): Promise<Map<GroupId, StoredReplacement>> {
  const { store, disk, directory } = options;
  const marks = new Map<GroupId, StoredReplacement>();
  for await (const [key, value] of entriesIn(store, REPLACEMENT_RANGE))
    marks.set(groupOfKey(key), openMetadata(key, STORED_REPLACEMENT, value));
  if (marks.size === 0) return marks;
  for (const mark of marks.values()) {
    for (const range of mark.ranges) await written(store.clear(range));
  }
  await written(syncWriteAhead(disk, directory));
  const batch = store.batch();
  let removalCount = 0;
  for (const [group, mark] of marks) {
    if (mark.isInstall) continue;
    batch.delete(replacementKey(group));
    batch.delete(groupKey(group));
    marks.delete(group);
    removalCount++;
  }
  if (removalCount > 0) await written(writeBatch(batch));
  await written(syncWriteAhead(disk, directory));
  return marks;
}

async function readGroups(store: KeyValueStore): Promise<Map<GroupId, StoredGroup>> {
  const groups = new Map<GroupId, StoredGroup>();
  for await (const [key, value] of entriesIn(store, GROUP_RANGE)) groups.set(groupOfKey(key), decodeGroup(key, value));
  // A group with only a part of an entry is suspect up to that entry.
  for await (const [key, value] of entriesIn(store, CHUNK_RANGE)) {
    const group = groupOfKey(key);
    const stored = groups.get(group) ?? EMPTY_GROUP;
    groups.set(group, { ...stored, suspectUpTo: Math.max(stored.suspectUpTo, openMetadata(key, STORED_CHUNK, value)) });
  }
  return groups;
}

function isBootUnchanged(options: DataStoreOptions): boolean {
  const value = options.store.getSync(BOOT_KEY);
  if (value === undefined || options.machineBootId === '' || options.isTailTorn === true) return false;
  return openMetadata(BOOT_KEY, STORED_BOOT, value) === options.machineBootId;
}

/** True if a group was suspect before, and neither the log nor an install has confirmed its data since. */
function hasSuspects(groups: Groups, options: DataStoreOptions): boolean {
  for (const [group, stored] of groups)
    if (stored.suspectUpTo > durableIndex(options.checkpoints?.get(group), stored)) return true;
  return false;
}

/** On the same boot all stored effects are complete; otherwise only those that are known to be durable. */
function withDoubts(groups: Groups, options: DataStoreOptions, isSameBoot: boolean): Map<GroupId, StoredGroup> {
  const result = new Map<GroupId, StoredGroup>();
  for (const [group, stored] of groups) {
    const doubtful = isSameBoot ? 0 : Math.max(stored.index, stored.suspectUpTo);
    const suspectUpTo = doubtful > durableIndex(options.checkpoints?.get(group), stored) ? doubtful : 0;
    result.set(group, { ...stored, suspectUpTo });
  }
  return result;
}

/** The entry up to which a group's data and indexes were synced: by its checkpoint, or by the last snapshot. */
export function durableIndex(
  checkpoint: { readonly index: LogIndex } | undefined,
  stored: { readonly installedIndex: LogIndex },
): LogIndex {
  return Math.max(checkpoint?.index ?? 0, stored.installedIndex);
}

/** True if a crash of the machine has left a group or the indexes behind a checkpoint, which no sound disk does. */
function hasLostSyncedData({ store, checkpoints }: DataStoreOptions, groups: Groups, marks: Marks): boolean {
  const coverage = readCoverage(store);
  return [...(checkpoints ?? [])].some(([group, checkpoint]) => {
    const { index, installedIndex } = groups.get(group) ?? EMPTY_GROUP;
    // An install syncs its index entries before it stores its applied state.
    const indexedUpTo = Math.max(coverage.get(group) ?? 0, installedIndex);
    // An interrupted install has emptied its group on purpose.
    return !marks.has(group) && Math.min(index, indexedUpTo) < checkpoint.index;
  });
}

/**
 * One batch for all: if the new boot id is stored, the suspect groups are too, indexes that may lack entries have lost
 * their progress, and the notes of partly applied long entries are not needed.
 */
async function noteBoot(options: DataStoreOptions, groups: Groups, marks: Marks): Promise<void> {
  const batch = options.store.batch();
  // This comes first: wal-holes.ts recognises the batch by it.
  batch.put(BOOT_KEY, sealMetadata(BOOT_KEY, STORED_BOOT, options.machineBootId));
  for (const [group, stored] of groups) {
    const key = groupKey(group);
    batch.put(key, encodeGroup(key, stored));
    batch.delete(chunkKey(group));
  }
  if (hasLostSyncedData(options, groups, marks)) {
    options.log.warn('LevelDB has lost synced data, so the indexes are built again');
    for (const { id } of options.indexes?.definitions ?? []) batch.delete(progressKey(id));
  }
  await written(writeBatch(batch));
}

function wrongDirectory(message: string): KahunaError<'WRONG_DIRECTORY'> {
  return new KahunaError('WRONG_DIRECTORY', `${message}; check --dir and --node-id`);
}
