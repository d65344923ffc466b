/**
 * Tells which members let the cluster version rise by itself (`finalize-upgrades`). A rise cannot be undone, so it needs
 * the consent of every member over its present link. One node that starts without the setting then changes nothing.
 */
import type { NodeId } from '../../../base/ids.ts';
import * as s from '../../../base/schema.ts';
import { defineMessage } from '../../message-table.ts';
import type { Messenger } from '../../messenger.ts';
import type { LiveTopology } from '../../topology.ts';

/** A founder with an empty disk answers `if new`, because only a new cluster has no release to go back to. */
const ANSWER = s.enumeration(['no', 'yes', 'if new']);
const CONSENT = defineMessage({ name: 'finalizeConsent', kind: 172, since: 'advisory', schema: ANSWER });

export interface FinalizeConsentHost {
  readonly messenger: Messenger;
  readonly topology: Pick<LiveTopology, 'self' | 'list' | 'isFirst'>;
  /** The value of `finalize-upgrades`. */
  readonly isAutomatic: boolean;
  readonly isFirstStart: boolean;
}

export class FinalizeConsent {
  readonly #topology: FinalizeConsentHost['topology'];
  readonly #answers = new Map<NodeId, s.Infer<typeof ANSWER>>();

  constructor({ messenger, topology, isAutomatic, isFirstStart }: FinalizeConsentHost) {
    this.#topology = topology;
    const own = isAutomatic ? 'yes' : isFirstStart && topology.isFirst ? 'if new' : 'no';
    this.#answers.set(topology.self.id, own);
    messenger.on(CONSENT, (from, answer) => this.#answers.set(from, answer));
    messenger.onLinkUp((node) => messenger.send(node, CONSENT, own));
    messenger.onLinkDown((node) => this.#answers.delete(node));
  }

  /** Undefined if the node has not said, as the last release never does. */
  of(node: NodeId): boolean | undefined {
    const answer = this.#answers.get(node);
    if (answer === 'if new') return this.#topology.list.version === undefined;
    return answer === undefined ? undefined : answer === 'yes';
  }
}
