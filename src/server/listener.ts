/** Accepts clients: on each bound address, up to `maxclients`, and from this machine only in protected mode. */
import { KahunaError, messageOf } from '../base/errors.ts';
import type { Connection, Listener, ListenOptions } from '../base/platform.ts';
import { listenAddresses } from '../config/network-settings.ts';
import { hasPlainPort } from '../config/tls-settings.ts';
import { encodeReply } from '../resp/encode.ts';
import { ErrorReply } from '../resp/reply.ts';
import { logInAtStart } from './access/logins.ts';
import { isLoopback } from './addresses.ts';
import type { ClientPorts } from './context.ts';
import { REFUSED_LINGER_MS, REFUSED_MAX } from './limits.ts';
import type { ServerComponents } from './server-components.ts';

const MAX_CLIENTS_REACHED = new ErrorReply('ERR max number of clients reached');
const PROTECTED_MODE = new ErrorReply(
  'DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the ' +
    'default user. In this mode connections are only accepted from the loopback interface. If you want to connect ' +
    'from external computers to Redis you may adopt one of the following solutions: 1) Just disable protected mode ' +
    "sending the command 'CONFIG SET protected-mode no' from the loopback interface by connecting to Redis from the " +
    'same host the server is running, however MAKE SURE Redis is not publicly accessible from internet if you do ' +
    'so. Use CONFIG REWRITE to make this change permanent. 2) Alternatively you can just disable the protected mode ' +
    "by editing the Redis configuration file, and setting the protected mode option to 'no', and then restarting " +
    "the server. 3) If you started the server manually just for testing, restart it with the '--protected-mode no' " +
    'option. 4) Set up an authentication password for the default user. NOTE: You only need to do one of the above ' +
    'things in order for the server to start accepting connections from the outside.',
);

/** Handshakes that a full node still makes, so that it can send their clients the error. */
const HANDSHAKES_MIN = 16;

interface PortKind {
  readonly isTls: boolean;
  readonly isForCluster: boolean;
  readonly isRolePort?: boolean;
}

interface Bound extends PortKind {
  /** The address in the form that the operating system takes. */
  readonly host: string;
  readonly listener: Listener;
}

export class ClientListener {
  readonly #server: ServerComponents;
  #listeners: Bound[] = [];
  #isMoving = false;
  /** Refused clients that were sent the reason and have not closed their end. */
  readonly #refused = new Set<Connection>();

  constructor(server: ServerComponents) {
    this.#server = server;
  }

  /** The port that was bound first; 0 before. */
  get port(): number {
    return this.#listeners[0]?.listener.port ?? 0;
  }

  /** 0 if there is none. */
  get rolePort(): number {
    return this.#listeners.find((bound) => bound.isRolePort === true)?.listener.port ?? 0;
  }

  /** Binds all addresses of `bind`. Rejects with KahunaError 'LISTEN' if one that is not optional cannot be bound. */
  async start(): Promise<void> {
    const { log, settings } = this.#server;
    await this.move(settings.values);
    const { maxclients } = settings.values;
    const { countMax } = this.#server.clients;
    if (countMax < maxclients) {
      log.warn('fewer clients than maxclients are served: the process may open too few files', {
        maxclients,
        countMax,
      });
    }
  }

  /**
   * Accepts clients on these addresses and no others; connections that are open stay. Rejects with KahunaError
   * 'LISTEN', and leaves everything as it was, if one that is not optional cannot be bound.
   */
  async move(wanted: ClientPorts): Promise<void> {
    if (this.#isMoving) throw new KahunaError('LISTEN', 'the addresses are being changed already');
    this.#isMoving = true;
    try {
      await this.#move(wanted);
    } finally {
      this.#isMoving = false;
    }
  }

  async #move(ports: ClientPorts): Promise<void> {
    const { bind, port, 'tls-port': tlsPort } = ports;
    const before = this.#listeners;
    const forCluster = this.#server.settings.values['cluster-clients'];
    if (port === forCluster) throw new KahunaError('LISTEN', 'port and cluster-clients name the same port');
    const isTls = tlsPort !== 0;
    if (isTls && (tlsPort === port || tlsPort === forCluster)) {
      throw new KahunaError(
        'LISTEN',
        'tls-port must differ from port and cluster-clients; port 0 turns the plain port off',
      );
    }
    const role = this.#roleAddress(bind, isTls);
    if (role !== null && role.port !== 0 && [port, tlsPort, forCluster].includes(role.port)) {
      throw new KahunaError('LISTEN', 'role-port must differ from port, tls-port and cluster-clients');
    }
    const isForCluster = forCluster === 'all';
    const wanted: Bound[] = [];
    try {
      // 0 is any port, so the current one is kept.
      if (hasPlainPort(ports)) await this.#bind({ bind, port: port || this.port, isTls: false, isForCluster }, wanted);
      if (isTls) await this.#bind({ bind, port: tlsPort, isTls, isForCluster }, wanted);
      if (typeof forCluster === 'number')
        await this.#bind({ bind, port: forCluster, isTls, isForCluster: true }, wanted);
      if (role !== null) await this.#bind({ ...role, isTls, isForCluster: false, isRolePort: true }, wanted);
    } catch (error) {
      await Promise.all(wanted.filter((bound) => !before.includes(bound)).map(({ listener }) => listener.close()));
      throw error;
    }
    this.#listeners = wanted;
    // A listener's close resolves with the end of its last connection, so it is not awaited.
    for (const bound of before) if (!wanted.includes(bound)) void bound.listener.close();
  }

