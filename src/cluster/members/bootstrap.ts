/**
 * The first start of a cluster, and nodes that return with an empty directory.
 *
 * Problem: a replica that starts without data may belong to a new cluster, or may have lost its data. It cannot tell
 * which, and in the second case it must not vote (raft/amnesia.ts explains why).
 *
 * Idea: whenever a link comes up, both sides send which of their replicas are blank: they have seen neither a term nor
 * an entry. If a replica has received this from every other voter since its own start, the group is new, and it may
 * vote. If even one of them is not blank, the replica waits until a leader has restored what was lost. So the very
 * first start of a cluster needs a link between every two members; after that a majority is enough.
 */
import { type GroupId, METADATA_GROUP, type NodeId } from '../../base/ids.ts';
import type { Logger } from '../../base/log.ts';
import type { Clock } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import type { LiveTopology } from '../topology.ts';

/** The groups whose replicas at the sender are blank. */
export const BLANK = defineMessage({ name: 'blank', kind: 28, since: 3, schema: s.list(s.groupId, s.u32) });

/** Precedes BLANK: the earliest wall-clock time at which the sender knows a member to have started. */
const STARTED = defineMessage({ name: 'started', kind: 175, since: 'advisory', schema: s.u64 });

/** Time after which a replica that waits for its data logs that, and the time between two such messages, in ms. */
const SAY_AFTER_MS = 10_000;
const SAY_AGAIN_MS = 60_000;

/** The properties of a replica that matter here. */
export interface BootstrapReplica {
  readonly group: GroupId;
  readonly core: Pick<Replica['core'], 'isBlank' | 'isAmnesiac' | 'leader' | 'confState'>;
  /** Marks the replica as bootstrapped. Returns false if it has participated in Raft meanwhile. */
  bootstrap(): boolean;
}

export interface BootstrapHost {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly log: Logger;
  readonly messenger: Messenger;
  readonly replicas: { values(): Iterable<BootstrapReplica> };
  readonly topology: Pick<LiveTopology, 'nameOf'>;
  /** The metadata group is new, and so is the cluster. None of its timestamps is before this time. */
  readonly clusterCreated: (wallMs: number) => void;
}

export class Bootstrap {
  readonly #host: BootstrapHost;
  /**
   * Nodes that have reported, since this start, that their replica of a group is blank. It need not be blank any more.
   */
  readonly #blank = new Map<GroupId, Set<NodeId>>();
  /** Groups whose replica here is blank while another voter's is not. */
  readonly #lost = new Set<GroupId>();
  #sayAtMs: number;
  #earliestMs: number;

  constructor(host: BootstrapHost) {
    this.#host = host;
    this.#sayAtMs = host.clock.monotonicMs() + SAY_AFTER_MS;
    this.#earliestMs = Math.max(0, Math.floor(host.clock.wallMs()));
    host.messenger.on(STARTED, (_, wallMs) => {
      this.#earliestMs = Math.min(this.#earliestMs, wallMs);
    });
    host.messenger.onLinkUp((node) => {
      const blank = [...host.replicas.values()].filter(({ core }) => core.isBlank).map(({ group }) => group);
      if (blank.includes(METADATA_GROUP)) host.messenger.send(node, STARTED, this.#earliestMs);
      host.messenger.send(node, BLANK, blank);
    });
    host.messenger.on(BLANK, (from, groups) => this.#received(from, new Set(groups)));
  }

  #received(from: NodeId, blank: ReadonlySet<GroupId>): void {
    let bootstrappedCount = 0;
    for (const replica of this.#host.replicas.values()) {
      if (!replica.core.isAmnesiac || !replica.core.confState.voters.includes(from)) continue;
      if (!blank.has(replica.group)) this.#noteLoss(replica, from);
      else if (this.#noteBlank(replica, from)) {
        bootstrappedCount++;
        if (replica.group === METADATA_GROUP)
          this.#host.clusterCreated(Math.min(this.#earliestMs, this.#host.clock.wallMs()));
      }
    }
    if (bootstrappedCount > 0) this.#host.log.info('first start: all members are new', { groups: bootstrappedCount });
  }

  /** Returns true if this completes the bootstrap of the group. */
  #noteBlank(replica: BootstrapReplica, from: NodeId): boolean {
    this.#blank.getOrInsert(replica.group, new Set()).add(from);
    return this.#missing(replica).length === 0 && replica.bootstrap();
  }

  #noteLoss(replica: BootstrapReplica, from: NodeId): void {
    if (this.#lost.has(replica.group)) return;
    this.#lost.add(replica.group);
    this.#host.log.warn(
      'this replica has no memory, but others have: it gives no votes until a leader has restored it',
      {
        group: replica.group,
        other: this.#host.topology.nameOf(from),
      },
    );
  }

  #missing({ group, core }: BootstrapReplica): readonly NodeId[] {
    const blank = this.#blank.get(group);
    return core.confState.voters.filter((voter) => voter !== this.#host.node && blank?.has(voter) !== true);
  }

  /** Logs what the replicas are waiting for, if it takes long. */
  tick(): void {
    const now = this.#host.clock.monotonicMs();
    if (now < this.#sayAtMs) return;
    this.#sayAtMs = now + SAY_AGAIN_MS;
    for (const replica of this.#host.replicas.values()) {
      const { group, core } = replica;
      if (!core.isAmnesiac) continue;
      const { length: voterCount } = core.confState.voters;
      // The leader is restoring the replica, and `status` shows the progress.
      if (core.leader !== 0) continue;
      if (core.isBlank && voterCount > 0 && !this.#lost.has(group)) {
        const members = this.#missing(replica).map((node) => this.#host.topology.nameOf(node));
        this.#host.log.warn('a first start needs every member once: still waiting for some', { group, members });
      } else {
        const advice = 'if no leader is elected, a majority has lost its memory, and only a copy of its data can help';
        this.#host.log.warn('this replica still waits for a leader to restore it', { group, advice });
      }
    }
  }
}
