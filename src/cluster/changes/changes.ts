/**
 * This folder reports which keys the leaders of all partitions change, to the nodes where somebody listens.
 * `ClusterChanges` is its entry point: node/ creates it, and the server uses it through cluster/api.ts.
 */
import type { GroupId, NodeId } from '../../base/ids.ts';
import { decode } from '../../base/schema.ts';
import { ChangeSource, type ChangeSourceHost } from './change-source.ts';
import { ChangeSubscriptions, type ChangeSubscriptionsHost } from './change-subscriptions.ts';
import { FENCE, REPORT, REPORT_HEAD_BYTES, TAKEN, WANTED } from './changes-codec.ts';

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
    const { messenger } = host;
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
        else messenger.send(at, WANTED, wanted);
      },
      fence: (at, fence) => {
        if (at === host.node) this.#source.fence(at, fence);
        else messenger.send(at, FENCE, fence);
      },
    });
    messenger.onPayload(REPORT, (from, payload) => {
      this.subscriptions.reported(decode(REPORT.schema, payload));
      this.#took(from, payload.length - REPORT_HEAD_BYTES);
    });
    messenger.onLinkDown((node) => {
      this.#takenBytes.delete(node);
      this.subscriptions.linkDown(node);
    });
  }

  /** This node does not serve the group any more. */
  ceasedHere(group: GroupId): void {
    this.#source.ended(group);
  }

  #took(from: NodeId, bytes: number): void {
    const taken = (this.#takenBytes.get(from) ?? 0) + bytes;
    this.#takenBytes.set(from, taken < CONFIRMED_BYTES ? taken : 0);
    if (taken >= CONFIRMED_BYTES) this.#host.messenger.send(from, TAKEN, taken);
  }

  close(): void {
    this.#source.close();
    this.subscriptions.close();
  }
}
