/**
 * Passes the messages of other nodes, and the beginning and end of links, to the components of this node that handle
 * them.
 */
import { ByteReader } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import type { NodeId } from '../../base/ids.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import { decodeMessage } from '../../raft/codec.ts';
import { MESSAGE_TYPES } from '../../raft/types.ts';
import type { ClusterChanges } from '../changes/changes.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';
import type { ClusterPubSub } from '../pubsub/pubsub.ts';
import type { DistributedTransactions } from '../requests/distributed-transactions.ts';
import type { Forwarder } from '../requests/forwarder.ts';
import type { GroupReads } from '../requests/group-reads.ts';
import { readAnswer, readUnblock, readUnblockAnswer } from '../requests/request-codec.ts';
import type { Router } from '../requests/router.ts';
import type { Scrub } from '../scrub/scrub.ts';
import type { AppliedBarrier } from './applied-barrier.ts';
import type { ClusterVersion } from './cluster-version.ts';
import type { DiskReports } from './disk-reports.ts';
import type { EarlyPreVote } from './early-pre-vote.ts';
import type { Bootstrap } from './bootstrap.ts';
import type { Members } from './members.ts';
import type { Leaderships } from './leaderships.ts';
import type { WorkProgress } from './work-progress.ts';
import type { Peers } from './peers.ts';
import type { Quarantine } from './quarantine.ts';
import type { ReplicaWait } from './replica-wait.ts';
import type { Quiescer } from './quiescer.ts';

/** The components that handle them. */
export interface Listeners {
  readonly engine: Engine;
  readonly earlyPreVote: EarlyPreVote;
  readonly router: Router;
  readonly forwarder: Forwarder;
  readonly groupReads: GroupReads;
  readonly transactions: DistributedTransactions;
  readonly replicaWait: ReplicaWait;
  readonly appliedBarrier: AppliedBarrier;
  readonly quarantine: Quarantine;
  readonly bootstrap: Bootstrap;
  readonly disks: DiskReports;
  readonly version: ClusterVersion;
  readonly members: Members;
  readonly rebalancing: {
    readonly loadMetrics: { received(payload: Uint8Array): void };
    readonly merges: { received(from: NodeId, payload: Uint8Array): void };
  };
  readonly ephemeral: {
    readonly voterProbe: { queried(from: NodeId, payload: Uint8Array): void; answered(payload: Uint8Array): void };
  };
  readonly leaderships: Leaderships;
  readonly quiescer: Quiescer;
  readonly peers: Peers;
  readonly scrub: Scrub;
  readonly progress: WorkProgress;
  readonly pubsub: ClusterPubSub;
  readonly changes: ClusterChanges;
}

export class PeerMessages {
  readonly #components: Listeners;

  constructor(components: Listeners) {
    this.#components = components;
  }

