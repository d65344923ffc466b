/**
 * This folder lets every node answer as a Redis Sentinel, so that clients find another node when theirs fails.
 * `Sentinel` follows the choice of the master (master-choice.ts), publishes its changes, and sends clients away from a
 * node that should no longer serve them.
 *
 * Sentinel clients use the same port as all others, and cannot be told from them. So whatever could disturb other
 * clients begins only when Sentinel is *in use*: some client has asked some node about the master by name.
 */
import type { NodeId } from '../../base/ids.ts';
import type { TimerHandle } from '../../base/platform.ts';
import { Waiters } from '../../base/time/timeouts.ts';
import { hasMajority, type NodeDescription } from '../../cluster/status.ts';
import type { ServerContext } from '../context.ts';
import { SENTINEL_DISCONNECT_MS, SENTINEL_GRACE_MS, SENTINEL_SWITCHOVER_MS } from '../limits.ts';
import { ClientDrain, isOperator } from '../session/client-drain.ts';
import type { Session } from '../session/session.ts';
import { eventsBetween, type Published, publishTo, SWITCH_CHANNEL } from './events.ts';
import { SwitchPublisher } from './switch-publisher.ts';
import { switchOver } from './switchover.ts';
import { chooseMaster, type MasterChoice, successorOf } from './master-choice.ts';
import { SilenceWatch } from './silence-watch.ts';
import { zoneRanks } from '../../cluster/leader-zones.ts';

export interface SentinelHost
  extends Pick<
    ServerContext,
    'platform' | 'settings' | 'cluster' | 'subscribers' | 'freezeWatch' | 'pause' | 'log' | 'port' | 'rolePort'
  > {
  readonly clients: { all(): Iterable<Session> };
}

export interface SentinelView extends MasterChoice {
  /** The master, or else the last one; this node if there has been none. */
  readonly named: NodeDescription;
  /** For how long a node has been unhealthy. */
  readonly downMs: (node: NodeId) => number;
}

export class Sentinel {
  readonly #host: SentinelHost;
  #state: 'starting' | 'serving' | 'leaving' | 'closed' = 'starting';
  #isInUse = false;
  /** This node is cut off, or its disk has stalled. */
  #isFailing = false;
  #isUpdateDue = false;
  #published: Published | null = null;
  #switchover: Promise<void> | null = null;
  #graceTimer: TimerHandle | null = null;
  readonly #switches: SwitchPublisher;
  /** Since when each unhealthy node has been so, in monotonic ms. */
  #downSinceMs: ReadonlyMap<NodeId, number> = new Map();
  readonly #silence: SilenceWatch;
  /** Functions that end the waits for a master. */
  readonly #waiting = new Waiters();

  constructor(host: SentinelHost) {
    this.#host = host;
    this.#switches = new SwitchPublisher(host.platform.timers);
    this.#silence = new SilenceWatch(host, () => this.#updateSoon());
  }

