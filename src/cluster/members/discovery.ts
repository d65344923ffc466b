/** Exchanges what the nodes must know of each other to answer as sentinels (server/sentinel/). */
import type { NodeId } from '../../base/ids.ts';
import * as s from '../../base/schema.ts';
import type { Discovery } from '../api.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';
import type { SentinelStatus } from '../status.ts';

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

  constructor(messenger: Messenger, node: NodeId) {
    this.#messenger = messenger;
    this.#node = node;
    this.#statuses.set(node, STARTING);
    messenger.on(SENTINEL_STATUS, (from, status) => {
      this.#statuses.set(from, status);
      this.onChange();
    });
    messenger.onLinkUp((other) => {
      // The node may have returned to a release that sends no status.
      this.#statuses.delete(other);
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

  #tell(other: NodeId): void {
    this.#messenger.send(other, SENTINEL_STATUS, this.statusOf(this.#node) ?? STARTING);
  }
}
