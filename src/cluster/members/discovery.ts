/** Exchanges what the nodes must know of each other to answer as sentinels (server/sentinel/). */
import type { NodeId } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import type { Discovery } from '../api.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import type { Appointment, SentinelStatus } from '../status.ts';

const SENTINEL_STATUS = defineMessage({
  name: 'sentinelStatus',
  kind: 100,
  since: 'advisory',
  schema: s.struct({
    isAccepting: s.bool,
    isInUse: s.bool,
    port: s.u32,
    tlsPort: s.u32,
    rolePort: s.u32,
    isRolePortLocal: s.bool,
  }),
});

/** The newest appointment of a master that the sender knows (server/sentinel/master-choice.ts). */
const SENTINEL_MASTER = defineMessage({
  name: 'sentinelMaster',
  kind: 130,
  since: 'advisory',
  schema: s.struct({ epoch: s.u64, node: s.nodeId }),
});

const STARTING: SentinelStatus = {
  isAccepting: false,
  isInUse: false,
  port: 0,
  tlsPort: 0,
  rolePort: 0,
  isRolePortLocal: false,
};

export class NodeDiscovery implements Discovery {
  onChange = (): void => undefined;
  readonly #messenger: Messenger;
  readonly #node: NodeId;
  readonly #statuses = new Map<NodeId, SentinelStatus>();
  readonly #silenceMs: (node: NodeId) => number;
  /** The higher epoch wins, and then the higher node. */
  #appointment: Appointment = { epoch: 0, node: 0 };

  constructor(messenger: Messenger, node: NodeId, silenceMs: (node: NodeId) => number) {
    this.#messenger = messenger;
    this.#node = node;
    this.#silenceMs = silenceMs;
    this.#statuses.set(node, STARTING);
    messenger.on(SENTINEL_STATUS, (from, status) => {
      this.#statuses.set(from, status);
      this.onChange();
    });
    messenger.on(SENTINEL_MASTER, (_from, heard) => {
      const known = this.#appointment;
      if ((heard.epoch - known.epoch || heard.node - known.node) <= 0) return;
      this.#appointment = heard;
      this.onChange();
    });
    messenger.onLinkUp((other) => {
      // The node may have restarted.
      this.#statuses.delete(other);
      // First, because a leader that learns that Sentinel is in use appoints a master unless it knows one.
      messenger.send(other, SENTINEL_MASTER, this.#appointment);
      this.#tell(other);
    });
    messenger.onLinkDown(() => this.onChange());
  }

  statusOf(node: NodeId): SentinelStatus | undefined {
    return this.#statuses.get(node);
  }

  announce(status: SentinelStatus): void {
    this.#statuses.set(this.#node, status);
    for (const other of this.#messenger.connected) this.#tell(other);
  }

  get appointment(): Appointment {
    return this.#appointment;
  }

  /**
   * The epoch follows the wall clock. With a mere count, a node that returns could have a higher one than the others,
   * if they have restarted or missed its last appointment, and would depose their master. Skewed clocks can do no
   * more harm than that.
   */
  appoint(node: NodeId): void {
    const nowMs = Math.floor(this.#messenger.platform.clock.wallMs());
    this.#appointment = { epoch: Math.max(this.#appointment.epoch + 1, nowMs), node };
    this.sendHeartbeat();
  }

  sendHeartbeat(): void {
    for (const other of this.#messenger.connected) this.#messenger.send(other, SENTINEL_MASTER, this.#appointment);
  }

  silenceMs(node: NodeId): number {
    return node === this.#node ? 0 : this.#silenceMs(node);
  }

  #tell(other: NodeId): void {
    this.#messenger.send(other, SENTINEL_STATUS, this.statusOf(this.#node) ?? STARTING);
  }
}
