/**
 * The directory of a stopped node, as a recovery reads it. The log and the small files are only read. LevelDB writes as
 * soon as it is opened, and the log must be applied to it, so the store is a copy that belongs to the recovery.
 */
import { KahunaError, messageOf } from '../base/errors.ts';
import type { GroupId } from '../base/ids.ts';
import { silentLogger } from '../base/log.ts';
import type { Disk, ProcessControl } from '../base/platform.ts';
import { loadMembers } from '../cluster/members/members.ts';
import type { MemberList } from '../cluster/topology.ts';
import { newestOf, VERSIONS } from '../cluster/versions.ts';
import type { KeyValueStore } from '../storage/data/key-value-store.ts';
import { openDataStore } from '../storage/data/state.ts';
import type { DataStore } from '../storage/data/types.ts';
import type { Checkpoints } from '../storage/data/wal/wal-holes.ts';
import { IDENTITY_FILE } from '../storage/log/damage.ts';
import { readSegmentHeader } from '../storage/log/format.ts';
import { listLog, recoverLog } from '../storage/log/recover.ts';
import type { LogIdentity, RecoveredGroup } from '../storage/log/types.ts';

export interface Source {
  /** For messages. */
  readonly name: string;
  readonly disk: Disk;
  readonly directory: string;
  /** Copies the store, and opens the copy. */
  readonly openCopy: (checkpoints: Checkpoints) => Promise<{
    readonly store: KeyValueStore;
    readonly isTailTorn: boolean;
    /** Where the files of the copy are. */
    readonly directory: string;
  }>;
}

export interface Survivor extends Source {
  readonly identity: LogIdentity;
  /** Null if the list has never changed, so that only the node's settings had it. */
  readonly members: MemberList | null;
  /** The copy, through which the log is applied. */
  readonly store: KeyValueStore;
  /** The same copy, for readers of records. */
  readonly data: DataStore;
  /** Groups whose data the node has found damaged (cluster/members/quarantine.ts). */
  readonly quarantined: ReadonlySet<GroupId>;
  /** Groups whose data the node was deleting (cluster/node/replica-removal.ts). */
  readonly removed: ReadonlySet<GroupId>;
  /** As cluster/members/time-lag.ts has stored it. */
  readonly timeLagMs: number;
}

export type Logs = ReadonlyMap<GroupId, RecoveredGroup>;

/**
 * Whatever would stop a node is an error in a recovery. A boot id that matches no boot makes the store distrust what
 * was not synced.
 */
export const THROWING_PROCESS: ProcessControl = {
  machineBootId: '',
  fatal: (reason, message, cause) => {
    throw new KahunaError(reason === 'dataDamaged' ? 'DATA_DAMAGED' : 'RECOVERY', message, cause);
  },
};

export async function readIdentity({ name, disk, directory }: Omit<Source, 'openCopy'>): Promise<LogIdentity> {
  if (!(await disk.list(`${directory}/log`)).includes(IDENTITY_FILE))
    throw new KahunaError('RECOVERY', `${name} is not the data directory of a node: it has no log/${IDENTITY_FILE}`);
  const decoded = readSegmentHeader(await disk.readFile(`${directory}/log/${IDENTITY_FILE}`));
  if (decoded.kind === 'header') return { clusterId: decoded.header.clusterId, nodeId: decoded.header.nodeId };
  const why = decoded.kind === 'newer' ? 'was written by a newer version' : 'is damaged';
  throw new KahunaError('RECOVERY', `${name} cannot be read: log/${IDENTITY_FILE} ${why}`);
}

/** Takes as much memory as the start of the node did, so callers keep the logs of only one survivor at a time. */
export async function readLogs(source: Source, identity: LogIdentity): Promise<Logs> {
  const files = { disk: source.disk, directory: `${source.directory}/log`, identity };
  return (await recoverLog(files, (await listLog(files)).segments)).recovered;
}

/** The caller closes `data`. */
export async function openSurvivor(source: Source, identity: LogIdentity, logs: Logs): Promise<Survivor> {
  const { disk, directory } = source;
  const names = await disk.list(directory);
  const textOf = async (name: string, absent: string): Promise<string> =>
    names.includes(name) ? (await disk.readFile(`${directory}/${name}`)).toString() : absent;
  const files = {
    members: await loadMembers(disk, directory),
    quarantined: new Set((await disk.list(`${directory}/quarantine`)).map(Number)),
    removed: new Set((JSON.parse(await textOf('removal', '{}')) as { readonly groups?: GroupId[] }).groups),
    timeLagMs: Number(await textOf('time-lag', '0')) || 0,
  };
  const checkpoints = new Map([...logs].map(([group, { checkpoint }]) => [group, checkpoint]));
  const copy = await source.openCopy(checkpoints);
  try {
    const data = await openDataStore({
      ...copy,
      identity,
      machineBootId: THROWING_PROCESS.machineBootId,
      process: THROWING_PROCESS,
      disk,
      log: silentLogger,
      history: null,
      formats: { current: VERSIONS[0].dataFormat, newest: newestOf(VERSIONS).dataFormat },
      checkpoints,
    });
    return { ...source, ...files, identity, store: copy.store, data };
  } catch (error) {
    await copy.store.close();
    throw error;
  }
}

/** Names the directory in the error of `work`, and drops the advice that is meant for a node with peers. */
export async function reading<T>({ name }: Pick<Source, 'name'>, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    if (cause instanceof KahunaError && cause.code === 'RECOVERY' && cause.cause === undefined) throw cause;
    const reason = messageOf(cause).replace(/; (rebuild this replica|check --dir).*$/, '');
    throw new KahunaError('RECOVERY', `${name} cannot be read: ${reason}`, cause);
  }
}