  /** The payload is valid during the call only, unless `isOwned`: then it belongs to the receiver. */
  received(from: NodeId, kind: number, payload: Buffer, isOwned = false): void {
    switch (kind) {
      case MESSAGE_KINDS.raft: {
        const group = new ByteReader(payload).u32();
        const message = decodeMessage(payload, isOwned, 4);
        if (message.from !== from) throw malformed(`node ${from} sent a message of node ${message.from}`);
        // A snapshot message would make the core install data that is not here. Snapshots come with their data, over a
        // separate connection.
        if (message.type === MESSAGE_TYPES.snapshot) throw malformed(`node ${from} sent a snapshot without its data`);
        if (message.type === MESSAGE_TYPES.preVote && !this.#components.engine.replicas.has(group))
          this.#components.earlyPreVote.keep(group, message);
        this.#components.engine.step(group, message);
        return;
      }
      case MESSAGE_KINDS.request:
        this.#components.forwarder.received(from, payload, isOwned);
        return;
      case MESSAGE_KINDS.answer:
        this.#components.router.answered(from, readAnswer(payload), isOwned);
        return;
      case MESSAGE_KINDS.reads:
        this.#components.groupReads.received(from, payload);
        return;
      case MESSAGE_KINDS.readAnswers:
        this.#components.groupReads.answered(from, payload);
        return;
      case MESSAGE_KINDS.cancel:
        this.#components.forwarder.cancelled(from, new ByteReader(payload).u64());
        return;
      case MESSAGE_KINDS.unblock:
        this.#components.forwarder.unblock(from, readUnblock(payload));
        return;
      case MESSAGE_KINDS.unblockAnswer:
        this.#components.router.unblockAnswered(from, readUnblockAnswer(payload));
        return;
      case MESSAGE_KINDS.serving: {
        const reader = new ByteReader(payload);
        const group = reader.u32();
        this.#components.router.leaderServes(group, from, reader.u64());
        this.#components.changes.leaderServes(group);
        return;
      }
      case MESSAGE_KINDS.waitQuery:
        this.#components.replicaWait.queried(from, payload);
        return;
      case MESSAGE_KINDS.waitAnswer:
        this.#components.replicaWait.answered(payload);
        return;
      case MESSAGE_KINDS.appliedQuery:
        this.#components.appliedBarrier.queried(from, payload);
        return;
      case MESSAGE_KINDS.appliedAnswer:
        this.#components.appliedBarrier.answered(payload);
        return;
      case MESSAGE_KINDS.rebuildRequest:
        this.#components.quarantine.requested(from, payload);
        return;
      case MESSAGE_KINDS.progress:
        this.#components.progress.receive(payload);
        return;
      case MESSAGE_KINDS.quiesced:
        this.#components.quiescer.quiescedTold(from, payload);
        return;
      case MESSAGE_KINDS.awake:
        this.#components.quiescer.awakeTold(from, payload);
        return;
      case MESSAGE_KINDS.coalescedHeartbeat:
        this.#components.quiescer.coalescedHeartbeatTold(from, payload);
        return;
      case MESSAGE_KINDS.blank:
        this.#components.bootstrap.received(from, payload);
        return;
      case MESSAGE_KINDS.members:
        this.#components.members.told(payload);
        return;
      case MESSAGE_KINDS.loads:
        this.#components.rebalancing.loadMetrics.received(payload);
        return;
      case MESSAGE_KINDS.mergeStage:
        this.#components.rebalancing.merges.received(from, payload);
        return;
      case MESSAGE_KINDS.ephemeralQuery:
        this.#components.ephemeral.voterProbe.queried(from, payload);
        return;
      case MESSAGE_KINDS.ephemeralAnswer:
        this.#components.ephemeral.voterProbe.answered(payload);
        return;
      case MESSAGE_KINDS.diskSpace:
        this.#components.disks.received(from, payload);
        return;
      case MESSAGE_KINDS.shuttingDown:
        this.#components.leaderships.linkDown(from);
        return;
      case MESSAGE_KINDS.address:
        this.#components.peers.addressTold(from, payload);
        return;
      case MESSAGE_KINDS.tlsPort:
        this.#components.peers.tlsPortTold(from, payload);
        return;
      default:
        if (this.#components.pubsub.received(from, kind, payload, isOwned)) return;
        if (this.#components.changes.received(from, kind, payload)) return;
        // Other kinds are ignored: a greeting was read before the link came up, and a keep-alive has no content.
        this.#components.scrub.received(from, kind, payload);
    }
  }

  linkUp(node: NodeId): void {
    this.#components.leaderships.linkUp(node);
    this.#components.peers.sendAddress(node);
    this.#components.bootstrap.linkUp(node);
    this.#components.members.linkUp(node);
    this.#components.disks.linkUp(node);
    this.#components.pubsub.linkUp(node);
    for (const replica of this.#components.engine.replicas.values())
      if (replica.isServing) this.#components.peers.sendServing(node, replica);
    this.#components.engine.nodeFound(node);
    this.#components.peers.wake();
    this.#components.version.disconnectIfOutdated(node);
  }

  linkDown(node: NodeId): void {
    this.#components.quiescer.linkDown(node);
    this.#components.leaderships.linkDown(node);
    this.#components.forwarder.nodeLost(node);
    this.#components.router.nodeLost(node);
    this.#components.groupReads.nodeLost(node);
    this.#components.engine.nodeLost(node);
    this.#components.transactions.nodeLost(node);
    this.#components.disks.linkDown(node);
    this.#components.pubsub.linkDown(node);
    this.#components.changes.linkDown(node);
  }
}

function malformed(what: string): KahunaError<'MESSAGE_MALFORMED'> {
  return new KahunaError('MESSAGE_MALFORMED', what);
}
