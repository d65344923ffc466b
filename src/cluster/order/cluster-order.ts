/**
 * Makes revisions follow real time across partitions. docs/internals/revisions.md has the argument.
 *
 * Each node keeps the highest timestamp that it knows. In a *round*, it exchanges that number with a majority of the
 * voters of the metadata group. An entry commits only after a round (partition/replica/commit-gate.ts), and a write gets
 * its timestamp only after a round (partition/leader/flow/ordered-writes.ts). The two majorities intersect.
 *
 * Invariants:
 * - A round needs a majority of one configuration, all of whom have that configuration and their Raft logs. The asking
 *   node may have another one, because a node that leaves may never learn the last change.
 * - A write relies only on nodes that have *recovered*: they have asked the leaders of all partitions for their
 *   timestamps, since they started and since the members last changed. So the number needs no disk.
 *
 * Hot path (bench: compat/bench/order.ts). All partitions and requests of a tick share one round.
 */
import { nextTimestamp, timestampFromMs } from '../../base/hlc.ts';
import type { NodeId, Timestamp } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import type { RevisionOrder } from '../../partition/revision-order.ts';
import type { RaftCore } from '../../raft/core.ts';
import { BLANK_CONF } from '../../raft/membership.ts';
import { majorityIndex } from '../../raft/quorum.ts';
import type { ConfState } from '../../raft/types.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import { SingleBackgroundTask } from '../single-background-task.ts';
import { areSameNodes, type LiveTopology } from '../topology.ts';

const ROUND = defineMessage({
  name: 'orderRound',
  kind: 173,
  since: 6,
  mayBeLost: true,
  schema: s.struct({ round: s.u64, highest: s.timestamp }),
});

const VOTERS = s.struct({ voters: s.list(s.nodeId), votersOutgoing: s.list(s.nodeId) });
type Voters = s.Infer<typeof VOTERS>;

const ANSWER = defineMessage({
  name: 'orderAnswer',
  kind: 174,
  since: 6,
  mayBeLost: true,
  schema: s.struct({ round: s.u64, highest: s.timestamp, conf: VOTERS, hasRecovered: s.bool }),
});
type Answer = s.Infer<typeof ANSWER.schema>;

export interface ClusterOrderHost {
  readonly messenger: Messenger;
  readonly topology: Pick<LiveTopology, 'self' | 'nodes'>;
  readonly isActive: () => boolean;
  /** This node's replica of the metadata group. */
  readonly metadata: () => Pick<RaftCore, 'confState' | 'isAmnesiac'> | undefined;
  /** The highest timestamp at the leaders of all partitions. Rejects with ReplyError. */
  readonly askLeaders: () => Promise<Timestamp>;
}

/** What this node knows under one membership. */
interface Membership {
  readonly conf: ConfState;
  readonly nodes: ReadonlySet<NodeId>;
  hasRecovered: boolean;
}

export class ClusterOrder implements RevisionOrder {
  highest: Timestamp = 0;
  publishedRound = 0;
  learnedRound = 0;
  readonly #host: ClusterOrderHost;
  readonly #recovery = new SingleBackgroundTask();
  /** The last round of each node, this one included. They are answered again after a recovery. */
  readonly #asked = new Map<NodeId, number>();
  /** The last answer of each node. */
  readonly #answers = new Map<NodeId, Answer>();
  #membership = membershipOf(BLANK_CONF);
  #listeners = new Set<() => void>();
  #begunRound = 0;
  #wantedRound = 0;
  #chosenCount = 0;

