/**
 * Notices frozen nodes about as soon as Raft notices a frozen leader. Their links stay open for several seconds, and
 * the master need not be a leader. So while Sentinel is in use, all nodes send each other heartbeats.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Platform, TimerHandle } from '../../base/platform.ts';
import type { Cluster } from '../../cluster/api.ts';
import type { CurrentSettings } from '../../config/live.ts';

const BEATS_PER_TIMEOUT = 4;

export interface SilenceWatchHost {
  readonly platform: Pick<Platform, 'timers'>;
  readonly settings: CurrentSettings<'election-timeout'>;
  readonly cluster: Pick<Cluster, 'nodes' | 'discovery'>;
}

export class SilenceWatch {
  readonly #host: SilenceWatchHost;
  readonly #afterBeat: () => void;
  #overdue: readonly NodeId[] = [];
  #silent: ReadonlySet<NodeId> = new Set();
  #timer: TimerHandle | null = null;

  constructor(host: SilenceWatchHost, afterBeat: () => void) {
    this.#host = host;
    this.#afterBeat = afterBeat;
  }

  get silent(): ReadonlySet<NodeId> {
    return new Set([...this.#silent].filter((node) => this.#isOverdue(node)));
  }

  /** False for all other nodes by the time that a node which is cut off finds the first of them silent. */
  isJustHeard(node: NodeId): boolean {
    return this.#host.cluster.discovery.silenceMs(node) < this.#timeoutMs() / 2;
  }

  start(): void {
    this.#timer = this.#host.platform.timers.after(this.#timeoutMs() / BEATS_PER_TIMEOUT, () => this.#beat());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #beat(): void {
    const { cluster } = this.#host;
    cluster.discovery.sendHeartbeat();
    const overdue = cluster.nodes().flatMap((node) => (node.isConnected && this.#isOverdue(node.id) ? [node.id] : []));
    // Once is not enough: this node itself may have been frozen, and has not read its links yet.
    this.#silent = new Set(overdue.filter((node) => this.#overdue.includes(node)));
    this.#overdue = overdue;
    this.start();
    this.#afterBeat();
  }

  #isOverdue(node: NodeId): boolean {
    const { discovery } = this.#host.cluster;
    const sendsHeartbeats = discovery.statusOf(node)?.isInUse === true;
    return sendsHeartbeats && discovery.silenceMs(node) > this.#timeoutMs();
  }

  #timeoutMs(): number {
    return this.#host.settings.values['election-timeout'];
  }
}