  /** Call it when the node accepts clients. */
  start(): void {
    const { cluster, settings, freezeWatch } = this.#host;
    this.#state = 'serving';
    cluster.discovery.onChange = () => {
      // The router is about to repeat requests at a new leader.
      freezeWatch.check();
      this.#updateSoon();
    };
    for (const name of ['port', 'tls-port', 'cluster-announce-port', 'cluster-announce-tls-port'] as const) {
      settings.onChange(name, () => this.#announce());
    }
    settings.onChange('leader-zones', () => this.#updateSoon());
    this.#announce();
    this.#update();
  }

  /** Tells the other nodes of a shutdown. A master first moves its clients to a successor. */
  async leave(timeoutMs: number): Promise<void> {
    if (timeoutMs > 0) {
      this.#beginSwitchover(Math.min(timeoutMs / 4, SENTINEL_SWITCHOVER_MS));
      await this.#switchover;
    }
    this.#state = 'leaving';
    this.#announce();
    // Before the first appointment, the master changes with the leader.
    if (this.#isInUse && this.#published?.master.isSelf === true) {
      await this.waitForMaster(Math.min(timeoutMs / 2, SENTINEL_SWITCHOVER_MS));
    }
  }

  close(): void {
    this.#state = 'closed';
    this.#silence.stop();
    this.#graceTimer?.cancel();
    this.#switches.cancel();
    this.#waiting.wakeAll();
  }

  /** A client relies on Sentinel. */
  markInUse(): void {
    if (this.#isInUse || this.#state === 'closed') return;
    this.#isInUse = true;
    this.#host.freezeWatch.start();
    this.#silence.start();
    // Clients connect to the address in this message, so no client may publish one.
    this.#host.subscribers.reservedChannel = SWITCH_CHANNEL;
    this.#announce();
    this.#updateSoon();
  }

  /** Closes connections without their replies. Clients recover from that, whereas an error ends a Celery worker. */
  dropClients(): void {
    for (const session of this.#movableClients()) session.kill();
  }

  /**
   * Lettuce asks the next sentinel only if a connection ends during its handshake, which includes CLIENT SETINFO.
   * Refusing HELLO instead would also lock out operators.
   */
  mustFailHandshake({ libraryName, isClusterClient, isInExec }: Session): boolean {
    return this.#isInUse && /^lettuce/i.test(libraryName) && !isClusterClient && !isInExec && this.view().isCutOff;
  }

  view(): SentinelView {
    const { cluster, platform } = this.#host;
    const nowMs = platform.clock.monotonicMs();
    const downMs = (node: NodeId): number => Math.round(nowMs - (this.#downSinceMs.get(node) ?? nowMs));
    const choice = chooseMaster(cluster, this.#silence.silent);
    return { ...choice, named: choice.master ?? this.#published?.master ?? cluster.self, downMs };
  }

  /** Resolves when there is a master, when none can be expected, or when the time is over. */
  async waitForMaster(timeoutMs: number): Promise<void> {
    if (this.#state === 'closed' || isSettled(this.view())) return;
    await this.#waiting.wait(this.#host.platform.timers, timeoutMs);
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
      isAccepting: this.#state === 'serving' && !this.#isFailing,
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
    const { cluster, platform } = this.#host;
    let view = this.view();
    const { nodes } = view;
    if (nodes.some(({ id }) => cluster.discovery.statusOf(id)?.isInUse === true)) this.markInUse();
    // The leader may still reach this node, and must not keep it as the master.
    const isFailing = view.isCutOff || cluster.health.state === 'stalled-disk';
    if (this.#isFailing !== isFailing) {
      this.#isFailing = isFailing;
      this.#announce();
      view = this.view();
    }
    if (this.#isInUse && this.#replaceMaster(view)) view = this.view();
    if (this.#isMisplaced(view)) this.#beginSwitchover(SENTINEL_SWITCHOVER_MS, this.#isMisplaced);
    const nowMs = platform.clock.monotonicMs();
    const down = nodes.filter(({ id }) => !view.healthy.has(id));
    this.#downSinceMs = new Map(down.map(({ id }) => [id, this.#downSinceMs.get(id) ?? nowMs]));
    const before = this.#published;
    if (before !== null || view.master !== null) {
      this.#published = { master: view.named, nodes, healthy: view.healthy };
      if (before !== null) this.#changed(before, this.#published);
    }
    if (isSettled(view)) this.#waiting.wakeAll();
  }

  /** True if this node is being drained, or the leader is in a more preferred zone. */
  readonly #isMisplaced = ({ candidate, nodes }: SentinelView): boolean => {
    const { self } = this.#host.cluster;
    const rankOf = zoneRanks(this.#host.settings.values['leader-zones'], nodes);
    return self.state !== 'active' || (candidate !== null && rankOf(candidate.id) < rankOf(self.id));
  };

  /** The leader's part in master-choice.ts. Returns true if it has appointed a master. */
  #replaceMaster({ nodes, master, isAppointed, candidate, partition, downMs }: SentinelView): boolean {
    const { discovery, self } = this.#host.cluster;
    const appointed = discovery.appointment.node;
    if (partition?.leader !== self.id || candidate === null || candidate.id === appointed) return false;
    if (isAppointed && master !== null) return false;
    const isMember = nodes.some(({ id }) => id === appointed);
    const graceMs = isAppointed && isMember ? SENTINEL_GRACE_MS - downMs(appointed) : 0;
    if (graceMs > 0) {
      this.#graceTimer?.cancel();
      this.#graceTimer = this.#host.platform.timers.after(graceMs, () => this.#updateSoon());
      return false;
    }
    // A leader that is cut off finds the master silent, and its appointment would count when it returns.
    if (!hasMajority(partition, (node) => this.#silence.isJustHeard(node))) return false;
    discovery.appoint(candidate.id);
    return true;
  }

  /** Does nothing unless this node is the master, and another one can be. */
  #beginSwitchover(answerMs: number, isDue: (view: SentinelView) => boolean = () => true): void {
    const { discovery, self } = this.#host.cluster;
    const successor = (): NodeId | undefined => {
      const view = this.view();
      const isMaster = this.#state === 'serving' && view.isAppointed && view.master?.isSelf === true;
      return isMaster && isDue(view) ? successorOf(self.id, view) : undefined;
    };
    if (this.#switchover !== null || successor() === undefined) return;
    const appointSuccessor = (): void => {
      const node = successor();
      if (node === undefined) return;
      discovery.appoint(node);
      this.#update();
    };
    this.#switchover = switchOver(this.#host, answerMs, appointSuccessor).then(() => {
      this.#switchover = null;
    });
  }

  #changed(before: Published, after: Published): void {
    const { cluster, clients, log, settings } = this.#host;
    const name = settings.values['sentinel-master-name'];
    if (name === '') return;
    const events = eventsBetween(before, after, name);
    const sessions =
      events.length === 0 ? [] : [...clients.all()].filter(({ subscriptions }) => subscriptions !== null);
    const hasMasterDied = !after.nodes.some(({ id, isConnected }) => id === before.master.id && isConnected);
    for (const event of events) {
      const send = (session: Session): void => publishTo(session, event, this.#isInUse);
      if (event.channel === SWITCH_CHANNEL) this.#switches.publish(sessions, send, hasMasterDied);
      else sessions.forEach(send);
    }
    if (!this.#isInUse) return;
    if (after.master.id !== before.master.id) {
      log.info('Sentinel clients are sent to another node', { from: before.master.name, to: after.master.name });
    }
    const { id } = cluster.self;
    if (before.healthy.has(id) && !after.healthy.has(id)) void this.#disconnectClients();
  }

  /** redis-py and redis-rb subscribe to no events. They ask for the master again only when their connection ends. */
  async #disconnectClients(): Promise<void> {
    const { platform, cluster, log } = this.#host;
    await this.#switchover;
    if (this.#state !== 'serving') return;
    const leaving = this.#movableClients();
    const all = (): readonly Session[] => leaving.filter((session) => !session.isClosed);
    log.info('disconnects its clients, so that they ask Sentinel for another node', { clients: leaving.length });
    await new ClientDrain({ platform, cluster, clients: { all } }).letAllGo(SENTINEL_DISCONNECT_MS);
  }

  #movableClients(): readonly Session[] {
    return [...this.#host.clients.all()].filter((session) => !session.isClusterClient && !isOperator(session));
  }
}

/** False while an election can be expected to bring a master. */
function isSettled({ master, healthy }: MasterChoice): boolean {
  return master !== null || healthy.size === 0;
}