  /**
   * Null if the node has no role port. A port that nobody has chosen is opened on a loopback address only, because no
   * firewall would know it.
   */
  #roleAddress(bind: ClientPorts['bind'], isTls: boolean): Pick<ClientPorts, 'bind' | 'port'> | null {
    const { cluster, settings } = this.#server;
    const wanted = settings.values['role-port'];
    if (wanted !== 'auto') return wanted === 'no' ? null : { bind, port: wanted };
    const host = cluster.self.clientHost;
    const isMember = cluster.nodes().length > 1 || settings.values['cluster-port'] !== 0;
    if (!isMember || !isLoopback(host)) return null;
    // A port cannot change between plain text and TLS while it is open, but this one may be replaced by another.
    const present = this.#listeners.find((bound) => bound.isRolePort === true && bound.isTls === isTls);
    return { bind: host === 'localhost' ? ['127.0.0.1', '-::1'] : [host], port: present?.listener.port ?? 0 };
  }

  /** Adds the listeners to `all`, including those that are already bound. */
  async #bind(
    { bind, port: wantedPort, ...kind }: Pick<ClientPorts, 'bind' | 'port'> & PortKind,
    all: Bound[],
  ): Promise<void> {
    const { log } = this.#server;
    const { isTls, isForCluster, isRolePort = false } = kind;
    const countBefore = all.length;
    let port = wantedPort;
    for (const { host, isOptional } of listenAddresses(bind)) {
      const present = this.#listeners.find((bound) => bound.host === host && bound.listener.port === port);
      if (present?.isTls === isTls) {
        all.push(present);
        continue;
      }
      try {
        const listener = await this.#listen({ host, port }, kind);
        all.push({ host, listener, ...kind });
        // Port 0: all addresses share the one that the system chose for the first.
        ({ port } = listener);
        log.info(isRolePort ? 'the role port is open' : 'clients are accepted', {
          host,
          port,
          ...(isTls ? { isTls } : {}),
          ...(isForCluster ? { isForCluster } : {}),
        });
      } catch (error) {
        if (!isOptional) {
          throw new KahunaError('LISTEN', `cannot accept clients on ${host}:${port}: ${messageOf(error)}`, error);
        }
        log.debug('an optional address is not there', { host, error: messageOf(error) });
      }
    }
    if (all.length === countBefore) throw new KahunaError('LISTEN', 'no address of bind could be bound');
  }

  #listen(address: ListenOptions, kind: PortKind): Promise<Listener> {
    const { clients, platform, settings, tls } = this.#server;
    const keepAliveMs = (): number => settings.values['tcp-keepalive'] * 1000;
    const handshakesMax = (): number => Math.max(HANDSHAKES_MIN, clients.countMax - clients.openCount);
    const network = kind.isTls ? tls.network('clients') : platform.network;
    return network.listen({ ...address, keepAliveMs, handshakesMax }, (connection) => {
      this.#accept(connection, kind);
    });
  }

  /** Accepts no further clients; open connections stay. */
  async close(): Promise<void> {
    for (const connection of this.#refused) connection.destroy();
    await Promise.all(this.#listeners.splice(0).map(({ listener }) => listener.close()));
  }

  /** A client that cannot be served gets the reason as an error. A failure closes this connection only. */
  #accept(connection: Connection, { isForCluster, isRolePort = false }: PortKind): void {
    const { clients, log, stats } = this.#server;
    stats.connectionsReceived++;
    try {
      if (clients.openCount >= clients.countMax) {
        this.#refuse(connection, MAX_CLIENTS_REACHED);
      } else if (this.#isProtected() && !isLoopback(connection.remoteAddress)) {
        this.#refuse(connection, PROTECTED_MODE);
      } else {
        const session = clients.open(connection);
        session.isClusterClient = isForCluster;
        session.isOnRolePort = isRolePort;
        logInAtStart(session);
      }
    } catch (error) {
      log.error('a client could not be accepted', { address: connection.remoteAddress, error: messageOf(error) });
      connection.destroy();
    }
  }

  #isProtected(): boolean {
    const { settings, users } = this.#server;
    return settings.values['protected-mode'] && users.default.isForAll;
  }

  /**
   * A refused client that does not close its end keeps a file descriptor of this node, so their number and time are
   * bounded.
   */
  #refuse(connection: Connection, reason: ErrorReply): void {
    this.#server.stats.connectionsRejected++;
    const timer = this.#server.platform.timers.after(REFUSED_LINGER_MS, () => {
      connection.destroy();
    });
    this.#refused.add(connection);
    connection.attach({
      onData: () => undefined,
      onDrain: () => undefined,
      onClose: () => {
        timer.cancel();
        this.#refused.delete(connection);
      },
    });
    connection.write(encodeReply(reason, 2));
    if (this.#refused.size > REFUSED_MAX) connection.destroy();
    else connection.end();
  }
}