  constructor(host: ClusterOrderHost) {
    this.#host = host;
    const { messenger } = host;
    messenger.on(ROUND, (from, { round, highest }) => {
      this.observe(highest);
      this.#answer(from, round);
    });
    messenger.on(ANSWER, (from, answer) => this.#answered(from, answer));
    // A node that restarts counts its rounds from the beginning.
    messenger.onLinkDown((node) => this.#asked.delete(node));
  }

  get isActive(): boolean {
    return this.#host.isActive();
  }

  // -------------------------------------------------------------------------------------------------------------
  // Timestamps. Each node owns two remainders modulo the stride: an even one as leader, and an odd one as coordinator.

  get stride(): number {
    return 2 * this.#host.topology.nodes.length;
  }

  observe(timestamp: Timestamp): void {
    if (timestamp > this.highest) this.highest = timestamp;
  }

  assign(last: Timestamp, nowMs: number): Timestamp {
    this.highest = this.#ownFrom(nextTimestamp(Math.max(last, this.highest), nowMs));
    return this.highest;
  }

  choose(ms: number): Timestamp {
    const perMs = Math.floor(timestampFromMs(1) / this.stride) - 1;
    return this.#ownFrom(timestampFromMs(ms)) + 1 + this.stride * (this.#chosenCount++ % perMs);
  }

  #ownFrom(timestamp: Timestamp): Timestamp {
    const { nodes, self } = this.#host.topology;
    const { stride } = this;
    return timestamp + ((2 * nodes.indexOf(self) + 2 * stride - (timestamp % stride)) % stride);
  }

  // -------------------------------------------------------------------------------------------------------------
  // Rounds

  nextRound(): number {
    const { nodes, hasRecovered } = this.#currentMembership();
    // This node is a majority by itself.
    if (hasRecovered && nodes.size === 1 && nodes.has(this.#host.topology.self.id)) return this.learnedRound;
    this.#wantedRound = this.#begunRound + 1;
    return this.#wantedRound;
  }

  onProgress(listener: () => void): void {
    this.#listeners.add(listener);
  }

  async learn(deadlineMs: number): Promise<Timestamp | null> {
    const round = this.nextRound();
    this.beginRound();
    while (this.isActive && this.learnedRound < round) {
      if (this.#host.messenger.platform.clock.monotonicMs() >= deadlineMs) return null;
      await new Promise<void>((resolve) => this.onProgress(resolve));
    }
    return this.highest;
  }

  /** Begins the round that `nextRound` has named, if there is one. It does not wait for earlier rounds. */
  beginRound(): void {
    if (this.#wantedRound > this.#begunRound) this.#send(++this.#begunRound, this.#currentMembership().nodes);
  }

  /** Repeats what was lost or refused, to all nodes in case the voters have changed. Called before each Raft tick. */
  tick(): void {
    if (this.isActive) {
      this.#recover();
      const nodes = this.#host.topology.nodes.map(({ id }) => id);
      if (this.learnedRound < this.#begunRound) this.#send(this.#begunRound, nodes);
    } else this.#membership.hasRecovered = false;
    this.#notify();
  }

  #send(round: number, nodes: Iterable<NodeId>): void {
    const { messenger, topology } = this.#host;
    const { id } = topology.self;
    const message = { round, highest: this.highest };
    for (const node of nodes) if (node !== id) messenger.send(node, ROUND, message);
    this.#answer(id, round);
  }

  #answer(to: NodeId, round: number): void {
    const { messenger, topology, metadata } = this.#host;
    this.#asked.set(to, round);
    if (metadata()?.isAmnesiac !== false) return;
    const { conf, hasRecovered } = this.#currentMembership();
    const answer = { round, highest: this.highest, conf, hasRecovered };
    if (to === topology.self.id) this.#answered(to, answer);
    else messenger.send(to, ANSWER, answer);
    this.#recover();
  }

  #answered(from: NodeId, answer: Answer): void {
    const { conf } = answer;
    this.observe(answer.highest);
    if (conf.voters.length === 0) return;
    this.#answers.set(from, answer);
    const published = (node: NodeId): number => {
      const last = this.#answers.get(node);
      return last !== undefined && haveSameVoters(last.conf, conf) ? last.round : 0;
    };
    const learned = (node: NodeId): number => (this.#answers.get(node)?.hasRecovered === true ? published(node) : 0);
    const before = this.publishedRound + this.learnedRound;
    this.publishedRound = Math.max(this.publishedRound, roundOfMajority(conf, published));
    this.learnedRound = Math.max(this.learnedRound, roundOfMajority(conf, learned));
    if (this.publishedRound + this.learnedRound > before) this.#notify();
  }

  #notify(): void {
    const listeners = this.#listeners;
    if (listeners.size === 0) return;
    this.#listeners = new Set();
    for (const listener of listeners) listener();
  }

  #currentMembership(): Membership {
    const conf = this.#host.metadata()?.confState ?? BLANK_CONF;
    if (conf !== this.#membership.conf) this.#membership = membershipOf(conf);
    return this.#membership;
  }

  #recover(): void {
    if (this.#currentMembership().hasRecovered || this.#host.metadata()?.isAmnesiac !== false) return;
    this.#recovery.run(async () => {
      for (let membership = this.#membership; !membership.hasRecovered; membership = this.#currentMembership()) {
        this.observe(await this.#host.askLeaders());
        membership.hasRecovered = true;
      }
      for (const [node, round] of this.#asked) this.#answer(node, round);
    });
  }
}

function membershipOf(conf: ConfState): Membership {
  return { conf, nodes: new Set([...conf.voters, ...conf.votersOutgoing]), hasRecovered: false };
}

function haveSameVoters(a: Voters, b: Voters): boolean {
  return areSameNodes(a.voters, b.voters) && areSameNodes(a.votersOutgoing, b.votersOutgoing);
}

function roundOfMajority({ voters, votersOutgoing }: Voters, roundOf: (node: NodeId) => number): number {
  return Math.min(
    majorityIndex(voters.map(roundOf), voters.length),
    majorityIndex(votersOutgoing.map(roundOf), votersOutgoing.length),
  );
}
