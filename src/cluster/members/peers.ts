/**
 * This folder handles the relations between nodes: messages, leaderships, clocks, and replicas that are new or damaged.
 * `Peers` writes the messages of this node and knows the other nodes' addresses and boot epochs. node/ creates these
 * components; snapshots/ uses `KeepAlive`.
 */
import { ByteReader } from '../../base/bytes.ts';
import type { GroupId, NodeId, Term } from '../../base/ids.ts';
import type { Clock, Timers } from '../../base/platform.ts';
import type { Replica } from '../../partition/replica/replica.ts';
import { encodeMessage } from '../../raft/codec.ts';
import { MESSAGE_TYPES, type Message } from '../../raft/types.ts';
import type { Transport } from '../../transport/transport.ts';
import { entryStream, requestStream } from '../message-streams.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';
import { type DecodedUnblock, writeRequest, writeUnblock } from '../requests/request-codec.ts';
import type { EntryJob, Route } from '../route.ts';
import type { TopologyNode } from '../topology.ts';

/** The address at which clients reach a node. */
export interface ClientAddress {
  /** Empty = the address at which the other nodes reach it. */
  readonly host: string;
  /** 0 = none, or not known yet. */
  readonly port: number;
  /** Absent or 0 = none. */
  readonly tlsPort?: number;
  /** Empty = none. */
  readonly hostname: string;
}

const UNKNOWN: ClientAddress = { host: '', port: 0, hostname: '' };

export interface PeersHost {
  readonly platform: { readonly clock: Clock; readonly timers: Timers };
  readonly transport: Transport;
  /** This node. */
  readonly node: NodeId;
  readonly nodes: readonly TopologyNode[];
  readonly bootEpoch: number;
  /** True if this node's replica of the group supports the leader of a term (raft/read-index.ts). */
  supports(group: GroupId, term: Term): boolean;
}

export class Peers {
  readonly #host: PeersHost;
  readonly #bootEpochs = new Map<NodeId, number>();
  readonly #addresses = new Map<NodeId, ClientAddress>();
  #isFlushScheduled = false;

  constructor(host: PeersHost) {
    this.#host = host;
  }

  /** Tells the other nodes how clients reach this one. */
  announce(address: ClientAddress): void {
    const { node, nodes, transport } = this.#host;
    this.#addresses.set(node, address);
    for (const { id } of nodes) if (transport.isUp(id)) this.sendAddress(id);
    this.wake();
  }

  /** The address at which clients reach a node; unknown fields are empty. */
  addressOf(node: NodeId): ClientAddress {
    return this.#addresses.get(node) ?? UNKNOWN;
  }

  /** Boot epoch of a connected node; 0 if it is unknown. */
  bootEpochOf(node: NodeId): number {
    return this.#bootEpochs.get(node) ?? 0;
  }

  /** Another node has sent its address. */
  addressTold(from: NodeId, payload: Buffer): void {
    const reader = new ByteReader(payload);
    const bootEpoch = reader.u64();
    const port = reader.u32();
    const host = Buffer.from(reader.lengthPrefixed()).toString('utf8');
    const hostname = Buffer.from(reader.lengthPrefixed()).toString('utf8');
    reader.expectEnd();
    this.#bootEpochs.set(from, bootEpoch);
    this.#addresses.set(from, { host, port, hostname });
  }

  /** u32 port. It follows the address, in a message of its own. */
  tlsPortTold(from: NodeId, payload: Buffer): void {
    this.#addresses.set(from, { ...this.addressOf(from), tlsPort: new ByteReader(payload).u32() });
  }

  /** u64 boot epoch | u32 client port | client host | hostname (both after their lengths). */
  sendAddress(to: NodeId): void {
    const { transport, bootEpoch, node } = this.#host;
    const { host, port, hostname, tlsPort = 0 } = this.addressOf(node);
    const writer = transport.begin(to, MESSAGE_KINDS.address, false);
    if (writer === null) return;
    writer.u64(bootEpoch);
    writer.u32(port);
    writer.lengthPrefixed(Buffer.from(host, 'utf8'));
    writer.lengthPrefixed(Buffer.from(hostname, 'utf8'));
    transport.end(to);
    const second = tlsPort === 0 ? null : transport.begin(to, MESSAGE_KINDS.tlsPort, false);
    if (second === null) return;
    second.u32(tlsPort);
    transport.end(to);
  }

  /** u32 group | u64 term: this node leads it and serves. */
  sendServing(to: NodeId, replica: Replica): void {
    const { transport } = this.#host;
    // The replica may have lost its leadership in this tick, and the current term may be another leader's.
    if (replica.core.role !== 'leader') return;
    const writer = transport.begin(to, MESSAGE_KINDS.serving, false);
    if (writer === null) return;
    writer.u32(replica.group);
    writer.u64(replica.term);
    transport.end(to);
  }

  /** u32 group | Raft message. */
  sendRaft(group: GroupId, message: Message): void {
    const { transport } = this.#host;
    const stream = message.type === MESSAGE_TYPES.append ? entryStream(group) : 0;
    // The heartbeat would ask for entries again that are still being sent.
    if (stream !== 0 && message.entries.length === 0 && transport.isBusy(message.to, stream)) return;
    const writer = transport.begin(message.to, MESSAGE_KINDS.raft, true, stream);
    if (writer === null) return;
    writer.u32(group);
    encodeMessage(message, writer);
    transport.end(message.to);
  }

  /** False if there is no connection to the node. */
  sendRequest(to: NodeId, route: Route, job: EntryJob): boolean {
    const { transport, platform } = this.#host;
    const writer = transport.begin(to, MESSAGE_KINDS.request, false, requestStream(job.sessionOrder));
    if (writer === null) return false;
    const { group, term } = route;
    // With support, a read may be answered without a round of confirmation. It must not overtake an earlier request of
    // its session that waits for one.
    const isSupported = job.work.mark.underWay === 1 && this.#host.supports(group, term);
    writeRequest(writer, job, { group, term, isSupported, nowMs: platform.clock.monotonicMs() });
    transport.end(to);
    this.wake();
    return true;
  }

  /** u64 counter of a request whose client is gone. */
  sendCancel(to: NodeId, counter: number, sessionOrder: number): void {
    const { transport } = this.#host;
    const writer = transport.begin(to, MESSAGE_KINDS.cancel, false, requestStream(sessionOrder));
    if (writer === null) return;
    writer.u64(counter);
    transport.end(to);
    this.wake();
  }

  sendUnblock(to: NodeId, what: DecodedUnblock, sessionOrder: number): void {
    const { transport } = this.#host;
    const writer = transport.begin(to, MESSAGE_KINDS.unblock, false, requestStream(sessionOrder));
    if (writer === null) return;
    writeUnblock(writer, what);
    transport.end(to);
    this.wake();
  }

  /** Sends the written messages at the end of this tick. */
  wake(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    this.#host.platform.timers.endOfTick(() => {
      this.#isFlushScheduled = false;
      this.#host.transport.flush();
    });
  }
}
