/**
 * This folder lets every node answer as a Redis Sentinel, so that clients find another node when theirs fails.
 * `Sentinel` follows the choice of the master (master-choice.ts), publishes its changes, and sends clients away from a
 * node that should no longer serve them.
 *
 * Sentinel clients use the same port as all others, and cannot be told from them. So whatever could disturb other
 * clients begins only when Sentinel is *in use*: some client has asked some node about the master by name.
 */
import type { NodeDescription } from '../../cluster/status.ts';
import type { ServerContext } from '../context.ts';
import { SENTINEL_DISCONNECT_MS, SENTINEL_HAND_OVER_MS } from '../limits.ts';
import { ClientDrain } from '../session/client-drain.ts';
import type { Session } from '../session/session.ts';
import { eventsBetween, type Published, publishTo, SWITCH_CHANNEL } from './events.ts';
import { chooseMaster, type MasterChoice } from './master-choice.ts';

export interface SentinelHost
  extends Pick<
    ServerContext,
    'platform' | 'settings' | 'cluster' | 'subscribers' | 'freezeWatch' | 'log' | 'port' | 'rolePort'
  > {
  readonly clients: { all(): Iterable<Session> };
}

export interface SentinelView extends MasterChoice {
  /** The master, or else the last one; this node if there has been none. */
  readonly named: NodeDescription;
}

export class Sentinel {
  readonly #host: SentinelHost;
  #state: 'starting' | 'serving' | 'leaving' | 'closed' = 'starting';
  #isInUse = false;
  #isUpdateDue = false;
  #published: Published | null = null;
  /** Functions that end the waits for a master. */
  readonly #waiting = new Set<() => void>();

  constructor(host: SentinelHost) {
    this.#host = host;
  }

  /** Call it when the node accepts clients. */
  start(): void {
    const { cluster, settings, freezeWatch, platform } = this.#host;
    this.#state = 'serving';
    cluster.discovery.onChange = () => {
      // The router is about to repeat requests at a new leader.
      freezeWatch.isThawing(platform.clock.monotonicMs());
      this.#updateSoon();
    };
    for (const name of ['port', 'tls-port', 'cluster-announce-port', 'cluster-announce-tls-port'] as const) {
      settings.onChange(name, () => this.#announce());
    }
    this.#announce();
    this.#update();
  }

  /** Tells the other nodes of a shutdown. If this node is the master, resolves when its subscribers know the next. */
  async leave(timeoutMs: number): Promise<void> {
    this.#state = 'leaving';
    this.#announce();
    if (this.#isInUse && this.#published?.master.isSelf === true) {
      await this.waitForMaster(Math.min(timeoutMs, SENTINEL_HAND_OVER_MS));
    }
  }

  close(): void {
    this.#state = 'closed';
    this.#host.freezeWatch.stop();
    for (const end of [...this.#waiting]) end();
  }

  /** A client relies on Sentinel. */
  markInUse(): void {
    if (this.#isInUse || this.#state === 'closed') return;
    this.#isInUse = true;
    this.#host.freezeWatch.start();
    // Clients connect to the address in this message, so no client may publish one.
    this.#host.subscribers.reservedChannel = SWITCH_CHANNEL;
    this.#announce();
  }

  /** Closes connections without their replies. Clients recover from that, whereas an error ends a Celery worker. */
  dropClients(): void {
    for (const session of this.#movableClients()) session.kill();
  }

  view(): SentinelView {
    const { cluster } = this.#host;
    const choice = chooseMaster(cluster);
    return { ...choice, named: choice.master ?? this.#published?.master ?? cluster.self };
  }

  /** Resolves when there is a master, when none can be expected, or when the time is over. */
  waitForMaster(timeoutMs: number): Promise<void> {
    if (this.#state === 'closed' || isSettled(this.view())) return Promise.resolve();
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.#waiting.delete(end);
        resolve();
      };
      const timer = this.#host.platform.timers.after(timeoutMs, end);
      this.#waiting.add(end);
    });
  }

  #announce(): void {
    const { cluster, settings, port, rolePort } = this.#host;
    const { values } = settings;
    const hasTls = values['tls-port'] !== 0;
    // With a port for cluster clients, the announced ports stand for that one.
    const announced = (name: 'cluster-announce-port' | 'cluster-announce-tls-port'): number =>
      typeof values['cluster-clients'] === 'number' && hasTls === (name === 'cluster-announce-tls-port')
        ? 0
        : values[name];
    const plainPort = hasTls ? values.port : port();
    cluster.discovery.announce({
      isAccepting: this.#state === 'serving',
      isInUse: this.#isInUse,
      port: plainPort === 0 ? 0 : announced('cluster-announce-port') || plainPort,
      tlsPort: hasTls ? announced('cluster-announce-tls-port') || values['tls-port'] : 0,
      rolePort: rolePort(),
      isRolePortLocal: values['role-port'] === 'auto',
    });
  }

  /** One failure changes links and many leaders in the same tick. */
  #updateSoon(): void {
    if (this.#isUpdateDue) return;
    this.#isUpdateDue = true;
    this.#host.platform.timers.endOfTick(() => {
      this.#isUpdateDue = false;
      if (this.#state !== 'closed') this.#update();
    });
  }

  #update(): void {
    const { cluster } = this.#host;
    const nodes = cluster.nodes();
    if (nodes.some(({ id }) => cluster.discovery.statusOf(id)?.isInUse === true)) this.markInUse();
    const view = this.view();
    const before = this.#published;
    if (before !== null || view.master !== null) {
      this.#published = { master: view.named, nodes, healthy: view.healthy };
      if (before !== null) this.#changed(before, this.#published);
    }
    if (isSettled(view)) for (const end of [...this.#waiting]) end();
  }

  #changed(before: Published, after: Published): void {
    const { cluster, clients, log, settings } = this.#host;
    const name = settings.values['sentinel-master-name'];
    if (name === '') return;
    for (const event of eventsBetween(before, after, name)) {
      for (const session of [...clients.all()]) publishTo(session, event, this.#isInUse);
    }
    if (!this.#isInUse) return;
    if (after.master.id !== before.master.id) {
      log.info('Sentinel clients are sent to another node', { from: before.master.name, to: after.master.name });
    }
    const { id } = cluster.self;
    if (this.#state === 'serving' && before.healthy.has(id) && !after.healthy.has(id)) this.#disconnectClients();
  }

  /** redis-py and redis-rb subscribe to no events. They ask for the master again only when their connection ends. */
  #disconnectClients(): void {
    const { platform, cluster, log } = this.#host;
    const leaving = this.#movableClients();
    const all = (): readonly Session[] => leaving.filter((session) => !session.isClosed);
    log.info('disconnects its clients, so that they ask Sentinel for another node', { clients: leaving.length });
    const remaining = {
      all,
      get count() {
        return all().length;
      },
    };
    void new ClientDrain({ platform, cluster, clients: remaining }).letAllGo(SENTINEL_DISCONNECT_MS);
  }

  #movableClients(): readonly Session[] {
    return [...this.#host.clients.all()].filter((session) => !session.isClusterClient && !isOperator(session));
  }
}

/** False while an election can be expected to bring a master. */
function isSettled({ master, healthy }: MasterChoice): boolean {
  return master !== null || healthy.size === 0;
}

/** An operator who drains this node, or examines it, must keep the connection. */
function isOperator({ lastEntry, isMonitor }: Session): boolean {
  return isMonitor || lastEntry?.spec.name.startsWith('KAHUNA.CLUSTER') === true;
}
