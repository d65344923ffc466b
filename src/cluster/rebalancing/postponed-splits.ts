/**
 * Tells all nodes which splits this node's leaders postpone because of related keys, and decides at which size a split
 * can wait no longer.
 *
 * A node stages a snapshot on its disk before it installs it, which takes 2.25 times the size of the partition
 * (storage/space/disk-space.ts). A partition that outgrew that could never be repaired or moved. So the nodes also tell
 * each other the sizes of their disks.
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import * as s from '../../base/schema.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import { isSplitImminent, type PostponedSplit } from '../rebalancing-api.ts';
import type { LiveTopology } from '../topology.ts';

const DISK_SHARE_MAX = 0.4;

const POSTPONED_SPLIT = s.struct({
  partition: s.groupId,
  setting: s.latin1,
  bytes: s.u64,
  bytesMax: s.u64,
  prefixes: s.list(s.latin1),
});

const SPLIT_STATUS = defineMessage({
  name: 'splitStatus',
  kind: 160,
  since: 'advisory',
  schema: s.struct({ diskBytes: s.u64, postponed: s.list(POSTPONED_SPLIT) }),
});

type SplitStatus = s.Infer<typeof SPLIT_STATUS.schema>;

const NO_STATUS: SplitStatus = { diskBytes: 0, postponed: [] };

export interface PostponedSplitsHost {
  readonly log: Logger;
  readonly messenger: Messenger;
  readonly topology: Pick<LiveTopology, 'self' | 'partitions' | 'replicasOf'>;
  /** The size is 0 if the file system reports none. */
  readonly space: { readonly totalBytes: number };
  readonly leaderOf: (group: GroupId) => NodeId;
}

export class PostponedSplits {
  readonly #host: PostponedSplitsHost;
  readonly #others = new Map<NodeId, SplitStatus>();
  #own = NO_STATUS;

  constructor(host: PostponedSplitsHost) {
    const { messenger } = host;
    this.#host = host;
    messenger.on(SPLIT_STATUS, (from, status) => this.#others.set(from, status));
    messenger.onLinkDown((node) => this.#others.delete(node));
    messenger.onLinkUp((node) => {
      if (this.#own !== NO_STATUS) messenger.send(node, SPLIT_STATUS, this.#own);
    });
  }

  /** Those of the whole cluster, as the present leaders have reported them. */
  get all(): readonly PostponedSplit[] {
    const { topology, leaderOf } = this.#host;
    return topology.partitions.flatMap(({ id }) =>
      this.#statusOf(leaderOf(id)).postponed.filter(({ partition }) => partition === id),
    );
  }

  /** See PostponedSplit. */
  bytesMaxOf(partition: GroupId): number {
    const disks = this.#host.topology.replicasOf(partition).map((node) => this.#statusOf(node).diskBytes);
    const known = disks.filter((bytes) => bytes > 0);
    return known.length === 0 ? 0 : Math.floor(DISK_SHARE_MAX * Math.min(...known));
  }

  /** Replaces this node's list. Called in each round of the balancer. */
  report(postponed: readonly PostponedSplit[]): void {
    const { messenger, space } = this.#host;
    if (postponed.length + this.#own.postponed.length === 0 && space.totalBytes === this.#own.diskBytes) return;
    // Load comes and goes, and never forces a split.
    for (const split of postponed) if (split.setting === 'split-size') this.#warnIfNew(split);
    this.#own = { diskBytes: space.totalBytes, postponed };
    for (const node of messenger.connected) messenger.send(node, SPLIT_STATUS, this.#own);
  }

  #warnIfNew(split: PostponedSplit): void {
    const { log } = this.#host;
    const { partition, setting, bytes, bytesMax } = split;
    const before = this.#own.postponed.find((one) => one.partition === partition && one.setting === setting);
    const fields = { group: partition, bytes, bytesMax, advice: 'kahuna-cli doctor names the keys' };
    if (before === undefined) log.warn('postpones a split that would separate related keys', fields);
    if (isSplitImminent(split) && (before === undefined || !isSplitImminent(before)))
      log.warn('a partition will soon be too large to keep related keys together', fields);
  }

  #statusOf(node: NodeId): SplitStatus {
    return node === this.#host.topology.self.id ? this.#own : (this.#others.get(node) ?? NO_STATUS);
  }
}
