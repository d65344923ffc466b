/**
 * The time for which this node may repeat a request that may have been applied.
 *
 * A replica remembers answers for the `command-timeout` with which its node was started, and would apply a later
 * repetition again. Any replica may lead next, or send the next leader a snapshot. So nodes announce that time on each
 * new link, and the shortest one counts. Release 0.4.0 ignores the message, so it needs equal timeouts.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import * as s from '../../base/schema.ts';
import { defineMessage } from '../message-table.ts';
import type { Messenger } from '../messenger.ts';

const RETRY_WINDOW = defineMessage({ name: 'retryWindow', kind: 176, since: 'advisory', schema: s.u32 });

interface Announcement {
  readonly node: NodeId;
  readonly ms: number;
  /** Monotonic ms. A node's longer window does not bring back the answers that it has forgotten before. */
  endsAtMs: number;
}

export class RetryWindow {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #topology: { isRemoved(node: NodeId): boolean };
  readonly #ownMs: number;
  /** Those that are shorter than this node's own window. */
  #shorter: Announcement[] = [];

  constructor(
    messenger: Pick<Messenger, 'on' | 'onLinkUp' | 'send'>,
    clock: Pick<Clock, 'monotonicMs'>,
    topology: { isRemoved(node: NodeId): boolean },
    ownMs: number,
  ) {
    this.#clock = clock;
    this.#topology = topology;
    this.#ownMs = ownMs;
    messenger.onLinkUp((node) => messenger.send(node, RETRY_WINDOW, ownMs));
    messenger.on(RETRY_WINDOW, (node, ms) => {
      this.#expire(node);
      if (ms < ownMs) this.#shorter.push({ node, ms, endsAtMs: Number.POSITIVE_INFINITY });
    });
  }

  get ms(): number {
    if (this.#shorter.length === 0) return this.#ownMs;
    this.#expire(null);
    return Math.min(this.#ownMs, ...this.#shorter.map(({ ms }) => ms));
  }

  /** An announcement ends one window after its node has made another, or was found to be removed. */
  #expire(announcer: NodeId | null): void {
    const nowMs = this.#clock.monotonicMs();
    this.#shorter = this.#shorter.filter(({ endsAtMs }) => endsAtMs > nowMs);
    for (const one of this.#shorter) {
      if (one.node === announcer || this.#topology.isRemoved(one.node))
        one.endsAtMs = Math.min(one.endsAtMs, nowMs + this.#ownMs);
    }
  }
}
