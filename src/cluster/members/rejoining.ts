/**
 * How a removed node joins again although it still has its directory, as a pod does when its StatefulSet grows again.
 *
 * Problem: a supervisor restarts a removed node just as it starts one that is wanted again, and only the second may
 * join. The setting `rejoin-token` tells the two apart: the directory records the token with which the node was last
 * accepted as a member, and only a start with another token may join again.
 *
 * Data is deleted only after a member of the same cluster has proved that it knows the secret, and has said that this
 * node was removed. Numbers of nodes are never used again, so that answer cannot become false. The file `members` stays
 * until the new membership replaces it, so a start after a crash asks again and completes the deletion.
 */
import { AssertionFailure } from '../../base/assert.ts';
import { messageOf } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Disk } from '../../base/platform.ts';
import { SETTINGS_RECORD_FILE } from '../../config/settings-record.ts';
import { isLogFile } from '../../storage/log/damage.ts';
import { PURPOSES } from '../../transport/handshake.ts';
import { HandshakeRefused, REFUSALS } from '../../transport/refusals.ts';
import type { Messenger } from '../messenger.ts';
import type { TopologyNode } from '../topology.ts';
import { askOthers, type BuildCheck, dialMember } from './versions/build-check.ts';

const TOKEN_FILE = 'rejoin-token';
/** LevelDB's files, and the marker of node/leveldb/repair.ts. */
const STORE_FILE = /^(CURRENT|LOCK|LOG|LOG\.old|(REPAIRED-)?MANIFEST-\d+|\d{6,}\.(log|ldb|sst|dbtmp))$/;
const GROUP_NAME = /^\d+$/;
/** The ending of a file whose atomic write was interrupted. */
const UNFINISHED = /\.tmp$/;
/** The files of a data directory that belong to a membership. Others, such as an audit log, are left alone. */
const FOLDERS: Readonly<Record<string, (name: string) => boolean>> = {
  log: (name) => isLogFile(name.replace(UNFINISHED, '')),
  data: (name) => STORE_FILE.test(name),
  quarantine: (name) => GROUP_NAME.test(name.replace(UNFINISHED, '')),
};
const FILES = ['removal', SETTINGS_RECORD_FILE, 'splits-by-default', 'time-lag', 'version'];

/** True if the token differs from the recorded one, and a member says that this node was removed. */
export async function mustRejoin(check: BuildCheck, directory: string, token: string): Promise<boolean> {
  const { disk } = check.platform;
  const isRecorded = (await disk.list(directory)).includes(TOKEN_FILE);
  if (isRecorded && (await disk.readFile(`${directory}/${TOKEN_FILE}`)).toString('utf8') === token) return false;
  return (await askOthers(check, (node) => saysRemoved(check, node))).includes(true);
}

async function saysRemoved(check: BuildCheck, node: TopologyNode): Promise<boolean> {
  try {
    return await dialMember(check, node, PURPOSES.inquiry, () => Promise.resolve(false));
  } catch (error) {
    if (error instanceof HandshakeRefused && error.isTold && error.refusal === REFUSALS.removed) return true;
    throw error;
  }
}

/** Deletes the replicas of a removed node. The directory must be locked, and its stores must not be open. */
export async function discardReplicas(disk: Disk, directory: string): Promise<void> {
  const folders = Object.entries(FOLDERS);
  for (const name of await disk.list(`${directory}/snapshots`)) {
    // The folder of a group's snapshot is emptied for every transfer, so it holds nothing else.
    if (GROUP_NAME.test(name)) folders.push([`snapshots/${name}`, () => true]);
  }
  for (const [folder, isOwn] of folders) {
    const path = `${directory}/${folder}`;
    const names = (await disk.list(path)).filter(isOwn);
    for (const name of names) await disk.remove(`${path}/${name}`);
    if (names.length > 0) await disk.syncDirectory(path);
  }
  for (const name of FILES) await disk.remove(`${directory}/${name}`);
  await disk.syncDirectory(directory);
}

export interface TokenHost {
  readonly disk: Pick<Disk, 'writeFileAtomically'>;
  readonly messenger: Pick<Messenger, 'onLinkUp'>;
  readonly log: Logger;
}

/** Records the token at the first link, because a link shows that the node is a member. */
export function recordToken({ disk, messenger, log }: TokenHost, directory: string, token: string): void {
  let isDue = true;
  messenger.onLinkUp(() => {
    if (!isDue) return;
    isDue = false;
    disk.writeFileAtomically(`${directory}/${TOKEN_FILE}`, Buffer.from(token, 'utf8')).catch((error: unknown) => {
      if (error instanceof AssertionFailure) throw error;
      isDue = true;
      log.warn('rejoin-token was not stored', { error: messageOf(error) });
    });
  });
}
