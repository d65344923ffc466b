/**
 * This folder reports which keys the leaders of all partitions change, to the nodes where somebody listens.
 * `ClusterChanges` is its entry point: node/ creates it, the server uses it through cluster/api.ts, and members/ passes
 * it the messages of other nodes.
 */
import { ByteReader, type ByteWriter } from '../../base/bytes.ts';
import type { GroupId, NodeId } from '../../base/ids.ts';
import { MESSAGE_KINDS } from '../message-kinds.ts';
import { ChangeSource, type ChangeSourceHost } from './change-source.ts';
import { ChangeSubscriptions, type ChangeSubscriptionsHost } from './change-subscriptions.ts';
import { readFence, readReport, readWanted, REPORT_HEAD_BYTES, writeFence, writeWanted } from './changes-codec.ts';

/** Bytes of reports that are confirmed together. */
const CONFIRMED_BYTES = 64 * 1024;

export type ClusterChangesHost = Omit<ChangeSourceHost, 'reported'> & Omit<ChangeSubscriptionsHost, 'want' | 'fence'>;

export class ClusterChanges {
  readonly subscriptions: ChangeSubscriptions;
  readonly #source: ChangeSource;
  readonly #host: ClusterChangesHost;
  /** Bytes of reports that were consumed here but not yet confirmed, by sending node. */
  readonly #takenBytes = new Map<NodeId, number>();

  constructor(host: ClusterChangesHost) {
    this.#host = host;
    this.#source = new ChangeSource({
      ...host,
      reported: (report) => {
        this.subscriptions.reported(report);
      },
    });
    this.subscriptions = new ChangeSubscriptions({
      ...host,
      want: (at, wanted) => {
        if (at === host.node) this.#source.wanted(at, wanted);
        else
          this.#send(at, MESSAGE_KINDS.changesWanted, (writer) => {
            writeWanted(writer, wanted);
          });
      },
      fence: (at, fence) => {
        if (at === host.node) this.#source.fence(at, fence);
        else
          this.#send(at, MESSAGE_KINDS.changesFence, (writer) => {
            writeFence(writer, fence);
          });
      },
    });
  }

  /** This node knows which node leads the group and serves. */
  leaderServes(group: GroupId): void {
    this.subscriptions.leaderServes(group);
  }

  /** This node does not serve the group any more. */
  ceasedHere(group: GroupId): void {
    this.#source.ended(group);
  }

  /** False if messages of this kind are not for this class. The payload is valid during the call only. */
  received(from: NodeId, kind: number, payload: Buffer): boolean {
    switch (kind) {
      case MESSAGE_KINDS.changesWanted:
        this.#source.wanted(from, readWanted(payload));
        return true;
      case MESSAGE_KINDS.changes:
        this.subscriptions.reported(readReport(payload));
        this.#took(from, payload.length - REPORT_HEAD_BYTES);
        return true;
      case MESSAGE_KINDS.changesFence:
        this.#source.fence(from, readFence(payload));
        return true;
      case MESSAGE_KINDS.changesTaken:
        this.#source.taken(from, new ByteReader(payload).u32());
        return true;
      default:
        return false;
    }
  }

  #took(from: NodeId, bytes: number): void {
    const taken = (this.#takenBytes.get(from) ?? 0) + bytes;
    this.#takenBytes.set(from, taken < CONFIRMED_BYTES ? taken : 0);
    if (taken < CONFIRMED_BYTES) return;
    this.#send(from, MESSAGE_KINDS.changesTaken, (writer) => {
      writer.u32(taken);
    });
  }

  #send(to: NodeId, kind: number, write: (writer: ByteWriter) => void): void {
    const writer = this.#host.transport.begin(to, kind, false);
    if (writer === null) return;
    write(writer);
    this.#host.transport.end(to);
    this.#host.wake();
  }

  linkDown(node: NodeId): void {
    this.#takenBytes.delete(node);
    this.#source.linkDown(node);
    this.subscriptions.linkDown(node);
  }

  close(): void {
    this.#source.close();
    this.subscriptions.close();
  }
}
