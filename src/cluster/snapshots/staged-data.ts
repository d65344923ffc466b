/**
 * Puts a staged snapshot (snapshot-stage.ts) into the data store. An installation that a crash interrupts is finished
 * from the files at the next start.
 */
import { assert } from '../../base/assert.ts';
import { KahunaError } from '../../base/errors.ts';
import type { GroupId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import { decode } from '../../base/schema.ts';
import { CARRIED_ANSWERS, carriedAnswersRecord } from '../../partition/records/carried-answers.ts';
import { decodePartitionState, type PartitionState } from '../../partition/records/partition-state.ts';
import { partitionRange } from '../../partition/records/ranges.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import type { StorageClass } from '../../partition/replica/storage-class.ts';
import { decodeMessage } from '../../raft/codec.ts';
import { wasInstalling } from '../../storage/data/install.ts';
import type { LogCheckpoint } from '../../storage/log/types.ts';
import { bytesOf, SNAPSHOT_PURPOSES } from './snapshot-format.ts';
import type { SnapshotStage, StagedSnapshot } from './snapshot-stage.ts';
import type { RawRecord } from '../../storage/data/types.ts';

export interface InstallTarget extends Pick<Replica, 'group' | 'slots'> {
  readonly storage: StorageClass;
  /** True once the node is being closed. */
  readonly isClosed: () => boolean;
  /** Resolves when the records in these slots may be deleted. */
  readonly beforeDeleting: (slots: Replica['slots']) => Promise<void>;
  /** Called before each chunk. Resolves when the store can take its bytes without stalling. */
  readonly beforeChunk: (bytes: number, chunksLeft: number) => Promise<void>;
}

/** Resolves when the data is durable. */
export async function installStaged(target: InstallTarget, staged: StagedSnapshot): Promise<LogCheckpoint> {
  const { group, slots, storage, isClosed } = target;
  const { data, history } = storage;
  const metadata = decodeMessage(staged.header.message).snapshot;
  assert(metadata !== null, 'a staged snapshot has metadata');
  const { index, term } = metadata;
  const state = Uint8Array.from(staged.header.state);
  const { holds, lastTimestamp } = decodePartitionState(state);
  await target.beforeDeleting(slots);
  // The snapshot contains versions that a hold protects: the hold must be in effect here before they arrive.
  await history.holds(group, holds.floor);
  const install = await data.beginInstall(group, [partitionRange(slots)], staged.header.historyFloor);
  // LevelDB picks the tables to compact round-robin by key. Ascending records keep it from wrapping around, which would
  // rewrite every other partition that has had a write (bench: compat/bench/growth).
  const { chunkCount } = staged.end;
  const read = async (chunk: number): Promise<readonly RawRecord[]> => (chunk < chunkCount ? staged.read(chunk) : []);
  let records = await read(0);
  for (let chunk = 0; chunk < chunkCount; chunk++) {
    // The same as a crash here: the next start finishes the installation, or asks for another copy.
    if (isClosed()) throw new Error('the node is being closed');
    await target.beforeChunk(bytesOf(records), chunkCount - chunk);
    const writing = install.write(records);
    // The store must not be closed during the write, even if the read of the next chunk fails.
    [records] = await Promise.all([read(chunk + 1), writing]).finally(() => writing);
  }
  await install.finish({ index, term, state });
  const answers = decode(CARRIED_ANSWERS, staged.header.answers);
  const change = carriedAnswersRecord(group, answers, lastTimestamp);
  await new Promise<void>((resolve) => {
    data.apply(group, [change], { index, term, state }, resolve);
  });
  await data.sync();
  return { index, term, state };
}

/**
 * At start, before there is a replica. Deletes the files, whether they were needed or not.
 *
 * Only the snapshot knows its slots: the member list may be ahead of it by a split, and the log's checkpoint behind.
 */
export async function resumeInstallation(
  target: InstallTarget & { readonly slotsOf: (state: PartitionState) => Replica['slots'] },
  stage: SnapshotStage,
  log: Logger,
): Promise<LogCheckpoint | undefined> {
  const { group, storage } = target;
  const { data, raftLog } = storage;
  const staged = await openIntact(stage, group, log);
  const { index, term } = (staged && decodeMessage(staged.header.message).snapshot) ?? { index: 0, term: 0 };
  const stored = raftLog.recovered.get(group);
  const lastIndex = stored?.entries.at(-1)?.index ?? stored?.compacted.index ?? 0;
  // A former leader's log may be longer than the snapshot, with entries that never committed.
  const isInLog =
    index <= (stored?.compacted.index ?? 0) || stored?.entries.find((entry) => entry.index === index)?.term === term;
  // The core had accepted it if the data is half replaced, or is ahead of a log that was not yet reset.
  const inData = data.recovered.get(group)?.index ?? 0;
  // A half-installed copy for damaged data is asked for again, because the replica is still marked as in quarantine.
  const isCatchUp = staged?.header.purpose === SNAPSHOT_PURPOSES.catchUp;
  const wasCutOff = !isInLog && (inData === index || (inData === 0 && isCatchUp));
  let installed: LogCheckpoint | undefined;
  if (staged !== undefined && wasCutOff && stored !== undefined) {
    const slots = target.slotsOf(decodePartitionState(staged.header.state));
    const checkpoint = await installStaged({ ...target, slots }, staged);
    raftLog.stageReset(group, checkpoint);
    await new Promise<void>((resolve) => {
      raftLog.flush(resolve);
    });
    installed = checkpoint;
    log.info('finished the installation of a snapshot', { group, index });
  } else if (lastIndex === 0 && wasInstalling(data, group)) {
    // Drops the mark of the interrupted installation. The replica starts empty, perhaps with fewer slots, and the mark
    // would then overlap another group.
    await data.removeGroup(group, []);
  }
  await stage.clear();
  return installed;
}

/**
 * Ignores a damaged snapshot: either the old data is still there, or opening the replica notices that it is missing.
 */
async function openIntact(stage: SnapshotStage, group: GroupId, log: Logger): Promise<StagedSnapshot | undefined> {
  try {
    return await stage.open();
  } catch (error) {
    if (!(error instanceof KahunaError) || error.code !== 'SNAPSHOT_DAMAGED') throw error;
    log.warn('a staged snapshot is damaged and thrown away', { group, error: error.message });
    return undefined;
  }
}
