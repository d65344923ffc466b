/**
 * Replicas with damaged data, from the discovery of the damage until the data was rebuilt from another replica.
 *
 * Problem: LevelDB hides damage. If the seal (checksum) of a record does not match, or the database has lost synced
 * data, the data of this replica is wrong, in this record and perhaps in others.
 *
 * Idea: only the data is suspect. The Raft log has its own checksums, and votes and acknowledgements concern only the
 * log. So the replica continues to vote and to store entries, and the group is no weaker. It stops everything that
 * reads the data: it does not serve, send snapshots or make checkpoints. It asks its leader for a copy, stages
 * the copy like any snapshot (snapshot-stage.ts), waits until its own log is committed up to the copy's index, replaces
 * the data, makes the copy its checkpoint, and applies its log from there on. If the missing entries are gone from the
 * leader's log, the copy replaces the log too, as a snapshot does. A copy that is older than the log's checkpoint is
 * refused, because the log would not continue from it.
 *
 * A file `quarantine/<group>` contains the reason and exists during the whole procedure. It is durable before the first
 * copy is requested. At a start, it means that the data must not be used; the replica then opens with its log alone.
 *
 * If all replicas are damaged, no leader serves, and the log of each node gives the reason. That is better
 * than wrong data.
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock, Disk, ProcessControl } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';

/** Asks the leader of a group for a copy of its data. */
const REBUILD_REQUEST = defineMessage({
  name: 'rebuildRequest',
  kind: 29,
  since: 3,
  mayBeLost: true,
  schema: s.groupId,
});

/** Pause between two requests for a copy, in ms. */
const ASK_MS = 1_000;

export interface QuarantineHost {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly process: ProcessControl;
  readonly log: Logger;
  readonly dataDirectory: string;
  readonly messenger: Messenger;
  readonly engine: Engine;
  /** True if a copy for this group is being received. */
  readonly isReceiving: (group: GroupId) => boolean;
  /** Sends the data of a serving replica to another node. */
  readonly sendCopy: (replica: Replica, to: NodeId) => void;
}

export class Quarantine {
  readonly #host: QuarantineHost;
  readonly #directory: string;
  /** The reasons in the files, by group. */
  readonly #marked = new Map<GroupId, string>();
  /** Resolves after the last change of the files. */
  #writing: Promise<void> = Promise.resolve();
  #askAtMs = 0;

  constructor(host: QuarantineHost) {
    this.#host = host;
    this.#directory = `${host.dataDirectory}/quarantine`;
    host.messenger.on(REBUILD_REQUEST, (from, group) => {
      const replica = host.engine.replicas.get(group);
      if (replica?.isServing === true && !replica.isQuarantined) host.sendCopy(replica, from);
    });
  }

  /** At start, before any replica is opened. */
  async load(): Promise<void> {
    for (const name of await this.#host.disk.list(this.#directory)) {
      const group = Number(name);
      if (!Number.isSafeInteger(group)) continue;
      this.#marked.set(group, (await this.#host.disk.readFile(`${this.#directory}/${name}`)).toString('utf8'));
    }
  }

  reasonOf(group: GroupId): string | null {
    return this.#marked.get(group) ?? null;
  }

  begin(group: GroupId, reason: string): void {
    this.#host.log.error('the data of this replica is damaged: it serves nothing until it was rebuilt from another', {
      group,
      reason,
    });
    void this.mark(group, reason);
  }

  /** Resolves when the mark is durable. A replica that is opened after that begins in quarantine. */
  mark(group: GroupId, reason: string): Promise<void> {
    const { disk } = this.#host;
    this.#change(async () => {
      await disk.makeDirectory(this.#directory);
      await disk.writeFileAtomically(`${this.#directory}/${group}`, Buffer.from(reason.slice(0, 4096)));
      this.#marked.set(group, reason);
    });
    return this.#writing;
  }

  /** The data of a replica was replaced, whether it was in quarantine or not. */
  end(group: GroupId): void {
    this.#change(() => {
      if (this.#marked.has(group)) this.#host.log.info('this replica was rebuilt', { group });
      return this.#unmark(group);
    });
  }

  /** The replica has left this node. Resolves when no mark of it is left. */
  forget(group: GroupId): Promise<void> {
    this.#change(() => this.#unmark(group));
    return this.#writing;
  }

  async #unmark(group: GroupId): Promise<void> {
    if (!this.#marked.delete(group)) return;
    await this.#host.disk.remove(`${this.#directory}/${group}`);
    await this.#host.disk.syncDirectory(this.#directory);
  }

  /** Changes are made one after the other, so that the removal of a mark never overtakes its creation. */
  #change(change: () => Promise<void>): void {
    this.#writing = this.#writing.then(change).catch((error: unknown) => {
      this.#host.process.fatal('dataWrite', 'the mark of a damaged replica could not be changed', error);
    });
  }

  /** Asks for missing copies, at most once in ASK_MS. */
  tick(): void {
    const now = this.#host.clock.monotonicMs();
    if (this.#marked.size === 0 || now < this.#askAtMs) return;
    this.#askAtMs = now + ASK_MS;
    for (const group of this.#marked.keys()) {
      const replica = this.#host.engine.replicas.get(group);
      if (replica?.isQuarantined !== true || this.#host.isReceiving(group)) continue;
      this.#host.messenger.send(replica.leader, REBUILD_REQUEST, group);
    }
  }

  /** Resolves when no change of the files is under way. */
  async close(): Promise<void> {
    await this.#writing;
  }
}
