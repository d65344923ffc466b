/**
 * Passes the messages of other nodes, and the beginning and end of links, to the parts of this node that handle them.
 */
import { ByteReader } from '../../base/bytes.ts';
import { KahunaError } from '../../base/errors.ts';
import { EPHEMERAL_GROUP, type NodeId } from '../../base/ids.ts';
import type { Engine } from '../../partition/replica/engine.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { decodeMessage } from '../../raft/codec.ts';
import { MESSAGE_TYPES, type Message } from '../../raft/types.ts';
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
import type { Founding } from './founding.ts';
import type { Members } from './members.ts';
import type { Leaderships } from './leaderships.ts';
import type { WorkProgress } from './work-progress.ts';
import type { Peers } from './peers.ts';
import type { Quarantine } from './quarantine.ts';
import type { ReplicaWait } from './replica-wait.ts';
import type { Sleepers } from './sleepers.ts';

/** The parts that handle them. */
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
  readonly founding: Founding;
  readonly disks: DiskReports;
  readonly version: ClusterVersion;
  readonly members: Members;
  readonly shape: {
    readonly loads: { received(payload: Uint8Array): void };
    readonly merges: { received(from: NodeId, payload: Uint8Array): void };
  };
  readonly ephemeral: {
    readonly replica: Replica | undefined;
    readonly rollCall: { queried(from: NodeId, payload: Uint8Array): void; answered(payload: Uint8Array): void };
    step(message: Message): void;
  };
  readonly leaderships: Leaderships;
  readonly sleepers: Sleepers;
  readonly peers: Peers;
  readonly scrub: Scrub;
  readonly progress: WorkProgress;
  readonly pubsub: ClusterPubSub;
  readonly changes: ClusterChanges;
}

export class PeerMessages {
  readonly #parts: Listeners;

  constructor(parts: Listeners) {
    this.#parts = parts;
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
        if (group === EPHEMERAL_GROUP) {
          this.#parts.ephemeral.step(message);
          return;
        }
        if (message.type === MESSAGE_TYPES.preVote && !this.#parts.engine.replicas.has(group))
          this.#parts.earlyPreVote.keep(group, message);
        this.#parts.engine.step(group, message);
        return;
      }
      case MESSAGE_KINDS.request:
        this.#parts.forwarder.received(from, payload, isOwned);
        return;
      case MESSAGE_KINDS.answer:
        this.#parts.router.answered(from, readAnswer(payload), isOwned);
        return;
      case MESSAGE_KINDS.reads:
        this.#parts.groupReads.received(from, payload);
        return;
      case MESSAGE_KINDS.readAnswers:
        this.#parts.groupReads.answered(from, payload);
        return;
      case MESSAGE_KINDS.cancel:
        this.#parts.forwarder.cancelled(from, new ByteReader(payload).u64());
        return;
      case MESSAGE_KINDS.unblock:
        this.#parts.forwarder.unblock(from, readUnblock(payload));
        return;
      case MESSAGE_KINDS.unblockAnswer:
        this.#parts.router.unblockAnswered(from, readUnblockAnswer(payload));
        return;
      case MESSAGE_KINDS.serving: {
        const reader = new ByteReader(payload);
        const group = reader.u32();
        this.#parts.router.leaderServes(group, from, reader.u64());
        if (group !== EPHEMERAL_GROUP) this.#parts.changes.leaderServes(group);
        return;
      }
      case MESSAGE_KINDS.waitQuery:
        this.#parts.replicaWait.queried(from, payload);
        return;
      case MESSAGE_KINDS.waitAnswer:
        this.#parts.replicaWait.answered(payload);
        return;
      case MESSAGE_KINDS.appliedQuery:
        this.#parts.appliedBarrier.queried(from, payload);
        return;
      case MESSAGE_KINDS.appliedAnswer:
        this.#parts.appliedBarrier.answered(payload);
        return;
      case MESSAGE_KINDS.rebuildRequest:
        this.#parts.quarantine.requested(from, payload);
        return;
      case MESSAGE_KINDS.progress:
        this.#parts.progress.receive(payload);
        return;
      case MESSAGE_KINDS.asleep:
        this.#parts.sleepers.asleepTold(from, payload);
        return;
      case MESSAGE_KINDS.awake:
        this.#parts.sleepers.awakeTold(from, payload);
        return;
      case MESSAGE_KINDS.pulse:
        this.#parts.sleepers.pulseTold(from, payload);
        return;
      case MESSAGE_KINDS.blank:
        this.#parts.founding.received(from, payload);
        return;
      case MESSAGE_KINDS.members:
        this.#parts.members.told(payload);
        return;
      case MESSAGE_KINDS.loads:
        this.#parts.shape.loads.received(payload);
        return;
      case MESSAGE_KINDS.mergeStage:
        this.#parts.shape.merges.received(from, payload);
        return;
      case MESSAGE_KINDS.ephemeralQuery:
        this.#parts.ephemeral.rollCall.queried(from, payload);
        return;
      case MESSAGE_KINDS.ephemeralAnswer:
        this.#parts.ephemeral.rollCall.answered(payload);
        return;
      case MESSAGE_KINDS.diskSpace:
        this.#parts.disks.received(from, payload);
        return;
      case MESSAGE_KINDS.shuttingDown:
        this.#parts.leaderships.linkDown(from);
        return;
      case MESSAGE_KINDS.address:
        this.#parts.peers.addressTold(from, payload);
        return;
      case MESSAGE_KINDS.tlsPort:
        this.#parts.peers.tlsPortTold(from, payload);
        return;
      default:
        if (this.#parts.pubsub.received(from, kind, payload, isOwned)) return;
        if (this.#parts.changes.received(from, kind, payload)) return;
        // Other kinds are ignored: a greeting was read before the link came up, and a keep-alive has no content.
        this.#parts.scrub.received(from, kind, payload);
    }
  }

  linkUp(node: NodeId): void {
    this.#parts.leaderships.linkUp(node);
    this.#parts.peers.sendAddress(node);
    this.#parts.founding.linkUp(node);
    this.#parts.members.linkUp(node);
    this.#parts.disks.linkUp(node);
    this.#parts.pubsub.linkUp(node);
    for (const replica of this.#parts.engine.replicas.values())
      if (replica.isServing) this.#parts.peers.sendServing(node, replica);
    const { replica: ephemeral } = this.#parts.ephemeral;
    if (ephemeral?.isServing === true) this.#parts.peers.sendServing(node, ephemeral);
    this.#parts.engine.nodeFound(node);
    ephemeral?.nodeFound(node);
    this.#parts.peers.wake();
    this.#parts.version.disconnectIfOutdated(node);
  }

  linkDown(node: NodeId): void {
    this.#parts.sleepers.linkDown(node);
    this.#parts.leaderships.linkDown(node);
    this.#parts.forwarder.nodeLost(node);
    this.#parts.router.nodeLost(node);
    this.#parts.groupReads.nodeLost(node);
    this.#parts.engine.nodeLost(node);
    this.#parts.ephemeral.replica?.nodeLost(node);
    this.#parts.transactions.nodeLost(node);
    this.#parts.disks.linkDown(node);
    this.#parts.pubsub.linkDown(node);
    this.#parts.changes.linkDown(node);
  }
}

function malformed(what: string): KahunaError<'MESSAGE_MALFORMED'> {
  return new KahunaError('MESSAGE_MALFORMED', what);
}
