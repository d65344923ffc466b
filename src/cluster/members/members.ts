/**
 * Follows and changes the list of members. The metadata group holds the list; each node also keeps a copy in the file
 * `members`, because it needs the addresses of the others, and the placement of its replicas, before it can read
 * anything.
 */
import { KahunaError } from '../../base/errors.ts';
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Disk, ProcessControl, TimerHandle, Timers } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import { tryAgain } from '../../resp/errors.ts';
import { ReplyError } from '../../resp/reply.ts';
import type { Channel } from '../../transport/channel.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import { decodeMembers, encodeMembers } from '../metadata/member-list.ts';
import type { SharedText } from '../metadata/shared-text.ts';
import { type LiveTopology, type MemberList, repartitionedBetween } from '../topology.ts';
import { ATTEMPTS_MAX, admit } from './admission.ts';
import type { ClusterVersion } from './versions/cluster-version.ts';
import { serveJoin } from './joining.ts';

/** The list that the sender knows. Its revision is the epoch. */
const MEMBERS = defineMessage({
  name: 'members',
  kind: 56,
  since: 3,
  schema: s.struct({ revision: s.u64, text: s.latin1 }),
});

export const MEMBERS_FILE = 'members';
/** The content of that file while a restore loads the directory (backup/restore.ts). On disk. */
export const UNFINISHED_RESTORE =
  'A restore into this directory has not finished. Empty the directory, and restore again.\n';
/** The same during a recovery (recovery/recover.ts). On disk. */
export const UNFINISHED_RECOVERY =
  'A recovery into this directory has not finished. Empty the directory, and recover again.\n';
const NOT_JOINED =
  'this node is marked for replacement, but has started under its old id; start it with an empty directory, with ' +
  'join and without initial-cluster, or cancel the replacement with KAHUNA.CLUSTER ACTIVATE';
/** Pause before the file is written again, in ms. */
const STORE_AGAIN_MS = 5_000;

export interface MembersHost {
  readonly topology: LiveTopology;
  readonly text: Pick<SharedText, 'revision' | 'text' | 'refresh' | 'replace' | 'adopt' | 'onChange'>;
  readonly messenger: Messenger;
  readonly version: Pick<ClusterVersion, 'current' | 'follow'>;
  readonly disk: Pick<Disk, 'writeFileAtomically'>;
  readonly timers: Timers;
  readonly process: ProcessControl;
  readonly log: Logger;
  readonly dataDirectory: string;
  /** True from a start with an empty directory until the metadata is restored. */
  readonly hasLostData: () => boolean;
  /** The topology is about to change; these partitions give up keys. */
  readonly changing: (repartitioned: readonly GroupId[]) => void;
  /** It has changed. */
  readonly changed: (repartitioned: readonly GroupId[]) => void;
  /** The file has the change. */
  readonly stored: () => void;
}

export class Members {
  readonly #host: MembersHost;
  /** The epoch that each node has got over the current link. */
  readonly #told = new Map<NodeId, number>();
  #writing: Promise<void> = Promise.resolve();
  #again: TimerHandle | null = null;
  #isClosed = false;
  /** The list with which this node would start again. */
  #stored: MemberList;

  constructor(host: MembersHost) {
    this.#host = host;
    this.#stored = host.topology.list;
    host.text.onChange = () => {
      this.#adopt();
    };
    host.messenger.on(MEMBERS, (_, { revision, text }) => host.text.adopt(revision, text));
    // A node that was down for long, or has lost its disk, may know no other node that could send the list.
    host.messenger.onLinkUp((node) => this.tell(node));
    host.messenger.onLinkDown((node) => this.#told.delete(node));
  }

  /**
   * True if the file holds the current list. Replicas are added, and their data is removed, only then, so that the
   * list read at a restart matches what is on the disk.
   */
  get isStored(): boolean {
    return this.#stored === this.#host.topology.list;
  }

  #adopt(): void {
    const { topology, text, log, changing, changed } = this.#host;
    // After a start, the metadata here may be older than the file.
    if (text.revision < (topology.list.epoch ?? 0)) return;
    const list = { ...decodeMembers(text.text), epoch: text.revision };
    const self = list.nodes.find(({ id }) => id === topology.self.id) ?? this.removed();
    // The new node needs an id of its own, or the old machine could return and vote under the same one.
    if (self.state === 'replacing' && this.#host.hasLostData()) this.#host.process.fatal('removed', NOT_JOINED);
    this.#host.version.follow(list);
    log.info('the members of the cluster', { epoch: text.revision, members: list.nodes.map(({ name }) => name) });
    const repartitioned = repartitionedBetween(topology.list, list);
    changing(repartitioned);
    topology.adopt(list);
    this.#store();
    changed(repartitioned);
  }

  /** Without the file, the next start has to ask the members of an earlier list. */
  #store(): void {
    const { topology, timers, log, disk, dataDirectory } = this.#host;
    this.#again?.cancel();
    this.#writing = this.#writing
      .then(async () => {
        const { list } = topology;
        await storeMembers(disk, dataDirectory, list);
        this.#stored = list;
      })
      .then(
        () => {
          if (!this.#isClosed) this.#host.stored();
        },
        (error: unknown) => {
          log.warn('the list of members was not stored', { error: String(error) });
          if (this.#isClosed) return;
          this.#again = timers.after(STORE_AGAIN_MS, () => {
            this.#store();
          });
        },
      );
  }

  /** This node must not take part in the cluster any more. */
  removed(): never {
    return this.#host.process.fatal(
      'removed',
      'this node was removed from the cluster; to join again, start it with an empty directory or another rejoin-token',
    );
  }

  /** Sends the list, unless the node has got it over the current link. */
  tell(node: NodeId): void {
    const { text, messenger } = this.#host;
    if (this.#told.get(node) === text.revision) return;
    if (messenger.send(node, MEMBERS, text)) this.#told.set(node, text.revision);
  }

  /** A node has connected that wants to become a member. */
  receive(channel: Channel): void {
    serveJoin(channel, (request, newestVersion) => admit(this.#host, request, newestVersion));
  }

  /**
   * Changes the list, and retries if other nodes change it meanwhile. `next` returns null if nothing is to change.
   * Rejects with ReplyError.
   */
  async change(next: (list: MemberList) => MemberList | null): Promise<void> {
    const { text, topology } = this.#host;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const list = next(topology.list);
      if (list === null || (await text.replace(text.revision, encodeMembers(list)))) return;
    }
    throw new ReplyError(tryAgain('the members change too often'));
  }

  /** Resolves when the file is complete. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#again?.cancel();
    return this.#writing;
  }
}

export function storeMembers(
  disk: Pick<Disk, 'writeFileAtomically'>,
  dataDirectory: string,
  list: MemberList,
): Promise<void> {
  return disk.writeFileAtomically(`${dataDirectory}/${MEMBERS_FILE}`, Buffer.from(encodeMembers(list), 'latin1'));
}

/** The list that this node knew last; null if it knows only the members of its settings. */
export async function loadMembers(
  disk: Pick<Disk, 'list' | 'readFile'>,
  dataDirectory: string,
): Promise<MemberList | null> {
  if (!(await disk.list(dataDirectory)).includes(MEMBERS_FILE)) return null;
  const text = (await disk.readFile(`${dataDirectory}/${MEMBERS_FILE}`)).toString('latin1');
  if (text === UNFINISHED_RESTORE || text === UNFINISHED_RECOVERY)
    throw new KahunaError('DIRECTORY', `dir: ${text.trim()}`);
  return decodeMembers(text);
}
