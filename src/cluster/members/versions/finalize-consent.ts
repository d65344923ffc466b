/**
 * Tells which members let the cluster version rise by itself (`finalize-upgrades`). A rise cannot be undone, so it needs
 * the consent of every member over its present link. One node that starts without the setting then changes nothing.
 */
import type { NodeId } from '../../../base/ids.ts';
import * as s from '../../../base/schema.ts';
import { defineMessage } from '../../message-table.ts';
import type { Messenger } from '../../messenger.ts';
import type { LiveTopology } from '../../topology.ts';

const CONSENT = defineMessage({ name: 'finalizeConsent', kind: 172, since: 'advisory', schema: s.bool });

export interface FinalizeConsentHost {
  readonly messenger: Messenger;
  readonly topology: Pick<LiveTopology, 'self' | 'list' | 'isFirst'>;
  /** The value of `finalize-upgrades`. */
  readonly isAutomatic: boolean;
  readonly isFirstStart: boolean;
}

export class FinalizeConsent {
  readonly #host: FinalizeConsentHost;
  readonly #byNode = new Map<NodeId, boolean>();

  constructor(host: FinalizeConsentHost) {
    this.#host = host;
    const { messenger } = host;
    messenger.on(CONSENT, (from, consents) => this.#byNode.set(from, consents));
    messenger.onLinkUp((node) => messenger.send(node, CONSENT, this.#consents()));
    messenger.onLinkDown((node) => this.#byNode.delete(node));
    this.announce();
  }

  /** Undefined if the node has not said, as the last release never does. */
  of(node: NodeId): boolean | undefined {
    return this.#byNode.get(node);
  }

  /** Tells the other members if the answer of this node has changed. */
  announce(): void {
    const { messenger, topology } = this.#host;
    const consents = this.#consents();
    if (consents === this.of(topology.self.id)) return;
    this.#byNode.set(topology.self.id, consents);
    for (const node of messenger.connected) messenger.send(node, CONSENT, consents);
  }

  /** A cluster that is being created has no release to go back to. */
  #consents(): boolean {
    const { isAutomatic, isFirstStart, topology } = this.#host;
    return isAutomatic || (isFirstStart && topology.isFirst && topology.list.version === undefined);
  }
}
